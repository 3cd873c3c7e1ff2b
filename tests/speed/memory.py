"""Measures the memory of a node after many overwrites, and again when it has been idle.

Run it from `tests` with `python -m speed.memory`. MUCURA_BIN_DIR must name a release build. Each store has
one node with three drives and its default settings. In a pass, 64 clients write the same 60 MB of small
objects. With --limit-mib, the script instead checks that a node survives in a cgroup of that size, which
needs root.
"""

import argparse
import multiprocessing
import os
import queue
import statistics
import sys
import tempfile
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from harness import processes
from harness.fleet import Fleet
from harness.raw import RawS3
from harness.site import Site
from harness.waiting import wait_for

from .network import enter_private_network
from .stores import REGION, SingleMinio

BUCKET, CLIENTS, DRIVES, MIB = "memory", 64, 3, 1 << 20
# The number of objects of each size.
OBJECTS = {4 << 10: 4000, 24 << 10: 1000, MIB: 20}
LARGE_BYTES = 32 * MIB
TIMEOUT_S = 600


def put(client: RawS3, key: str, body: bytes) -> None:
    """Repeats the request after 503, as every SDK does."""

    def is_stored() -> bool:
        response = client.put(BUCKET, key, body)
        if response.status not in (200, 503):
            sys.exit(f"PUT {key}: {response.status} {response.body!r}")
        return response.status == 200

    wait_for(is_stored, TIMEOUT_S, f"{key} is stored")


def overwrite(site: Site, passes: int, scale: float = 1) -> None:
    bodies = {size: os.urandom(size) for size in OBJECTS}
    keys = [(size, number) for size, count in OBJECTS.items() for number in range(round(count * scale))]
    pending: queue.SimpleQueue[tuple[int, int] | None] = queue.SimpleQueue()
    for item in keys * passes + [None] * CLIENTS:
        pending.put(item)

    def write(_: int) -> None:
        with closing(RawS3.of(site, timeout_s=TIMEOUT_S)) as client:
            for size, number in iter(pending.get, None):
                put(client, f"{size}/{number}", bodies[size])

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(write, range(CLIENTS)))


@contextmanager
def mucura(folder: Path, program: Path | None = None):
    with Fleet(folder, 1, DRIVES) as fleet:
        if program:
            fleet.machines[0].install(program)
        fleet.found(1)
        yield fleet.site(), fleet.machines[0].process.pid


@contextmanager
def minio(folder: Path):
    with SingleMinio(folder, None) as store:
        yield Site(tuple(store.endpoints), store.keys, REGION), store.pids[0]


def compare(folder: Path, options: argparse.Namespace) -> None:
    """The stores take turns. Each stays idle beside the next ones until its second measurement."""
    stores = {"Mucura": mucura}
    if options.build:
        stores["Other build"] = lambda folder: mucura(folder, options.build)
    if not options.no_minio:
        stores["MinIO"] = minio
    loaded, idle = ({name: [] for name in stores} for _ in range(2))
    with ExitStack() as stack:
        timers = []
        for number in range(options.rounds):
            for name, start in stores.items():
                print(f"round {number + 1} of {options.rounds}: {name}", file=sys.stderr)
                site, pid = stack.enter_context(start(folder / f"{number}-{name[:2]}"))
                RawS3.of(site).request("PUT", f"/{BUCKET}")
                overwrite(site, options.passes, options.scale)
                loaded[name].append(processes.rss_bytes(pid) / MIB)
                record = lambda name=name, pid=pid: idle[name].append(processes.rss_bytes(pid) / MIB)  # noqa: E731
                timers.append(threading.Timer(options.idle_s, record))
                timers[-1].start()
        for timer in timers:
            timer.join()
    print(f"| Store | After {options.passes} passes | {options.idle_s:.0f} s later |\n|---|---|---|")
    for name in stores:
        cells = (
            f"{statistics.median(of[name]):.0f} MiB ({min(of[name]):.0f} to {max(of[name]):.0f})"
            for of in (loaded, idle)
        )
        print(f"| {name} |", *(f"{cell} |" for cell in cells))
    for name in list(stores)[1:]:
        ratios = (statistics.median(of["Mucura"]) / statistics.median(of[name]) for of in (loaded, idle))
        print(f"| Ratio to {name} |", *(f"{ratio:.2f} |" for ratio in ratios))


@contextmanager
def memory_cgroup(limit_bytes: int):
    """Yields a new cgroup: below that of this process in version 1, and below the root in version 2."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    parent = f"/sys/fs/cgroup/memory{own['memory']}" if "memory" in own else "/sys/fs/cgroup"
    group = Path(parent) / f"mucura-memory-{os.getpid()}"
    group.mkdir()
    try:
        (group / ("memory.limit_in_bytes" if "memory" in own else "memory.max")).write_text(str(limit_bytes))
        yield group
    finally:
        wait_for(lambda: not (group / "cgroup.procs").read_text(), 60, "the cgroup is empty")
        group.rmdir()


def transfer_large(site: Site, clients: int, done: threading.Event) -> list[int]:
    """Returns the statuses of the downloads."""
    body = os.urandom(LARGE_BYTES)

    def transfer(number: int) -> list[int]:
        key, statuses = f"large/{number}", []
        # This process has a low priority, and the node would close a connection that it leaves idle for long.
        connect = lambda: closing(RawS3.of(site, timeout_s=TIMEOUT_S))  # noqa: E731
        while not (statuses and done.is_set()):
            # Only a few clients keep writing, so that the old versions fit on the disk.
            if not statuses or (number % 8 == 0 and len(statuses) % 4 == 0):
                with connect() as client:
                    put(client, key, body)
            with connect() as client:
                response = client.get(BUCKET, key)
            assert response.status == 503 or response.body == body, f"GET {key}: {response.status}"
            statuses.append(response.status)
        return statuses

    with ThreadPoolExecutor(clients) as pool:
        return [status for statuses in pool.map(transfer, range(clients)) for status in statuses]


def survive(folder: Path, options: argparse.Namespace) -> None:
    with memory_cgroup(options.limit_mib * MIB) as group, Fleet(folder, options.nodes, DRIVES) as fleet:
        node = fleet.machines[0]
        fleet.found(options.nodes)
        node.stop()
        program, node.program = node.program, folder / "limited"
        node.program.write_text(f'#!/bin/sh\necho $$ >"{group}/cgroup.procs" && exec "{program}" "$@"\n')
        node.program.chmod(0o755)
        node.start()
        node.program, pid, begun = program, node.process.pid, time.monotonic()
        wait_for(lambda: fleet.client().request("PUT", f"/{BUCKET}").status == 200, 60, "the site serves")
        # In one process, the large transfers would hold Python's interpreter lock most of the time.
        with (
            multiprocessing.Manager() as manager,
            ProcessPoolExecutor(1, initializer=os.nice, initargs=(10,)) as pool,
        ):
            done = manager.Event()
            running = pool.submit(transfer_large, fleet.site(), round(CLIENTS * options.scale), done)
            try:
                overwrite(fleet.site(), 10 * options.passes, options.scale)
            finally:
                done.set()
            transfers = running.result()
        print(
            f"The node has survived {time.monotonic() - begun:.0f} s with a limit of {options.limit_mib} MiB."
            f" Its peak was {processes.peak_rss_bytes(pid) / MIB:.0f} MiB."
            f" {transfers.count(503)} of {len(transfers)} large downloads got 503."
        )


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each store; by default 5")
    parser.add_argument(
        "--passes", type=int, default=4, help="how often each object is written; by default 4"
    )
    parser.add_argument("--idle-s", type=float, default=120, help="the idle time; by default 120")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of objects")
    parser.add_argument("--build", type=Path, help="also measure this other `mucura` program")
    parser.add_argument("--no-minio", action="store_true", help="do not measure MinIO")
    parser.add_argument(
        "--limit-mib", type=int, help="run ten times the passes beside 64 large transfers, with this limit"
    )
    parser.add_argument("--nodes", type=int, default=1, help="the size of the site of the limited node")
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    if not (options.limit_mib or options.no_minio) and SingleMinio.missing_programs():
        parser.error("minio is not installed. docs/PERFORMANCE.md says where to get it")
    enter_private_network("speed.memory")
    with tempfile.TemporaryDirectory(dir=options.dir) as folder:
        (survive if options.limit_mib else compare)(Path(folder).resolve(), options)


if __name__ == "__main__":
    main()
