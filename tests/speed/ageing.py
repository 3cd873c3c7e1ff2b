"""Runs a steady mix of requests against two linked sites, and shows whether anything keeps growing.

Run it from `tests` with `python -m speed.ageing`. Lyon has three nodes with both metadata engines and both
transports for shards, and Beijing has one node. The script plots the curves of each node, and then deletes
everything. It exits with 1 if a curve rises by more than a tenth in the second half, or if the drives do not
become empty.
"""

import argparse
import html
import os
import random
import re
import statistics
import sys
import tempfile
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from harness import processes
from harness.fleet import Fleet, Machine
from harness.ports import PortBlock
from harness.raw import RawS3
from harness.waiting import Late, wait_for

BUCKET, CLIENTS, FILES_PER_CLIENT, MIB = "runs", 8, 100, 1 << 20
# Inline, packed, and in files of their own. Each name keeps its size, so that the live data stays the same.
SIZES = [4 << 10] * 14 + [24 << 10] * 5 + [MIB]
SETTINGS = {"trash.max_days": "0", "storage.gc_grace_s": "10"}
SAMPLES, RISE_MAX = 60, 0.1
# The log grows until the next snapshot.
LOG = "Log and snapshots, MiB"
# The open segment of a drive keeps a few blocks.
EMPTY_MIB = 1
COLOURS = ("#1f77b4", "#d62728", "#2ca02c", "#9467bd")

Curves = dict[str, dict[str, list[float]]]


def start_site(stack: ExitStack, folder: Path, nodes: int) -> Fleet:
    fleet, ports = stack.enter_context(Fleet(folder, nodes, 2)), PortBlock()
    # The ports stay reserved for as long as something refers to them.
    stack.callback(lambda: ports)
    for number, machine in enumerate(fleet.machines):
        machine.environment["MUCURA_SITES_LISTEN"] = f"127.0.0.1:{ports.first + number}"
        machine.environment["MUCURA_METADATA_ENGINE"] = ("sled", "redb")[number % 2]
        machine.environment["MUCURA_MESH_SHARD_TRANSPORT"] = "tcp" if number < 2 else "quic"
        # The index of the log takes memory, and by default the hour would end before the first snapshot.
        machine.environment["MUCURA_METADATA_SNAPSHOT_LOG_MIB"] = "16"
    fleet.found(nodes, folder.name)
    for key, value in SETTINGS.items():
        fleet.ctl().run("config", "set", key, value)
    return fleet


def label(fleet: Fleet, machine: Machine) -> str:
    return f"{fleet.root.name} {machine.name}, {machine.environment['MUCURA_METADATA_ENGINE']}"


class Client:
    """Works on files of its own, each of which has one of two names."""

    def __init__(self, s3: RawS3, number: int):
        self.s3, self.number, self.random = s3, number, random.Random(number)
        self.names: dict[int, str] = {}
        self.requests = 0

    def send(self, method: str, key: str, **options) -> bytes:
        def attempt():
            response = self.s3.request(method, f"/{BUCKET}/{key}", **options)
            return response.status != 503 and response

        response = wait_for(attempt, 120, f"{method} {key} is served")
        assert response.status < 300, f"{method} {key}: {response.status} {response.body!r}"
        self.requests += 1
        return response.body

    def write(self, file: int) -> None:
        key = self.names.setdefault(file, f"{self.number}/{file % 10}/{file}")
        self.send("PUT", key, body=os.urandom(SIZES[file % len(SIZES)]))

    def read(self, file: int) -> None:
        assert len(self.send("GET", self.names[file])) == SIZES[file % len(SIZES)]

    def rename(self, file: int) -> None:
        old = self.names[file]
        self.names[file] = old.removesuffix(".old") if old.endswith(".old") else f"{old}.old"
        self.send("MOVE", old, headers={"Destination": f"/{BUCKET}/{self.names[file]}"})

    def delete(self, file: int) -> None:
        self.send("DELETE", self.names.pop(file))

    def delete_and_write(self, file: int) -> None:
        self.delete(file)
        self.write(file)

    def abort_upload(self, file: int) -> None:
        key = self.names[file]
        upload = re.search(r"<UploadId>(.*?)<", self.send("POST", key, query=[("uploads", "")]).decode())[1]
        self.send("PUT", key, query=[("partNumber", "1"), ("uploadId", upload)], body=os.urandom(100_000))
        self.send("DELETE", key, query=[("uploadId", upload)])

    def run(self, rate: float, stop: threading.Event) -> None:
        steps = [self.write] * 4 + [self.read] * 2 + [self.rename, self.delete_and_write, self.abort_upload]
        try:
            for file in range(FILES_PER_CLIENT):
                self.write(file)
            begun, first = time.monotonic(), self.requests
            while not stop.wait(begun + (self.requests - first) / rate - time.monotonic()):
                self.random.choice(steps)(self.random.randrange(FILES_PER_CLIENT))
        finally:
            stop.set()


def allocated_mib(*folders: Path) -> float:
    blocks = 0
    for folder in folders:
        for parent, _, names in os.walk(folder):
            for name in names:
                with suppress(FileNotFoundError):
                    blocks += os.stat(f"{parent}/{name}").st_blocks
    return blocks * 512 / MIB


def shards_mib(machine: Machine) -> float:
    return allocated_mib(*(drive / "shards" for drive in machine.drives))


def sample(machine: Machine) -> dict[str, float]:
    pid, meta = machine.process.pid, machine.folder / "meta"
    return {
        "Memory, MiB": processes.rss_bytes(pid) / MIB,
        "Open files": len(os.listdir(f"/proc/{pid}/fd")),
        "Threads": len(os.listdir(f"/proc/{pid}/task")),
        "Shards, MiB": shards_mib(machine),
        "Metadata database, MiB": allocated_mib(meta / "state"),
        LOG: allocated_mib(meta / "wal", meta / "snapshots"),
    }


def record(
    machines: dict[str, Machine], clients: list[Client], minutes: float, stop: threading.Event
) -> Curves:
    def totals() -> tuple[int, dict[str, float]]:
        cpu_s = {name: processes.cpu_seconds(machine.process.pid) for name, machine in machines.items()}
        return sum(client.requests for client in clients), cpu_s

    curves: Curves = defaultdict(lambda: defaultdict(list))
    before = totals()
    for number in range(SAMPLES):
        if stop.wait(60 * minutes / SAMPLES):
            break
        now = totals()
        for name, machine in machines.items():
            cpu_ms = 1000 * (now[1][name] - before[1][name]) / max(1, now[0] - before[0])
            for measure, value in (sample(machine) | {"CPU time for each request, ms": cpu_ms}).items():
                curves[measure][name].append(value)
        before = now
        print(f"\r{number + 1} of {SAMPLES} samples, {now[0]:,} requests", end="", file=sys.stderr)
    print(file=sys.stderr)
    return curves


def plot(curves: Curves, minutes: float) -> str:
    width, height, parts = 600, 110, []
    for row, (measure, by_node) in enumerate(curves.items()):
        top = max(max(values) for values in by_node.values()) or 1
        parts.append(f'<g transform="translate(50 {55 + row * (height + 45)})">')
        parts.append(f'<text y="-8" font-weight="bold">{html.escape(measure)}</text>')
        parts.append(f'<rect width="{width}" height="{height}" fill="none" stroke="#bbb"/>')
        parts.append(f'<text x="-5" y="10" text-anchor="end">{top:.3g}</text>')
        parts.append(f'<text x="-5" y="{height}" text-anchor="end">0</text>')
        parts.append(f'<text x="{width}" y="{height + 14}" text-anchor="end">{minutes:g} minutes</text>')
        for colour, values in zip(COLOURS, by_node.values(), strict=True):
            points = (
                f"{width * at / SAMPLES:.0f},{height * (1 - it / top):.0f}" for at, it in enumerate(values, 1)
            )
            parts.append(f'<polyline points="{" ".join(points)}" fill="none" stroke="{colour}"/>')
        parts.append("</g>")
    for number, (colour, name) in enumerate(zip(COLOURS, curves[LOG], strict=True)):
        parts.append(f'<text x="{50 + 150 * number}" y="20" fill="{colour}">{name}</text>')
    size = f'width="{width + 70}" height="{40 + len(curves) * (height + 45)}"'
    style = 'font-family="sans-serif" font-size="12" style="background:white"'
    return f'<svg xmlns="http://www.w3.org/2000/svg" {size} {style}>{"".join(parts)}</svg>\n'


def judge(curves: Curves) -> bool:
    """Compares the medians of the sixth of the run before its middle, and of its last sixth."""
    print("| Middle and end of the run |", *(f"{name} |" for name in curves[LOG]))
    print("|---" * (1 + len(curves[LOG])) + "|")
    is_steady = True
    for measure, by_node in curves.items():
        cells = []
        for values in by_node.values():
            middle, end = (
                statistics.median(values[stop - SAMPLES // 6 : stop]) for stop in (SAMPLES // 2, SAMPLES)
            )
            has_risen = measure != LOG and end > middle * (1 + RISE_MAX)
            is_steady &= not has_risen
            cells.append(f"{middle:.3g}, {end:.3g}{' (rises)' * has_risen} |")
        print(f"| {measure} |", *cells)
    return is_steady


def is_emptied(machines: dict[str, Machine], clients: list[Client], deadline_s: float) -> bool:
    for client in clients:
        for file in list(client.names):
            client.delete(file)
    begun = time.monotonic()
    with suppress(Late):
        wait_for(
            lambda: max(map(shards_mib, machines.values())) < EMPTY_MIB, deadline_s, "the drives are empty", 2
        )
    left = {name: shards_mib(machine) for name, machine in machines.items()}
    amounts = ", ".join(f"{mib:.1f} MiB on {name}" for name, mib in left.items())
    print(f"\nShards {time.monotonic() - begun:.0f} s after everything was deleted: {amounts}")
    return max(left.values()) < EMPTY_MIB


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--minutes", type=float, default=60, help="by default 60")
    parser.add_argument("--rate", type=float, default=50, help="requests in a second; by default 50")
    parser.add_argument(
        "--collect-s", type=float, default=600, help="the wait for empty drives; by default 600"
    )
    parser.add_argument("--plot", type=Path, default=Path("ageing.svg"), help="by default ageing.svg")
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.dir))).resolve()
        lyon, beijing = start_site(stack, folder / "lyon", 3), start_site(stack, folder / "beijing", 1)
        beijing.ctl().run("site", "accept", "--yes", lyon.ctl().json("site", "invite")["invitation"])
        assert lyon.client().request("PUT", f"/{BUCKET}").status == 200
        lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing", "--deletions-max", "1000000000")
        wait_for(
            lambda: beijing.client().put(BUCKET, "ready", b"").status == 200, 120, "Beijing has the bucket"
        )

        nodes = [(fleet, number) for fleet in (lyon, beijing) for number in range(len(fleet.machines))]
        machines = {label(fleet, it): it for fleet in (lyon, beijing) for it in fleet.machines}
        clients = [
            Client(stack.enter_context(closing(RawS3.of(fleet.site(), node))), number)
            for number, (fleet, node) in enumerate(nodes * (CLIENTS // len(nodes)))
        ]
        stop = threading.Event()
        with ThreadPoolExecutor(CLIENTS) as pool:
            running = [pool.submit(client.run, options.rate / CLIENTS, stop) for client in clients]
            try:
                curves = record(machines, clients, options.minutes, stop)
            finally:
                stop.set()
            for each in running:
                each.result()
        options.plot.write_text(plot(curves, options.minutes))
        verdicts = [judge(curves), is_emptied(machines, clients, options.collect_s)]
    sys.exit(0 if all(verdicts) else 1)


if __name__ == "__main__":
    main()
