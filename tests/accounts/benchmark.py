"""Measures what tokens and many accounts cost. Run it from `tests` with `python -m accounts.benchmark`.

Two sites of one node run side by side, and the measurements alternate between them.
"""

import json
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPSConnection
from pathlib import Path

from harness import admin_api
from harness.demo import Demo
from harness.raw import RawS3
from harness.researcher import session_of
from harness.site import Keys
from harness.wire import host_and_port

USERS, KEYS_EACH = 10_000, 5
# Many short rounds, so that changes in the speed of the machine affect all measurements alike.
ROUNDS, REQUESTS = 60, 200


def add_users(demo, numbers):
    admin = demo.admin[0]
    connection = HTTPSConnection(*host_and_port(admin), timeout=60, context=admin_api.any_certificate())

    def call(name, fields, nonce=None):
        request = admin_api.post(admin, demo.keys, name, fields, nonce)
        connection.request(request.method, request.target, request.body, request.headers)
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return json.load(response)

    for name in (f"user{number}" for number in numbers):
        call("CreateUser", {"name": name}, call("GetNonce", {})["nonce"])
        for _ in range(KEYS_EACH - 1):
            key = {"user": name, "name": "job", "lifetime_s": 86_400}
            call("CreateKey", key, call("GetNonce", {})["nonce"])


def cpu_us(demo):
    threads = Path(f"/proc/{demo.pid(0)}/task").glob("*/schedstat")
    return {thread: int(thread.read_text().split()[0]) / 1000 for thread in threads}


def reader(demo, *, with_token):
    """Returns a function that gives the node's CPU time for one GET of 4 KiB, in microseconds."""
    name = "token" if with_token else "key"
    user = demo.ctl().create_user(name)
    keys, headers = Keys(user["access_key"], user["secret_key"]), {}
    if with_token:
        session = session_of(demo, user)
        keys = Keys(session["AccessKeyId"], session["SecretAccessKey"])
        headers = {"x-amz-security-token": session["SessionToken"]}
    s3 = RawS3(demo.endpoints[0], keys, "us-east-1")
    s3.request("PUT", f"/{name}", headers=headers)
    s3.put(name, "a", bytes(4096), **headers)

    def measure():
        before = cpu_us(demo)
        for _ in range(REQUESTS):
            assert s3.request("GET", f"/{name}/a", headers=headers).status == 200
        return sum(used - before.get(thread, 0) for thread, used in cpu_us(demo).items()) / REQUESTS

    return measure


def list_ms(demo):
    start = time.monotonic()
    demo.ctl().run("user", "list")
    return (time.monotonic() - start) * 1000


def main(folder):
    small, large = (Demo(folder / name, nodes=1) for name in ("small", "large"))
    try:
        small.start()
        large.start()
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda first: add_users(large, range(first, USERS, 8)), range(8)))
        # The parallel calls have left more worker threads in one node. A restart makes the two comparable.
        for demo in (small, large):
            demo.terminate(0)
            demo.start_node(0)
        measures = {
            "GET with a key, µs": reader(small, with_token=False),
            "GET with a token, µs": reader(small, with_token=True),
            "GET with a key among many users, µs": reader(large, with_token=False),
            "GET with a token among many users, µs": reader(large, with_token=True),
            "user list, ms": lambda: list_ms(small),
            "user list of many users, ms": lambda: list_ms(large),
        }
        rounds = [[measure() for measure in measures.values()] for _ in range(ROUNDS)]
        for name, values in zip(measures, zip(*rounds, strict=True), strict=True):
            low, median, high = statistics.quantiles(values)
            print(f"{name}: median {median:.0f}, quartiles {low:.0f} and {high:.0f}")
    finally:
        small.kill_all()
        large.kill_all()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
