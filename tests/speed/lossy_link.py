"""Compares replication with four TCP connections that use BBR, over a distant link that loses packets.

Run it from `tests` with `python -m speed.lossy_link`, as root. Both send the same amount of data.
"""

import argparse
import os
import socket
import subprocess
import tempfile
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.fleet import Fleet
from harness.waiting import wait_for

from .distant_link import CLIENT_ADDRESS, SERVER_ADDRESS, DistantLink
from .network import enter_private_network

SITES_PORT, TCP_PORT = 7500, 7600
# From linux/tcp.h: where `tcpi_bytes_acked` is in `struct tcp_info`.
BYTES_ACKED = slice(120, 128)
OBJECTS = 8
RECEIVE = f"""
import socket, threading
def drain(connection):
    while connection.recv(1 << 20): pass
listener = socket.create_server(("{CLIENT_ADDRESS}", {TCP_PORT}))
print(flush=True)
while True: threading.Thread(target=drain, args=[listener.accept()[0]], daemon=True).start()
"""


@contextmanager
def tcp_connections(count):
    """Sends zeros to the far end. Yields a function that gives the bytes that have arrived."""

    def send(connection):
        with suppress(OSError):
            while True:
                connection.sendall(bytes(1 << 16))

    def arrived():
        infos = (it.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 200) for it in connections)
        return sum(int.from_bytes(info[BYTES_ACKED], "little") for info in infos)

    connections = [socket.socket() for _ in range(count)]
    for connection in connections:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"bbr")
        # Closing then discards what has not been sent.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, (1).to_bytes(4, "little") + bytes(4))
        connection.connect((CLIENT_ADDRESS, TCP_PORT))
        threading.Thread(target=send, args=[connection], daemon=True).start()
    yield arrived
    for connection in connections:
        connection.shutdown(socket.SHUT_RDWR)
        connection.close()


class Replication:
    """Two sites of one node, at the two ends of the link."""

    def __init__(self, stack, folder, link):
        self._link = link
        self.lyon, self.beijing = (
            stack.enter_context(Fleet(folder / it, 1, 1)) for it in ("lyon", "beijing")
        )
        for site, host in ((self.lyon, SERVER_ADDRESS), (self.beijing, CLIENT_ADDRESS)):
            address = f"{host}:{SITES_PORT}"
            site.machines[0].environment |= {
                "MUCURA_SITES_LISTEN": address,
                "MUCURA_SITES_ADVERTISE": address,
            }
        self.lyon.found(1)
        with link.far_end():
            self.beijing.found(1, "beijing")
            invitation = self.beijing.ctl().json("site", "invite")["invitation"]
        self.lyon.ctl().run("site", "accept", "--yes", invitation)
        self.lyon.client().request("PUT", "/runs")
        wait_for(lambda: self.lyon.ctl().run("bucket", "replicate", "runs", "--to=beijing"), 60, "linked", 1)

    def missing(self):
        with self._link.far_end():
            return sum(it["missing_bytes"] for it in self.beijing.ctl().json("bucket", "list")["buckets"])

    def begin(self, size):
        """Returns when the far site has begun to fetch a backlog of this size."""
        with self._link.far_end():
            self.beijing.pause("site-bytes")
        data = os.urandom(size // OBJECTS)
        for number in range(OBJECTS):
            assert self.lyon.client().put("runs", f"file{number}", data).status == 200
        wait_for(lambda: self.missing() == OBJECTS * len(data), 120, "the far site knows all objects", 0.5)
        idle = self._link.offered
        with self._link.far_end():
            self.beijing.ctl().run("work", "resume", "site-bytes")
        wait_for(lambda: self._link.offered > idle + 50, 60, "the data is on its way")


def mbit_until(is_done, size):
    began = time.monotonic()
    while not is_done():
        assert time.monotonic() < began + 900, "the transfer does not finish"
        time.sleep(0.2)
    return size * 8e-6 / (time.monotonic() - began)


def measure(options, link, replication):
    size = options.size_mb * 1_000_000
    print("| Random loss | TCP, Mbit/s | Replication, Mbit/s | Ratio | Lost to the full queue |")
    print("|---|---|---|---|---|")
    for loss in options.loss:
        link.loss = loss / 100
        with tcp_connections(4) as arrived:
            tcp = mbit_until(lambda: arrived() >= size, size)
        replication.begin(size)
        offered, dropped = link.offered, link.dropped
        speed = mbit_until(lambda: not replication.missing(), size)
        overflow = 100 * (link.dropped - dropped) / (link.offered - offered)
        print(f"| {loss:g} % | {tcp:.0f} | {speed:.0f} | {speed / tcp:.2f} | {overflow:.1f} % |", flush=True)
    link.loss = 0
    replication.begin(size)
    with tcp_connections(1) as arrived:
        per_byte = mbit_until(lambda: not replication.missing(), 1)
        beside = per_byte * arrived()
    print(f"\nOne TCP connection beside the replication gets {beside:.0f} Mbit/s of the clean link.")


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--round-trip-ms", type=float, default=250, help="by default 250")
    add("--queue-ms", type=float, default=100, help="what the link's queue holds; by default 100")
    add("--mbit", type=float, default=50, help="the speed of the link in Mbit/s; by default 50")
    add("--loss", type=float, nargs="+", default=[0, 1, 3, 5, 15], help="in percent; by default 0 1 3 5 15")
    add("--size-mb", type=int, default=200, help="the data of each measurement; by default 200")
    add("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    enter_private_network("speed.lossy_link")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.dir))).resolve()
        link = DistantLink(
            options.round_trip_ms / 1000, options.mbit * 1e6, options.queue_ms / 1000, lossy=True
        )
        stack.enter_context(link)
        subprocess.run([*link.at_client, "ip", "link", "set", "lo", "up"], check=True)
        receiver = subprocess.Popen(
            [*link.at_client, "python3", "-c", RECEIVE], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        )
        stack.enter_context(receiver)
        stack.callback(receiver.kill)
        receiver.stdout.readline()
        measure(options, link, Replication(stack, folder, link))


if __name__ == "__main__":
    main()
