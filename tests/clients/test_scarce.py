"""What is scarce does not go to whoever comes first: slow, silent and unknown clients leave a node to the others."""

import hashlib
import os
import resource
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from harness import processes
from harness.demo import Demo
from harness.provoked import OUT_OF_FILES
from harness.raw import RawS3, object_path
from harness.site import host_and_port
from harness.slow_clients import SlowReaders, SlowUploads
from harness.waiting import wait_for

pytestmark = pytest.mark.full

KIB = 1024
MIB = 1024 * KIB
FULL = os.environ.get("MUCURA_FULL_SIZE") == "1"
# In full, as the slowest lines of the grid are.
SLOW_CLIENTS = 500 if FULL else 100
SLOW_BODY = MIB if FULL else 256 * KIB
SLOW_PACE = 4 * KIB if FULL else 8 * KIB
# How often each operation is timed, by the size of its object.
TIMED = {4 * KIB: 40, MIB: 20, 64 * MIB: 5} if FULL else {4 * KIB: 10, MIB: 5, 64 * MIB: 1}
SLOWDOWN_MAX = 3
# Below this, times say more about the machine's other work than about the node.
NOISE_S = 0.15
# More than a node has places for.
SILENT = 4500


@pytest.fixture(scope="module")
def raw(demo_of_module: Demo) -> RawS3:
    client = RawS3.of(demo_of_module.site(), timeout_s=60)
    assert client.request("PUT", "/scarce").status == 200
    return client


def _times(raw: RawS3) -> dict[str, float]:
    """The 95th percentile of the time of each operation, in seconds."""
    found = {}
    for size, count in TIMED.items():
        body = os.urandom(size)
        timed: dict[str, list[float]] = {"put": [], "get": []}
        for _ in range(count):
            begun = time.monotonic()
            assert raw.put("scarce", f"timed-{size}", body).status == 200
            put = time.monotonic()
            assert raw.get("scarce", f"timed-{size}").body == body
            timed["put"].append(put - begun)
            timed["get"].append(time.monotonic() - put)
        for operation, times in timed.items():
            found[f"{operation} {size // KIB} KiB"] = sorted(times)[int(0.95 * (len(times) - 1))]
    return found


@contextmanager
def _silent_connections(endpoint: str, count: int, sent: bytes = b"") -> Iterator[list[socket.socket]]:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(limit[1], count + 2000), limit[1]))
    connections: list[socket.socket] = []
    try:
        for _ in range(count):
            connection = socket.create_connection(host_and_port(endpoint), timeout=20)
            connections.append(connection)
            if sent:
                connection.sendall(sent)
        yield connections
    finally:
        for connection in connections:
            connection.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, limit)


@pytest.mark.alone
def test_slow_clients_leave_the_node_to_others_and_end_well(raw: RawS3) -> None:
    """The others have the same key and address as the slow ones."""
    object_read_slowly = os.urandom(16 * MIB)
    assert raw.put("scarce", "read-slowly", object_read_slowly).status == 200
    _times(raw)
    before = _times(raw)
    bodies = {f"slow-{number}": os.urandom(SLOW_BODY) for number in range(SLOW_CLIENTS)}
    uploads = SlowUploads(raw, "scarce", bodies, SLOW_PACE)
    readers = SlowReaders(raw, "scarce", "read-slowly", SLOW_CLIENTS, SLOW_PACE)
    with _silent_connections(raw.endpoint, SLOW_CLIENTS * 10):
        during = _times(raw)
        assert not uploads.is_over(), "the slow uploads ended before the others were timed"
    print("seconds before and during:", {name: (round(before[name], 3), round(during[name], 3)) for name in before})
    slowed = [name for name in before if during[name] > SLOWDOWN_MAX * max(before[name], NOISE_S)]
    assert not slowed, (slowed, before, during)
    readers.hurry(180)
    assert readers.digests == [hashlib.sha256(object_read_slowly).hexdigest()] * SLOW_CLIENTS
    uploads.wait(3 * SLOW_BODY / SLOW_PACE)
    assert uploads.statuses == dict.fromkeys(bodies, 200)
    for key, body in bodies.items():
        assert raw.get("scarce", key).body == body, key


def test_silent_connections_give_way_to_new_ones(demo_of_module: Demo, raw: RawS3) -> None:
    with _silent_connections(raw.endpoint, SILENT):
        for _ in range(3):
            begun = time.monotonic()
            client = RawS3.of(demo_of_module.site(), timeout_s=20)
            assert client.put("scarce", "among-silent", b"x" * MIB).status == 200
            assert client.get("scarce", "among-silent").body == b"x" * MIB
            client.close()
            assert time.monotonic() - begun < 10


def test_heads_that_never_end_take_little_memory(demo_of_module: Demo, raw: RawS3) -> None:
    pid = demo_of_module.pid(0)
    assert pid is not None
    before = processes.rss_bytes(pid)
    half_head = b"GET / HTTP/1.1\r\nHost: x\r\nX-A: " + b"a" * 60 * KIB
    with _silent_connections(raw.endpoint, 300, half_head):
        assert raw.get("scarce", "nothing").status == 404
        assert processes.rss_bytes(pid) - before < 60 * MIB


def test_nobody_takes_memory_for_documents_without_a_right(raw: RawS3) -> None:
    """A node reads no list of keys from somebody who may delete none of them."""
    head = (
        "POST /scarce?delete HTTP/1.1\r\n"
        f"Host: {raw.host}\r\nContent-MD5: {'A' * 22}==\r\nContent-Length: {2 * MIB}\r\n\r\n"
    )
    with socket.create_connection(host_and_port(raw.endpoint), timeout=10) as connection:
        connection.sendall(head.encode() + b" " * 17 * KIB)
        assert connection.recv(100).startswith(b"HTTP/1.1 403")


def test_a_node_without_open_files_waits_for_them(demo_of_module: Demo, raw: RawS3) -> None:
    """It neither ends nor throws anything away, and it serves again as soon as it may open files."""
    demo = demo_of_module
    demo.log.announce(OUT_OF_FILES)
    pid = demo.pid(0)
    assert pid is not None
    limit = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    elsewhere = RawS3.of(demo.site(), node=1, timeout_s=60)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (len(os.listdir(f"/proc/{pid}/fd")) + 1, limit[1]))
    try:
        _write_for(elsewhere, 8)
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limit)
    assert processes.alive(pid), "the node ended"
    wait_for(lambda: demo.ready(0), 30, "the node is ready again")
    assert raw.put("scarce", "afterwards", b"y" * MIB).status == 200


def _write_for(raw: RawS3, seconds: float) -> None:
    end = time.monotonic() + seconds
    written = 0
    while time.monotonic() < end:
        written += raw.put("scarce", f"elsewhere-{written}", os.urandom(100 * KIB)).status == 200
    assert written > 0, "the other nodes took nothing"
