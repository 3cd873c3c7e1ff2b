"""The console shows which sites have a file, and lets a person resolve a conflict."""

from playwright.sync_api import expect

from harness.console import confirm, press
from harness.researcher import client
from harness.waiting import wait_for


def is_paused(demo):
    jobs = demo.ctl().json("jobs", "--all")["works"]
    return all(job["state"] == "paused" for job in jobs if job["name"] == "sites")


def test_a_file_is_on_its_way_then_in_conflict_and_then_at_both_sites(linked_demos, new_page):
    lyon = linked_demos[0]
    here, there = (client("s3", demo, demo.described) for demo in linked_demos)
    here.create_bucket(Bucket="runs")
    lyon.ctl().run("bucket", "replicate", "runs", "--to", "beijing")
    wait_for(lambda: there.put_object(Bucket="runs", Key="first", Body=b""), 60, "beijing has the bucket")
    for demo in linked_demos:
        demo.ctl().run("jobs", "pause", "sites")
    for demo in linked_demos:
        wait_for(lambda demo=demo: is_paused(demo), 60, "the replication has paused")
    here.put_object(Bucket="runs", Key="fit.txt", Body=b"lyon")
    there.put_object(Bucket="runs", Key="fit.txt", Body=b"beijing")

    page = new_page()
    page.goto(lyon.described["console_url"])
    page.get_by_role("main").get_by_role("link", name="runs").click()
    line = page.get_by_role("row", name="fit.txt")
    expect(line).to_contain_text("On the way to beijing")
    for demo in linked_demos:
        demo.ctl().run("jobs", "resume", "sites")
    expect(line).to_contain_text("Changed at two sites", timeout=60_000)
    line.get_by_role("link").click()
    page.get_by_role("link", name="Versions").click()
    press(page.get_by_role("listitem").filter(has_text="4\xa0B"), "Keep this one")
    confirm(page, "Keep this one")
    expect(line).to_contain_text("lyon, beijing", timeout=60_000)
    assert there.get_object(Bucket="runs", Key="fit.txt")["Body"].read() == b"lyon"
