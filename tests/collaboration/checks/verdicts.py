"""What a site says of itself never looks better than what a client gets."""

from harness.fleet import KEYS

from ..client import describe
from ..model import bytes_of
from ..world import Violation


def check_admits_unreadable(site, bucket, version, facts):
    """For a version that a client has failed to read."""
    listed = {(it["bucket"], it["key"]) for it in site.ctl("unreadable")["objects"]}
    if (bucket.name, version.key) not in listed:
        text = f"`unreadable` at {site} omits {bucket}/{version.key}"
        yield Violation("verdict", (site, "unreadable"), text, facts)
    if site.health() == "healthy":
        text = f"`status` at {site} says healthy, although {bucket}/{version.key} is unreadable"
        yield Violation("verdict", (site, "status"), text, facts)


def check_completed(world, site, bucket):
    """A file that is COMPLETED can be read at every site. Those known to be there are read anyway."""
    bucket.look(site)
    for key, size in bucket.files(site).items():
        holding = bucket.holdings.get(size)
        if not holding or holding.is_removed or not holding.stored_at:
            continue
        others = [it for it in world.running(bucket) if it not in holding.stored_at and it is not site]
        if not others or not is_completed(site, bucket, key):
            continue
        for other in others:
            outcome = "is not listed"
            for version in (it for it in bucket.look(other) if it.size == size):
                response = other.client.s3(KEYS, "GET", f"{bucket}/{version.key}", versionId=version.id)
                if response.body == bytes_of(size):
                    break
                outcome = f"gives {describe(response)}"
            else:
                text = f"{bucket}/{holding} is COMPLETED at {site}, but at {other} it {outcome}"
                yield Violation("verdict", holding, text, other.facts | bucket.facts_of(size))


def is_completed(site, bucket, key):
    headers = site.client.s3(KEYS, "HEAD", f"{bucket}/{key}").headers
    return headers.get("x-amz-replication-status") == "COMPLETED"
