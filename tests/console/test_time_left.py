"""`status` and the console estimate when a scrub, a drain and a rebuild will end."""

import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from harness import layout
from harness.console_operator import Operator
from harness.provoked import DRIVE_LOST
from harness.researcher import client
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = pytest.mark.full

OBJECTS = 3000


def test_the_time_left_of_a_scrub_a_drain_and_a_rebuild_is_shown(new_demo, new_page):
    # With two parity shards, a rebuild yields to clients as the other jobs do.
    demo = new_demo(nodes=1, drives=8)
    ctl, s3, body = demo.ctl(), client("s3", demo, demo.described), os.urandom(100_000)
    s3.create_bucket(Bucket="runs")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="runs", Key=str(key), Body=body), range(OBJECTS)))
    root = Operator(new_page(), demo)
    drained, lost = demo.status()["drives"][:2]

    def shows_time_left(job):
        line = re.compile(rf"^{job} .*, [^,]+ left$", re.MULTILINE)
        wait_for(lambda: line.search(ctl.attempt("status").stdout), 60, f"status estimates the end of {job}")
        expect(root.line(job)).to_contain_text(" left")

    def finish():
        ctl.run("config", "set", "repair.percent", "100")
        wait_for(lambda: demo.status()["bytes_waiting"] == 0, 120, "no data is waiting to move")
        demo.wait_until_whole()

    with Workload(demo.site(), seed=1):
        ctl.run("config", "set", "repair.percent", "1")
        ctl.run("scrub")
        shows_time_left("scrub")

        ctl.run("drive", "drain", str(drained["id"]))
        shows_time_left("rebalance")
        finish()

        ctl.run("config", "set", "repair.percent", "1")
        demo.log.announce(DRIVE_LOST)
        (path,) = (path for path in layout.drives(demo.path(0)) if str(path) == lost["path"])
        shutil.rmtree(path.rename(path.with_name("pulled")))
        wait_for(lambda: demo.status()["drives"][1]["state"] == "failed", 60, "the drive has failed")
        path.mkdir()
        ctl.run("drive", "replace", str(lost["id"]), str(path))
        shows_time_left("repair")
        finish()
