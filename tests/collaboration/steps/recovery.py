"""Operators back up the metadata and rebuild it, as docs/operators/recover.md says."""

import json
import shutil
import subprocess
import time
from typing import NamedTuple

from harness.rebuilds import flip_byte

from ..centre import TIMEOUT_S, eventually
from ..checks.lost_and_found import collect_lost_and_found
from ..client import ensure, require
from ..model import DOUBTFUL, GROUP, INLINE_MAX
from ..world import Violation
from .registry import step


class Backup(NamedTuple):
    file: str
    step: int
    # What was true of the site when the backup was made, and what has happened since.
    facts: set


def _mucura(site, machine, *words):
    command = [machine.program, "rebuild-metadata", "--kept", site.fleet.kept, *words]
    done = subprocess.run(command, env=machine.environment, capture_output=True, text=True, timeout=TIMEOUT_S)
    return done.returncode == 0, " ".join((done.stdout + done.stderr).split())[-300:]


@step(3, site="any_site")
def back_up(world, site):
    """A backup that has succeeded must pass the test of the recovery."""
    require(not site.stopped_machines, "a node is down")
    _verify(world, site, site.ctl("metadata", "backup", site.fleet.root / f"backup{world.step}")["file"])


@step(1, site="any_site")
def follow_site(world, site):
    """Runs the continuous backup until it has caught up, and kills it."""
    require(not site.stopped_machines, "a node is down")
    place, log = site.fleet.root / "followed", site.fleet.root / "follow.txt"
    with site.fleet.ctl().running("metadata", "backup", str(place), "--follow", log=log) as process:
        eventually(lambda: "latest.snap" in log.read_text() or process.poll() is not None)
    ensure("latest.snap" in log.read_text(), log.read_text())
    _verify(world, site, place)


def _verify(world, site, file):
    facts = {"backup of a rotten copy"} if site.rotten_copies else set()
    is_usable, told = _mucura(
        site, site.fleet.machines[0], "--verify", "--dir", site.fleet.root, "--copy", file
    )
    if is_usable:
        site.backup = Backup(file, world.step, facts)
    else:
        text = f"a backup of {site} succeeds, but cannot be restored: {told}"
        world.report(Violation("verdict", (site, "backup"), text, facts | site.facts))


@step(0.5, is_fault=True, site="any_site", copies=("one", "all"), percent=(1, 2, 60, 90))
def rot_metadata_copy(world, site, copies, percent):
    require(not site.rotten_copies and not site.stopped_machines, "a copy has rotted already")
    _await_copies(site)
    paths = [path for drive in site.drives for path in drive.glob("metadata/*.snap")]
    for path in paths if copies == "all" else paths[:1]:
        flip_byte(path, path.stat().st_size * int(percent) // 100)
    site.rotten_copies = copies


def _await_copies(site):
    now_ms = time.time() * 1000

    def are_current():
        copies = site.client.admin("GetMetadata")["copies"]
        return all(it["current"] == it["wanted"] and (it["current_ms"] or 0) > now_ms for it in copies)

    require(eventually(are_current, 20), "the copies are not current")


@step(1.5, is_fault=True, is_thorough=True, site="any_site", source=("backup", "backup", "backup", "drives"))
def rebuild(world, site, source):
    """All nodes lose their metadata. With the source `backup`, the automatic copies are lost too."""
    require(world.is_connected and not any(it.paused_at for it in world.buckets), "sites are apart")
    require(not (site.damaged_drive or site.stopped_machines or site.paused_jobs), "another fault lasts")
    backup = require(site.backup, "there is no backup") if source == "backup" else None
    if not backup:
        require(site.rotten_copies != "all", "no copy is intact")
        _await_copies(site)
    for machine in site.fleet.machines:
        machine.lose_metadata()
    first = site.fleet.machines[0] if backup else max(site.fleet.machines, key=_newest_copy)
    for drive in site.drives if backup else ():
        shutil.rmtree(drive / "metadata", ignore_errors=True)
    site.facts |= {"rebuilt from a backup", *backup.facts} if backup else {"rebuilt from the drives"}
    if not backup and site.rotten_copies:
        site.facts.add("rebuilt beside a rotten copy")
    has_worked, told = _mucura(site, first, *first.options(), *(["--copy", backup.file] if backup else []))
    world.expect(has_worked, site, f"the rebuild fails: {told}")
    first.start()
    site.fleet.join(*(it for it in site.fleet.machines if it is not first))
    site.rotten_copies = None
    site.backup = None
    for job in ("sites", "site-bytes"):
        # The backup may be from a time when they were paused.
        eventually(lambda job=job: site.ctl("jobs", "resume", job))
    has_searched = eventually(lambda: _has_searched(site))
    world.expect(has_searched, site, "the search after the rebuild does not end")
    rescued = collect_lost_and_found(world, site)
    if backup:
        _forget_since(world, site, backup, rescued)


def _newest_copy(machine):
    """The position in the log up to which the best copy on the machine's drives is intact."""
    command = [machine.program, "metadata-copies", "--json", *machine.drives]
    done = subprocess.run(command, env=machine.environment, capture_output=True, text=True, timeout=TIMEOUT_S)
    return max(((it["term"], it["entry"]) for it in json.loads(done.stdout)["copies"]), default=(0, 0))


def _has_searched(site):
    """The operator releases the buckets that `mucuractl metadata` says the search is waiting for."""
    rebuilt = site.client.admin("GetMetadata")["rebuilt"]
    for bucket in rebuilt["paused_buckets"]:
        site.ctl("bucket", "release", bucket)
    return rebuilt["searched_ms"]


def _forget_since(world, site, backup, rescued):
    """Releases the site from the promises that the manual or the report withdraws."""
    for event in world.events:
        if event.learned_in.get(site, 0) > backup.step:
            event.forget_at(site)
    findings = site.ctl("metadata", "report")["findings"]
    existing = {it["name"] for it in site.client.admin("ListBucketUsage")["quotas"]}
    for bucket in world.buckets_at(site):
        for holding in bucket.holdings.values():
            _judge_holding(
                world, site, backup, holding, [it for it in findings if it["bucket"] == bucket.name]
            )
        for holding in bucket.holdings.values():
            if holding.size in rescued and holding.stored_at.get(site, 0) > backup.step:
                del holding.stored_at[site]
        bucket.facts.add(DOUBTFUL)
        if bucket.name not in existing and bucket.sites == [site]:
            world.buckets.remove(bucket)
            for holding in (it for it in bucket.holdings.values() if it.stored_at):
                text = f"{bucket}/{holding} is gone with its bucket at {site}"
                world.report(
                    Violation("lost", bucket, text, site.facts | {"bucket is newer than the backup"})
                )
    if len(world.sites) == 1:
        ids = {it["id"] for it in site.client.admin("ListUsers")["users"]}
        for user in (it for it in world.users if it.id not in ids and "absent" in it.state.at(site)):
            user.facts.add("deleted user")
        if GROUP not in (it["name"] for it in site.client.admin("ListGroups")["groups"]):
            world.group_home = None
    for user in world.users:
        user.has_quota |= "had a quota" in user.facts


def _judge_holding(world, site, backup, holding, findings):
    if holding.renamed_in > backup.step:
        holding.facts.add("renamed since the backup")
    if holding.stored_at.get(site, 0) <= backup.step:
        return
    holding.facts.add("newer than the backup")
    outcomes = {it["outcome"] for it in findings if it["size"] == holding.size}
    holding.facts |= {f"reported as {it['outcome']}" for it in findings if it["key"] == holding.key}
    if "in-trash" in outcomes:
        holding.remove()
    if len(holding.stored_at) > 1 or holding.size <= INLINE_MAX or holding.is_removed:
        del holding.stored_at[site]
    for laptop in world.laptops.values():
        is_last_copy = not holding.stored_at and not holding.is_removed and laptop.site is site
        if is_last_copy and holding.size in laptop.sizes().values():
            laptop.unsent.add(holding.size)


@step(4, is_thorough=True, site="any_site")
def end_hold(world, site):
    require(site.client.admin("GetHold")["hold"], "there is no hold")
    site.ctl("hold", "end", "--yes")
