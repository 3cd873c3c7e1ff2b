"""The shortcuts of uploads and downloads are taken, and cost neither correctness nor fairness."""

import ctypes
import hashlib
import mmap
import os
import random
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from harness import layout
from harness.clients import boto3_client
from harness.demo import STEADY_LEADER
from harness.metrics import metric
from harness.provoked import SHARDS_DAMAGED
from harness.raw import RawS3
from harness.site import host_and_port
from harness.waiting import wait_for

MIB = 1 << 20
# The offset of the position in a shard file. With the erasure code 2+1, position 2 is the parity.
POSITION_OFFSET, PARITY = 34, 2


def store(demo, body):
    client = RawS3.of(demo.site())
    client.request("PUT", "/data")
    assert client.put("data", "file", body).status == 200


def shard_files(demo, node):
    return [shard for drive in layout.drives(demo.path(node)) for shard in layout.shards(drive)]


def find_parity(demo):
    """The node and the file of the only parity shard."""

    def found():
        shards = [(node, path) for node in range(demo.nodes) for path in shard_files(demo, node)]
        return len(shards) == 3 and next(
            each for each in shards if each[1].read_bytes()[POSITION_OFFSET] == PARITY
        )

    return wait_for(found, 30, "the three shards are stored")


def test_concurrent_uploads_of_all_sizes_get_the_md5_of_their_own_bytes(shared_demo, seed):
    chance = random.Random(seed)
    bodies = [chance.randbytes(chance.choice([2, 4, 9]) * MIB + chance.randrange(-70, 70)) for _ in range(20)]
    RawS3.of(shared_demo.site()).request("PUT", "/hashed")

    def upload(number):
        client = RawS3.of(shared_demo.site())
        etag = client.put("hashed", str(number), bodies[number]).headers["etag"]
        assert client.delete("hashed", str(number)).status == 204
        return etag

    with ThreadPoolExecutor(len(bodies)) as pool:
        etags = list(pool.map(upload, range(len(bodies))))
    assert etags == [f'"{hashlib.md5(body).hexdigest()}"' for body in bodies]


def test_a_node_reads_its_own_parity_shard_unless_that_is_corrupt(new_demo):
    demo, body = new_demo(environment=STEADY_LEADER), os.urandom(16 * MIB + 12_345)
    store(demo, body)
    node, parity = find_parity(demo)

    def local_reads():
        return metric(demo.health[node], "mucura_drive_operations_total", operation="read")

    client = RawS3.of(demo.site(), node)
    assert client.get("data", "file").body == body
    wait_for(lambda: local_reads() >= 8, 20, "the parity cells were read")

    demo.log.announce(SHARDS_DAMAGED)
    with parity.open("r+b") as file:
        file.seek(3 * MIB)
        file.write(bytes(100))
    assert client.get("data", "file").body == body


def cached_share(path):
    """The share of a file's pages that are in the page cache."""
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY) as mapped:
        address = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(mapped)))
        pages = (ctypes.c_ubyte * -(-len(mapped) // mmap.PAGESIZE))()
        assert ctypes.CDLL(None).mincore(address, ctypes.c_size_t(len(mapped)), pages) == 0
    return sum(page & 1 for page in pages) / len(pages)


def has_direct_io(folder):
    try:
        descriptor = os.open(folder / "probe", os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    except OSError:
        return False
    os.write(descriptor, mmap.mmap(-1, MIB))
    os.close(descriptor)
    return cached_share(folder / "probe") == 0


@pytest.mark.disk
def test_large_shards_are_written_past_the_page_cache(new_demo, folder):
    if not has_direct_io(folder):
        pytest.skip("this file system has no direct I/O")
    demo, body = new_demo(nodes=1, drives=1), os.urandom(20 * MIB + 1)
    store(demo, body)
    (shard,) = shard_files(demo, 0)
    assert cached_share(shard) < 0.1
    assert RawS3.of(demo.site()).get("data", "file").body == body


def test_fast_clients_that_stall_leave_the_read_buffers_to_others(new_demo):
    demo, body = (
        new_demo(nodes=1, drives=1, environment={"MUCURA_STORAGE_BUFFERS_MIB": "64"}),
        os.urandom(48 * MIB),
    )
    store(demo, body)
    client = RawS3.of(demo.site())
    with ExitStack() as connections:
        for _ in range(30):
            stalled = connections.enter_context(
                socket.create_connection(host_and_port(client.endpoint), timeout=30)
            )
            stalled.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
            stalled.sendall(client.raw_head("GET", "/data/file", {}))
            with stalled.makefile("rb") as response:
                assert response.read(4 * MIB).startswith(b"HTTP/1.1 200")
        wait_for(
            lambda: metric(demo.health[0], "mucura_buffers_used_bytes") <= 4 * MIB, 20, "the buffers are free"
        )
        assert client.get("data", "file").body == body


def test_many_ranges_of_one_request_arrive_in_the_order_of_the_request(shared_demo, seed):
    chance, client = random.Random(seed), RawS3.of(shared_demo.site())
    body = chance.randbytes(6 * MIB)
    client.request("PUT", "/ranges")
    assert client.put("ranges", "file", body).status == 200
    starts = range(0, len(body), 400_000)
    ranges = [(start, start + chance.choice([1, 900, 70_000, 300_000])) for start in starts[:-1]]
    asked = ",".join(f"{start}-{end - 1}" for start, end in ranges)
    response = client.request("GET", "/ranges/file", headers={"Range": f"bytes={asked}"})
    boundary = b"--" + response.headers["content-type"].partition("boundary=")[2].encode()
    parts = [part.partition(b"\r\n\r\n")[2][:-2] for part in response.body.split(boundary)[1:-1]]
    assert parts == [body[start:end] for start, end in ranges]


def test_a_thousand_deletions_take_a_few_log_entries(new_demo):
    demo = new_demo(nodes=1, drives=1)
    demo.ctl().run("bench", "put", "--size=1", "--count=1000", "--bucket=many", "--keep")
    s3 = boto3_client(demo.site())
    keys = [{"Key": entry["Key"]} for entry in s3.list_objects_v2(Bucket="many")["Contents"]]
    before = metric(demo.health[0], "mucura_raft_index", kind="last_log")
    assert s3.delete_objects(Bucket="many", Delete={"Objects": keys})["Deleted"] == keys
    # Eight for the request; background jobs may add some.
    assert 8 <= metric(demo.health[0], "mucura_raft_index", kind="last_log") - before <= 16
    assert (len(keys), s3.list_objects_v2(Bucket="many")["KeyCount"]) == (1000, 0)
