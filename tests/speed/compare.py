"""Compares Mucura with MinIO, Ceph RGW, Garage or another build of Mucura, and prints a Markdown table.

Run it from `tests` with `python -m speed.compare`. MUCURA_BIN_DIR must name a release build. Each workload
gets new stores, so that none inherits data or background jobs. If a request fails, its cell says so, the
other measurements go on, and the exit status is 1.
"""

import argparse
import functools
import json
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from harness import processes
from harness.demo import READY_S, binary, first_line
from harness.ports import PortBlock
from harness.site import Keys, host_and_port

from .network import ETHERNET_MTU, Certificates, enter_private_network
from .stores import Ceph, Garage, Minio, Store

PEERS = {"minio": ("MinIO", Minio), "ceph": ("Ceph RGW", Ceph), "garage": ("Garage", Garage)}


@dataclass
class Workload:
    title: str
    arguments: str
    # Requests in one round.
    count: int
    tls: bool = False


# c is the number of concurrent requests.
WORKLOADS = {
    "put-tls": Workload("PUT 256 MiB over TLS, c4", "put --size 256MiB --concurrency 4", 4, tls=True),
    "multipart-tls": Workload(
        "Multipart upload of 256 MiB over TLS, c10", "multipart --size 256MiB --concurrency 10", 3, tls=True
    ),
    "get-tls": Workload(
        "GET 256 MiB over TLS, c4", "get --size 256MiB --objects 4 --concurrency 4", 8, tls=True
    ),
    "put-64m": Workload("PUT 64 MiB, c4", "put --size 64MiB --concurrency 4", 8),
    "get-64m": Workload("GET 64 MiB, c4", "get --size 64MiB --objects 8 --concurrency 4", 16),
    "multipart": Workload("Multipart upload of 256 MiB, c10", "multipart --size 256MiB --concurrency 10", 2),
    "range": Workload("Ranges of 1 MiB, c8", "range --size 64MiB --objects 4 --concurrency 8", 500),
    "put-1m": Workload("PUT 1 MiB, c8", "put --size 1MiB --concurrency 8", 200),
    "get-1m": Workload("GET 1 MiB, c8", "get --size 1MiB --concurrency 8", 500),
    "put-64k": Workload("PUT 64 KiB, c16", "put --size 64KiB --concurrency 16", 600),
    "get-64k": Workload("GET 64 KiB, c16", "get --size 64KiB --concurrency 16", 2000),
    "put-4k": Workload("PUT 4 KiB, c16", "put --size 4KiB --concurrency 16", 1000),
    "get-4k": Workload("GET 4 KiB, c16", "get --size 4KiB --concurrency 16", 3000),
    "head": Workload("HEAD, c16", "head --size 4KiB --concurrency 16", 5000),
    "head-1": Workload("HEAD, c1", "head --size 4KiB --concurrency 1", 2000),
    "list": Workload("LIST of 1,000 keys, c4", "list --size 1KiB --objects 1000 --concurrency 4", 100),
}


class Mucura(Store):
    """`mucura demo`: two drives on each node, and the erasure code 2+1."""

    has_tls = True

    def __init__(self, folder, certificates, program, transport=None):
        super().__init__(folder, certificates)
        self._program, self._ports, self.described = program, PortBlock(), {}
        self._environment = os.environ | ({"MUCURA_MESH_SHARD_TRANSPORT": transport} if transport else {})

    def start(self):
        options = [
            "--dir",
            self.folder,
            "--s3-port",
            str(self._ports.first),
            *["--tls"] * bool(self.certificates),
        ]
        with (self.folder.parent / "demo.log").open("ab") as log:
            demo = subprocess.Popen(
                [self._program, "demo", "--json", *options],
                stdout=subprocess.PIPE,
                stderr=log,
                env=self._environment,
            )
        self.processes.append(demo)
        self.described = json.loads(first_line(demo, READY_S))
        self.endpoints = self.described["endpoints"]
        self.keys = Keys(self.described["access_key"], self.described["secret_key"])

    def __exit__(self, *_):
        for demo in self.processes:
            demo.terminate()
            demo.wait(60)
        super().__exit__()

    @property
    def pids(self):
        return [processes.listener(host_and_port(url)[1]) for url in self.endpoints]


def measure(workload, peer, folder, options):
    """Returns the report of `mucuractl bench --against`, or None if that has failed and printed why."""
    certificates = Certificates(folder) if workload.tls else None
    with ExitStack() as stack:
        site = stack.enter_context(Mucura(folder / "site", certificates, binary("mucura"), options.transport))
        other = stack.enter_context(peer(folder / "other", certificates))
        command = [binary("mucuractl"), "bench", *workload.arguments.split(), "--json", "--keep"]
        command += [f"--count={max(1, round(workload.count * options.scale))}", f"--rounds={options.rounds}"]
        command += ["--against", ",".join(other.endpoints)]
        command += ["--pids", ",".join(map(str, site.pids)), "--against-pids", ",".join(map(str, other.pids))]
        if certificates:
            demo_cas = [
                store.described["ca_certificate"] for store in (site, other) if isinstance(store, Mucura)
            ]
            command += [f"--ca-file={path}" for path in (certificates.ca_file, *demo_cas)]
        environment = os.environ | {
            "MUCURA_ADMIN": site.described["admin"][0],
            "MUCURA_ACCESS_KEY": site.keys.access_key,
            "MUCURA_SECRET_KEY": site.keys.secret_key,
            "MUCURA_AGAINST_ACCESS_KEY": other.keys.access_key,
            "MUCURA_AGAINST_SECRET_KEY": other.keys.secret_key,
        }
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=False)
        return json.loads(done.stdout) if done.returncode == 0 else None


def cost_of(workload, medians):
    if "MiB" in workload.arguments:
        return f"{medians['cpu_s_per_gb']['site']:.2f} s/GB"
    return f"{medians['cpu_us_per_request']['site'] / 1000:.2f} ms"


def ratios_of(medians):
    cpu, rate = medians["cpu_us_per_request"]["ratio"], medians["requests_per_s"]["ratio"]
    return f"{'-' if cpu is None else f'{cpu:.2f}'} / {1 / rate:.2f}"


def spread_of(rounds):
    ratios = [pair["site"]["cpu_s"] / pair["other"]["cpu_s"] for pair in rounds if pair["other"]["cpu_s"]]
    return f" ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else ""


def parse_options():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--stores", nargs="*", choices=PEERS, default=list(PEERS), help="the other stores; by default all"
    )
    parser.add_argument("--build", type=Path, help="also compare with this other `mucura` program")
    parser.add_argument(
        "--workloads", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), help="by default all"
    )
    parser.add_argument(
        "--transport", choices=["quic", "tcp"], help="for the shards of Mucura; by default quic"
    )
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each store; by default 5")
    parser.add_argument(
        "--scale", type=float, default=1, help="a factor for the number of requests in a round"
    )
    parser.add_argument(
        "--mtu",
        type=int,
        default=ETHERNET_MTU,
        help="the longest IP packet, such as 9000 for jumbo frames; by default 1500",
    )
    parser.add_argument(
        "--spread", action="store_true", help="add the lowest and highest ratio of CPU time in a round"
    )
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use; it needs 20 GB")
    options = parser.parse_args()
    missing = [name for store in options.stores for name in PEERS[store][1].missing_programs()]
    if missing:
        parser.error(f"not installed: {', '.join(missing)}. docs/PERFORMANCE.md says where to get them")
    if not options.stores and not options.build:
        parser.error("there is nothing to compare with: use --stores or --build")
    return options


def main():
    options = parse_options()
    enter_private_network("speed.compare", options.mtu)
    peers = [(PEERS[name][0], PEERS[name][1], PEERS[name][1].has_tls) for name in options.stores]
    if options.build:
        peers.append(("Other build", functools.partial(Mucura, program=options.build), True))
    print("A cell is Mucura's CPU time / elapsed time, each divided by the other store's.\n", file=sys.stderr)
    print(
        f"| Workload at an MTU of {options.mtu:,} | CPU time of Mucura |",
        *(f"{title} |" for title, _, _ in peers),
    )
    print("|---" * (2 + len(peers)) + "|")
    has_failed = False
    for workload in (WORKLOADS[name] for name in options.workloads):
        cost, cells = None, []
        for _, peer, has_tls in peers:
            if workload.tls and not has_tls:
                cells.append("")
                continue
            with tempfile.TemporaryDirectory(dir=options.dir) as folder:
                report = measure(workload, peer, Path(folder).resolve(), options)
            if report is None:
                has_failed = True
                cells.append("failed")
                continue
            cost = cost or cost_of(workload, report["medians"])
            cells.append(
                ratios_of(report["medians"]) + (spread_of(report["rounds"]) if options.spread else "")
            )
        if any(cells):
            print(f"| {workload.title} | {cost or '-'} |", *(f"{cell} |" for cell in cells), flush=True)
    sys.exit(int(has_failed))


if __name__ == "__main__":
    main()
