"""A node's memory follows its work."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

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


@pytest.mark.full
def test_only_the_buffers_of_large_transfers_get_huge_pages(folder):
    is_on_request = "[madvise]" in Path("/sys/kernel/mm/transparent_hugepage/enabled").read_text()
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        fleet.fill(50)
        process = Path(f"/proc/{fleet.machines[0].process.pid}")

        def resident_kib_with_huge_pages():
            """The kernel may have no huge page free, so this counts the mappings that ask for them."""
            mappings = re.findall(
                r"^Rss: +(\d+).*?^VmFlags:(.*?)$", (process / "smaps").read_text(), re.M | re.S
            )
            return sum(int(kib) for kib, flags in mappings if "hg" in flags.split())

        assert resident_kib_with_huge_pages() <= 4096
        assert fleet.client().put("data", "large", os.urandom(16 * MIB)).status == 200
        assert (resident_kib_with_huge_pages() > 4096) == is_on_request
        assert f"THP_enabled:\t{is_on_request:d}" in (process / "status").read_text()
