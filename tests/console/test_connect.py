"""The page "Connect a computer" starts with the synchronised folder and the network drive."""

import re

import pytest
from playwright.sync_api import expect

from harness.console import accessibility_violations, perform
from harness.demo import REPOSITORY
from harness.researcher import works

# A user agent of each system, and a part of the steps that only this system has.
SYSTEMS = {
    "Windows": ("Mozilla/5.0 (Windows NT 10.0; Win64; x64)", "Map network drive"),
    "macOS": ("Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7)", "Connect to Server"),
    "Linux": ("Mozilla/5.0 (X11; Linux x86_64)", "davfs2"),
}


def card(page, title):
    return page.get_by_role("region", name=title)


def open_in_another_browser(person, page):
    page.context.add_cookies(person.page.context.cookies())
    page.goto(f"{person.console}/account/connect")
    return page


def test_the_page_gives_the_addresses_for_each_system_and_a_key_for_the_drive(ada):
    page = ada.page
    page.get_by_role("link", name="Connect a computer").click()
    titles = ["Synchronised folder", "Network drive", "Phone or tablet", "Servers and S3 clients"]
    expect(page.get_by_role("main").get_by_role("heading", level=2)).to_have_text(titles)
    folder, drive, phone, servers = (card(page, title) for title in titles)
    expect(phone.locator("code")).to_have_text([ada.console])
    perform(drive, "Create a key", {"Name of the computer": "laptop"})
    for system, (_, step) in SYSTEMS.items():
        page.get_by_role("link", name=system).click()
        expect(drive).to_contain_text(step)
        expect(folder.locator("code")).to_have_text([ada.console])
        *_, address, user, password = drive.locator("code").all_inner_texts()
        assert address == f"{ada.console}/remote.php/webdav/"
        assert ("50 MB" in drive.inner_text()) == (system == "Windows")
        assert ("Not tested" in drive.inner_text()) == (system != "Linux")
    assert works(ada.demo, {"access_key": user, "secret_key": password})
    expect(servers).not_to_contain_text(password)


@pytest.mark.full
def test_the_system_of_the_visitor_is_preselected(ada, new_page):
    for system, (agent, step) in SYSTEMS.items():
        page = open_in_another_browser(ada, new_page(user_agent=agent))
        expect(page.get_by_role("link", name=system)).to_have_attribute("aria-current", "true")
        expect(card(page, "Network drive")).to_contain_text(step)


@pytest.mark.full
@pytest.mark.parametrize(("locale", "title"), [("fr-FR", "Lecteur réseau"), ("zh-CN", "网络驱动器")])
def test_the_translated_steps_fit_a_phone(ada, new_page, locale, title):
    page = open_in_another_browser(ada, new_page(locale=locale, viewport={"width": 375, "height": 700}))
    for system in SYSTEMS:
        page.get_by_role("link", name=system).click()
        expect(card(page, title)).to_contain_text("davfs2" if system == "Linux" else system)
        assert page.locator(".body").evaluate("body => body.scrollWidth <= body.clientWidth"), system
        assert accessibility_violations(page) == [], system


@pytest.mark.full
def test_a_public_address_gives_the_addresses_of_the_manual(ada, new_page):
    def answer_from_the_demo(route):
        origin, path = re.fullmatch(r"(\w+://[^/]+)(.*)", route.request.url).groups()
        response = ada.page.request.get(ada.console + path, headers={"x-mucura-request": "1"})
        body = response.body().replace(ada.console.encode(), origin.encode())
        route.fulfill(status=response.status, content_type=response.headers.get("content-type"), body=body)

    page = new_page()
    page.route("**/*", answer_from_the_demo)
    page.goto("https://console.example.org/account/connect?system=linux")
    expect(page.locator(".recipe")).to_contain_text(ada.bucket)
    in_manual = re.findall(r"`(\w+://.*?)`", (REPOSITORY / "docs/users/computer.md").read_text())
    assert set(page.locator(".guide code").all_inner_texts()) == set(in_manual)
    page.unroute_all(behavior="ignoreErrors")
