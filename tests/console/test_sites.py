"""The console shows which sites have a file, and lets people link sites and resolve conflicts."""

import os

import pytest
from playwright.sync_api import expect

from harness import layout
from harness.console import confirm, copied, press, upload
from harness.console_operator import Operator
from harness.provoked import CHANGES_HELD, LINK_ENDED, SHARDS_DAMAGED, TAKEN_OVER
from harness.replicated import ReplicatedBucket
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


@pytest.mark.full
def test_away_from_the_home_site_a_waiting_upload_checks_the_name_again(linked_demos, new_page, folder):
    lyon, beijing = linked_demos
    here, there = (client("s3", demo, demo.described) for demo in linked_demos)
    here.create_bucket(Bucket="fits")
    lyon.ctl().run("bucket", "replicate", "fits", "--to", "beijing")
    wait_for(lambda: there.put_object(Bucket="fits", Key="first", Body=b""), 60, "beijing has the bucket")
    (folder / "fit.txt").write_bytes(b"mine")
    page = new_page()
    page.goto(beijing.described["console_url"])
    page.get_by_role("main").get_by_role("link", name="fits").click()
    page.route("**/s3/fits/fit.txt", lambda route: route.abort())
    upload(page, folder / "fit.txt")
    expect(page.get_by_text("The connection is lost")).to_be_visible()
    there.put_object(Bucket="fits", Key="fit.txt", Body=b"theirs")
    expect(page.get_by_text("Another file of this name was stored meanwhile")).to_be_visible()
    page.unroute_all()
    press(page, "Replace it")
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert there.get_object(Bucket="fits", Key="fit.txt")["Body"].read() == b"mine"


@pytest.mark.full
def test_a_file_is_shown_as_damaged_until_the_other_site_has_it_again(linked_demos, new_page):
    lyon, beijing = linked_demos
    here = client("s3", lyon, lyon.described)
    here.create_bucket(Bucket="papers")
    lyon.ctl().run("bucket", "replicate", "papers", "--to", "beijing")
    here.put_object(Bucket="papers", Key="thesis.pdf", Body=os.urandom(2 << 20))
    wait_for(lambda: lyon.ctl().json("where", "papers")["is_safe"], 60, "beijing has the file")
    beijing.ctl().run("jobs", "pause", "move")
    beijing.log.announce(SHARDS_DAMAGED)
    for shard in (it for drive in layout.drives(beijing.path(0)) for it in layout.shards(drive)):
        shard.unlink()
    beijing.ctl().run("scrub")
    wait_for(lambda: not lyon.ctl().json("where", "papers")["is_safe"], 60, "lyon knows of the damage")

    page = new_page()
    page.goto(lyon.described["console_url"])
    page.get_by_role("main").get_by_role("link", name="papers").click()
    line = page.get_by_role("row", name="thesis.pdf")
    expect(line).to_contain_text("Damaged at beijing")
    line.get_by_role("link").click()
    page.get_by_role("link", name="Details").click()
    expect(page.get_by_text("Damaged, and being restored")).to_be_visible()
    beijing.ctl().run("jobs", "resume", "move")
    expect(line).to_contain_text("lyon, beijing", timeout=60_000)


@pytest.mark.full
def test_two_operators_link_their_sites_replicate_a_bucket_and_part_again(new_demo, new_page):
    demos = [new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing")]
    lyon, beijing = (Operator(new_page(), demo).open("Linked sites") for demo in demos)
    here, there = (client("s3", demo, demo.described) for demo in demos)
    invitation = lyon.do("Invite a site")
    beijing.do("Accept an invitation", {"Invitation": copied(invitation, "Invitation")})
    assert copied(invitation, "Fingerprint") in beijing.plan
    expect(lyon.card("Sites")).to_contain_text(" ms")
    assert "datagrams lost" in lyon.do("Test the WAN link", on="beijing")

    here.create_bucket(Bucket="runs")
    here.put_object(Bucket="runs", Key="a", Body=b"a")
    lyon.open("Buckets").do("Replicate", {"beijing": True}, on="runs")
    wait_for(lambda: there.get_object(Bucket="runs", Key="a"), 60, "the bucket is replicated")
    assert "no conflicts" in lyon.open("Linked sites").do("List the conflicts", on="runs")
    lyon.do("Make beijing its home site", on="runs")
    copies = lyon.card("Buckets of other sites")
    lyon.do("Detach", on="runs", within=copies)
    expect(copies).to_contain_text("Refused")
    lyon.do("Approve", on="runs", within=copies)
    expect(copies).to_contain_text("Replicating")
    beijing.do("Make lyon its home site", on="runs", within=beijing.card("Replicated buckets"))
    expect(copies).to_have_count(0)
    lyon.open("Buckets").do("Replicate", {"beijing": False}, on="runs")
    copies = beijing.card("Buckets of other sites")
    expect(copies).to_contain_text("Detached", timeout=60_000)
    beijing.do("Delete the copy", on="runs", within=copies)
    assert "1 version" in beijing.plan and there.list_buckets()["Buckets"] == []
    for demo in demos:
        demo.log.announce(LINK_ENDED)
    lyon.open("Linked sites").do("End the link", on="beijing")
    expect(lyon.card("Sites")).to_contain_text("No other site is linked")
    assert here.get_object(Bucket="runs", Key="a")["Body"].read() == b"a"


@pytest.mark.full
def test_an_operator_applies_a_mass_deletion_and_takes_over_from_a_lost_site(new_demo, new_page):
    lyon, beijing = (new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
    beijing.ctl().run("site", "accept", "--yes", lyon.ctl().json("site", "invite")["invitation"])
    bucket, keys = ReplicatedBucket(lyon, beijing), [f"run/{number}" for number in range(10)]
    for key in keys:
        bucket.put(key, b"good")
    beijing.ctl().run("config", "set", "replication.young_content_s", "0")
    bucket.replicate("--deletions-max", "3")
    beijing.log.announce(CHANGES_HELD)
    for key in keys:
        bucket.home.delete_object(Bucket=bucket.name, Key=key)
    operator = Operator(new_page(), beijing).open("Linked sites")
    replicas = operator.card("Replicated buckets")
    expect(replicas).to_contain_text("Paused after a mass deletion", timeout=60_000)
    operator.do("Apply the deletions", on=bucket.name, within=replicas)
    wait_for(lambda: bucket.keys(bucket.copy) == ["first"], 60, "the deletions are applied")
    beijing.log.end(CHANGES_HELD)

    beijing.log.announce(TAKEN_OVER)
    lyon.kill_all()
    expect(operator.card("Sites")).to_contain_text("Unreachable", timeout=120_000)
    expect(replicas).not_to_contain_text("Replicating")
    operator.do("Take over its buckets", on="lyon")
    assert "Last in sync" in operator.plan
    bucket.copy.put_object(
        Bucket=bucket.name, Key="only the home site evaluates this", Body=b"", IfNoneMatch="*"
    )
