"""Sites agree with each other, and with what people have set."""

import json

from harness.fleet import KEYS

from ..changes import listed_shares
from ..client import checked, parse_xml
from ..model import GROUP
from ..world import Violation


def check_order(world, source, target, bucket):
    """Holds for every listing of a replica, also while it catches up."""
    listed = {version.size for version in bucket.seen[target]}
    at_source = {version.size for version in bucket.seen[source]}
    writes = [it for it in bucket.holdings.values() if it.origin is source and not it.renamed_in]
    newest = max((it for it in writes if it.size in listed), key=lambda it: it.written_at, default=None)
    for earlier in writes if newest else ():
        is_due = earlier.written_at < newest.written_at and not earlier.is_removed
        if (
            is_due
            and earlier.size in at_source
            and earlier.size not in listed
            and earlier.stored_at
            and target not in earlier.stored_at
        ):
            text = f"{target} lists {bucket}/{newest}, but not {earlier}, which {source} wrote before"
            world.report(
                Violation("order", (bucket, target), text, target.facts | bucket.facts_of(newest.size))
            )


def check_files(world, site, bucket):
    first = bucket.sites[0]
    here, there = ({it._replace(id="") for it in bucket.look(one)} for one in (site, first))
    if different := sorted(here ^ there):
        shown = (f"{it} only at {site if it in here else first}" for it in different[:4])
        facts = site.facts.union(first.facts, *(bucket.facts_of(it.size) for it in different))
        yield Violation("disagree", (bucket, "files"), f"{bucket} has {', '.join(shown)}", facts)
    for key, size in bucket.files(site).items():
        original, mark, _ = key.partition(" (from ")
        holding = bucket.holdings.get(size)
        if not holding:
            yield Violation(
                "invented",
                (bucket, size),
                f"nobody wrote {bucket}/{key} at {site}",
                site.facts | bucket.facts,
            )
        elif mark and holding.key == original and original not in bucket.desktop_keys:
            text = f"a conflict between S3 clients has added the file {bucket}/{key}"
            yield Violation("invented", (bucket, size), text, bucket.facts)


def _settings(site, bucket):
    (quota,) = site.client.admin("GetQuota", kind="bucket", name=bucket.name)["quotas"]
    policy = site.client.s3(KEYS, "GET", bucket.name, policy="")
    statements = json.loads(checked(policy).body)["Statement"] if policy.status != 404 else []
    return {
        "owner": quota["owner"],
        "trash period": quota["trash_days"] or 0,
        "versioning": parse_xml(site.client.s3(KEYS, "GET", bucket.name, versioning="")).findtext(
            "{*}Status"
        ),
        "Deny": next((it["Resource"].split("/", 1)[1].rstrip("*") for it in statements), None),
        "list of shares": sorted((it["path"], it["id"]) for it in listed_shares(site, bucket).values()),
    }


def check_settings(world, site, bucket):
    allowed = {
        "owner": set(map(str, bucket.owner.at(site))),
        "trash period": bucket.trash_days.at(site),
        "versioning": bucket.versioning.at(site),
        "Deny": {deny and deny[1] for deny in bucket.deny.at(site)},
    }
    first = bucket.sites[0]
    found = {one: _settings(one, bucket) for one in {site, first}}
    yield from _compare(bucket, site, first, found, allowed, world.facts_of_owner(bucket) | bucket.facts)


def trash_period(world, site, bucket):
    """The period in force at a site. One that nobody has set is a violation, also while sites are apart."""
    days = _settings(site, bucket)["trash period"]
    found, allowed = {site: {"trash period": days}}, {"trash period": bucket.trash_days.at(site)}
    for violation in _compare(
        bucket, site, site, found, allowed, world.facts_of_owner(bucket) | bucket.facts
    ):
        world.report(violation)
    return days


def check_accounts(world, site):
    first = world.sites[0]
    states, roles = {}, {}
    for one in {site, first}:
        states[one] = {it["id"]: it for it in one.client.admin("ListUsers")["users"]}
        groups = [it for it in one.client.admin("ListGroups")["groups"] if it["name"] == GROUP]
        roles[one] = {it["user"]: it["role"] for group in groups for it in group["members"]}
    for user in world.users:
        listed = {one: states[one].get(user.id, {}) for one in states}
        # A site that has a bucket of a deleted user lists that owner as banned.
        listed = {one: {} if _is_deleted_owner(user, it) else it for one, it in listed.items()}
        found = {one: {"state": it.get("state", "absent")} for one, it in listed.items()}
        for one in found if all(listed.values()) else ():
            found[one]["role"] = roles[one].get(listed[one]["name"])
        allowed = {"state": user.state.at(site), "role": user.role.at(site)}
        yield from _compare(user, site, first, found, allowed, user.facts | world.group_facts)


def _is_deleted_owner(user, listed):
    return "deleted user" in user.facts and listed.get("state") == "banned"


def _compare(subject, site, first, found, allowed, facts):
    for name, value in found[site].items():
        text = f"the {name} of {subject} is {value} at {site}"
        if name in allowed and value not in allowed[name]:
            text += f", but was set to {' or '.join(map(str, allowed[name]))}"
        elif value != found[first][name]:
            text += f", but {found[first][name]} at {first}"
        else:
            continue
        yield Violation("disagree", (subject, name), text, facts | site.facts | first.facts)
