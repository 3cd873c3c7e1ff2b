"""Measures the rename of a large folder, and what folder records add to a PUT.

Run it from the directory `tests`, with nothing else running: python -m speed.renames
"""

import argparse
import os
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from harness import layout
from harness.demo import Demo
from harness.linked_fleets import linked_fleets
from harness.raw import RawS3
from harness.researcher import Researcher
from harness.site import Keys
from harness.waiting import wait_for

CLIENTS = 16
TIMEOUT_S = 3600
# Many short rounds, so that changes in the speed of the machine affect both buckets alike.
ROUNDS, REQUESTS = 60, 100


def processor_s(pids):
    """The time of the running threads, which is exact. Threads that end meanwhile would be missing."""
    threads = (thread for pid in pids for thread in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9


def total_processor_s(pids):
    """The time of all threads that ever ran, in steps of 10 ms."""
    fields = (Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids)
    return sum(int(of_one[11]) + int(of_one[12]) for of_one in fields) / 100


def loopback_bytes():
    return int(Path("/sys/class/net/lo/statistics/tx_bytes").read_text())


def key_of(folder, number):
    return f"{folder}/run-{number // 1000:03}/events-{number:06}.root"


def upload(site, bucket, count, size):
    def upload_share(first):
        s3, body = RawS3.of(site), os.urandom(size)
        for number in range(first, count, CLIENTS):
            assert s3.put(bucket, key_of("a", number), body).status == 200

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(upload_share, range(CLIENTS)))


def rename(site, bucket, source, destination):
    s3, headers = RawS3.of(site, timeout_s=TIMEOUT_S), {"Destination": f"/{bucket}/{destination}/"}
    response = s3.request("MOVE", f"/{bucket}/{source}/", headers=headers)
    assert response.status == 201, response.body


def slowest_request_s(site, work):
    """Has another client write and read while `work` runs."""
    s3, slowest = RawS3.of(site), 0.0
    assert s3.request("PUT", "/other").status == 200
    with ThreadPoolExecutor() as pool:
        running = pool.submit(work)
        while not running.done():
            for method, body in (("PUT", bytes(4096)), ("GET", b"")):
                begun = time.monotonic()
                assert s3.request(method, "/other/probe", body=body).status == 200
                slowest = max(slowest, time.monotonic() - begun)
        running.result()
    return slowest


@contextmanager
def demo_with_counted_bucket(folder):
    """Yields a site of three nodes, their process IDs, and a user whose bucket has folder records."""
    demo = Demo(folder / "demo")
    try:
        person = Researcher.invited(demo.start(), folder, "ada")
        assert person.browser.open(f"{person.console}/s3/{person.bucket}?x-mucura-list=folder").ok
        yield demo, [demo.pid(node) for node in demo.running()], person
    finally:
        demo.kill_all()


def measure_rename(folder, count, size):
    with demo_with_counted_bucket(folder) as (demo, pids, person):
        site, bucket = demo.site(), person.bucket

        def cost(work, *arguments):
            before, begun = total_processor_s(pids), time.monotonic()
            work(site, bucket, *arguments)
            return total_processor_s(pids) - before, time.monotonic() - begun

        def shards():
            return sum(len(layout.shards(Path(drive["path"]))) for drive in demo.status()["drives"])

        upload_s, _ = cost(upload, count, size)
        stored = shards()
        rename_s, seconds = cost(rename, "a", "b")
        slowest_s = slowest_request_s(site, lambda: rename(site, bucket, "b", "c"))
        print(f"Rename: {seconds:.1f} s, and {rename_s:.1f} s of CPU time")
        print(f"Upload: {upload_s:.1f} s of CPU time, which is {upload_s / rename_s:.1f} times as much")
        print(f"Shards: {stored} before and {shards()} after")
        print(f"Slowest request of another client: {slowest_s:.2f} s")


def measure_replication(folder, count, size):
    """Each site has one node, so nearly all bytes on loopback pass between the sites."""
    with linked_fleets(folder) as (here, there):
        assert here.client().request("PUT", "/runs").status == 200
        here.ctl().run("bucket", "replicate", "runs", "--to", "beijing")

        def has_arrived():
            behind = [line for line in here.machines[0].metrics().splitlines() if "site_behind" in line]
            return all(line.startswith("#") or line.endswith(" 0") for line in behind)

        def await_replication(name):
            last = f"/runs/{key_of(name, count - 1)}"
            wait_for(lambda: there.client().request("HEAD", last).status == 200, TIMEOUT_S, "it is listed")
            wait_for(has_arrived, TIMEOUT_S, "the data has arrived")

        upload(here.site(), "runs", count, size)
        await_replication("a")
        before = loopback_bytes()
        rename(here.site(), "runs", "a", "b")
        await_replication("b")
        print(f"Between the sites: {(loopback_bytes() - before) / count:.0f} bytes for each object")


def measure_folder_records(folder, rounds):
    with demo_with_counted_bucket(folder) as (demo, pids, person):
        key = demo.ctl().json("key", "create", person.name)
        s3 = RawS3(demo.endpoints[0], Keys(key["access_key"], key["secret_key"]), demo.site().region)
        assert s3.request("PUT", "/plain").status == 200

        def cost(bucket, first):
            before = processor_s(pids)
            for number in range(first, first + REQUESTS):
                assert s3.put(bucket, f"2026/raw/{first}/{number}", bytes(4096)).status == 200
            return processor_s(pids) - before

        firsts = range(0, rounds * REQUESTS, REQUESTS)
        low, median, high = statistics.quantiles(cost(person.bucket, it) / cost("plain", it) for it in firsts)
        print(f"PUT with folder records: {median:.3f} times the CPU time (quartiles {low:.3f}, {high:.3f})")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=100_000, help="by default 100000")
    parser.add_argument("--size-kib", type=int, default=64, help="the size of an object; by default 64")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help=f"rounds of PUTs; by default {ROUNDS}")
    parser.add_argument("--only", choices=["rename", "replication", "records"], help="one measurement")
    arguments = parser.parse_args()
    shape = (arguments.objects, arguments.size_kib << 10)
    for name, measure, parameters in (
        ("rename", measure_rename, shape),
        ("replication", measure_replication, shape),
        ("records", measure_folder_records, (arguments.rounds,)),
    ):
        if arguments.only in (None, name):
            with tempfile.TemporaryDirectory() as folder:
                measure(Path(folder), *parameters)


if __name__ == "__main__":
    main()
