"""Operators look after nodes, drives, jobs, settings and keys in Chromium, and read the reports of drills."""

import os
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from harness import layout
from harness.console import accessibility_violations, key_in
from harness.console_operator import Operator
from harness.demo import STEADY_LEADER
from harness.fleet import Machine
from harness.manual import Terminal
from harness.provoked import DRIVE_LOST, NODE_DOWN, NODE_REMOVED
from harness.researcher import client, works
from harness.waiting import wait_for


@pytest.fixture
def root(new_demo, new_page):
    return Operator(new_page(), new_demo(environment=STEADY_LEADER))


def test_a_failed_drive_is_noticed_and_replaced_and_another_is_drained_and_removed(root):
    demo, s3 = root.demo, client("s3", root.demo, root.demo.described)
    s3.create_bucket(Bucket="runs")
    for number in range(12):
        s3.put_object(Bucket="runs", Key=str(number), Body=os.urandom(100_000))
    expect(root.card("Health")).to_contain_text("fully protected")
    drives = demo.status()["drives"]
    lost = max(layout.drives(demo.path(1)), key=lambda path: len(layout.shards(path)))
    (number,) = (drive["id"] for drive in drives if drive["path"] == str(lost))

    def disk():
        return next((it for it in demo.ctl().json("drive", "disks")["disks"] if it["drive"] == number), {})

    working = wait_for(lambda: disk().get("bytes_total") and disk(), 30, "the node knows the disk")
    demo.log.announce(DRIVE_LOST)
    shutil.rmtree(lost.rename(lost.with_name("pulled")))
    demo.ctl().run("scrub")
    expect(root.card("Needs your attention")).to_contain_text(
        f"Replace drive {number} in node2", timeout=60_000
    )
    expect(root.card("Health")).to_have_class(re.compile("is-warn"))
    assert (
        wait_for(lambda: disk()["failed_ms"] and disk(), 30, "it has failed") | {"failed_ms": None} == working
    )
    expect(root.open("Nodes and drives").line(str(lost))).to_contain_text("Out of service since")
    lost.mkdir()
    root.do("Replace", on=f"Drive {number}")
    wait_for(lambda: not disk()["failed_ms"], 30, "the new disk has not failed")
    wait_for(lambda: layout.shards(lost), 90, "the new drive holds shards")
    expect(root.open("Overview").card("Health")).to_contain_text("fully protected", timeout=90_000)
    demo.log.end(DRIVE_LOST)

    (drained,) = (drive for drive in drives if drive["path"] == str(layout.drives(demo.path(0))[0]))
    name, line = f"Drive {drained['id']}", root.line(drained["path"])
    root.open("Nodes and drives").do("Drain", on=name)
    assert "The site has no objection" in root.plan and "Data that moves" in root.plan
    root.do("Stop draining", on=name)
    root.do("Drain", on=name)
    expect(line).to_contain_text("Drained", timeout=90_000)
    root.do("Remove", on=name)
    expect(line).to_have_count(0)
    assert all(s3.get_object(Bucket="runs", Key=str(key))["Body"].read() for key in range(12))


def test_jobs_settings_and_webhooks_are_changed(root):
    demo, ctl = root.demo, root.demo.ctl()
    s3 = client("s3", demo, demo.described)
    s3.create_bucket(Bucket="drill-reports")
    for number in range(3):
        s3.put_object(Bucket="drill-reports", Key=f"data/{number}", Body=os.urandom(100_000))
    root.open("Background jobs").do("Pause", on="scrub")
    expect(root.line("scrub")).to_contain_text("Paused")
    root.do("Continue", on="scrub")
    expect(root.line("scrub")).not_to_contain_text("Paused")

    def scrubs_completed():
        jobs = ctl.json("jobs", "--all")["works"]
        return [job.get("completed_ms") or 0 for job in jobs if job["name"] == "scrub"]

    # Left to itself, a node with few shards verifies one a minute.
    asked_ms = time.time() * 1000
    root.do("Run now", on="scrub")
    wait_for(lambda: min(scrubs_completed()) > asked_ms, 30, "all nodes have scrubbed")

    setting = root.open("Settings").page.get_by_role("row", name="trash.max_days")
    root.do("Change", {"Value": "12"}, within=setting)
    assert "→ 12" in root.plan and "12" in ctl.run("config", "get", "trash.max_days")
    root.do("Change", {"Value": ""}, within=setting)
    assert "12" not in ctl.run("config", "get", "trash.max_days")
    root.do(
        "Add a webhook", {"Name": "catalogue", "URL": f"http://127.0.0.1:{demo.spare_port(0)}/", "Users": "*"}
    )
    assert "catalogue" in ctl.run("webhook", "list")
    root.do("Remove", within=root.line("catalogue"))
    assert "catalogue" not in ctl.run("webhook", "list")

    s3.put_object(Bucket="drill-reports", Key="a/report.json", Body=b'{"schema_version": 1}')
    expect(root.open("Drills").card("Reports")).to_contain_text("This is not a report of a drill")


@pytest.mark.full
def test_a_machine_joins_is_maintained_and_is_removed(root, folder):
    demo, page = root.demo, root.open("Nodes and drives").page
    (folder / "disk").mkdir()
    root.do("Add a drive", {"Empty directory": str(folder / "disk")}, on="node2")
    expect(root.line(str(folder / "disk"))).to_contain_text("node2")
    root.do("Begin a maintenance", on="node3")
    assert demo.status()["nodes"][2]["maintenance_until_ms"]
    root.do("End the maintenance", on="node3")
    root.do("Set the rack", {"Rack": "b7"}, on="node3")
    root.do("Set the preference as a voter", {"Voter": "Prefer"}, on="node3")
    assert [demo.status()["nodes"][2].get(field) for field in ("rack", "vote", "maintenance_until_ms")] == [
        "b7",
        "prefer",
        None,
    ]
    follower = (demo.leader() + 1) % 3
    root.do("Make it the leader", on=f"node{follower + 1}")
    wait_for(lambda: demo.leader() == follower, 60, "the leader has changed")
    assert "Node" in root.do("Check all nodes")

    machine = Machine(demo.log, "node4", 1, demo.environment)
    token = root.do("Create a join token").splitlines()[1]
    with ThreadPoolExecutor() as pool:
        fingerprint = machine.mucura("fingerprint", f"--dir={machine.folder}").strip()
        joining = pool.submit(machine.make_node, "join", "--token", token)
        wait_for(lambda: machine.folder.exists(), 30, "the machine asks")
        root.do("Admit a machine", {"Fingerprint": fingerprint})
        joining.result()
    demo.log.announce(NODE_DOWN)
    demo.log.announce(NODE_REMOVED)
    machine.launch()
    try:
        expect(root.card("Drives")).to_contain_text("node4", timeout=60_000)
        root.do("Drain", on="node4")
        root.do("Stop draining", on="node4")
    finally:
        machine.kill()
    expect(root.card("Nodes")).to_contain_text("Down", timeout=60_000)
    root.do("Remove", on="node4")
    expect(page.get_by_role("cell", name="node4", exact=True)).to_have_count(0)


@pytest.mark.full
def test_the_keys_of_the_site_are_replaced(root, new_page):
    demo = root.demo
    assert "Keep a copy" in root.open("Keys and certificates").do("Replace the CA")
    assert "is in use" in root.do("Replace the site key")
    # Sessions end when their node has learnt of the new key.
    expect(root.page.get_by_text("You are signed out")).to_be_visible()
    root = Operator(new_page(), demo).open("Keys and certificates")
    root.do("Start a rewrap")
    expect(root.card("Old encryption keys")).to_contain_text("0 without their key")
    key = key_in(root.do("Replace the root key"))
    assert works(demo, key) and not works(demo, demo.described)


def test_the_report_of_a_drill_is_stored_with_the_shown_commands_and_read(drill, new_demo, new_page, folder):
    report = drill("kill")
    shutil.copytree(report["folder"], folder / "drills" / report["folder"].name)
    root = Operator(new_page(), new_demo(nodes=1)).open("Drills")
    commands = root.page.get_by_role("figure", name="Store the reports here").locator("code").inner_text()
    Terminal("docs/operators/console.md", folder).connect(root.demo).shell(commands)
    root.page.reload()
    expect(root.card("Reports")).to_contain_text("Passed")
    expect(root.card(report["plan"]["drill"]["name"])).to_contain_text("Recovered after")
    expect(root.card("Guarantees").get_by_role("row")).to_have_count(len(report["findings"]) + 1)
    assert accessibility_violations(root.page) == []
