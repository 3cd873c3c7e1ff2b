"""A site with many objects restarts, sends its snapshot to a new node, and is rebuilt. `-s` shows times and memory."""

import hashlib
import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import layout, processes
from harness.fleet import PATIENCE_S, Fleet
from harness.provoked import POWER_CUT
from harness.raw import RawS3
from harness.waiting import wait_for

pytestmark = pytest.mark.full

BUCKET = "mucura-bench"


@pytest.mark.parametrize(
    ("objects", "log_mib"),
    [
        pytest.param(3000, 1, id="small"),
        pytest.param(1_000_000, 256, id="million", marks=[pytest.mark.long, pytest.mark.alone]),
    ],
)
def test_many_objects_survive_restart_snapshot_and_rebuild(folder: Path, objects: int, log_mib: int) -> None:
    with Fleet(folder, 2, 2, MUCURA_METADATA_SNAPSHOT_LOG_MIB=str(log_mib)) as fleet:
        first, second = fleet.machines
        fleet.found(1)
        with measured(fleet, f"store {objects} objects"):
            # Objects of the second size lie in the metadata itself, which makes that large.
            for size, count in (("9KiB", objects // 20), ("1KiB", objects - objects // 20)):
                fleet.ctl().run("bench", "put", f"--size={size}", f"--count={count}", "--concurrency=64", "--keep", timeout_s=7200)
        # The log is cut only behind the older of two snapshots. Until then a new node would get the log instead.
        client = fleet.client()
        client.request("PUT", "/ballast")

        def has_two_snapshots() -> bool:
            # A policy fills only the log. Objects would stay in the trash, and larger metadata gets fewer snapshots.
            for number in range(100):
                resource = f"arn:aws:s3:::ballast/{number:0>900}"
                statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": [resource] * 16}
                policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
                assert client.request("PUT", "/ballast", [("policy", "")], body=policy).status == 204
            return len(layout.snapshots(first.folder)) >= 2

        wait_for(has_two_snapshots, 4 * PATIENCE_S, "the beginning of the log is gone", poll_s=0)
        with measured(fleet, "list them"):
            stored = contents(fleet, 0)
        assert stored[0] == objects
        with measured(fleet, "stop and start"):
            first.stop()
            first.start()
        with measured(fleet, "status"):
            fleet.status()
        with measured(fleet, "start after a power cut"):
            fleet.log.announce(POWER_CUT)
            first.kill()
            first.environment["MUCURA_BOOT_ID"] = "another"
            first.start()
            fleet.log.end(POWER_CUT)
        fleet.pause("rebalance")
        with measured(fleet, "snapshot to a new node"):
            fleet.join(second)
        assert "installed a snapshot from the leader" in (folder / "node2.log").read_text()
        assert contents(fleet, 1) == stored
        now_ms = time.time() * 1000
        wait_for(lambda: fleet.ctl().json("metadata")["copies"][0]["current_ms"] > now_ms, PATIENCE_S, "the copy has all", 1)
        with measured(fleet, "rebuild both nodes"):
            fleet.rebuild()
        assert contents(fleet, 1) == stored


@contextmanager
def measured(fleet: Fleet, what: str) -> Iterator[None]:
    begun = time.monotonic()
    yield
    peaks = [processes.peak_rss_bytes(machine.process.pid) >> 20 for machine in fleet.machines if machine.process]
    print(f"{what}: {time.monotonic() - begun:.1f} s; peak memory of the nodes since their start, MiB: {peaks}")


def contents(fleet: Fleet, node: int) -> tuple[int, str]:
    """How many objects a node lists, and a digest of their keys and ETags. The last object of each page is read."""
    client, digest, count, after = RawS3.of(fleet.site(), node), hashlib.sha256(), 0, ""
    while True:
        page = client.request("GET", f"/{BUCKET}", [("list-type", "2"), ("start-after", after)])
        assert page.status == 200, page
        found = re.findall(r"<Key>(.*?)</Key>.*?<ETag>.*?([0-9a-f]{32})", page.body.decode())
        if not found:
            return count, digest.hexdigest()
        digest.update(repr(found).encode())
        count, (after, etag) = count + len(found), found[-1]
        assert hashlib.md5(client.get(BUCKET, after).body, usedforsecurity=False).hexdigest() == etag
