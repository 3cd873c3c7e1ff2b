"""Drives are reported as they are, and give up what they still have."""

import os
import re
import shutil
import subprocess

import pytest

from harness import layout
from harness.rebuilds import FragileSite, contents, flip_byte
from harness.waiting import wait_for

BODY = os.urandom(600_000)


@pytest.fixture
def site(folder):
    """Each of its two drives has one shard file."""
    with FragileSite(folder, drives=2, MUCURA_BOOT_ID="first") as made:
        made.put("run", BODY)
        made.originals = {it: it.read_bytes() for it in made.shards()}
        yield made


def await_repair(site):
    def is_repaired():
        return all(it.exists() and it.read_bytes() == data for it, data in site.originals.items())

    wait_for(is_repaired, 45, "all shards are as they were")


def test_shards_that_vanish_or_are_emptied_by_a_power_cut_are_repaired(site):
    first, second = site.shards()
    first.unlink()
    site.run("jobs", "run", "repair")
    await_repair(site)
    site.node.stop()
    shutil.rmtree(first.parent)
    site.node.start()
    await_repair(site)
    site.node.kill()
    os.truncate(second, 0)
    site.node.environment["MUCURA_BOOT_ID"] = "second"
    site.node.start()
    await_repair(site)


def test_a_chunk_is_read_and_repaired_if_each_block_has_a_good_copy(site):
    site.pause("repair")
    for shard, offset in zip(site.shards(), (100_000, 500_000), strict=True):
        flip_byte(shard, offset)
    site.run("scrub")
    wait_for(
        lambda: [it["corrupt_shards"] for it in site.status()["drives"]] == [1, 1],
        60,
        "both shards are counted",
    )
    assert site.shards() == [] and contents(site.s3, "data") == {"run": BODY}
    assert (
        site.s3.get_object(Bucket="data", Key="run", Range="bytes=99000-140000")["Body"].read()
        == BODY[99_000:140_001]
    )
    site.run("jobs", "resume", "repair")
    await_repair(site)
    assert 'mucura_drive_corrupt_shards{drive="1"} 1' in site.node.metrics()


def test_a_failed_disk_is_listed_under_its_present_path_and_does_not_count_as_scrubbed(site):
    first, second = site.node.drives
    wait_for(
        lambda: len(re.findall("\nmucura_drive_scrub_age", site.node.metrics())) == 2,
        30,
        "both drives have an age",
    )
    site.node.stop()
    spare = first.rename(site.root / "spare")
    second.rename(first)
    spare.rename(second)
    site.node.start()
    wait_for(
        lambda: [it["path"] for it in site.status()["drives"]] == [str(second), str(first)],
        30,
        "the paths are swapped",
    )
    site.fail_drive(second)
    site.run("scrub")
    wait_for(lambda: "drive 1 was not verified" in str(site.works("scrub")), 30, "the pass has ended")
    assert site.drive(first)["scrubbed_ms"] and not site.drive(second)["scrubbed_ms"]
    assert not site.works("scrub")[0]["completed_ms"]


def test_a_disk_that_hangs_at_the_start_is_named_and_delays_no_other(site):
    site.node.stop()
    # Opening a named pipe blocks.
    id_file = site.node.drives[0] / "mucura-drive"
    id_file.unlink()
    os.mkfifo(id_file)
    site.node.launch()
    wait_for(lambda: "disk1: " in site.run("jobs"), 60, "the disk is named", 0.5)
    assert contents(site.s3, "data") == {"run": BODY}


def test_a_disk_with_an_unreadable_directory_serves_its_other_shards(site):
    first, second = site.node.drives
    away = site.fail_drive(first)
    empty = next(it for it in away.glob("shards/??") if not any(it.iterdir()))
    empty.rmdir()
    empty.touch()
    away.rename(first)
    wait_for(
        lambda: f"shards/{empty.name}" in str(site.works("open-drives")), 60, "the directory is named", 0.5
    )
    site.fail_drive(second)
    wait_for(
        lambda: site.run("jobs", "run", "open-drives") and site.drive(first)["read_only"],
        60,
        "it is open",
        0.5,
    )
    assert contents(site.s3, "data") == {"run": BODY}
    assert "1 drive is read-only" in site.run("status")


@pytest.mark.root
@pytest.mark.needs("mkfs.ext4")
def test_the_last_copies_are_rescued_from_a_read_only_disk(folder):
    with FragileSite(folder, drive_mib=128) as site:
        bodies, (read_only, emptied, _) = site.fill(20), site.node.drives
        site.node.kill()
        subprocess.run(["mount", "-o", "remount,ro", read_only], check=True)
        shutil.rmtree(emptied / "shards")
        site.node.start()
        site.assert_holds(bodies)
        assert "read-only" in site.run("drive", "list")
        site.run("config", "set", "storage.lost_after_s", 10)
        wait_for(lambda: len(layout.shards(emptied)) == len(bodies), 90, "the disk is drained", 0.5)
        site.wait_until_whole()
