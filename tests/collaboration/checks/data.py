"""Nothing is lost."""

from harness.fleet import KEYS

from ..client import describe
from ..model import bytes_of
from ..permissions import MANAGERS, must
from ..world import Violation
from .verdicts import check_admits_unreadable


def check_kept(world, site, bucket):
    listed = {version.size for version in bucket.look(site)}
    absent = [it for it in bucket.holdings.values() if site in it.stored_at and it.size not in listed]
    trash = {it["size"] for it in site.client.trash(bucket.name)} if absent else ()
    for holding in absent:
        facts = site.facts | bucket.facts_of(holding.size)
        if holding.size not in trash:
            yield Violation("lost", holding, f"{bucket}/{holding} is gone at {site}", facts)
        elif not holding.is_removed:
            text = f"{bucket}/{holding} is in the trash at {site}, although nobody removed it"
            yield Violation("trashed", holding, text, facts)


def accept_loss(violation):
    """Keeps a known loss from causing further violations."""
    if violation.rule in ("lost", "trashed"):
        violation.subject.remove()
    if violation.rule == "lost":
        violation.subject.stored_at.clear()


def check_readable(world, site, bucket):
    """Reads as the owner, or as root if the owner may have no working key here."""
    # A stopped node and a damaged drive together exceed what the erasure code tolerates.
    if site.stopped_machines:
        return
    owners = [
        it
        for it in world.credentials()
        if it.keys and world.is_calm and must(site).has_role(it.user, bucket, MANAGERS)
    ]
    for version in sample(bucket.look(site)):
        holding = bucket.holdings.get(version.size)
        is_far = holding and world.is_calm and bucket.keeper in holding.stored_at
        if not holding or (site not in holding.stored_at and not is_far):
            continue
        readers = (it.keys for it in owners if must(site).reads(it, bucket, version.key, version.size))
        response = site.client.s3(next(readers, KEYS), "GET", f"{bucket}/{version.key}", versionId=version.id)
        # A copy or a restore has data of its own, which may still be on its way.
        is_on_its_way = holding.renamed_in and not world.is_calm and "not have arrived" in describe(response)
        if response.body != bytes_of(version.size) and not is_on_its_way:
            outcome = "other bytes" if response.status == 200 else describe(response)
            facts = site.facts | bucket.facts_of(version.size)
            yield Violation("unreadable", holding, f"{bucket}/{holding} gives {outcome} at {site}", facts)
            yield from check_admits_unreadable(site, bucket, version, facts)


def check_kept_everywhere(world, site, bucket):
    """Without a fault, the keeper has every file, and all sites have the marked ones."""
    if not bucket.keeper or not bucket.sites[1:]:
        return
    for file in site.client.admin("LocateFiles", bucket=bucket.name)["files"]:
        is_late = set(file["pending"]) - set(file["quota_full_at"])
        if is_late or bucket.keeper.name not in file["stored_at"] + file["damaged_at"]:
            yield Violation("disagree", (bucket, "kept"), f"{site} says of {bucket}: {file}", bucket.facts)


def sample(versions):
    """Leaves out most of a job's output, whose files are all alike."""
    return [it for it in versions if "part-" not in it.key or it.key.endswith("00")]
