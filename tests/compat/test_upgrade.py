"""Nodes of an older build are replaced one by one while clients work. `tests/upgrade COMMIT` names that build; without it,
the nodes restart with the same one."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from pathlib import Path

from harness.demo import binary
from harness.fleet import Fleet
from harness.pages import Pages
from harness.raw import RawS3
from harness.shard_files import not_whole
from harness.waiting import wait_for
from harness.workload import Workload

OLD = Path(os.environ.get("MUCURA_OLD_PROGRAM", binary("mucura")))


def test_old_and_new_nodes_serve_together(folder: Path, seed: int) -> None:
    page, ends = Pages("upgrade"), threading.Event()
    with Fleet(folder, 3, 2) as fleet, ThreadPoolExecutor() as pool:
        for machine in fleet.machines:
            machine.program = OLD
        fleet.found(3)
        bodies = fleet.fill(20)
        page.run(fleet, "metadata backup /backup/mucura", **{"/backup/mucura": str(folder / "backup")})
        written = pool.submit(write_with_one_retry, fleet, ends)
        try:
            with Workload(fleet.site(), seed) as load:
                for machine in fleet.machines:
                    wait_for(lambda: not page.run(fleet, "upgrade check")["obstacles"], 120, "the next node may restart", 1)
                    machine.stop()
                    load.writes_progress(10)
                    machine.program = binary("mucura")
                    machine.start()
                    # A node of each version leads once.
                    for leader in (1, 3):
                        fleet.make_leader(leader)
                        load.writes_progress(20)
        finally:
            ends.set()
        bodies |= written.result()
        fleet.assert_holds(bodies)
        wait_for(lambda: not not_whole(fleet.drives(), bodies), 60, "the drives hold every object in full", 1)
        upgrade = fleet.ctl().json("upgrade", "check")
        assert upgrade["level"] == upgrade["newest_level"]
    page.check()


def write_with_one_retry(fleet: Fleet, ends: threading.Event) -> dict[str, bytes]:
    """Fails if a request fails at one node and then at the next."""
    written: dict[str, bytes] = {}

    def put(node: int, key: str) -> bool:
        try:
            return RawS3.of(fleet.site(), node % 3).put("data", key, written[key]).status == 200
        except (OSError, HTTPException):
            return False

    while not ends.wait(0.05):
        node, key = len(written), f"during/{len(written)}"
        written[key] = os.urandom(20_000)
        assert put(node, key) or put(node + 1, key), f"{key} failed twice"
    return written
