"""Small shards are packed into segments, on real nodes and a real file system."""

import os

import pytest

from harness.fleet import Fleet
from harness.provoked import SHARDS_DAMAGED
from harness.shard_files import not_whole
from harness.waiting import wait_for

OBJECTS, DRIVES = 60, 3


def files_of(drive):
    return [path for path in (drive / "shards").rglob("*") if path.is_file()]


def used_bytes(fleet):
    return sum(path.stat().st_blocks * 512 for drive in fleet.drives() for path in files_of(drive))


@pytest.fixture
def fleet(folder):
    with Fleet(folder, 1, DRIVES) as fleet:
        fleet.found(1)
        ids = [drive / "mucura-drive" for drive in fleet.drives()]
        wait_for(
            lambda: all(path.read_text().startswith("mucura drive, format 6\n") for path in ids),
            30,
            "the drives have the format version of the site",
        )
        yield fleet


def test_small_shards_share_a_file_survive_a_kill_and_give_their_space_back(fleet):
    bodies, client = fleet.fill(OBJECTS), fleet.client()
    wait_for(lambda: not not_whole(fleet.drives(), bodies), 30, "the drives hold every object in full")
    assert [len(files_of(drive)) for drive in fleet.drives()] == [1] * DRIVES
    full = used_bytes(fleet)

    fleet.machines[0].kill()
    fleet.machines[0].start()
    fleet.assert_holds(bodies)

    fleet.ctl().run("config", "set", "storage.gc_grace_s", "1")
    (last, body), *others = bodies.items()
    for key, _ in others:
        assert client.request("DELETE", f"/data/{key}").status == 204
    wait_for(lambda: used_bytes(fleet) < full / 10, 60, "the space of the deleted objects is free", 0.5)
    fleet.assert_holds({last: body})
    client.request("DELETE", f"/data/{last}")
    wait_for(lambda: not any(map(files_of, fleet.drives())), 60, "the segments are deleted", 0.5)


@pytest.mark.parametrize("damage", ["deleted", "overwritten"])
def test_the_shards_of_a_lost_segment_are_repaired(fleet, damage):
    bodies, drive = fleet.fill(OBJECTS), fleet.drives()[0]
    wait_for(lambda: not not_whole(fleet.drives(), bodies), 30, "the drives hold every object in full")
    fleet.log.announce(SHARDS_DAMAGED)
    (segment,) = files_of(drive)
    if damage == "deleted":
        segment.unlink()
    else:
        with segment.open("r+b") as file:
            file.write(os.urandom(segment.stat().st_size))
    fleet.assert_holds(bodies)
    fleet.ctl().run("scrub")
    wait_for(lambda: not not_whole(fleet.drives(), bodies), 60, "the drives hold every object in full", 0.5)
    fleet.machines[0].stop()
    fleet.machines[0].start()
    fleet.assert_holds(bodies)
