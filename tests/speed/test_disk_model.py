"""The simulation of spinning disks counts the opens, reads and syncs that a real node makes."""

import json
import os
import re
import subprocess
from contextlib import contextmanager

import pytest

from harness import layout
from harness.demo import binary
from harness.fleet import Fleet
from harness.provoked import SHARDS_DAMAGED
from harness.waiting import wait_for

SHARD_FILE = r"[^>\"]*/shards/\w\w/\w+-\w+-\w+\.\d+"
CALLS = {
    "opens": rf'openat\(.*"{SHARD_FILE}',
    "reads": rf"pread64\(\d+<{SHARD_FILE}",
    "syncs": r"f(data)?sync\(\d+<[^>]*/shards/",
}


@contextmanager
def counting(machine, counts):
    """Counts the system calls that a node makes on its shards."""
    log = machine.folder.parent / "strace.log"
    command = [
        "strace",
        "-f",
        "-y",
        "-o",
        log,
        "-e",
        "trace=openat,pread64,fsync,fdatasync",
        "-p",
        str(machine.process.pid),
    ]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert "attached" in strace.stderr.readline()
            yield
        finally:
            strace.terminate()
            strace.communicate()
    counts.append({kind: len(re.findall(pattern, log.read_text())) for kind, pattern in CALLS.items()})


@pytest.mark.full
@pytest.mark.disk
@pytest.mark.skipif(os.geteuid() != 0, reason="attaching strace to a process needs root")
def test_the_model_agrees_with_the_system_calls_of_a_real_node(folder):
    printed = subprocess.run(
        [binary("mucura-sim"), "--scale", "system-calls"], capture_output=True, text=True, check=True
    )
    real, body = [], os.urandom(16 << 20)
    with Fleet(folder, 1, 12, MUCURA_STORAGE_BUFFERS_MIB="16384") as fleet:
        fleet.found(1)
        (machine,), client = fleet.machines, fleet.client()
        client.request("PUT", "/data")

        def shards():
            return [shard for drive in machine.drives for shard in layout.shards(drive)]

        def scrub():
            (before,) = fleet.works("scrub")
            fleet.ctl().run("jobs", "run", "scrub")
            wait_for(
                lambda: fleet.works("scrub")[0]["completed_ms"] != before["completed_ms"],
                60,
                "the scrub has ended",
            )

        with counting(machine, real):
            assert client.put("data", "key", body).status == 200
        with counting(machine, real):
            assert client.get("data", "key").body == body
        with counting(machine, real):
            scrub()
        (first,) = (shard for shard in shards() if shard.suffix == ".0")
        fleet.log.announce(SHARDS_DAMAGED)
        first.unlink()
        with counting(machine, real):
            scrub()
            wait_for(first.exists, 60, "the shard is rebuilt")
            fleet.wait_until_whole()

    for line, counts in zip(printed.stdout.splitlines(), real, strict=True):
        simulated = json.loads(line)
        print(simulated, counts)
        assert any(counts.values())
        assert counts == pytest.approx({kind: simulated[kind] for kind in CALLS}, rel=0.1), simulated["what"]
