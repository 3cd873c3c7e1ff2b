"""From the README's first command to a file that a colleague has opened."""

import re

import pytest
from playwright.sync_api import expect

from harness.browser import Browser
from harness.console import expect_names, from_menu, press, submit
from harness.manual import Terminal
from harness.ports import PortBlock


@pytest.fixture
def start(folder):
    ports, command = PortBlock(), "target/release/mucura demo"

    def running(options=""):
        values = {command: f"{command} --nodes 1 --s3-port {ports.first} {options}"}
        return Terminal("docs/demo.md", folder, values).running(command, "Ctrl-C")

    return running


def links_in(printed):
    return dict(re.findall(r"(\w+) +(http\S+/auth/demo\S+)", printed))


def test_a_file_is_shared_and_opened_by_the_colleague_in_five_steps(start, new_page):
    with start() as printed:
        page, links = new_page(), links_in(printed)
        page.goto(links["irene"])
        from_menu(page, "dimuon-mass.svg", "Share")
        press(page.get_by_role("dialog"), "wei")
        submit(page)
        page.goto(links["wei"])
        expect_names(page, ["Analysis", "Calibration", "dimuon-mass.svg", "Welcome.md"])
        page.get_by_role("link", name="dimuon-mass.svg").click()
        expect(page.frame_locator("iframe").get_by_role("img")).to_have_js_property("naturalWidth", 600)
        for changed in (links["wei"].replace(".wei", ".irene"), re.sub(r"(=\d+)\d{3}", r"\1", links["wei"])):
            assert Browser().open(changed).status_code == 403


@pytest.mark.full
@pytest.mark.parametrize(("options", "names"), [("--tls", ["irene", "wei"]), ("--no-samples", [])])
def test_only_the_first_start_decides_whether_a_demo_has_samples(start, options, names):
    for given in (options, ""):
        with start(given) as printed:
            assert list(links_in(printed)) == names
