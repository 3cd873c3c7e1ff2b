"""Drives rot, fail and are drained, without root. Afterwards the drives themselves are read and decoded."""

import random
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from harness import layout
from harness.demo import STEADY_LEADER, Demo
from harness.faults import flip_bytes
from harness.provoked import DRIVE_LOST, SHARDS_DAMAGED
from harness.raw import RawS3
from harness.shard_files import not_whole, read_shard
from harness.waiting import wait_for

OBJECTS = 12
REPAIR_S = 90


@pytest.fixture
def demo(new_demo: Callable[..., Demo]) -> Demo:
    return new_demo(environment=STEADY_LEADER)


@pytest.fixture
def objects(demo: Demo, seed: int) -> dict[str, bytes]:
    """Objects in the bucket "data", with all their shards on the drives."""
    generator = random.Random(seed)
    bodies = {f"run/{number}": generator.randbytes(100_000) for number in range(OBJECTS)}
    client = RawS3.of(demo.site())
    assert client.request("PUT", "/data").status == 200
    for key, body in bodies.items():
        assert client.put("data", key, body).status == 200
    wait_for_all_shards(drives_of(demo), bodies)
    return bodies


def test_rotten_shards_are_never_served_and_are_repaired(
    demo: Demo, objects: dict[str, bytes], seed: int
) -> None:
    demo.log.announce(SHARDS_DAMAGED)
    # Every object loses its first data shard, which each read needs unless it uses parity.
    for drive in drives_of(demo):
        for path in layout.shards(drive):
            shard = read_shard(drive, path.read_bytes())
            if shard and shard.key in objects and shard.position == 0:
                flip_bytes(path, 1, seed, start=0.4, end=0.6)
    assert not_whole(drives_of(demo), objects) == sorted(objects)
    assert_every_node_serves(demo, objects)
    wait_for_all_shards(drives_of(demo), objects)


def test_a_failed_drive_is_replaced_and_filled_again(demo: Demo, objects: dict[str, bytes]) -> None:
    demo.log.announce(DRIVE_LOST)
    failed = fullest_drive(demo)
    number = status_of(demo, failed)["id"]
    shutil.rmtree(failed.rename(failed.with_name("pulled")))
    assert_every_node_serves(demo, objects)
    wait_for(lambda: status_of(demo, failed)["state"] == "failed", 60, "the drive is shown as failed", 0.5)
    failed.mkdir()
    demo.ctl().run("drive", "replace", str(number))
    wait_for_all_shards(drives_of(demo), objects)
    wait_for(lambda: layout.shards(failed), REPAIR_S, "the new drive holds shards")


def test_a_drained_drive_is_removed_without_loss(demo: Demo, objects: dict[str, bytes]) -> None:
    drained = fullest_drive(demo)
    number = str(status_of(demo, drained)["id"])
    demo.ctl().run("drive", "drain", number)
    wait_for(lambda: not layout.shards(drained), REPAIR_S, "the drive is empty")
    wait_for_all_shards([drive for drive in drives_of(demo) if drive != drained], objects)
    wait_for(lambda: status_of(demo, drained)["usage"]["shards"] == 0, 30, "the site knows it", 0.5)
    demo.ctl().run("drive", "remove", number)
    assert_every_node_serves(demo, objects)


def test_an_empty_drive_is_removed_as_soon_as_its_drain_has_begun(demo: Demo) -> None:
    count = len(drives_of(demo))
    wait_for(lambda: demo.status()["placement"]["drives"] == count, 60, "new data goes to all drives")
    demo.ctl().run("drive", "drain", "1")
    demo.ctl().run("drive", "remove", "1")
    wait_for(lambda: len(demo.status()["drives"]) == count - 1, 30, "the drive is no longer listed")


def drives_of(demo: Demo) -> list[Path]:
    return [drive for node in range(demo.nodes) for drive in layout.drives(demo.path(node))]


def fullest_drive(demo: Demo) -> Path:
    return max(drives_of(demo), key=lambda drive: len(layout.shards(drive)))


def status_of(demo: Demo, drive: Path) -> dict[str, Any]:
    return next(row for row in demo.ctl().json("drive", "list")["drives"] if Path(row["path"]) == drive)


def wait_for_all_shards(drives: list[Path], objects: dict[str, bytes]) -> None:
    wait_for(lambda: not not_whole(drives, objects), REPAIR_S, "every shard is on the drives and intact", 0.5)


def assert_every_node_serves(demo: Demo, objects: dict[str, bytes]) -> None:
    for node in range(demo.nodes):
        client = RawS3.of(demo.site(), node)
        assert [key for key, body in objects.items() if client.get("data", key).body != body] == []
