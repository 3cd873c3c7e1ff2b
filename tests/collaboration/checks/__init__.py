"""The oracle's checks. Each yields violations, and raises `Refused` if the site does not respond."""

from ..centre import eventually
from ..client import Refused
from ..world import Violation
from . import access, agreement, data, verdicts

# How long a violation must last, unless the promise holds at every instant.
GRACE_S = 12


def check(world, buckets, is_thorough):
    """Checks some buckets after a step. A thorough check also reads all data, and tries every route."""
    checks = [
        data.check_kept,
        *[data.check_readable] * is_thorough,
        access.check_suspensions,
        access.check_reads,
    ]
    if is_thorough:
        world.probed.clear()
        checks += [verdicts.check_completed, access.check_other_routes]
    if is_thorough and world.is_calm:
        checks += [agreement.check_files, agreement.check_settings, access.check_clients_find_their_way]
        checks += [data.check_kept_everywhere]

    def violations():
        for site in world.running():
            yield from _guarded(access.check_keys, world, site)
            for bucket in buckets:
                for one in checks if site in bucket.sites else ():
                    yield from _guarded(one, world, site, bucket)
            if is_thorough:
                yield from (Violation("crash", line, f"at {site}: {line}") for line in site.crashes())
                yield from _guarded(access.check_sync_trees, world, site)
            if is_thorough and world.is_calm:
                yield from _guarded(agreement.check_accounts, world, site)

    confirm(world, violations)


def confirm(world, violations):
    """Reports the violations that outlast the grace period."""
    lasting = {it[:2]: it for it in violations() if world.is_new(it)}

    def have_ended():
        nonlocal lasting
        lasting = {it[:2]: it for it in violations() if it[:2] in lasting}
        return not lasting

    if lasting and not eventually(have_ended, GRACE_S, pause_s=0.3):
        for violation in lasting.values():
            world.report(violation)
            data.accept_loss(violation)


def _guarded(one, world, site, *bucket):
    try:
        yield from one(world, site, *bucket)
    except Refused as error:
        if world.is_calm:
            text = f"at {site}, {one.__name__}({', '.join(map(str, bucket))}) gets {error}"
            yield Violation("refused", (site, *bucket), text, site.facts.union(*(it.facts for it in bucket)))
