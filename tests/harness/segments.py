"""Reads and damages the shards that are packed into segments, by docs/formats/drive.md alone."""

import struct
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

ENTRY = struct.Struct(">QQIBHI5x")
TABLE_BYTES, PAGE_BYTES = 512 * ENTRY.size, 4096
# A name is the first 21 bytes of an entry.
NAME = struct.Struct(">QQIB")


def _tables(folder: Path) -> Iterator[tuple[Path, bytes]]:
    for segment in sorted(folder.glob("*"), reverse=True):
        # The node deletes a segment with its last shard.
        with suppress(FileNotFoundError), segment.open("rb") as file:
            yield segment, file.read(TABLE_BYTES).ljust(TABLE_BYTES, b"\0")


@dataclass(frozen=True, order=True)
class PackedShard:
    """Behaves like the path of a shard file: after a repair, it leads to the new record."""

    folder: Path
    key: bytes

    @property
    def name(self) -> str:
        return "{:x}-{:x}-{:x}.{}".format(*NAME.unpack(self.key))

    @property
    def stem(self) -> str:
        return self.name.partition(".")[0]

    def _find(self) -> tuple[Path, int, int, int]:
        """The segment, the offset of the entry, and the offset and length of the record."""
        for segment, table in _tables(self.folder):
            for at in range(0, TABLE_BYTES, ENTRY.size):
                if table.startswith(self.key, at):
                    *_, page, length = ENTRY.unpack_from(table, at)
                    return segment, at, page * PAGE_BYTES, length
        raise FileNotFoundError(f"{self.name} in {self.folder}")

    def read_bytes(self) -> bytes:
        segment, _, offset, length = self._find()
        with segment.open("rb") as file:
            file.seek(offset)
            return file.read(length)

    def write_bytes(self, contents: bytes) -> None:
        """The record keeps its length."""
        segment, _, offset, length = self._find()
        with segment.open("r+b") as file:
            file.seek(offset)
            file.write(contents[:length].ljust(length, b"\0"))

    def unlink(self) -> None:
        self.write_bytes(b"")
        segment, entry, _, _ = self._find()
        with segment.open("r+b") as file:
            file.seek(entry)
            file.write(bytes(ENTRY.size))


def packed_shards(folder: Path) -> list[PackedShard]:
    entries = (
        table[at : at + ENTRY.size]
        for _, table in _tables(folder)
        for at in range(0, TABLE_BYTES, ENTRY.size)
    )
    return sorted({PackedShard(folder, entry[: NAME.size]) for entry in entries if any(entry)})
