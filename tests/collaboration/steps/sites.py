"""Nodes die, sites lose contact, and operators follow docs/runbooks/site-unreachable.md."""

from datetime import datetime

from ..centre import SHARD_TRANSPORT, eventually
from ..client import Refused, require
from ..world import Violation
from .keeping import purge_lost_files
from .registry import find, step

JOBS = {"feed": "sites", "data": "site-bytes"}


def _other(draw):
    return draw.one_of(it for it in draw.world.sites if it is not draw.any_site)


def _await_leader(world, site):
    def serves():
        return site.client.admin("ListUsers") and site.client.admin("GetStatus")["leader"]

    world.expect(eventually(serves), site, "no node leads")


@step(
    1.5,
    is_fault=True,
    site="any_site",
    node=lambda draw: draw.one_of(it.name for it in draw.any_site.fleet.machines),
)
def kill(world, site, node):
    require(
        not site.stopped_machines and (world.nodes == 1 or not site.damaged_drive), "the site is degraded"
    )
    find(site.fleet.machines, node).kill()
    if site.is_up:
        _await_leader(world, site)


@step(
    6, is_thorough=True, other=lambda draw: draw.one_of(it for it in draw.world.sites if it.stopped_machines)
)
def restart(world, other):
    """In a site of several nodes, the operator also changes the node's transport for shards."""
    for machine in require(other.stopped_machines, "all nodes run"):
        if transport := machine.environment.get(SHARD_TRANSPORT):
            machine.environment[SHARD_TRANSPORT] = "quic" if transport == "tcp" else "tcp"
        machine.start()
    _await_leader(world, other)


@step(2.5, is_fault=True, site="any_site", other=_other)
def partition(world, site, other):
    pair = frozenset((site.host, other.host))
    require(pair not in world.wan.partitions, "the sites are apart already")
    world.wan.partitions.add(pair)


@step(6, is_thorough=True)
def heal(world):
    require(world.wan.partitions, "there is no partition")
    world.wan.partitions.clear()


@step(1.5, is_fault=True, site="any_site", what=tuple(JOBS))
def pause(world, site, what):
    """Without data, the site has a backlog, as behind a slow link."""
    job = JOBS[what]
    require(world.sites[1:] and job not in site.paused_jobs, "there is nothing to pause")
    site.ctl("jobs", "pause", job)
    site.paused_jobs.add(job)
    is_paused = eventually(lambda: all(it["state"] == "paused" for it in site.jobs(job)))
    world.expect(is_paused, site, f"the job {job} does not pause")


@step(6, is_thorough=True, site=lambda draw: draw.one_of(it for it in draw.world.running() if it.paused_jobs))
def unpause(world, site):
    for job in require(sorted(site.paused_jobs), "no job is paused"):
        site.ctl("jobs", "resume", job)
        site.paused_jobs.remove(job)


def _home_of_incomplete(draw):
    draw.bucket = draw.one_of(it for it in draw.world.buckets if len(it.sites) < len(draw.world.sites))
    return draw.bucket.home


@step(
    1.5,
    is_thorough=True,
    site=_home_of_incomplete,
    other=lambda draw: draw.one_of(it for it in draw.world.sites if it not in draw.bucket.sites),
)
def replicate(world, site, bucket, other):
    require(bucket.name not in map(str, world.buckets_at(other)), "that site has a bucket of this name")
    require(world.is_connected and site is bucket.home, "sites are apart")
    _replicate(bucket, [*bucket.sites, other])
    bucket.facts.add("replicated later")


def _replicate(bucket, sites):
    bucket.home.ctl("bucket", "replicate", bucket, *(f"--to={it}" for it in sites if it is not bucket.home))
    bucket.sites = sites
    return True


@step(1, site="home")
def limit_deletions(world, site, bucket):
    """Makes a few deletions count as a mass deletion, which pauses the bucket at the other sites."""
    require(bucket.sites[1:] and world.is_connected, "the bucket is not replicated")
    site.ctl("bucket", "replicate", bucket, "--deletions-max", 2)
    for replica in bucket.sites:
        replica.ctl("config", "set", "replication.young_content_s", 0)
    world.event(site, bucket)


def _paused_site(draw):
    draw.bucket = draw.one_of(it for it in draw.world.buckets if it.paused_at)
    return draw.one_of(it for it in draw.bucket.sites if it in draw.bucket.paused_at)


@step(15, is_thorough=True, site=_paused_site)
def release(world, site, bucket):
    require(site in bucket.paused_at, "the bucket is not paused")
    site.ctl("bucket", "release", bucket)
    bucket.paused_at.remove(site)


@step(
    2,
    is_thorough=True,
    site="home",
    other=lambda draw: draw.one_of(it for it in draw.bucket.sites if it is not draw.home),
)
def move_home(world, site, bucket, other):
    require(world.is_calm and site is bucket.home and other in bucket.sites, "a fault lasts")
    site.ctl("bucket", "home", bucket, "--to", other)
    _change_home(bucket, other)
    bucket.usual_home = other


@step(0.7, is_thorough=True, site="any_site", other=_other)
def switch_over(world, site, other):
    buckets = [it for it in world.buckets_at(other) if it.home is site]
    _move_all(
        world, site, other, "switchover", buckets, [it for it in world.stewards if world.stewards[it] is site]
    )


def _borrowed_from(draw):
    world = draw.world
    owed = [
        usual for origin, usual in world.usual_stewards.items() if world.stewards[origin] is draw.any_site
    ]
    return draw.one_of(it for it in owed if it is not draw.any_site)


@step(8, is_thorough=True, site="any_site", other=_borrowed_from)
def fail_back(world, site, other):
    buckets = [it for it in world.buckets_at(other) if (it.home, it.usual_home) == (site, other)]
    origins = [it for it in world.stewards if (world.stewards[it], world.usual_stewards[it]) == (site, other)]
    _move_all(world, site, other, "failback", buckets, origins)


def _move_all(world, site, other, command, buckets, origins):
    require(world.is_calm, "a fault lasts")
    try:
        report = site.ctl("site", command, "--to", other, "--yes")
    except Refused as error:
        world.expect(False, site, f"the {command} to {other} fails: {error}")
    moved, expected = (report["buckets"], len(report["accounts"])), (sorted(map(str, buckets)), len(origins))
    world.expect(moved == expected, site, f"the {command} to {other} was to move {expected}: {report}")
    for bucket in buckets:
        _change_home(bucket, other)
    if origins:
        world.move_accounts(site, other, origins)


def _change_home(bucket, site):
    bucket.facts.add("home moved")
    bucket.home = site
    # The changes that the new home has not received do not last.
    for setting in (bucket.deny, bucket.versioning, bucket.trash_days, bucket.owner):
        setting.allow(*setting.at(site))


def _is_unreachable(world, site, other):
    return not other.is_up or frozenset((site.host, other.host)) in world.wan.partitions


def _unreachable(draw):
    return draw.one_of(it for it in draw.world.sites if _is_unreachable(draw.world, draw.any_site, it))


@step(2, is_thorough=True, site="any_site", other=_unreachable)
def take_over(world, site, other):
    require(_is_unreachable(world, site, other), "the site is reachable")
    require(not any(it.known_at != set(world.sites) for it in world.takeovers), "a takeover is in progress")
    site.ctl("site", "takeover", other, "--yes", "--force")
    world.takeovers.append(world.event(site))
    world.move_accounts(other, site)
    for bucket in (it for it in world.buckets_at(site) if it.home is other):
        _change_home(bucket, site)
        bucket.facts.add("taken over")


@step(4, is_fault=True, is_thorough=True, site="any_site", other=_unreachable)
def declare_lost(world, site, other):
    """The other site is destroyed."""
    survivors = [it for it in world.sites if it is not other]
    require(not world.lost_sites and _is_unreachable(world, site, other), "the site is reachable")
    require(
        all({(site, it), (it, site)} <= set(world.flows()) for it in survivors if it is not site),
        "the survivors are apart",
    )
    require(
        not any(it.paused_jobs for it in survivors)
        and not any(it.paused_at for it in world.buckets if survivors[1:]),
        "a survivor is paused",
    )
    require(all(site in it.known_at for it in world.takeovers), "the site has missed a takeover")
    other.fleet.__exit__()
    told = eventually(lambda: site.ctl_text("site", "lost", other, "--yes", "--force"))
    world.expect(told, site, "`site lost` fails")
    _bury(world, site, other)
    for third in (it for it in survivors if it is not site):
        _confirm_loss(world, third, other)
    for bucket in world.buckets_at(other):
        bucket.sites.remove(other)
        bucket.paused_at.clear()
        bucket.facts.add("bucket was at the lost site")
        if bucket.home is other and bucket.sites:
            _change_home(bucket, site if site in bucket.sites else bucket.sites[0])
        if bucket.usual_home is other:
            bucket.usual_home = bucket.home
        if bucket.home is site and bucket.sites[1:] and not bucket.keeper:
            is_done = eventually(lambda bucket=bucket: _replicate(bucket, bucket.sites))
            world.expect(is_done, site, f"{bucket} cannot be replicated again")
        _check_loss_report(world, site, other, bucket, told)
        if bucket.keeper is other and bucket.sites:
            purge_lost_files(world, site, other, bucket)
        if not bucket.sites:
            world.buckets.remove(bucket)


def _confirm_loss(world, site, lost):
    """The third site's operator does what `mucuractl status` asks for, once the buckets have new homes."""

    def is_told():
        lines = site.client.admin("ListSharedBuckets")["buckets"]
        with_survivor = {it["bucket"] for it in lines if it["site"] != lost.name}
        return not any(it["home"] == lost.name and it["bucket"] in with_survivor for it in lines)

    world.expect(eventually(is_told), site, f"buckets keep their home at {lost}")
    is_done = eventually(lambda: site.ctl_text("site", "lost", lost, "--yes", "--force"))
    world.expect(is_done, site, "`site lost` fails")


def _bury(world, site, lost):
    world.sites.remove(lost)
    world.lost_sites.append(lost)
    world.takeovers.clear()
    world.wan.partitions.clear()
    for survivor in world.sites:
        survivor.backup = None
        survivor.facts.add("adopting site" if survivor is site else "third site after a loss")
    for event in world.events:
        event.forget_at(lost)
    world.move_accounts(lost, site)
    for user in (it for it in world.users if lost in it.quota_sites):
        user.quota_sites.update(world.sites)
    for origin in (it for it, usual in world.usual_stewards.items() if usual is lost):
        world.usual_stewards[origin] = world.stewards[origin]
    world.laptops = {name: it for name, it in world.laptops.items() if it.site is not lost}


def _check_loss_report(world, site, lost, bucket, told):
    """The report names each lost file or its bucket, unless the file is newer than the time that it gives."""
    if site not in bucket.sites and site not in bucket.creation.known_at:
        # The two sites have not been connected since the bucket was created.
        return
    report = site.ctl("site", "losses")
    told += site.ctl_text("site", "losses")
    times = [datetime.fromisoformat(it["in_step"]).timestamp() for it in report["sites"] if it["in_step"]]
    for holding in bucket.holdings.values():
        was_only_there = holding.stored_at.pop(lost, None) and not holding.stored_at
        is_recent = site in bucket.sites and holding.written_at > max(times, default=0)
        if not was_only_there or holding.is_removed or is_recent:
            continue
        is_listed = any(it.size == holding.size for one in bucket.sites for it in bucket.seen.get(one, ()))
        if is_listed:
            continue
        if site in bucket.sites or not any(str(it) in told for it in (bucket, *bucket.owner.at(lost))):
            facts = bucket.facts_of(holding.size) | (
                set() if site in bucket.sites else {"bucket was not replicated here"}
            )
            world.report(
                Violation(
                    "verdict",
                    (bucket, "losses"),
                    f"the loss report at {site} omits {bucket}/{holding}",
                    facts,
                )
            )


@step(6, is_thorough=True, site="any_site")
def replace_site(world, site):
    """Installs and links a new site, and replicates this site's buckets to it."""
    require("adopting site" in site.facts and world.is_calm, "this site has not lost another")
    require(not any("replacement site" in it.facts for it in world.sites), "there is a replacement")
    (new,) = world.add_sites(1)
    new.facts.add("replacement site")
    for survivor in world.sites:
        survivor.backup = None
    for bucket in (it for it in world.buckets_at(site) if it.home is site):
        is_done = eventually(lambda bucket=bucket: _replicate(bucket, [*bucket.sites, new]))
        world.expect(is_done, site, f"{bucket} cannot be replicated to the new site")
        bucket.facts.add("replicated later")
