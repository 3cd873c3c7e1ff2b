"""Operators give their sites one space, keepers and caches. People choose the folders that all sites keep."""

from harness.fleet import KEYS

from ..actor import Actor
from ..centre import eventually
from ..client import require
from ..draw import FOLDERS
from ..replication import forget_spare_copies
from ..world import Violation
from .registry import step


@step(8, is_thorough=True)
def one_space(world):
    """Sends the names of the unreplicated buckets everywhere, and ends the agreement again.

    The buckets keep their keepers. No bucket then gets a site in the middle of a later step.
    """
    lacking = [it for it in world.buckets if len(it.sites) < len(world.sites)]
    require(lacking and world.is_calm, "all buckets are everywhere, or a fault lasts")
    require(len({it.name for it in world.buckets}) == len(world.buckets), "two buckets have one name")
    links = [(site, other) for site in world.sites for other in world.sites if other is not site]
    for site, other in links:
        site.ctl("site", "one-space", other, "--yes")
    for site in world.sites:
        is_known = eventually(lambda site=site: all(it["enabled_there"] for it in _state(site)["links"]))
        world.expect(is_known, site, "the agreement of another site does not arrive")
        site.run_job("one-space")
    for bucket in (it for it in lacking if not it.facts and not it.sites[1:] and not it.home.facts):
        is_sent = eventually(lambda bucket=bucket: _other_sites(bucket))
        world.expect(is_sent, bucket.home, f"{bucket} is not sent to the other sites")
    for site, other in links:
        site.ctl("site", "one-space", other, "--off")
    for bucket in lacking:
        told = _other_sites(bucket)
        if added := [it for it in world.sites if it.name in told and it not in bucket.sites]:
            bucket.sites = bucket.sites + added
            bucket.keeper = bucket.keeper or bucket.home
            bucket.facts |= {"replicated later", "kept by folder"}


def _state(site):
    return site.ctl("site", "one-space")


def _other_sites(bucket):
    lines = bucket.home.client.admin("ListSharedBuckets")["buckets"]
    return {it["site"] for it in lines if it["bucket"] == bucket.name}


def _site_of_kept_bucket(draw):
    draw.bucket = draw.one_of(it for it in draw.world.buckets if it.keeper and it.sites[1:])
    return draw.one_of(draw.world.running(draw.bucket))


@step(8, site=_site_of_kept_bucket, user="manager", folder=("", *FOLDERS), kept=("yes", "yes", "no"))
def keep(world, site, user, bucket, folder, kept):
    require(bucket.keeper, "the bucket has no keeper")
    Actor(world, site, user).call("KeepFolder", bucket=bucket.name, folder=folder, kept=kept == "yes")
    bucket.look(site)
    for key in (it for it in bucket.files(site, folder) if "/" not in it.removeprefix(folder)):
        response = site.client.s3(KEYS, "HEAD", f"{bucket}/{key}")
        if response.status == 200 and ("x-amz-replication-status" in response.headers) != (kept == "yes"):
            text = f"the status of {bucket}/{key} at {site} does not follow its folder's mark"
            world.report(Violation("verdict", (bucket, key), text, bucket.facts))


@step(5, site=_site_of_kept_bucket, size=("0", "0", "2MB"))
def resize_cache(world, site, size):
    """The checks read far files, and so fill the cache."""
    site.ctl("config", "set", "replication.cache_bytes", size)
    site.drops_copies = True
    site.facts.add("small cache")
    for bucket in world.buckets_at(site):
        forget_spare_copies(world, bucket)


def _home_of_kept_bucket(draw):
    _site_of_kept_bucket(draw)
    return draw.bucket.home


@step(3, is_thorough=True, site=_home_of_kept_bucket, other=lambda draw: draw.one_of(draw.bucket.sites))
def move_keeper(world, site, bucket, other):
    require(bucket.keeper and other in bucket.sites and world.is_calm, "it has no keeper, or a fault lasts")
    site.ctl("bucket", "keeper", bucket, "--to", other)
    bucket.keeper = other
    bucket.facts.add("keeper moved")

    def has_all():
        states = [it for it in _state(other)["buckets"] if it["bucket"] == bucket.name]
        return any(it["is_keeper"] and not it["absent_versions"] for it in states)

    world.expect(eventually(has_all), other, f"the new keeper of {bucket} does not fetch all data")


def purge_lost_files(world, site, lost, bucket):
    """The files of a lost keeper stay listed and are reported, until an operator purges them."""
    bucket.keeper = home = bucket.home

    def has_fetched_all():
        files = home.client.admin("LocateFiles", bucket=bucket.name)["files"]
        (state,) = (it for it in _state(home)["buckets"] if it["bucket"] == bucket.name)
        unobtainable = home.ctl("bucket", "purge", bucket, "--dry-run")["versions"]
        return state["absent_versions"] == unobtainable and (files, state)

    files, state = eventually(has_fetched_all) or world.expect(False, home, f"{bucket} does not settle")
    reported = {it["bucket"] for it in home.ctl("site", "losses")["incomplete"]}
    if state["absent_versions"] and bucket.name not in reported:
        text = f"the loss report at {home} omits {bucket}, whose keeper was {lost}: {files}"
        world.report(Violation("verdict", (bucket, "losses"), text, bucket.facts | site.facts))
    home.ctl("bucket", "purge", bucket, "--yes")
