"""In the console, researchers choose the folders that both centres keep, and operators control one space."""

import os

import pytest
from playwright.sync_api import expect

from cluster.test_one_space import declare_lyon_lost, stored
from cluster.test_sites import client, link, user_of
from console.test_first_minutes import links_in
from harness.console import expect_names, from_menu, line_of, submit
from harness.console_operator import Operator
from harness.manual import Terminal
from harness.ports import PortBlock
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def test_the_researchers_of_the_demo_are_at_different_centres_and_mark_a_folder(folder, new_page):
    ports, command = PortBlock(), "target/release/mucura demo --sites"
    values = {"/tmp/two-sites": f"two-sites --s3-port {ports.first}"}
    with Terminal("docs/demo.md", folder, values).running(command, "Ctrl-C") as printed:
        irene, wei, links = new_page(), new_page(), links_in(printed)
        irene.goto(links["irene"])
        expect(line_of(irene, "Analysis")).to_contain_text("Kept at all centres", timeout=60_000)
        expect(line_of(irene, "job-output.csv")).to_contain_text("Only at site1")
        from_menu(irene, "Analysis", "Keep at one centre")
        submit(irene)
        expect(line_of(irene, "Analysis")).not_to_contain_text("Kept at all centres")
        from_menu(irene, "Analysis", "Keep at both centres")
        expect(line_of(irene, "Analysis")).to_contain_text("Kept at all centres", timeout=60_000)

        wei.goto(links["wei"])
        assert wei.url.split("/")[2] != irene.url.split("/")[2]
        expect_names(wei, ["Analysis", "Calibration", "Welcome.md"])
        wei.get_by_role("link", name="Analysis").click()
        expect(wei.get_by_role("grid")).to_contain_text("site1")


def test_operators_enable_one_space_choose_keepers_and_purge_lost_files(new_demo, new_page):
    demos = [new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing")]
    link(*demos)
    s3 = client(demos[0], user_of(demos[0]))
    for bucket in ("moved", "patients", "lost"):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="file", Body=os.urandom(100_000))
    lyon, beijing = (Operator(new_page(), demo).open("Linked sites") for demo in demos)
    lyon.do("Enable one space")
    expect(beijing.card("One space")).to_contain_text("The other site has enabled it")
    beijing.do("Enable one space")
    for bucket in ("moved", "patients", "lost"):
        wait_for(lambda it=bucket: stored(demos[1], it).get("absent_versions"), 60, "the name arrives")

    lyon.do("Choose the keeper", {"Site": "beijing"}, on="moved", within=lyon.card("One space"))
    wait_for(lambda: stored(demos[1], "moved")["stored_bytes"] == 100_000, 60, "the keeper has the data")
    cached = "The cache holds 100 kB of 100 GB."
    expect(lyon.card("One space")).to_contain_text(cached, timeout=60_000)
    lyon.do("Restrict to this site", on="patients", within=lyon.card("One space"))
    expect(beijing.card("One space")).not_to_contain_text("patients")

    demos[0].kill_all()
    declare_lyon_lost(demos[1])
    beijing.page.reload()
    beijing.do("Purge lost files", on="lost", within=beijing.card("One space"))
    assert "1 version" in beijing.plan and stored(demos[1], "lost")["absent_versions"] == 0
