"""Large reads bypass the page cache, and short ones use it."""

import os

import pytest

from harness.fleet import Fleet
from harness.processes import bytes_read_from_disks

MIB = 1 << 20


@pytest.mark.full
@pytest.mark.disk
def test_a_repeated_download_reads_the_drives_and_a_repeated_short_range_does_not(folder):
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        client, body, pid = fleet.client(), os.urandom(32 * MIB), fleet.machines[0].process.pid
        client.request("PUT", "/data")
        assert client.put("data", "large", body).status == 200

        def bytes_of_second_read(start, end):
            for _ in range(2):
                before = bytes_read_from_disks(pid)
                response = client.request("GET", "/data/large", headers={"range": f"bytes={start}-{end - 1}"})
                assert response.body == body[start:end]
            return bytes_read_from_disks(pid) - before

        assert bytes_of_second_read(0, len(body)) > len(body) * 3 // 4
        assert bytes_of_second_read(5 * MIB, 5 * MIB + MIB // 2) < MIB // 4
