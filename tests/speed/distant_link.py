"""A TCP/IP link with a long round trip, between this network namespace and a new one for a client."""

import collections
import contextlib
import ctypes
import fcntl
import os
import random
import select
import statistics
import struct
import subprocess
import threading
import time

SERVER_ADDRESS, CLIENT_ADDRESS = "10.99.1.1", "10.99.1.2"
# From linux/if_tun.h. With segmentation offload, one read has up to 64 KiB, so Python keeps up.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
OFFLOAD_CHECKSUM_AND_TCP4 = 0x3
READ_BYTES = 1 << 17


def _tun(name, offload):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(device, TUNSETOFFLOAD, offload)
    return device


def _enter_network(namespace):
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class DistantLink:
    """The link loses packets when its queue is full, which by default holds one round trip.

    A `lossy` link has no segmentation offload, and also loses the share `loss` of the packets to its far end.
    """

    def __init__(self, round_trip_s, bits_per_s, queue_s=None, lossy=False):
        self._round_trip_s, self._bytes_per_s, self._is_up = round_trip_s, bits_per_s / 8, True
        self._queue_s, self._offload = queue_s or round_trip_s, 0 if lossy else OFFLOAD_CHECKSUM_AND_TCP4
        self.loss = 0
        # The packets to the far end that have reached the queue, and those for which it had no space.
        self.offered = self.dropped = 0
        # The bytes that were delivered in both directions, by the second of the monotonic clock.
        self._delivered = collections.Counter()

    def __enter__(self):
        holder = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
        self._holder = subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._holder.stdout.readline()
        # Put before a command, this runs it at the far end.
        self.at_client = ["nsenter", f"--net=/proc/{self._holder.pid}/ns/net"]
        near, far = _tun("near", self._offload), _tun("far", self._offload)
        subprocess.run(["ip", "link", "set", "far", "netns", str(self._holder.pid)], check=True)
        for where, name, address in (([], "near", SERVER_ADDRESS), (self.at_client, "far", CLIENT_ADDRESS)):
            subprocess.run([*where, "ip", "address", "add", f"{address}/24", "dev", name], check=True)
            subprocess.run([*where, "ip", "link", "set", name, "txqueuelen", "10000", "up"], check=True)
        self._threads = [
            threading.Thread(target=self._carry, args=ends)
            for ends in ((near, far, True), (far, near, False))
        ]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._is_up = False
        for thread in self._threads:
            thread.join()
        self._holder.communicate(timeout=30)

    @contextlib.contextmanager
    def far_end(self):
        """Moves this thread, and so the programs that it starts, to the far end."""
        with open("/proc/thread-self/ns/net") as near, open(f"/proc/{self._holder.pid}/ns/net") as far:
            _enter_network(far)
            try:
                yield
            finally:
                _enter_network(near)

    def median_mbit(self, since):
        """The median traffic of the seconds since then, which the start of a client hardly affects."""
        seconds = range(int(since), int(time.monotonic()) + 1)
        return statistics.median(self._delivered[second] for second in seconds) * 8 / 1e6

    def _carry(self, source, destination, is_outward):
        in_flight, free_at = collections.deque(), 0.0
        while self._is_up:
            while in_flight and in_flight[0][0] <= time.monotonic():
                due, packet = in_flight.popleft()
                self._delivered[int(due)] += len(packet)
                os.write(destination, packet)
            wait_s = in_flight[0][0] - time.monotonic() if in_flight else 0.1
            if select.select([source], [], [], max(wait_s, 0))[0]:
                packet, now = os.read(source, READ_BYTES), time.monotonic()
                if is_outward and random.random() < self.loss:
                    continue
                self.offered += is_outward
                if free_at - now >= self._queue_s:
                    self.dropped += is_outward
                else:
                    free_at = max(free_at, now) + len(packet) / self._bytes_per_s
                    in_flight.append((free_at + self._round_trip_s / 2, packet))
