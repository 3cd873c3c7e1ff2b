"""Operators move data, list what is lost, and confirm a jump of the time in Chromium."""

import os

import pytest
from playwright.sync_api import expect

from harness import fake_clock, layout
from harness.clients import boto3_client
from harness.console_operator import Operator
from harness.demo import Demo
from harness.provoked import CLOCK_WRONG, SHARDS_DAMAGED
from harness.tiering import DirectoryBackend, settle, stored_shards, use_backend
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def store_one(demo, size, **options):
    s3, body = boto3_client(demo.site()), os.urandom(size)
    s3.create_bucket(Bucket="runs")
    s3.put_object(Bucket="runs", Key="a", Body=body, **options)
    return s3, body


def test_a_back_end_is_drained_and_removed(new_demo, new_page, folder):
    demo, backend = new_demo(nodes=1), DirectoryBackend(folder / "lustre")
    s3, body = store_one(demo, 300_000, StorageClass="GLACIER")
    use_backend(demo, backend)
    assert len(backend.files()) == 1
    root = Operator(new_page(), demo).open("Storage classes")
    root.do("Drain", on="archive")
    wait_for(lambda: backend.files() == [], 120, "the back end is empty")
    wait_for(lambda: demo.ctl().json("backend", "list")["backends"][0]["blobs"] == 0, 60, "it has no blob")
    root.page.reload()
    root.do("Remove", on="archive")
    assert demo.ctl().json("backend", "list")["backends"] == []
    assert s3.get_object(Bucket="runs", Key="a")["Body"].read() == body


def test_re_encoding_is_started_and_stopped(new_demo, new_page):
    demo = new_demo(nodes=1, drives=4)
    ctl = demo.ctl()
    s3, body = store_one(demo, 300_000)
    old_shards = len(stored_shards(demo))
    ctl.run("config", "set", "storage.gc_grace_s", "0")
    ctl.run("config", "set", "storage.profile", "1+1")
    wait_for(lambda: demo.status()["placement"]["profile"] == "1+1", 60, "new data gets the new code")
    root = Operator(new_page(), demo).open("Storage classes")
    ctl.run("jobs", "pause", "move")
    root.do("Re-encode old data")
    assert "300" in root.plan and ctl.json("moves")["reencoding"]
    root.do("Stop re-encoding")
    assert not ctl.json("moves").get("reencoding")
    ctl.run("jobs", "resume", "move")
    root.do("Re-encode old data")
    settle(demo)
    wait_for(lambda: len(stored_shards(demo)) == 2 != old_shards, 120, "the object has the new code")
    assert s3.get_object(Bucket="runs", Key="a")["Body"].read() == body


def test_unreadable_objects_are_listed(new_demo, new_page):
    demo = new_demo(nodes=1)
    store_one(demo, 100_000)
    demo.log.announce(SHARDS_DAMAGED)
    for drive in layout.drives(demo.path(0)):
        for shard in layout.shards(drive):
            shard.unlink()
    demo.ctl().run("scrub")
    wait_for(lambda: demo.status()["unreadable_stripes"], 60, "the loss is known")
    assert "runs/a" in Operator(new_page(), demo).do("List the objects")


@pytest.mark.needs("faketime")
def test_a_jump_of_the_time_is_confirmed(new_page, folder):
    # The site begins two months ago, so that its clock agrees with those of its clients after the jump.
    demo = Demo(folder / "site", nodes=1, environment=fake_clock.ahead(60) | {"FAKETIME": "-60d"})
    demo.log.announce(CLOCK_WRONG)
    try:
        demo.start().stop()
        del demo.environment["LD_PRELOAD"]
        assert demo.start().status()["clock_jumped"]
        root = Operator(new_page(), demo)
        root.do("Confirm the time")
        assert not demo.status()["clock_jumped"]
        expect(root.card("Needs your attention")).not_to_contain_text("The time has jumped")
    finally:
        demo.kill_all()


def test_a_hold_is_shown_and_ended(new_page, new_demo):
    demo = new_demo(nodes=1)
    demo.ctl().run("hold", "start")
    root = Operator(new_page(), demo)
    expect(root.card("Needs your attention")).to_contain_text("Deletions are on hold")
    root.do("End the hold")
    assert "deleted for good" in root.plan and demo.status()["hold"] is None
    expect(root.card("Needs your attention")).not_to_contain_text("Deletions are on hold")
