"""Where a demo stores its files. If that changes, only this file must follow."""

from pathlib import Path

from .segments import PackedShard, packed_shards

FIRST_NODE = 1


def node_dir(root: Path, node: int) -> Path:
    """The folder of a node, which counts from 0 as in the arrays that the demo prints."""
    return root / f"node{node + FIRST_NODE}"


def drives(node: Path) -> list[Path]:
    """The drives of a node, in order."""
    found = sorted(node.glob("drive*"))
    assert found, f"{node} has no drives"
    return found


def _files(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())


def shards(drive: Path) -> list[Path | PackedShard]:
    segments = drive / "shards" / "segments"
    return [path for path in _files(drive / "shards") if path.parent != segments] + packed_shards(segments)


def snapshots(node: Path) -> list[Path]:
    """Finished snapshots, oldest first."""
    return sorted((node / "meta" / "snapshots").rglob("*.snap"), key=lambda path: path.stat().st_mtime)
