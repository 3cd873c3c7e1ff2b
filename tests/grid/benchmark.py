"""Measures what grid transfers cost. Run it from `tests` with `python -m grid.benchmark`.

It alternates between the operations on one node, and compares the medians of the node's CPU time.
"""

import os
import statistics
import tempfile
from collections import defaultdict
from pathlib import Path

import requests

from harness import processes
from harness.grid_servers import OtherStorage, TokenIssuer
from harness.grid_site import AREA, WRITER, GridSite

ROUNDS, SIZE, REQUESTS = 7, 256 << 20, 2000


def large_operations(site, other):
    data = other.files["/file"] = os.urandom(SIZE)
    path = f"{AREA}/large"

    def send(method, expected, **options):
        response = site.request(method, path, auth=site.basic, **options)
        assert response.ok and response.content.endswith(expected), response.text

    return {
        "PUT": lambda: send("PUT", b"", data=data),
        "pull": lambda: send("COPY", b"success: Created\n", headers={"Source": f"{other.url}/file"}),
        "GET": lambda: send("GET", data[-100:]),
        "push": lambda: send("COPY", b"success: Created\n", headers={"Destination": f"{other.url}/copy"}),
    }


def small_operations(site, issuer):
    url = site.url + site.store(f"{AREA}/small", bytes(4096))
    proxy = site.pki.voms_proxy(site.pki.person(), WRITER, elliptic=False)

    def series(**credential):
        with requests.Session() as session:
            for _ in range(REQUESTS):
                session.get(url, verify=site.ca_file, **credential).raise_for_status()

    return {
        "key": lambda: series(auth=site.basic),
        "token": lambda: series(headers={"Authorization": f"Bearer {issuer.token('storage.read:/')}"}),
        "proxy": lambda: series(cert=proxy),
    }


def compare(site, operations, unit, factor):
    seconds, pid = defaultdict(list), site.demo.pid(0)
    for _ in range(ROUNDS):
        for name, operation in operations.items():
            before = processes.cpu_seconds(pid)
            operation()
            seconds[name].append(processes.cpu_seconds(pid) - before)
    first = statistics.median(next(iter(seconds.values())))
    for name, measured in seconds.items():
        median = statistics.median(measured)
        print(f"{name:6} {median * factor:7.2f} {unit}, {median / first:.2f} times the first")


def main():
    with tempfile.TemporaryDirectory() as folder, GridSite(Path(folder)) as site, TokenIssuer() as issuer:
        site.support_juno("--issuer", issuer.url)
        with OtherStorage(site.pki.host) as other:
            compare(site, large_operations(site, other), "s/GB", 1e9 / SIZE)
        compare(site, small_operations(site, issuer), "µs", 1e6 / REQUESTS)


if __name__ == "__main__":
    main()
