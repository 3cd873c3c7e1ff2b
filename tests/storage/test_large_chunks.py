"""Bodies are stored in large chunks and read in large pieces, to save the seeks of spinning disks."""

import os

import pytest

from harness import layout
from harness.fleet import Fleet
from harness.provoked import SHARDS_DAMAGED
from harness.slow_clients import SlowUploads
from harness.waiting import wait_for

MIB = 1 << 20


def test_reads_of_several_stripes_return_the_right_bytes_also_without_a_shard(folder):
    body = os.urandom(27 * MIB + 5)
    with Fleet(folder, 3, 3, MUCURA_STORAGE_BUFFERS_MIB="8192") as fleet:
        fleet.log.announce(SHARDS_DAMAGED)
        fleet.found(3)
        client = fleet.client()
        client.request("PUT", "/data")
        assert client.put("data", "key", body).status == 200
        fleet.pause("repair")
        for lost in ((), (".1",), (".0", ".1")):
            for drive in fleet.drives():
                for shard in layout.shards(drive):
                    if shard.suffix in lost:
                        shard.unlink()
            for first, end in ((0, len(body)), (1, 20 * MIB + 1), (8 * MIB, 16 * MIB), (20 * MIB, len(body))):
                response = client.request("GET", "/data/key", headers={"Range": f"bytes={first}-{end - 1}"})
                assert response.body == body[first:end], (lost, first, end)


@pytest.mark.full
def test_bodies_that_were_cut_into_small_chunks_are_merged_once(folder):
    bodies = {f"slow/{number}": os.urandom(3 * MIB) for number in range(3)}
    with Fleet(folder, 1, 12, MUCURA_STORAGE_BUFFERS_MIB="256") as fleet:
        fleet.found(1)
        ctl, client = fleet.ctl(), fleet.client()
        ctl.run("config", "set", "storage.gc_grace_s", "0")
        client.request("PUT", "/data")
        uploads = SlowUploads(client, "data", bodies, 300 << 10)
        uploads.wait(120)
        assert set(uploads.statuses.values()) == {200}

        def chunks():
            return {shard.stem for drive in fleet.drives() for shard in layout.shards(drive)}

        def scan():
            (before,) = fleet.works("move-scan")
            ctl.run("jobs", "run", "move-scan")
            wait_for(
                lambda: fleet.works("move-scan")[0]["completed_ms"] != before["completed_ms"],
                90,
                "the scan has ended",
            )

        assert len(chunks()) > 2 * len(bodies)
        scan()
        wait_for(lambda: len(chunks()) == len(bodies), 120, "each body has one chunk")
        fleet.assert_holds(bodies)
        merged = chunks()
        scan()
        assert chunks() == merged
