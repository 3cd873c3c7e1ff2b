"""Reads objects from drives without any node, by docs/formats/shard.md alone."""

import struct
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, reduce
from pathlib import Path

from blake3 import blake3

from . import layout

HEADER = struct.Struct(">8sHI16sIBBBxIQ16xH")
TRAILER = struct.Struct(">8sQQII32s")
GROUP_BYTES = 64 * 1024


@dataclass(frozen=True)
class Shard:
    drive: Path
    key: str
    write: bytes
    number: int
    position: int
    k: int
    m: int
    cell_bytes: int
    chunk_bytes: int
    cells: bytes


def read_shard(drive: Path, file: bytes) -> Shard | None:
    """None unless every hash in the file is right."""
    if len(file) < HEADER.size + TRAILER.size:
        return None
    _, _, start, write, number, position, k, m, cell_bytes, chunk_bytes, key_bytes = HEADER.unpack_from(file)
    _, length, size, _, _, root = TRAILER.unpack(file[-TRAILER.size :])
    cells, head_hash = file[start : start + size], blake3(file[: start - 32]).digest()
    hashes = b"".join(blake3(cells[at : at + GROUP_BYTES]).digest() for at in range(0, len(cells), GROUP_BYTES))
    expected = (len(file), head_hash, hashes, blake3(head_hash + file[-64:-32] + hashes).digest())
    if (length, file[start - 32 : start], file[start + size : -TRAILER.size], root) != expected:
        return None
    key = file[HEADER.size : HEADER.size + key_bytes].decode()
    return Shard(drive, key, write, number, position, k, m, cell_bytes, chunk_bytes, cells)


def not_whole(drives: Iterable[Path], objects: Mapping[str, bytes]) -> list[str]:
    """The keys of those objects, each stored by one PUT, that not any k shards of each chunk would give back."""
    writes: dict[tuple[str, bytes], dict[int, list[Shard]]] = defaultdict(lambda: defaultdict(list))
    for drive in drives:
        for path in layout.shards(drive):
            # The nodes go on collecting garbage.
            with suppress(FileNotFoundError):
                if shard := read_shard(drive, path.read_bytes()):
                    writes[shard.key, shard.write][shard.number].append(shard)
    whole = set()
    for (key, _), chunks in writes.items():
        parts = [_chunk(chunks[number]) for number in sorted(chunks)]
        if all(parts) and b"".join(parts) == objects.get(key):
            whole.add(key)
    return sorted(objects.keys() - whole)


def _chunk(shards: list[Shard]) -> bytes:
    """The bytes of a chunk. Empty unless all k + m shards are there, on as many drives, and lie on one polynomial of a
    degree below k: then any k of them give the same bytes."""
    first, cells = shards[0], {shard.position: shard.cells for shard in shards}
    if min(len(cells), len({shard.drive for shard in shards})) < first.k + first.m:
        return b""
    last_k = {position: cells[position] for position in range(first.m, first.k + first.m)}
    if any(shard.cells != (last_k.get(shard.position) or _interpolate(last_k, shard.position)) for shard in shards):
        return b""
    stripes = range(0, len(first.cells), first.cell_bytes)
    data = b"".join(cells[position][at : at + first.cell_bytes] for at in stripes for position in range(first.k))
    return data[: first.chunk_bytes]


def _interpolate(known: Mapping[int, bytes], position: int) -> bytes:
    """Computes a shard from k others by Lagrange's formula, which shares nothing with the matrices that nodes use."""
    total = 0
    for point, cells in known.items():
        quotients = (_times(point ^ other).index(position ^ other) for other in known if other != point)
        weight = reduce(lambda one, other: _times(one)[other], quotients, 1)
        total ^= int.from_bytes(cells.translate(_times(weight)))
    return total.to_bytes(len(cells))


@cache
def _times(factor: int) -> bytes:
    """The products of a factor with 0 to 255, in GF(2^8) with the polynomial 0x11d."""
    if factor == 0:
        return bytes(256)
    doubled = ((half << 1) ^ (0x11D if half & 0x80 else 0) for half in _times(factor >> 1))
    return bytes(product ^ (value if factor & 1 else 0) for value, product in enumerate(doubled))
