"""Measures how memory, start time and the cost of requests grow with the number of objects.

Run it from `tests` with `python -m speed.growth`. MUCURA_BIN_DIR must name a release build that includes
`mucura-load`. A small and a large site of one node run side by side. Their objects have 64 bytes, so they are
part of the metadata.
"""

import argparse
import os
import statistics
import subprocess
import tempfile
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness import layout, processes
from harness.demo import binary
from harness.fleet import Fleet
from harness.waiting import wait_for
from harness.wire import get

BUCKET, OBJECT_BYTES, ROUNDS = "mucura-bench", 64, 5
# So many objects are certain to exceed the 64 MiB that a node verifies before it serves.
VERIFIED_LATER_OBJECTS = 500_000
DEADLINE_S = 3600
# Each workload with its requests in one round.
WORKLOADS = {"put": 4000, "get": 8000, "head": 8000, "list": 200}


class GrownSite:
    def __init__(self, fleet, engine, objects):
        self.fleet, self.engine, self.objects, self.node = fleet, engine, objects, fleet.machines[0]
        self.log, self.log_start = fleet.root / f"{self.node.name}.log", 0

    def load(self):
        self.fleet.found(1)
        client = self.fleet.client()
        client.request("PUT", f"/{BUCKET}")
        assert client.put(BUCKET, "template", bytes(OBJECT_BYTES)).status == 200
        self.node.stop()
        command = [binary("mucura-load"), self.node.folder / "meta", BUCKET, str(self.objects)]
        subprocess.run([*command, *["--redb"] * (self.engine == "redb")], check=True)

    def start(self, machine):
        machine.launch()
        url = f"http://{machine.addresses['health']}/health/ready"
        wait_for(lambda: get(url, timeout_s=5).status == 200, DEADLINE_S, f"{machine.name} is ready")

    def wait_for_copies(self):
        now_ms = time.time() * 1000

        def are_current():
            copies = self.fleet.ctl().json("metadata")["copies"]
            return copies and all(copy["current_ms"] > now_ms for copy in copies)

        wait_for(are_current, DEADLINE_S, "the drives have current copies of the metadata", poll_s=1)

    def wait_for_verification(self):
        """After its start, a node verifies a large store. That must not count as cost of requests."""
        if self.objects >= VERIFIED_LATER_OBJECTS:
            wait_for(
                lambda: "verified all metadata records" in self.log.read_text()[self.log_start :],
                DEADLINE_S,
                "the node has verified its records",
                poll_s=1,
            )

    def cpu_us(self, workload, requests):
        command = [
            "bench",
            workload,
            f"--size={OBJECT_BYTES}",
            f"--count={requests}",
            "--concurrency=16",
            "--keep",
        ]
        if workload != "put":
            command += ["--existing=loaded/", f"--objects={self.objects}"]
        report = self.fleet.ctl().json(*command, f"--pids={self.node.process.pid}", timeout_s=DEADLINE_S)
        return report["cpu_s"] * 1e6 / requests

    def bytes_per_object(self):
        meta = self.node.folder / "meta"
        sizes = {
            name: sum(path.stat().st_blocks * 512 for path in (meta / name).rglob("*"))
            for name in ("state", "wal")
        }
        sizes["newest snapshot"] = sum(
            path.stat().st_size for path in layout.snapshots(self.node.folder)[-1:]
        )
        return ", ".join(f"{name} {size / self.objects:.0f}" for name, size in sizes.items())

    @contextmanager
    def step(self, what):
        began = time.monotonic()
        yield
        peaks = [
            f"{processes.peak_rss_bytes(machine.process.pid) >> 20} MiB" for machine in self.fleet.running()
        ]
        memory = f"; peak memory since the start: {', '.join(peaks)}" if peaks else ""
        print(f"{self.objects:,} objects, {what}: {time.monotonic() - began:.1f} s{memory}", flush=True)


def measure_restart(site):
    with site.step("load"):
        site.load()
    with site.step("first start"):
        site.start(site.node)
    with site.step("copy of the metadata to a drive"):
        site.wait_for_copies()
    with site.step("orderly stop and start"):
        site.node.stop()
        site.log_start = len(site.log.read_text())
        site.start(site.node)
    with site.step("copy of the metadata to a drive"):
        site.wait_for_copies()
    with site.step("rest of the verification in the background"):
        site.wait_for_verification()
    print(f"{site.objects:,} objects, bytes on disk for each: {site.bytes_per_object()}", flush=True)


def compare_requests(small, large, scale):
    for workload, requests in WORKLOADS.items():
        count = max(1, round(requests * scale))
        with large.step(workload):
            rounds = [[site.cpu_us(workload, count) for site in (small, large)] for _ in range(ROUNDS)]
        before, after = (statistics.median(costs) for costs in zip(*rounds, strict=True))
        print(
            f"    CPU time of a request: {before:.0f} µs at the small site, {after:.0f} µs at the large",
            flush=True,
        )


def measure_recovery(site):
    second = site.fleet.machines[1]
    # After the rebuild, the log begins with a snapshot, which the new node must receive.
    with site.step("join of a second node"):
        site.fleet.prepare_join(second)
        site.start(second)
    with site.step("start of the second node after a power cut"):
        second.kill()
        second.environment["MUCURA_BOOT_ID"] = "another"
        site.start(second)


def measure_rebuild(site):
    """The only node loses its metadata, and restores it from the copy on its drive."""
    node, fleet = site.node, site.fleet
    node.lose_metadata()
    with site.step("rebuild of the metadata from a drive"):
        command = [node.program, "rebuild-metadata", "--kept", fleet.kept, *node.options()]
        with subprocess.Popen(command, env=node.environment, stdout=subprocess.DEVNULL) as rebuild:
            _, status, usage = os.wait4(rebuild.pid, 0)
        assert status == 0, "mucura rebuild-metadata has failed"
        site.start(node)
    print(f"    peak memory of mucura rebuild-metadata: {usage.ru_maxrss >> 10} MiB", flush=True)
    assert fleet.client().get(BUCKET, f"loaded/{site.objects - 1:010}").body == bytes(OBJECT_BYTES)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--engine", choices=("sled", "redb"), default="redb", help="by default redb")
    parser.add_argument("--small", type=int, default=10**5, help="objects of the small site; by default 10^5")
    parser.add_argument("--large", type=int, default=10**7, help="objects of the large site; by default 10^7")
    parser.add_argument(
        "--scale", type=float, default=1, help="a factor for the number of requests in a round"
    )
    parser.add_argument(
        "--no-recovery", action="store_true", help="leave out the rebuild, the join and the power cut"
    )
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use; 10^7 objects need 40 GB")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.dir) as folder, ExitStack() as stack:
        sites = []
        for name, objects in (("small", options.small), ("large", options.large)):
            fleet = stack.enter_context(
                Fleet(Path(folder).resolve() / name, 2, 1, MUCURA_METADATA_ENGINE=options.engine)
            )
            sites.append(GrownSite(fleet, options.engine, objects))
            measure_restart(sites[-1])
        compare_requests(*sites, options.scale)
        if not options.no_recovery:
            measure_rebuild(sites[-1])
            measure_recovery(sites[-1])


if __name__ == "__main__":
    main()
