"""Reserves ports for sites that run side by side, in this process and in others."""

import random
import socket

FIRST_PORT = 20_000
# No site of the suites needs more ports. They lie below those that the kernel gives to clients.
BLOCK_PORTS = 32
BLOCKS = 300
# The admin ports of the sites in tests/recorded. A rebuild from their copies stops if anything listens there.
RECORDED_PORTS = {20_130, 21_378, 22_018, 22_338, 23_330, 24_258, 24_514, 24_578, 25_250, 25_378, 26_882, 20_258, 28_642, 28_866}


class PortBlock:
    """A row of ports that belong to one site for as long as this object lives.

    It is not enough to look whether ports are free: a killed node leaves its ports free until it is started
    again, and another site would take them. So the owner of the ports binds an abstract Unix socket,
    which needs no file, and which the kernel releases however the process ends.
    """

    def __init__(self) -> None:
        for block in random.sample(range(BLOCKS), BLOCKS):
            self._lock = socket.socket(socket.AF_UNIX)
            self.first = FIRST_PORT + block * BLOCK_PORTS
            ports = range(self.first, self.first + BLOCK_PORTS)
            if RECORDED_PORTS.isdisjoint(ports) and _take_lock(self._lock, block) and all(map(_is_free, ports)):
                return
            self._lock.close()
        raise RuntimeError("no free ports")


def _take_lock(lock: socket.socket, block: int) -> bool:
    """Takes the lock. Gives false if another site has it."""
    try:
        lock.bind(f"\0mucura-test-ports/{block}")
    except OSError:
        return False
    return True


def _is_free(port: int) -> bool:
    """Whether no other program listens on the port."""
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
    return True
