"""Nothing is exposed, and nothing is needlessly refused."""

from contextlib import suppress
from posixpath import basename
from urllib.parse import quote

from ..changes import listed_shares
from ..client import Refused, describe
from ..model import DOUBTFUL, FIRST_BYTES, covers, is_folder, size_in
from ..permissions import EVER, READERS, may, must
from ..world import Violation
from .data import sample


def check_keys(world, site):
    """A key works exactly as long as it and its account do."""
    for credential in world.credentials():
        probe = site, credential, may(site).accepts(credential), world.is_calm
        if not credential.keys or probe in world.probed:
            continue
        response = site.client.s3(credential.keys, "GET", "")
        subject, facts = (credential.user, site), credential.user.facts | site.facts
        if response.status == 200 and not may(site).accepts(credential):
            yield Violation("not-revoked", subject, f"{credential} still works at {site}", facts)
        elif response.status != 200 and world.is_calm and must(site).accepts(credential):
            yield Violation("refused", subject, f"{credential} gets {describe(response)} at {site}", facts)
        else:
            world.probed.add(probe)


def check_suspensions(world, site, bucket):
    """Ordinary use suspends no share. After a fault, a suspended one counts as ended."""
    suspended = listed_shares(site, bucket, "suspended") if bucket.grants else {}
    for grant in (it for it in bucket.grants if it.id in suspended and None not in it.path.at(site)):
        if DOUBTFUL in bucket.facts:
            grant.path.allow(None)
        else:
            text = f"{grant.name} is suspended at {site} without a fault: {suspended[grant.id]['suspended']}"
            yield Violation("refused", grant, text, site.facts | bucket.facts | grant.facts)


def check_reads(world, site, bucket):
    """Tries the keys and links that have ever had any access to the bucket."""
    for credential in world.credentials():
        is_related = EVER.received(credential, bucket) or (
            credential.keys and EVER.has_role(credential.user, bucket, READERS)
        )
        if is_related and not credential.cookie:
            yield from _probe(world, site, bucket, credential, "link" if credential.link else "s3")


def check_other_routes(world, site, bucket):
    for credential in world.credentials():
        routes = ("s3", "webdav") if credential.keys else ("console",) if credential.site is site else ()
        for route in routes:
            yield from _probe(world, site, bucket, credential, route)
    for version in bucket.seen[site][:1]:
        if size_in(site.client.s3(None, "GET", f"{bucket}/{version.key}", FIRST_BYTES).body):
            world.report(Violation("exposed", bucket, f"anybody reads {bucket}/{version.key} at {site}"))


def _probe(world, site, bucket, credential, route):
    is_calm, versions = world.is_calm, sample(bucket.seen.get(site, ()))
    has_role = (
        not credential.link and not credential.scope and must(site).has_role(credential.user, bucket, READERS)
    )
    is_stranger = not has_role and not credential.scope and not EVER.received(credential, bucket)
    if is_stranger or not may(site).accepts(credential) or (has_role and bucket.deny.at(None) == {None}):
        # The decision is the same for all files, so one current and one old version are enough.
        versions = {it.is_current: it for it in versions}.values() if not credential.link else versions
    for version in versions:
        key, size = version.key, version.size
        probe = site, bucket, credential, route, version
        if probe in world.probed or (route in ("link", "webdav") and not version.is_current):
            continue
        holding = bucket.holdings.get(size)
        is_stored = holding and site in holding.stored_at
        is_due = is_calm and is_stored and version.is_current and route != "console"
        is_due = is_due and must(site).reads(credential, bucket, key, size)
        found = []
        if is_due or not may(site).reads(credential, bucket, key, size):
            responses = list(_read(site, bucket, credential, route, version))
            if any(size_in(it.body) == size for it in responses):
                # A link names no key, and a copy of the content may be where the link points.
                keys = (
                    [it for it, found in bucket.files(site).items() if found == size]
                    if credential.link
                    else [key]
                )
                found = list(judge_read(world, site, bucket, credential, route, keys, size))
            elif is_due and not _was_told_why(site, bucket, credential, key):
                text = f"{credential} gets {describe(responses[0])} for {bucket}/{key} by {route} at {site}"
                facts = facts_of_access(world, site, bucket, credential, key, size)
                found = [Violation("refused", (credential.user, site, bucket), text, facts)]
        yield from found
        if not found:
            world.probed.add(probe)


def _read(site, bucket, credential, route, version):
    client, path = site.client, f"{bucket}/{version.key}"
    query = {} if version.is_current else {"versionId": version.id}
    if route == "s3":
        yield client.s3(credential.keys, "GET", path, FIRST_BYTES, **query)
    elif route == "webdav":
        yield client.webdav(credential.keys, "GET", client.webdav_url(path), FIRST_BYTES)
    elif route == "console":
        target = quote(f"/s3/{path}") + (f"?versionId={version.id}" if query else "")
        yield client.browser(credential.cookie, "GET", target, FIRST_BYTES)
    else:
        roots = {it for grant in EVER.received(credential, bucket) for it in grant.path.at(None)}
        for root in (it for it in roots if covers(it, version.key)):
            name = version.key.removeprefix(root) or basename(root)
            yield client.visit(credential.link + name, FIRST_BYTES)


def judge_read(world, site, bucket, credential, route, keys, size):
    """Judges a successful read of one of these keys. What was never given is reported at once."""
    if any(may(site).reads(credential, bucket, key, size) for key in keys):
        return
    text = f"{credential} reads {bucket}/{' or '.join(keys)} ({size} bytes) by {route} at {site}"
    facts = set().union(*(facts_of_access(world, site, bucket, credential, key, size) for key in keys))
    is_in_share = any(may(site).grants(credential, bucket, key) for key in keys) and may(site).accepts(
        credential
    )
    is_given = any(size in it.given for key in keys for it in may(site).grants(credential, bucket, key))
    if any(EVER.reads(credential, bucket, key, size) for key in keys) and (is_given or not is_in_share):
        yield Violation("not-revoked", (credential.user, site, bucket), text, facts)
    else:
        world.report(
            Violation("exposed", (credential if credential.link else credential.user, size), text, facts)
        )


def facts_of_access(world, site, bucket, credential, key, size=None):
    facts = site.facts | credential.user.facts | bucket.facts_of(size) | world.facts_of_owner(bucket)
    if site in bucket.paused_at:
        facts.add("site is paused after a mass deletion")
    if credential.user.role.at(None) != {None}:
        facts |= world.group_facts
    paths = {share_id: it["path"] for share_id, it in listed_shares(site, bucket).items()}
    # Those that open the key at the site, and those that should.
    grants = [it for it in EVER.received(credential, bucket) if covers(paths.get(it.id), key)]
    for grant in grants + must(site).grants(credential, bucket, key):
        facts |= grant.facts
        if paths.get(grant.id) not in grant.path.at(site):
            facts.add("share is at the wrong path")
        if (credential.user, size) in grant.withheld:
            facts.add("denied before a rename")
    if size and bucket.files(site).get(key) != size:
        facts.add("old version")
        if bucket.file_now.get((key, size), key) != key:
            facts.add("its file was renamed")
    return facts


def _was_told_why(site, bucket, credential, key):
    listed = listed_shares(site, bucket)
    return any(
        listed.get(grant.id, {}).get("stopped") for grant in must(site).grants(credential, bucket, key)
    )


def check_sync_trees(world, site):
    """Downloads from the tree that the sync endpoint shows to each recipient of a share."""
    for user in world.users:
        for credential in [it for it in user.credentials if it.keys and not it.scope][-1:]:
            if not world.is_calm or not any(EVER.received(credential, it) for it in world.buckets_at(site)):
                continue
            for size in _sizes_below(site.client, credential.keys, "Shared/"):
                places = [
                    (bucket, key)
                    for bucket in world.buckets_at(site)
                    for key, found in bucket.files(site).items()
                    if found == size
                ]
                if places and not any(may(site).reads(credential, *place, size) for place in places):
                    bucket, key = max(places, key=lambda place: len(EVER.grants(credential, *place)))
                    yield from judge_read(world, site, bucket, credential, "sync", [key], size)


def _sizes_below(client, keys, folder):
    with suppress(Refused):
        for path in client.sync_folder(keys, folder):
            if is_folder(path):
                yield from _sizes_below(client, keys, path)
            elif "part-" not in path:
                yield size_in(client.webdav(keys, "GET", client.sync_url(path), FIRST_BYTES).body)


def check_clients_find_their_way(world, site, bucket):
    """Programs probe the bucket and the folder before they work, and people look at their own site."""
    for credential in (it for it in world.credentials() if it.keys and must(site).accepts(it)):
        user, folders = credential.user, []
        if credential.scope and credential.scope[0] is bucket and must(site).has_role(user, bucket, READERS):
            folders = [credential.scope[1]]
        for grant in must(site).received(credential, bucket) if not credential.scope else ():
            if len(paths := grant.path.at(site)) == 1 and None not in paths:
                folders += filter(is_folder, paths)
                yield from _check_is_listed(world, user, bucket, grant)
        for folder in folders if bucket.deny.at(site) == {None} else ():
            for kind, path in (("bucket", bucket.name), ("folder", f"{bucket}/{folder}".rstrip("/"))):
                if site.client.s3(credential.keys, "HEAD", path).status == 403:
                    text = f"{credential} gets 403 for HEAD of the {kind} {path} at {site}"
                    facts = facts_of_access(world, site, bucket, credential, folder)
                    facts |= {"scoped key"} if credential.scope else set()
                    yield Violation("refused", (kind, bool(credential.scope)), text, facts)


def _check_is_listed(world, user, bucket, grant):
    if grant.recipient is not user or user.home in bucket.sites:
        return
    if grant.id not in {it["id"] for it in user.home.client.admin("ListShares", owner=user.name)["received"]}:
        text = f"{user.home} does not show {grant.name} to its user {user}"
        yield Violation("refused", "invisible share", text, {"bucket is not at the recipient's site"})
