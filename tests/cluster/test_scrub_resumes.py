"""A drive that goes out of service during a scrub is scrubbed to its end when it is back."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import layout
from harness.provoked import DRIVE_LOST
from harness.researcher import client
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = pytest.mark.full

OBJECTS = 2000


def test_a_scrub_continues_on_a_drive_that_was_away(new_demo):
    demo = new_demo(nodes=1, drives=3)
    ctl, s3, body = demo.ctl(), client("s3", demo, demo.described), os.urandom(200_000)
    s3.create_bucket(Bucket="runs")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="runs", Key=str(key), Body=body), range(OBJECTS)))
    drive = layout.drives(demo.path(0))[0]
    away = drive.with_name("away")
    newest = max(layout.shards(drive), key=lambda shard: shard.stat().st_mtime_ns)
    good = newest.read_bytes()
    newest.write_bytes(good[:50_000] + bytes([good[50_000] ^ 1]) + good[50_001:])

    def scrub():
        return next(job for job in ctl.json("jobs", "--all")["works"] if job["name"] == "scrub")

    def states():
        return {listed["state"] for listed in demo.status()["drives"]}

    # While clients are active, the scrub runs at a hundredth of its speed.
    with Workload(demo.site(), seed=1):
        ctl.run("config", "set", "repair.percent", "1")
        ctl.run("scrub")
        wait_for(lambda: scrub()["progress"]["done"] > 10, 60, "the scrub has begun")
        demo.log.announce(DRIVE_LOST)
        drive.rename(away)
        wait_for(lambda: "failed" in states(), 60, "the drive has failed")
        away.rename(drive)
        wait_for(lambda: states() == {"online"}, 120, "the drive is back")
        assert newest.read_bytes() != good
        ctl.run("config", "set", "repair.percent", "100")
    wait_for(lambda: newest.exists() and newest.read_bytes() == good, 45, "the damaged shard is rebuilt")
