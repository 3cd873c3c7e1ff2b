"""Limits on requests and bandwidth, `top` and `trace`."""

import json
import os
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.demo import binary, first_line
from harness.raw import RawS3
from harness.researcher import unique
from harness.site import Keys
from harness.waiting import wait_for
from harness.wire import get


class User:
    """A user with a bucket of the same name, which holds the object `a`."""

    def __init__(self, demo, name, size=4096):
        self.demo, self.name = demo, unique(name)
        created = demo.ctl().create_user(self.name)
        self.keys = Keys(created["access_key"], created["secret_key"])
        assert self.s3().request("PUT", f"/{self.name}").status == 200
        assert self.s3().put(self.name, "a", bytes(size)).status == 200

    def s3(self, node=0):
        return RawS3(self.demo.endpoints[node % self.demo.nodes], self.keys, "us-east-1")

    def limit(self, *limits):
        self.demo.ctl().run("quota", "set", "--user", self.name, *limits)

    def flood(self, node, stop, request):
        """Returns when each successful request ended."""
        s3, ends = self.s3(node), []
        while not stop.is_set():
            response = request(s3)
            assert response.status == 200, response
            ends.append(time.monotonic())
        return ends

    def latency_p95(self, seconds):
        """Reads fifty times a second through all nodes in turn."""
        clients, latencies, pause = [self.s3(node) for node in range(3)], [], threading.Event()
        end = time.monotonic() + seconds
        while time.monotonic() < end and not pause.wait(0.02):
            start = time.monotonic()
            assert clients[len(latencies) % 3].get(self.name, "a").status == 200
            latencies.append(time.monotonic() - start)
        return statistics.quantiles(latencies, n=20)[-1]


def measure_flood(user, nodes, request, meanwhile):
    """Returns the requests per second of 24 clients after five seconds, and the result of `meanwhile`."""
    stop = threading.Event()
    with ThreadPoolExecutor(24) as pool:
        clients = [pool.submit(user.flood, number % nodes, stop, request) for number in range(24)]
        try:
            meanwhile(5)
            start = time.monotonic()
            result = meanwhile(10)
            end = time.monotonic()
        finally:
            stop.set()
    return sum(start <= at < end for done in clients for at in done.result()) / (end - start), result


@pytest.mark.alone
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_flood_gets_its_limit_and_at_most_doubles_the_latency_of_another_user(new_demo, nodes):
    demo = new_demo()
    greedy, other = User(demo, "greedy"), User(demo, "other")
    greedy.limit("--requests", "100")
    before = other.latency_p95(10)
    rate, during = measure_flood(greedy, nodes, lambda s3: s3.get(greedy.name, "a"), other.latency_p95)
    print(
        f"{rate:.1f} requests per second; 95th percentile {before * 1000:.2f} ms, then {during * 1000:.2f} ms"
    )
    assert 80 <= rate <= 120
    assert during <= 2 * before


@pytest.mark.alone
@pytest.mark.parametrize("direction", ["download", "upload"])
def test_transfers_through_all_nodes_get_the_limit_on_bandwidth(new_demo, direction):
    demo, size = new_demo(), 250_000
    greedy, body = User(demo, "greedy", size), os.urandom(size)
    greedy.limit("--bandwidth", "5MB/s")

    def transfer(s3):
        return s3.get(greedy.name, "a") if direction == "download" else s3.put(greedy.name, "a", body)

    rate, _ = measure_flood(greedy, 3, transfer, User(demo, "other").latency_p95)
    print(f"{rate * size / 1e6:.2f} MB per second")
    assert 4e6 <= rate * size <= 6e6


def count_throttled(demo, outcome):
    lines = get(f"{demo.health[0]}/metrics", 10).body.decode().splitlines()
    name = f'mucura_s3_throttled_requests_total{{outcome="{outcome}"}} '
    return sum(float(line.removeprefix(name)) for line in lines if line.startswith(name))


def test_requests_are_delayed_first_and_get_slow_down_only_after_that(demo):
    greedy, other = User(demo, "greedy"), User(demo, "other")
    greedy.limit("--requests", "1")
    wait_for(lambda: greedy.s3().get(greedy.name, "a") and count_throttled(demo, "delayed"), 30, "a delay", 0)

    # A request with a wrong signature is not charged, so nobody can use up the allowance of another.
    forger = RawS3(demo.endpoints[0], Keys(greedy.keys.access_key, "wrong"), "us-east-1")
    with ThreadPoolExecutor(40) as pool:
        flood = [pool.submit(greedy.s3().get, greedy.name, "a") for _ in range(40)]
        assert other.s3().get(other.name, "a").status == 200
        assert forger.get(greedy.name, "a").code == "SignatureDoesNotMatch"
    rejected = [done.result() for done in flood if done.result().status != 200]
    assert 0 < len(rejected) <= 37
    for response in rejected:
        assert (response.status, response.code) == (503, "SlowDown")
        assert int(response.headers["x-amz-retry-after"]) == 1000 * int(response.headers["retry-after"])
    assert count_throttled(demo, "rejected") == len(rejected)

    lines = demo.ctl().run("trace", "--recent", "--user", greedy.name, "--json").splitlines()
    traced = [json.loads(line) for line in lines]
    assert sum(request["error"] == "SlowDown" for request in traced) == len(rejected)
    assert any(request["status"] == 200 and request["duration_ms"] >= 1000 for request in traced)


def test_the_limit_of_a_group_holds_for_its_members_in_its_buckets(demo):
    member, group = User(demo, "member"), unique("juno")
    demo.ctl().run("group", "create", group, "--manager", member.name)
    demo.ctl().run("quota", "set", "--group", group, "--requests", "2")
    s3, before = member.s3(), count_throttled(demo, "delayed")
    wait_for(
        lambda: s3.put(f"group-{group}", "a", b"") and count_throttled(demo, "delayed") > before,
        30,
        "a delay",
        0,
    )
    before = count_throttled(demo, "delayed")
    assert all(s3.get(member.name, "a").status == 200 for _ in range(20))
    assert count_throttled(demo, "delayed") == before


def test_top_names_the_busiest_user_and_trace_follows_failures_on_all_nodes(demo):
    busy = User(demo, "busy")

    def is_on_top():
        assert all(busy.s3(node).get(busy.name, "a").status == 200 for node in range(30))
        return demo.ctl().run("top", "--once").count(busy.name) == 2

    wait_for(is_on_top, 30, "top lists the user and the bucket")
    keys = {"MUCURA_ACCESS_KEY": demo.keys.access_key, "MUCURA_SECRET_KEY": demo.keys.secret_key}
    with subprocess.Popen(
        [binary("mucuractl"), "trace", "--failed", "--user", busy.name],
        env={"MUCURA_ADMIN": demo.admin[0], **keys},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    ) as trace:
        try:
            assert b"Waiting for" in first_line(trace, 30)
            assert busy.s3(1).get(busy.name, "missing").status == 404
            assert busy.s3(2).get("no-such-bucket", "\x1b[2J").status == 404
            line = first_line(trace, 30)
        finally:
            trace.kill()
    assert b"node3 404 NoSuchBucket" in line and b"GetObject" in line and b"\x1b" not in line
