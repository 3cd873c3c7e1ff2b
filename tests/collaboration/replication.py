"""Waits until the reachable sites have caught up, so that only faults make changes concurrent."""

import time
from contextlib import suppress

from harness.fleet import KEYS
from harness.site import Keys

from .centre import eventually
from .checks.agreement import check_order
from .client import Refused
from .model import INLINE_MAX

# How long to wait for changes whose arrival may never be confirmed.
UNCONFIRMED_S = 4


def catch_up(world, buckets, is_thorough):
    flows = world.flows()
    pending = {
        (source, target)
        for event in world.events
        for source, target in flows
        if source in event.senders and target not in event.known_at
        if not event.bucket or target in event.bucket.sites
    }
    for source, target in flows:
        for bucket in buckets:
            if source in bucket.sites and target in bucket.sites:
                _await_files(world, source, target, bucket, is_thorough)
    for source, target in flows:
        if is_thorough or (source, target) in pending:
            _await_accounts(world, source, target)
            for event in world.events:
                event.pass_on(source, target, world.step)
    for bucket in buckets:
        for site in world.running(bucket):
            with suppress(Refused):
                _note_copies(world, site, bucket)
        with suppress(Refused):
            forget_spare_copies(world, bucket)


def forget_spare_copies(world, bucket):
    """A site with a small cache need not have an unmarked file once the keeper has it."""
    for site in (it for it in world.running(bucket) if it.drops_copies and bucket.keeper not in (None, it)):
        keys = {size: key for key, size in bucket.files(site).items()}
        for holding in bucket.holdings.values():
            if {site, bucket.keeper} <= holding.stored_at.keys() and holding.size > INLINE_MAX:
                key = keys.get(holding.size)
                headers = site.client.s3(KEYS, "HEAD", f"{bucket}/{key}").headers if key else {}
                if "x-amz-replication-status" not in headers:
                    del holding.stored_at[site]


def resolve_conflicts(world):
    """Has the losers of conflicts renamed now, and not in the middle of a later step."""
    buckets = [it for it in world.buckets if it.sites[1:] and it.desktop_keys]
    if any(not version.is_current for it in buckets for listing in it.seen.values() for version in listing):
        for site in world.running():
            with suppress(Refused):
                site.run_job("conflicts")
        catch_up(world, buckets, is_thorough=True)


def complete_hand_overs(world):
    """Has a hand-over that a takeover has undone repeated now, and not within five minutes."""
    buckets = [it for it in world.buckets if {"bucket handed over", "taken over"} <= it.facts]
    for site in world.running() if buckets else ():
        with suppress(Refused):
            site.run_job("accounts")
    if buckets:
        catch_up(world, buckets, is_thorough=True)


def _await_accounts(world, source, target):
    """No figure shows the lag of accounts, so new keys are markers. Those with an expiry travel apart."""
    name = f"marker-{source}"

    def make_keys():
        with suppress(Refused):
            source.client.admin("CreateUser", name=name)
        # Only the steward makes keys without an expiry.
        lifetimes = (None, 3600) if world.stewards[source] is source else (3600,)
        return [source.client.admin("CreateKey", user=name, lifetime_s=it) for it in lifetimes]

    def have_arrived():
        return all(
            target.client.s3(Keys(it["access_key"], it["secret_key"]), "GET", "").status == 200 for it in keys
        )

    keys = eventually(make_keys)
    world.expect(keys and eventually(have_arrived), target, f"new keys from {source} do not arrive")
    for key in keys:
        with suppress(Refused):
            source.client.admin("DeleteKey", access_key=key["access_key"])


def _states(site, bucket):
    lines = site.client.admin("ListSharedBuckets")["buckets"]
    return {line["site"]: line for line in lines if line["bucket"] == bucket.name}


def _await_files(world, source, target, bucket, is_thorough):
    states, start = [], time.monotonic()

    def has_arrived():
        looks_equal = False
        with suppress(Refused):
            looks_equal = bucket.look(source) == bucket.look(target)
            check_order(world, source, target, bucket)
        sent, received = states[:] = (
            _states(source, bucket).get(target.name),
            _states(target, bucket).get(source.name),
        )
        if not sent or not received:
            # Only the home site tells a site of a new replica.
            return not {(bucket.home, source), (bucket.home, target)} <= {*world.flows(), (bucket.home,) * 2}
        if paused := [site for site, state in ((source, sent), (target, received)) if state["held"]]:
            bucket.paused_at.update(paused)
            bucket.facts.add("paused after a mass deletion")
        # A site that has paused a bucket no longer learns how far the other one has come.
        if target in paused or (paused and time.monotonic() > start + UNCONFIRMED_S):
            return True
        has_source = world.is_calm or not sent["missing"]
        if received["missing"] and has_source and _can_fetch(world, target, bucket):
            return False
        # The lag falls only with the next confirmation, which takes seconds.
        is_confirmed = sent["behind"]["changes"] == 0
        return sent["behind"]["seconds"] is not None and (is_confirmed or (looks_equal and not is_thorough))

    if world.is_connected and not bucket.paused_at:
        world.expect(
            eventually(has_arrived) or _is_paused_anywhere(bucket),
            target,
            f"{bucket} does not catch up with {source}: {states}",
        )
    else:
        # What one site sends may have to wait for a site that is unreachable.
        eventually(has_arrived, 20 if is_thorough else UNCONFIRMED_S)


def _is_paused_anywhere(bucket):
    return any(state["held"] for site in bucket.sites for state in _states(site, bucket).values())


def _can_fetch(world, site, bucket):
    if "site-bytes" in site.paused_jobs:
        return False
    sources = {site} | {source for source, target in world.flows() if target is site}
    listed = (bucket.holdings.get(version.size) for version in bucket.seen.get(site, ()))
    return all(holding and sources & holding.stored_at.keys() for holding in listed)


def _note_copies(world, site, bucket):
    listed = {version.size for version in bucket.look(site)}
    new = [
        it
        for it in bucket.holdings.values()
        if it.size in listed and it.stored_at and site not in it.stored_at
    ]
    has_all_data, claimed = False, set()
    if new and bucket.keeper:
        # The other checks hold the site to this claim.
        files = site.client.admin("LocateFiles", bucket=bucket.name)["files"]
        claimed = {it["bytes"] for it in files if site.name in it["stored_at"]}
    elif new:
        has_all_data = not any(state["missing"] for state in _states(site, bucket).values())
    for holding in new:
        if has_all_data or holding.size in claimed or holding.size <= INLINE_MAX:
            holding.stored_at[site] = world.step
