"""Measures what the usage counters add to a PUT of 4 KiB.

Run it from `tests` with `python -m accounts.benchmark_counting OLD_MUCURA`, where the argument is a release
build without counters. Sites of both builds run side by side, and the measurements alternate between them.
"""

import statistics
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from harness.demo import binary
from harness.fleet import Fleet
from harness.raw import RawS3
from harness.site import Keys

# Many short rounds, so that changes in the speed of the machine affect all measurements alike.
ROUNDS, REQUESTS = 60, 100


def cpu_us(fleet):
    tasks = (Path(f"/proc/{machine.process.pid}/task") for machine in fleet.machines)
    threads = (thread for folder in tasks for thread in folder.glob("*/schedstat"))
    return {thread: int(thread.read_text().split()[0]) / 1000 for thread in threads}


class Writer:
    """A user who writes to a bucket with the same name."""

    def __init__(self, fleet, name, *, with_quota):
        user, site = fleet.ctl().create_user(name), fleet.site()
        if with_quota:
            fleet.ctl().run("quota", "set", "--user", name, "--bytes", "1TB")
        self.fleet, self.name = fleet, name
        self.s3 = RawS3(site.endpoints[0], Keys(user["access_key"], user["secret_key"]), site.region)
        self.s3.request("PUT", f"/{name}")

    def enable_versioning(self):
        body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        assert self.s3.request("PUT", f"/{self.name}", [("versioning", "")], body=body).status == 200

    def measure(self, keys):
        """Returns the CPU time of all nodes for one PUT, in microseconds."""
        before = cpu_us(self.fleet)
        for key in keys:
            assert self.s3.put(self.name, str(key), bytes(4096)).status == 200
        return sum(used - before.get(thread, 0) for thread, used in cpu_us(self.fleet).items()) / len(keys)


def main(folder, old_program, nodes):
    with ExitStack() as stack:
        writers = []
        for name, program in (("old", old_program), ("new", binary("mucura"))):
            fleet = stack.enter_context(Fleet(folder / name, nodes, 2))
            for machine in fleet.machines:
                machine.program = program
            fleet.found(nodes)
            if nodes > 1:
                fleet.make_leader(1)
            writers.append(Writer(fleet, name, with_quota=name == "new"))
        # Only the new build keeps an overwritten object, in its trash. With versioning, both builds do.
        for kind in ("new keys", "overwrites", "new versions"):
            if kind == "new versions":
                for writer in writers:
                    writer.enable_versioning()
            batches = [range(first, first + REQUESTS) for first in range(0, ROUNDS * REQUESTS, REQUESTS)]
            rounds = [[writer.measure(keys) for writer in writers] for keys in batches]
            low, median, high = statistics.quantiles(new / old for old, new in rounds)
            old_us = statistics.median(old for old, _ in rounds)
            print(
                f"{nodes} nodes, {kind}: {median:.3f} times {old_us:.0f} µs (quartiles {low:.3f}, {high:.3f})"
            )


if __name__ == "__main__":
    for count in (1, 3):
        with tempfile.TemporaryDirectory() as scratch:
            main(Path(scratch), Path(sys.argv[1]), count)
