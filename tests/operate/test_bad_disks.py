"""Disks that do not simply die: they get slow or read-only, mix up files, or come back with old contents."""

import itertools
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness import layout
from harness.faults import frozen, stalling
from harness.fleet import Fleet
from harness.provoked import DRIVE_LOST, DRIVE_SLOW, DRIVES_FULL, SHARDS_DAMAGED
from harness.shard_files import not_whole
from harness.volumes import Volume
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = [pytest.mark.root, pytest.mark.needs("mkfs.ext4", "xfs_io")]


@pytest.fixture
def fleet(folder: Path) -> Iterator[Fleet]:
    with Fleet(folder, 3, 2, drive_mib=256) as made:
        made.found(3)
        yield made


def wait_until_mended(fleet: Fleet, bodies: dict[str, bytes]) -> None:
    wait_for(lambda: not not_whole(fleet.drives(), bodies), 120, "the drives hold every object in full", 1)
    fleet.wait_until_whole()


@pytest.mark.alone
def test_a_slow_disk_is_noticed_and_emptied(fleet: Fleet, seed: int) -> None:
    bodies, slow = fleet.fill(30), fleet.machines[1].drives[0]
    fleet.log.announce(DRIVE_SLOW)
    fleet.ctl().run("config", "set", "storage.slow_after_s", "10")
    with Workload(fleet.site(), seed) as load:
        with stalling(slow, 0.8):
            wait_for(lambda: fleet.drive(slow)["draining"], 120, "the site empties the slow drive", 1)
            others = [drive for drive in fleet.drives() if drive != slow]
            wait_for(lambda: not not_whole(others, bodies), 120, "the other drives hold all", 1)
        load.assert_no_failure()
    wait_for(lambda: "online, slow, empty" in fleet.ctl().run("status"), 60, "the drive is shown as slow and empty", 1)
    assert [drive["path"] for drive in fleet.status()["drives"] if drive["draining"]] == [str(slow)]
    fleet.ctl().run("work", "run", "site-count")
    wait_for(lambda: "mucura_site_slow_drives 1" in fleet.machines[0].metrics(), 60, "Prometheus can see it", 1)


def test_swapped_shards_are_never_served_and_are_rebuilt(fleet: Fleet) -> None:
    bodies = fleet.fill(30)
    fleet.log.announce(SHARDS_DAMAGED)
    shards = layout.shards(fleet.machines[0].drives[0])
    contents = [shard.read_bytes() for shard in shards]
    for shard, other in zip(shards, contents[1:] + contents[:1]):
        shard.write_bytes(other)
    fleet.assert_holds(bodies)
    fleet.ctl().run("scrub")
    wait_for(lambda: [shard.read_bytes() for shard in shards] == contents, 120, "each file has its own shard again", 1)


def test_a_read_only_disk_is_shown_and_one_that_returns_stale_catches_up(fleet: Fleet) -> None:
    bodies, drive = fleet.fill(20), fleet.machines[1].drives[0]
    volume, old = Volume(drive.with_suffix(".img"), drive), fleet.root / "old"
    shutil.copytree(drive / "shards", old)
    bodies |= fleet.fill(20, "forgotten")
    fleet.log.announce(DRIVE_LOST)
    # After an error, ext4 refuses all writes.
    subprocess.run(["mount", "-o", "remount,abort", drive], check=False, capture_output=True)
    bodies |= fleet.fill(20, "meanwhile")
    wait_for(lambda: fleet.drive(drive)["state"] == "failed", 30, "the drive is shown as failed")
    volume.unmount()

    workshop = Volume(volume.image, fleet.root / "workshop")
    workshop.folder.mkdir()
    workshop.mount()
    shutil.rmtree(workshop.folder / "shards")
    shutil.copytree(old, workshop.folder / "shards")
    workshop.unmount()
    volume.mount()
    wait_until_mended(fleet, bodies)


def test_a_larger_disk_in_the_place_of_another_gets_a_larger_share(fleet: Fleet) -> None:
    bodies, machine = fleet.fill(100), fleet.machines[1]
    replaced, small = machine.drives
    number = fleet.drive(replaced)["id"]
    fleet.log.announce(DRIVE_LOST)
    fleet.pull_disk(replaced)
    fleet.drive_mib = 10_000
    fleet.mount_disks(machine)
    fleet.ctl().run("drive", "replace", str(number))
    wait_for(lambda: len(layout.shards(replaced)) > 3 * len(layout.shards(small)), 120, "the large disk has most", 1)
    wait_until_mended(fleet, bodies)


def test_a_disk_that_hangs_is_shown_and_bypassed(fleet: Fleet) -> None:
    bodies, machine = fleet.fill(5), fleet.machines[1]
    drive = machine.drives[0]
    fleet.log.announce(DRIVE_SLOW)
    with frozen(drive):
        wait_for(lambda: bodies.update(fleet.fill(1, str(len(bodies)))) or fleet.drive(drive)["hung"], 60, "the drive is shown as hung")
        assert "hung" in fleet.ctl().run("drive", "list") and "it hangs" in fleet.ctl().attempt("doctor").stdout
        assert re.search(r"^mucura_drive_hung_state\S+ 1$", machine.metrics(), re.M)
        bodies |= fleet.fill(20, "bypassed")
    wait_for(lambda: not fleet.drive(drive)["hung"], 60, "the drive is used again")
    wait_until_mended(fleet, bodies)


def test_a_disk_without_inodes_is_shown_as_full(fleet: Fleet) -> None:
    drive = fleet.machines[1].drives[0]
    fleet.log.announce(DRIVES_FULL)
    (drive / "other").mkdir()
    with pytest.raises(OSError, match="No space left"):
        for number in itertools.count():
            (drive / "other" / str(number)).touch()
    fleet.assert_holds(fleet.fill(20))
    wait_for(lambda: "full (no free inodes)" in fleet.ctl().run("drive", "list"), 60, "the cause is shown")
    assert "inodes" in fleet.ctl().attempt("doctor").stdout
