"""Machines and disks come and go while clients work, by the commands of the page for operators."""

import subprocess
from collections.abc import Callable
from typing import Any

import pytest

from harness.demo import Demo
from harness.newcomer import Newcomer
from harness.pages import Pages
from harness.provoked import NODE_REMOVED
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = pytest.mark.full

MOVED_S = 180


def test_machines_and_disks_come_and_go(new_demo: Callable[..., Demo], seed: int) -> None:
    demo, page = new_demo(nodes=3, drives=2), Pages("machines-and-disks")
    install = Pages("install")

    def drives(node: int) -> list[dict[str, Any]]:
        """The drives of a node, which counts from 1."""
        return [drive for drive in page.run(demo, "drive list")["drives"] if drive["node"] == node]

    def shards(drives: list[dict[str, Any]]) -> int:
        return sum(drive["usage"]["shards"] for drive in drives)

    with Workload(demo.site(), seed) as load:
        load.writes_progress(100)
        assert page.run(demo, "plan add --drives 4 --size 16TiB")["shards"] > 0
        newcomer = Newcomer(demo)
        fingerprint = newcomer.fingerprint()
        joining = subprocess.Popen(newcomer.join_command(install.run(demo, "node token")["token"]), env=demo.environment)
        wait_for(lambda: install.run(demo, "node admit FINGERPRINT", FINGERPRINT=fingerprint), 60, "the machine waits")
        assert joining.wait(60) == 0
        newcomer.start()
        try:
            wait_for(lambda: shards(drives(4)) > 20, MOVED_S, "the new machine gets a share of what there was")
            assert page.run(demo, "jobs")["works"]

            assert not page.run(demo, "plan drain node2")["objections"]
            page.run(demo, "node drain node2")
            page.run(demo, "node undrain node2")
            assert page.run(demo, "plan remove node2")["least_spare_shards"] == 0
            page.run(demo, "node replace node2 node13", node13="newcomer")
            wait_for(lambda: ways_made(page.run(demo, "jobs")["works"]), MOVED_S, "clients get their part of the drives")
            demo.ctl().json("config", "set", "repair.percent", "100")
            wait_for(lambda: shards(drives(2)) == 0, MOVED_S, "the old machine is empty")
            load.avoid(1)
            demo.terminate(1)
            page.run(demo, "node remove 2")

            path = demo.path(2) / "drive9"
            values = {"/mnt/disk7/mucura": str(path), "node2": "node3"}
            added = page.run(demo, "drive add /mnt/disk7/mucura --node node2", **values)
            number = str(added["drive"])
            wait_for(lambda: shards(drives(3)[-1:]) > 0, MOVED_S, "the new disk gets a share")
            for command in ("drive drain 3", "drive undrain 3", "drive drain 3"):
                page.run(demo, command, **{"3": number})
            wait_for(lambda: shards(drives(3)[-1:]) == 0, MOVED_S, "the disk is empty")
            page.run(demo, "drive remove 3", **{"3": number})
            wait_for(lambda: len(drives(3)) == 2, 30, "the disk is off the books")

            load.writes_progress(50)
            demo.wait_until_whole()
            load.stop()
            for stopped in (0, 2):
                demo.kill(stopped)
                load.verify([2 - stopped])
                demo.start_node(stopped)
        finally:
            newcomer.kill()
        # The demo has less than it began with, and the machine that joined does not run.
        demo.stop()
        demo.log.announce(NODE_REMOVED)
        demo.start()
    page.check()


def ways_made(works: list[dict[str, Any]]) -> int:
    """How often repair rested for clients."""
    actions = [action for work in works if work["name"] == "repair" for action in work["actions"]]
    return sum(action["count"] for action in actions if action["action"] == "make_way")
