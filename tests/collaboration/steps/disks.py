"""Disks fail and rot, and operators look after them."""

import shutil

from harness.rebuilds import flip_byte

from ..centre import eventually
from ..checks.agreement import trash_period
from ..client import require
from ..model import INLINE_MAX, label_of
from .registry import step

DISKS = (1, 2, 3, 4)


def damage(site, drive):
    require(site.damaged_drive in (None, drive), "another drive is damaged")
    require(
        site.damaged_drive or (not site.stopped_machines and site.is_whole()),
        "the site is degraded",
    )
    site.damaged_drive = drive


def _shards(site, size):
    return require(_find_shards(site, size), "the file has no shards")


def _find_shards(site, size):
    """For each drive that has some of a content, its files and an offset in each."""
    found = {}
    for drive in site.drives:
        for path in sorted(drive.glob("shards/*/*")):
            try:
                offset = path.read_bytes().find(label_of(size))
            except FileNotFoundError:
                continue
            if offset >= 0:
                found.setdefault(drive, []).append((path, offset))
    return found


def _shard_files(site, size):
    return {path for places in _find_shards(site, size).values() for path, _ in places}


def _file_with_shards(draw):
    return draw.one_of(it for it in draw.keys if draw.bucket.files(draw.site)[it] > INLINE_MAX)


@step(1, is_fault=True, is_thorough=True, path=_file_with_shards)
def rot_shard(world, site, bucket, path):
    drive, places = min(_shards(site, require(bucket.files(site).get(path), "nothing is there")).items())
    damage(site, drive)
    flip_byte(*places[0])


@step(8, is_fault=True, is_thorough=True, path=_file_with_shards)
def ruin_replica(world, site, bucket, path):
    """More shards rot than the erasure code tolerates, but the site that wrote the file has a good copy."""
    holding = require(bucket.holdings.get(bucket.files(site).get(path)), "nothing is there")
    is_replica = site is not holding.origin and {site, holding.origin} <= holding.stored_at.keys()
    require(is_replica and world.is_calm and not site.damaged_drive, "there is no second copy")
    require(sum(holding.size in it.holdings for it in world.buckets) == 1, "other buckets have that content")
    shards = _shards(site, holding.size).values()
    intact = {path for places in shards for path, _ in places[1:]}
    for places in shards:
        flip_byte(*places[0])
    holding.facts.add("ruined replica")
    site.facts.add("a replica was ruined")
    _scrub(world, site)
    # The reports show the damage only after a moment. No new shard comes if the ruined ones were garbage.
    eventually(lambda: _shard_files(site, holding.size) - intact)

    def is_whole_for(one):
        if not bucket.keeper:
            return one.ctl("where", f"{bucket}/{path}")["is_safe"]
        # A file that is not marked counts only at its keeper.
        (file,) = one.client.admin("LocateFiles", bucket=bucket.name, path=path)["files"]
        return bucket.keeper.name in file["stored_at"] and not file["pending"] + file["damaged_at"]

    def is_repaired():
        listed = {(it["bucket"], it["key"]) for it in site.ctl("unreadable")["objects"]}
        return (bucket.name, path) not in listed and all(map(is_whole_for, (site, holding.origin)))

    world.expect(eventually(is_repaired), site, f"{bucket}/{path} is not fetched from another site")
    _await_repair(world, site)


@step(4, site=lambda draw: draw.one_of(it for it in draw.world.running() if it.damaged_drive))
def scrub(world, site):
    require(not site.stopped_machines and all(it.exists() for it in site.drives), "a drive is missing")
    _scrub(world, site)
    _await_repair(world, site)


def _scrub(world, site):
    before = {job["node"]: job["completed_ms"] for job in site.jobs("scrub")}
    site.ctl("scrub")
    has_ended = eventually(lambda: all(it["completed_ms"] != before[it["node"]] for it in site.jobs("scrub")))
    world.expect(has_ended, site, "the scrub does not end")


def _await_repair(world, site):
    site.run_job("repair")
    if site.damaged_drive:
        world.expect(eventually(site.is_whole), site, "the repair does not end")
    site.damaged_drive = None


@step(1, is_fault=True, is_thorough=True, site="any_site", disk=DISKS)
def fail_disk(world, site, disk):
    drive = site.drives[int(disk) - 1]
    require(drive.exists(), "the disk has failed already")
    damage(site, drive)
    shutil.rmtree(drive.rename(drive.with_name("failed")), ignore_errors=True)
    world.expect(eventually(lambda: site.health() != "healthy"), site, "`status` says healthy without a disk")


@step(10, is_thorough=True, site="any_site")
def replace_disk(world, site):
    drive = site.damaged_drive
    require(drive and not drive.exists() and not site.stopped_machines, "no disk has failed")
    drive.mkdir()
    number = site.fleet.drive(drive)["id"]
    world.expect(eventually(lambda: [site.ctl("drive", "replace", number)]), site, "`drive replace` fails")
    _await_repair(world, site)
    site.note_since_backup("disk replaced since the backup")


@step(1, is_thorough=True, site="any_site", code=("1+1", "2+1"))
def reencode(world, site, code):
    require(world.is_calm and site.is_whole() and not site.damaged_drive, "the site is degraded")
    site.ctl("class", "set", "STANDARD", "--code", code)
    site.note_since_backup("re-encoded since the backup")
    has_ended = eventually(lambda: site.client.admin("GetPlacement")["moves"]["settled"])
    world.expect(has_ended, site, "the re-encoding does not end")


@step(1.5, is_thorough=True, site="any_site")
def pass_a_day(world, site):
    """The grace period ends for all that is in the trash, and for the old copies of moved data."""
    require(not site.stopped_machines, "a node is down")
    for bucket in world.buckets_at(site):
        owners = [it for it in world.users if it in bucket.owner.at(None)]
        has_ceiling = any(it.has_quota or "had a quota" in it.facts for it in owners)
        if 0 in bucket.trash_days.at(site) | {trash_period(world, site, bucket)} or has_ceiling:
            listed = {it.size for it in bucket.look(site)}
            for holding in bucket.holdings.values():
                if holding.size not in listed:
                    holding.stored_at.pop(site, None)
                holding.facts.add("trash expired")
    site.ctl("config", "set", "storage.gc_grace_s", 0)
    # The nodes read the setting once a second, and garbage is collected every two seconds.
    passes = set()

    def has_collected():
        passes.update(it["completed_ms"] for it in site.jobs("garbage"))
        return len(passes) > 2

    eventually(has_collected, 8)
    world.expect(
        eventually(lambda: [site.ctl("config", "unset", "storage.gc_grace_s")]), site, "`config unset` fails"
    )
    passes.clear()
    eventually(has_collected, 3)
    site.note_since_backup("a day since the backup")
