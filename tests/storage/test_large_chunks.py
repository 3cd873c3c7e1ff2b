"""Bodies are stored in large chunks and read in large pieces, to save the seeks of spinning disks."""

import os

from harness import layout
from harness.fleet import Fleet
from harness.provoked import SHARDS_DAMAGED

MIB = 1 << 20


def test_reads_of_several_stripes_return_the_right_bytes_also_without_a_shard(folder):
    body = os.urandom(27 * MIB + 5)
    with Fleet(folder, 3, 3, MUCURA_STORAGE_BUFFERS_MIB="8192") as fleet:
        fleet.found(3)
        client = fleet.client()
        client.request("PUT", "/data")
        assert client.put("data", "key", body).status == 200
        fleet.pause("repair")
        fleet.log.announce(SHARDS_DAMAGED)
        for lost in ((), (".1",), (".0", ".1")):
            for drive in fleet.drives():
                for shard in layout.shards(drive):
                    if shard.suffix in lost:
                        shard.unlink()
            for first, end in ((0, len(body)), (1, 20 * MIB + 1), (8 * MIB, 16 * MIB), (20 * MIB, len(body))):
                response = client.request("GET", "/data/key", headers={"Range": f"bytes={first}-{end - 1}"})
                assert response.body == body[first:end], (lost, first, end)
