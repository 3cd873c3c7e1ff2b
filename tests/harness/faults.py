"""Damages files and slows disks on purpose."""

import random
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .segments import PackedShard


def flip_bytes(path: Path | PackedShard, count: int, seed: int, start: float = 0.0, end: float = 1.0) -> list[int]:
    """Inverts `count` bytes between two fractions of a file. Gives their offsets."""
    chance = random.Random(seed)
    contents = bytearray(path.read_bytes())
    size = len(contents)
    places = sorted(
        chance.randrange(int(size * start), max(int(size * end), int(size * start) + 1)) for _ in range(count)
    )
    for place in places:
        contents[place] ^= 0xFF
    if isinstance(path, PackedShard):
        path.write_bytes(contents)
    else:
        with path.open("r+b") as file:
            file.write(contents)
    return places


@contextmanager
def frozen(mount: Path) -> Iterator[None]:
    """Meanwhile, writes to a file system neither finish nor fail."""
    assert mount.is_mount() and mount != Path("/"), f"{mount} is no volume of a test"
    subprocess.run(["fsfreeze", "--freeze", mount], check=True)
    try:
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", mount], check=True)


@contextmanager
def stalling(mount: Path, stall_s: float) -> Iterator[None]:
    """Freezes a file system again and again, so that writes to it take long and none fails."""
    ends = threading.Event()

    def stall() -> None:
        while not ends.is_set():
            with frozen(mount):
                ends.wait(stall_s)

    thread = threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()
