"""A site of release 0.1.0 is upgraded and counted while clients write. `-s` shows the times."""

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from compat.test_upgrade import write_with_one_retry
from harness.demo import binary
from harness.fleet import Fleet
from harness.raw import RawS3
from harness.releases import BUILD_TIMEOUT_S, FIRST_RELEASE, programs_of
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]

BUCKET = "mucura-bench"


def churn(fleet, node, ends):
    """Writes, overwrites, reads and deletes on both sides of the count's cursor, and never tries again.

    Returns the sizes of the objects that it leaves, and the duration of the slowest round.
    """
    s3, sizes, slowest = RawS3.of(fleet.site(), node), {}, 0
    for number in range(10**9):
        key, body, start = (
            f"{'!~'[number % 2]}{node}-{number % 50}",
            os.urandom(number % 3000),
            time.monotonic(),
        )
        assert s3.put(BUCKET, key, body).status == 200
        assert s3.get(BUCKET, key).body == body
        sizes[key] = len(body)
        if number % 7 == 0:
            assert s3.delete(BUCKET, key).status == 204
            del sizes[key]
        slowest = max(slowest, time.monotonic() - start)
        if ends.wait(0.01):
            break
    return sizes, slowest


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param(20_000, id="small"),
        pytest.param(1_000_000, id="million", marks=[pytest.mark.long, pytest.mark.alone]),
    ],
)
def test_existing_objects_are_counted_without_a_failed_request(folder, objects):
    upgraded, counted = threading.Event(), threading.Event()
    with Fleet(folder, 3, 2) as fleet, ThreadPoolExecutor() as pool:
        for machine in fleet.machines:
            machine.install(programs_of(FIRST_RELEASE) / "mucura")
        fleet.found(3)
        fleet.fill(1)
        options = ("--size=100", f"--count={objects}", "--concurrency=128", "--keep")
        fleet.ctl().run("bench", "put", *options, timeout_s=7200)

        def status():
            return fleet.ctl().json("quota", "show", "--bucket", BUCKET)["quotas"][0]

        # A client that meets a node while it restarts goes to the next, as behind a load balancer.
        written = pool.submit(write_with_one_retry, fleet, upgraded)
        try:
            for machine in fleet.machines:
                wait_for(
                    lambda: not fleet.ctl().verdict("upgrade", "check")["obstacles"],
                    300,
                    "a restart is safe",
                    1,
                )
                if machine is fleet.machines[-1]:
                    # The leader may still be the old release, which does not report this job.
                    fleet.ctl().run("work", "pause", "usage-count")
                machine.stop()
                machine.program = binary("mucura")
                machine.start()
            wait_for(
                lambda: fleet.ctl().verdict("upgrade", "check")["level"] >= 5, 60, "the site counts usage"
            )
            assert not status()["counted"]
            clients, start = [pool.submit(churn, fleet, node, counted) for node in range(3)], time.monotonic()
            fleet.ctl().run("work", "resume", "usage-count")
            wait_for(lambda: status()["counted"], 1800, "the bucket is counted", 0.5)
            seconds = time.monotonic() - start
        finally:
            upgraded.set()
            counted.set()
        fleet.assert_holds(written.result())
        sizes = [size for done in clients for size in done.result()[0].values()]
        print(f"counted in {seconds:.1f} s; slowest round {max(done.result()[1] for done in clients):.2f} s")
        assert status()["usage"]["total"] == {
            "bytes": 100 * objects + sum(sizes),
            "objects": objects + len(sizes),
        }
        checked = fleet.ctl().json("quota", "check", BUCKET, timeout_s=300)
        assert checked["counter"] == checked["recount"]
