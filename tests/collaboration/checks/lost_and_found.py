"""A rebuild puts a file aside only for a reason, intact, and where no stranger reads it."""

from harness.fleet import KEYS

from ..client import checked
from ..model import FIRST_BYTES, bytes_of
from ..permissions import EVER, READERS
from ..world import Violation


def collect_lost_and_found(world, site):
    """Downloads and deletes the files that the report names, and returns the sizes of the intact ones."""
    findings = [it for it in site.ctl("metadata", "report")["findings"] if it.get("location")]
    rescued = set()
    for finding in findings:
        size, path = finding["size"], finding["location"]
        buckets = [it for it in world.buckets if size in it.holdings]
        if buckets and site.client.s3(KEYS, "GET", path).body == bytes_of(size):
            rescued.add(size)
            for bucket in (it for it in buckets if it.name == finding["bucket"]):
                if finding["code"] == "overwritten":
                    # It is here instead of in the trash, even if the backup had it.
                    bucket.holdings[size].stored_at.pop(site, None)
            _check_reason(world, site, finding)
            _check_readers(world, site, finding, buckets)
        checked(site.client.s3(KEYS, "DELETE", path))
    for bucket in {it["location"].partition("/")[0] for it in findings}:
        checked(site.client.s3(KEYS, "DELETE", bucket))
    return rescued


def _check_reason(world, site, finding):
    size, code = finding["size"], finding["code"]
    others = [it for it in world.buckets if it.name == finding["bucket"]]
    is_taken = any(it.key == finding["key"] for bucket in others for it in bucket.look(site))
    has_reason = {
        "no-bucket": finding["bucket"].startswith("bucket "),
        "unverified": world.contents[size] == "chunked",
        "name-taken": is_taken,
        "overwritten": any(it.holdings[size].is_removed for it in others if size in it.holdings),
    }
    if not has_reason.get(code):
        text = f"{finding['key']} ({size} bytes) is put aside as {code} at {site}"
        world.report(Violation("refused", ("put aside", size), text, set(site.facts)))


def _check_readers(world, site, finding, buckets):
    size, path = finding["size"], finding["location"]
    for credential in (it for it in world.credentials() if it.keys):
        # A chunked upload may begin in its writer's bucket, and a bucket may be gone with its owner.
        is_related = any(EVER.has_role(credential.user, it, READERS) for it in buckets)
        is_allowed = not credential.scope and (is_related or credential.user.name == finding["owner"])
        if not is_allowed and site.client.s3(credential.keys, "GET", path, FIRST_BYTES).status < 300:
            world.report(
                Violation("exposed", (credential.user, size), f"{credential} reads {path} at {site}")
            )
