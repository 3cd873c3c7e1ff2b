"""The network between the sites: a UDP relay that can partition any pair of them."""

import selectors
import socket
import threading
from contextlib import suppress


class Wan:
    """Each site listens on a loopback address of its own, which identifies the sender of a packet."""

    def __init__(self):
        # The pairs of hosts between which nothing passes.
        self.partitions = set()
        self._selector = selectors.DefaultSelector()
        self._upstream = {}
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._relay, daemon=True)
        self._thread.start()

    def expose(self, host, port):
        """Returns the address at which the other sites reach this one."""
        return "{}:{}".format(*self._open(None, (host, port)).getsockname())

    def close(self):
        self._closed.set()
        self._thread.join()
        for key in self._selector.get_map().values():
            key.fileobj.close()
        self._selector.close()

    def _open(self, outlet, target):
        inlet = socket.socket(type=socket.SOCK_DGRAM)
        inlet.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        inlet.bind(("127.0.0.1", 0))
        self._selector.register(inlet, selectors.EVENT_READ, (outlet, target))
        return inlet

    def _relay(self):
        while not self._closed.is_set():
            for key, _ in self._selector.select(0.2):
                with suppress(OSError):
                    self._forward(key.fileobj, *key.data)

    def _forward(self, inlet, outlet, target):
        packet, sender = inlet.recvfrom(1 << 16, socket.MSG_DONTWAIT)
        if frozenset((sender[0], target[0])) in self.partitions:
            return
        if not outlet and (sender, target) not in self._upstream:
            self._upstream[sender, target] = self._open(inlet, sender)
        (outlet or self._upstream[sender, target]).sendto(packet, target)
