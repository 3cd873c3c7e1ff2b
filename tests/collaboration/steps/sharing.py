"""Researchers change shares, links, keys and the settings of their buckets."""

import json
from contextlib import contextmanager
from datetime import UTC, datetime
from urllib.parse import urlsplit

from harness.site import Keys

from ..actor import Actor, issue
from ..centre import eventually
from ..changes import listed_shares
from ..client import Unavailable, checked, require
from ..draw import folders_of
from ..knowledge import Setting
from ..model import DOUBTFUL, GROUP, Credential, Grant, covers
from ..permissions import MANAGERS
from .registry import find, step


@step(6, user="manager", access=("read", "write"), name=lambda draw: draw.label("share"))
def share(world, site, user, bucket, path, recipient, access, name):
    actor = Actor(world, site, user)
    recipient = GROUP if recipient == GROUP else find(world.present_users(), recipient)
    require(bucket.files(site, path), "nothing is there")
    grant = Grant(name, "", recipient, access == "write", Setting(path))
    earlier = [it for it in bucket.grants if it.recipient == recipient and path in it.path.at(None)]
    with _granting(actor, bucket, grant, path):
        for replaced in earlier:
            replaced.is_active.allow(False)
        fields = {
            "bucket": bucket.name,
            "folder": path,
            "recipient": str(recipient),
            "write": grant.may_write,
        }
        grant.id = actor.call("CreateShare", **fields)["id"]


@step(3, user="manager", name=lambda draw: draw.label("link"))
def link(world, site, user, bucket, path, name):
    actor = Actor(world, site, user)
    require(bucket.files(site, path), "nothing is there")
    grant = Grant(name, "", Credential(name, user), False, Setting(path))
    with _granting(actor, bucket, grant, path):
        made = actor.call("CreateLink", bucket=bucket.name, path=path)
        grant.id, grant.recipient.link = (
            made["link"]["id"],
            urlsplit(made["url"]).path.rpartition("/")[0] + "/",
        )
    issue(world, site, grant.recipient)


@contextmanager
def _granting(actor, bucket, grant, path):
    world, site = actor.world, actor.site
    if not world.is_calm:
        bucket.facts.add(DOUBTFUL)
    for event, departure in bucket.departures:
        paths = grant.path.at(next(iter(event.senders), None))
        if event.known_at and site not in event.known_at and any(covers(departure.old, it) for it in paths):
            grant.path.set(event, *map(departure.follow, paths))
    _give_contents(site, bucket, grant, grant.path.at(None))
    try:
        with world.changing(grant.is_active, True, site, bucket):
            yield
    except Unavailable:
        bucket.grants.append(grant)
        raise
    if len(grant.path.at(None)) > 1 or len(bucket.owner.at(site)) > 1:
        grant.is_active.allow(False)
    bucket.grants.append(grant)
    actor.has_managed(bucket, MANAGERS, "makes a share")


def _give_contents(site, bucket, grant, paths):
    """Includes what other sites have written, but not what they have yet to remove."""
    gone = {
        it.size
        for it in bucket.holdings.values()
        if it.is_removed and site in it.stored_at and not it.renamed_in
    }
    elsewhere = [it for other in bucket.sites for it in bucket.seen.get(other, ()) if it.size not in gone]
    for version in bucket.seen.get(site, []) + elsewhere:
        key = version.key if version.is_current else bucket.file_now.get(version[:2], version.key)
        if any(covers(path, key) for path in paths):
            grant.given.add(version.size)


def _grant(draw, has_ended=False):
    active = (it for it in draw.bucket.grants if True in it.is_active.at(draw.site))
    return draw.one_of(it.name for it in active if (None in it.path.at(draw.site)) == has_ended)


@step(2, user="manager", name=_grant)
def revoke(world, site, user, bucket, name):
    actor, grant = Actor(world, site, user), find(bucket.grants, name)
    with world.changing(grant.is_active, False, site, bucket, always_wins=True):
        actor.call("RevokeOwnShare", id=grant.id)
    grant.facts.add("share revoked")


@step(1, user="anybody", name=_grant)
def decline(world, site, user, bucket, name):
    grant = find(bucket.grants, name)
    is_manager = grant.recipient == GROUP and "manager" in user.role.at(site)
    require(grant.recipient is user or is_manager, "it is for somebody else")
    revoke(world, site, user, bucket, name)


@step(1, user="manager", name=_grant)
def copy_link(world, site, user, bucket, name):
    """Asks for the URL of a link again, which only its maker may get."""
    actor, grant = Actor(world, site, user), find(bucket.grants, name)
    require(isinstance(grant.recipient, Credential), "it is no link")
    path = urlsplit(actor.call("GetOwnLink", id=grant.id)["url"]).path
    if grant.recipient.user is not user or not path.startswith(grant.recipient.link):
        actor.report("no-effect", bucket, "", f"gets a URL of {name} that the site must not give")


@step(1, user="manager", name=_grant)
def expire_link(world, site, user, bucket, name):
    """Shortens a link to one second, which then passes."""
    actor, grant = Actor(world, site, user), find(bucket.grants, name)
    require(isinstance(grant.recipient, Credential), "it is no link")
    with world.changing(grant.is_active, False, site, bucket, always_wins=True):
        expires = datetime.fromisoformat(actor.call("ChangeOwnLink", id=grant.id, lifetime_s=1)["expires"])
    eventually(lambda: datetime.now(UTC) > expires)
    grant.facts.add("link expired")


@step(2, user="manager", name=lambda draw: _grant(draw, has_ended=True))
def reinstate(world, site, user, bucket, name):
    """Takes back a share that is suspended, or has ended with its file or folder."""
    resume_at(world, site, user, bucket, name, None)


@step(2, user="manager", name=lambda draw: _grant(draw, has_ended=True))
def resume_at(world, site, user, bucket, name, path):
    actor, grant = Actor(world, site, user), find(bucket.grants, name)
    if not world.is_calm:
        bucket.facts.add(DOUBTFUL)
    try:
        actor.call("PreviewOwnShare", id=grant.id, path=path)
        actor.call("ReinstateOwnShare", id=grant.id, path=path)
    finally:
        if listed := listed_shares(site, bucket).get(grant.id):
            grant.path.allow(listed["path"])
            _give_contents(site, bucket, grant, [listed["path"]])
            if listed["path"] == path:
                # Choosing a path is like making a share there, so a Deny at the former path does not count.
                there = {size for key, size in bucket.files(site).items() if covers(path, key)}
                grant.withheld = {it for it in grant.withheld if it[1] not in there}
    grant.path.set(world.event(site, bucket), require(listed, "it is not listed")["path"])
    actor.has_managed(bucket, MANAGERS, "reinstates a share")


def _shared_subfolder(draw):
    folders = folders_of(draw.keys)
    return draw.mostly(
        (it for it in folders if any(covers(path, it) for path in draw.shared_paths)), folders, 0.9
    )


def _configuring_site(draw):
    """The other sites forward a change of a setting to the home site."""
    return draw.mostly([draw.home], draw.bucket.sites if draw.world.is_calm else [draw.home])


@step(2, site=_configuring_site, user="manager", folder=_shared_subfolder)
def deny(world, site, user, bucket, folder, colleague):
    statement = {
        "Effect": "Deny",
        "Principal": {"AWS": f"arn:aws:iam:::user/{colleague}"},
        "Action": ["s3:GetObject", "s3:GetObjectVersion"],
        "Resource": f"arn:aws:s3:::{bucket}/{folder}*",
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    _set_policy(
        Actor(world, site, user, "s3"), bucket, (find(world.present_users(), colleague), folder), policy
    )


@step(1, site=_configuring_site, user="manager")
def lift_deny(world, site, user, bucket):
    require(bucket.deny.at(site) != {None}, "the bucket has no Deny")
    _set_policy(Actor(world, site, user, "s3"), bucket, None, None)


def _set_policy(actor, bucket, value, policy):
    for grant in bucket.grants:
        grant.withheld.clear()
    with _configuring(actor, bucket, bucket.deny, value):
        method = "PUT" if policy else "DELETE"
        checked(actor.client.s3(actor.credential.keys, method, bucket.name, body=policy, policy=""))


@step(1, site=_configuring_site, user="manager", status=("Enabled", "Enabled", "Suspended"))
def set_versioning(world, site, user, bucket, status):
    actor = Actor(world, site, user, "s3")
    body = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>".encode()
    with _configuring(actor, bucket, bucket.versioning, status):
        checked(actor.client.s3(actor.credential.keys, "PUT", bucket.name, body=body, versioning=""))
    bucket.facts.add("versioning")


@step(2, site=_configuring_site, user="manager", days=(0, 30, 90))
def set_trash_period(world, site, user, bucket, days):
    actor = Actor(world, site, user)
    with _configuring(actor, bucket, bucket.trash_days, int(days)):
        actor.call("SetOwnTrashPeriod", bucket=bucket.name, days=int(days))


@contextmanager
def _configuring(actor, bucket, setting, value):
    site = bucket.home if actor.world.is_calm else actor.site
    before = setting.at(site)
    with actor.world.changing(setting, value, site, bucket):
        yield
    # A former home site that has not learned of a takeover still accepts changes, which do not last.
    if site is not bucket.home:
        setting.allow(*before)
    actor.has_managed(bucket, MANAGERS, "changes a setting")


def _needs_key(draw):
    def lacks_key(user):
        return not any(
            it.keys and not it.scope and it.is_valid.at(user.home) == {True} for it in user.credentials
        )

    users = draw.world.present_users()
    return draw.mostly(filter(lacks_key, users), users * (draw.random.random() < 0.05), 1)


@step(12, site="any_site", user=_needs_key, name=lambda draw: draw.label("key"))
def create_key(world, site, user, name):
    return _create_key(Actor(world, site, user), name, None)


@step(0.5, name=lambda draw: draw.label("key"))
def create_scoped_key(world, site, user, bucket, folder, name):
    _create_key(Actor(world, site, user), name, (bucket, folder))


def _create_key(actor, name, scope):
    scopes = [{"bucket": scope[0].name, "prefix": scope[1], "read": True, "write": True}] if scope else []
    made = actor.call("CreateOwnKey", name=name, scope=scopes)
    keys = Keys(made["access_key"], made["secret_key"])
    return issue(actor.world, actor.site, Credential(name, actor.user, keys, scope=scope))


@step(
    0.6,
    site="any_site",
    user="anybody",
    name=lambda draw: draw.one_of(it.name for it in draw.anybody.credentials if it.keys),
)
def delete_key(world, site, user, name):
    actor, key = Actor(world, site, user), find(user.credentials, name)
    with world.changing(key.is_valid, False, site, always_wins=True):
        actor.call("DeleteOwnKey", access_key=key.keys.access_key)


@step(0.4, site="any_site", user="anybody")
def revoke_all(world, site, user):
    actor = Actor(world, site, user)
    with revoking_all(world, site, user):
        actor.call("RevokeOwnCredentials")


@contextmanager
def revoking_all(world, site, user):
    try:
        yield
    except Unavailable:
        for credential in user.credentials:
            credential.is_valid.allow(False)
        raise
    user.revocations.append(event := world.event(site))
    user.facts.add("all credentials revoked")
    for credential in user.credentials:
        credential.is_valid.set(event, False, always_wins=True)
