"""A node gives back the memory and the threads of a burst of work."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import processes
from harness.fleet import Fleet
from harness.raw import RawS3
from harness.waiting import wait_for

CLIENTS, MIB = 32, 1 << 20


@pytest.mark.full
@pytest.mark.disk
def test_an_idle_node_returns_the_memory_and_the_threads_of_large_transfers(folder):
    with Fleet(folder, 1, 3, MUCURA_STORAGE_BUFFERS_MIB="1024") as fleet:
        fleet.found(1)
        fleet.fill(1)
        pid, body = fleet.machines[0].process.pid, os.urandom(8 * MIB)

        def usage():
            return processes.rss_bytes(pid), len(os.listdir(f"/proc/{pid}/task"))

        def transfer(number):
            client = RawS3.of(fleet.site(), timeout_s=120)
            assert client.put("data", str(number), body).status == 200
            assert client.get("data", str(number)).body == body
            client.close()
            return usage()

        memory, threads = usage()
        with ThreadPoolExecutor(CLIENTS) as pool:
            peak = max(pool.map(transfer, range(CLIENTS)))[0]
        assert peak > memory + 40 * MIB, "the burst was too small to show anything"

        def is_back():
            now = usage()
            assert now[0] < memory + (peak - memory) / 3 and now[1] <= threads + 5, (
                memory,
                threads,
                peak,
                now,
            )
            return True

        wait_for(is_back, 90, "the node is as small as before", 1)
