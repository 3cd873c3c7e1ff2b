"""Users, the group and buckets come, change and go."""

from urllib.parse import urlsplit

from harness.fleet import KEYS

from ..actor import Actor, issue
from ..client import PASSWORD, checked, parse_xml, require
from ..draw import USERS
from ..model import GROUP, Bucket, Credential, User
from ..permissions import READERS, must
from ..world import Violation
from .registry import find, step
from .sharing import create_key, revoking_all

DEFAULT_TRASH_DAYS = 7
REPLICATED = ("yes", "yes", "yes", "no")


def _managing_site(draw):
    """A site that has not heard of a takeover yet goes on managing its accounts."""
    user, sites = draw.anybody, draw.world.sites
    return draw.one_of(it for it in sites if it is user.home or (it is user.origin and len(sites) == 2))


AT_HOME = {"user": "anybody", "site": _managing_site}


def _free_name(draw):
    return draw.one_of([it for it in USERS if it not in map(str, draw.world.present_users())][:1])


def _require_free(world, name):
    require(name not in map(str, world.buckets), "a bucket has that name")


def _add_bucket(world, site, name, owner, sites, trash_days=DEFAULT_TRASH_DAYS):
    world.buckets.append(Bucket(name, owner, site, sites, trash_days, world.event(site)))
    return world.buckets[-1]


def _replicas(world, site, replicated):
    """The sites of a new bucket, and the options that choose them."""
    return (world.sites, ["--replicate"]) if replicated == "yes" and world.sites[1:] else ([site], [])


@step(10, site="any_site", name=_free_name, replicated=REPLICATED)
def invite(world, site, name, replicated):
    """The newcomer chooses a password, and makes a key."""
    require(world.is_connected and name not in map(str, world.present_users()), "the name may be in use")
    _require_free(world, f"user-{name}")
    sites, options = _replicas(world, site, replicated)
    invitation = site.ctl("user", "invite", name, *options)
    world.users.append(user := User(name, invitation["id"], site))
    user.state.set(world.event(site), "active")
    _add_bucket(world, site, invitation["bucket"], user, sites)
    cookie = site.client.submit_password(urlsplit(invitation["url"]).path, again=PASSWORD)
    issue(world, site, Credential("a session", user, cookie=cookie, site=site))
    create_key(world, site, user, "first-key")


@step(4, replicated=REPLICATED, **AT_HOME)
def create_group(world, site, user, replicated):
    require(not world.group_home and world.is_connected, "the group may exist")
    sites, options = _replicas(world, site, replicated)
    with world.changing(user.role, "manager", site):
        site.ctl("group", "create", GROUP, "--manager", user, *options)
    world.group_origin = world.group_home = site
    _add_bucket(world, site, f"group-{GROUP}", GROUP, sites)


def _group_home(draw):
    return require(draw.world.group_home, "there is no group")


@step(3, site=_group_home, user="anybody", role=(*READERS, "writer", "none", "none"))
def set_role(world, site, user, role):
    with world.changing(user.role, None if role == "none" else role, site):
        site.ctl(
            "group", *(("remove", GROUP, user) if role == "none" else ("add", GROUP, user, "--role", role))
        )


@step(1, is_thorough=True, site=_group_home, user="anybody")
def create_group_bucket(world, site, user):
    """A manager's new bucket goes to no site that lacks the group's other buckets."""
    name, actor = f"{GROUP}-raw", Actor(world, site, user)
    _require_free(world, name)
    require(world.is_calm, "a fault lasts")
    chosen = {
        it for bucket in world.buckets_at(site) if GROUP in bucket.owner.at(site) for it in bucket.sites
    }
    actor.call("CreateManagedBucket", group=GROUP, bucket=name)
    told = {it["site"] for it in site.client.admin("ListSharedBuckets")["buckets"] if it["bucket"] == name}
    bucket = _add_bucket(world, site, name, GROUP, [site, *(it for it in world.sites if it.name in told)])
    for other in set(bucket.sites) - chosen - {site}:
        text = f"the group's new bucket is replicated to {other}, which nobody chose"
        world.report(Violation("exposed", bucket, text))


@step(1, site="any_site", user="anybody", name=("scratch", "scratch", *(f"user-{it}" for it in USERS)))
def create_bucket(world, site, user, name):
    require(name not in map(str, world.buckets_at(site)), "a bucket has that name")
    actor = Actor(world, site, user, "s3")
    checked(site.client.s3(actor.credential.keys, "PUT", name))
    for namesake in (it for it in world.present_users() if name == f"user-{it}" and it is not user):
        if must(site).is_active(namesake) and name in map(str, world.buckets):
            text = f"{user} takes the name of the personal bucket of {namesake} at {site}"
            world.report(Violation("unauthorised", name, text))
    _add_bucket(world, site, name, user, [site], 0)


def _minor_bucket(draw):
    draw.bucket = draw.one_of(it for it in draw.world.buckets[1:] if len(it.sites) == 1)
    return draw.bucket.home


@step(0.7, site=_minor_bucket)
def delete_bucket(world, site, bucket):
    """Root empties a bucket and deletes it."""
    require(len(bucket.sites) == 1 and not world.laptops, "the bucket is in use elsewhere")
    for holding in bucket.holdings.values():
        holding.remove()
    for row in parse_xml(site.client.s3(KEYS, "GET", bucket.name, versions="")).iterfind("*[{*}VersionId]"):
        key, version = row.findtext("{*}Key"), row.findtext("{*}VersionId")
        checked(site.client.s3(KEYS, "DELETE", f"{bucket}/{key}", versionId=version))
    checked(site.client.s3(KEYS, "DELETE", bucket.name))
    world.buckets.remove(bucket)
    _outdate_backups(world)


def _outdate_backups(world):
    """The oracle knows things by name, so it cannot follow a rebuild that gives a name its former meaning."""
    for site in world.sites:
        site.backup = None


@step(0.6, limit=(1, 30_000, 100_000), **AT_HOME)
def set_quota(world, site, user, limit):
    user.has_quota = True
    user.quota_sites.add(site)
    site.ctl("quota", "set", "--user", user, "--bytes", limit)


@step(10, **AT_HOME)
def lift_quota(world, site, user):
    require(user.has_quota, "the user has no quota")
    for setter in (it for it in world.sites if it is site or it in user.quota_sites):
        require(setter.is_up, "a site with a quota is down")
        setter.ctl("quota", "set", "--user", user, "--bytes", "none")
    user.has_quota = False
    user.facts.add("had a quota")


@step(1, **AT_HOME)
def suspend(world, site, user):
    with world.changing(user.state, "suspended", site):
        site.ctl("user", "suspend", user)


@step(15, **AT_HOME)
def resume(world, site, user):
    require(
        "suspended" in user.state.at(site) and "handed over" not in user.facts, "the user is not suspended"
    )
    with world.changing(user.state, "active", site):
        site.ctl("user", "resume", user)


def _heir(draw):
    others = [
        it for it in draw.world.present_users() if it is not draw.anybody and "handed over" not in it.facts
    ]
    return draw.one_of(others + [GROUP] * bool(others and draw.world.group_home))


@step(0.4, is_thorough=True, heir=_heir, **AT_HOME)
def hand_over(world, site, user, heir):
    heir = GROUP if heir == GROUP else find(world.present_users(), heir)
    require("handed over" not in user.facts, "the user has left")
    with revoking_all(world, site, user), world.changing(user.state, "suspended", site):
        names = site.ctl("user", "hand-over", user, "--to", heir, "--yes")["buckets"]
    user.facts.add("handed over")
    user.role.allow(None)
    for bucket in (it for it in world.buckets_at(site) if it.name in names):
        event = world.event(site, bucket)
        bucket.owner.set(event, heir)
        bucket.facts.add("bucket handed over")
        for grant in bucket.grants:
            grant.is_active.set(event, False, always_wins=True)


@step(10, is_thorough=True, **AT_HOME)
def delete_user(world, site, user):
    require(all(it.owner.at(site) != {user} for it in world.buckets_at(site)), "the user owns a bucket here")
    with world.changing(user.state, "absent", site):
        site.ctl("user", "delete", user)
    user.facts.add("deleted user")
    _outdate_backups(world)
