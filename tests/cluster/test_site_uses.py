"""The uses that docs/users/two-sites.md promises something for, each with a cut of the line in the middle."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from cluster.test_sites import arrives, client, far_apart, user_of
from harness.demo import Demo
from harness.programs import aws
from harness.site import Keys

pytestmark = pytest.mark.full

# Versions that are not current go after a day, and a day is short here. The other site has the same rules.
DAYS = {"MUCURA_LIFECYCLE_DAY_S": "5"}
PART = b"p" * (5 << 20)


class Sites:
    """Two sites for one user, and what each use does there."""

    def __init__(self, lyon: Demo, beijing: Demo, keys: Keys, folder: Path):
        self.here, self.there = client(lyon, keys), client(beijing, keys)
        self.demos = [(replace(demo.site(), keys=keys), folder / name) for demo, name in ((lyon, "l"), (beijing, "b"))]
        self.lyon = lyon

    def share(self, bucket: str, writes: str = "any", *, versions: bool = False) -> None:
        self.here.create_bucket(Bucket=bucket)
        if versions:
            self.here.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        self.lyon.ctl().run("bucket", "replicate", bucket, "--to", "beijing", "--writes", writes)
        arrives(f"{bucket} is there", lambda: self.there.head_bucket(Bucket=bucket) is not None)

    def both(self) -> list[Any]:
        return [self.here, self.there]


def put(s3: Any, bucket: str, key: str, body: bytes) -> str:
    return str(s3.put_object(Bucket=bucket, Key=key, Body=body).get("VersionId", "null"))


def read(s3: Any, bucket: str, key: str, **version: str) -> bytes:
    return bytes(s3.get_object(Bucket=bucket, Key=key, **version)["Body"].read())


def keys_of(s3: Any, bucket: str) -> list[str]:
    return [found["Key"] for found in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def refused(call: Callable[..., Any], **arguments: Any) -> str:
    try:
        call(**arguments)
    except Exception as error:  # noqa: BLE001 - boto3 makes its exceptions at run time.
        return str(error.response["Error"]["Code"])  # type: ignore[attr-defined]
    return "done"


# Each use goes as far as its first `yield` before the cut, to the second during it, and the rest after healing.


def synchronise_from_both_sides(sites: Sites) -> Iterator[None]:
    sites.share("sync")
    for number, (_, folder) in enumerate(sites.demos):
        folder.mkdir()
        for name in ("a", "b"):
            (folder / name).write_text(f"{name} of {number}")
    yield
    for number, (site, folder) in enumerate(sites.demos):
        aws(site, 0, "s3", "sync", str(folder), f"s3://sync/{number}/")
        (folder / "a").unlink()
        aws(site, 0, "s3", "sync", "--delete", str(folder), f"s3://sync/{number}/")
    yield
    for s3 in sites.both():
        arrives("all that either side added", lambda s3=s3: keys_of(s3, "sync") == ["0/b", "1/b"])


def edit_one_file(sites: Sites) -> Iterator[None]:
    sites.share("notes", versions=True)
    put(sites.here, "notes", "plan", b"old")
    arrives("the file is there", lambda: read(sites.there, "notes", "plan") == b"old")
    yield
    edits = {put(sites.here, "notes", "plan", b"of anna"): b"of anna", put(sites.there, "notes", "plan", b"of li"): b"of li"}
    yield
    for s3 in sites.both():
        for version, text in edits.items():
            arrives("both edits", lambda s3=s3, v=version, t=text: read(s3, "notes", "plan", VersionId=v) == t)
        assert read(s3, "notes", "plan") == read(sites.here, "notes", "plan")


def lock_the_state_of_terraform(sites: Sites) -> Iterator[None]:
    sites.share("state", writes="home")
    yield
    lock = {"Bucket": "state", "Key": "lock", "Body": b"", "IfNoneMatch": "*"}
    assert refused(sites.there.put_object, **lock) == "ServiceUnavailable"
    assert refused(sites.here.put_object, **lock) == "done"
    assert refused(sites.here.put_object, **lock) == "PreconditionFailed"
    yield
    assert refused(sites.there.put_object, **lock) == "ServiceUnavailable"


def prune_backups(sites: Sites) -> Iterator[None]:
    sites.share("backups", writes="home")
    put(sites.here, "backups", "pack", b"data")
    arrives("the pack is there", lambda: read(sites.there, "backups", "pack") == b"data")
    yield
    assert read(sites.there, "backups", "pack") == b"data", "one can restore"
    assert refused(sites.there.delete_object, Bucket="backups", Key="pack") == "ServiceUnavailable"
    sites.here.delete_object(Bucket="backups", Key="pack")
    yield
    arrives("it was pruned at both", lambda: not keys_of(sites.there, "backups"))


def expire_old_versions(sites: Sites) -> Iterator[None]:
    sites.share("expiring", versions=True)
    rule = {"ID": "r", "Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
    sites.here.put_bucket_lifecycle_configuration(Bucket="expiring", LifecycleConfiguration={"Rules": [rule]})
    first = put(sites.here, "expiring", "run", b"1")
    arrives("the object is there", lambda: read(sites.there, "expiring", "run") == b"1")
    yield
    put(sites.here, "expiring", "run", b"2")
    assert read(sites.there, "expiring", "run", VersionId=first) == b"1"
    yield
    for s3 in sites.both():
        arrives("the old version expires", lambda s3=s3: refused(s3.get_object, Bucket="expiring", Key="run", VersionId=first) == "NoSuchVersion")
        assert read(s3, "expiring", "run") == b"2"


def rename_a_folder(sites: Sites) -> Iterator[None]:
    sites.share("folders")
    for name in ("x", "y"):
        put(sites.here, "folders", f"old/{name}", b"1")
    arrives("the folder is there", lambda: len(keys_of(sites.there, "folders")) == 2)
    yield
    for name in ("x", "y"):
        source = {"Bucket": "folders", "Key": f"old/{name}"}
        sites.here.copy_object(Bucket="folders", Key=f"new/{name}", CopySource=source)
        sites.here.delete_object(**source)
    put(sites.there, "folders", "old/x", b"edited")
    yield
    for s3 in sites.both():
        arrives("nothing is lost", lambda s3=s3: keys_of(s3, "folders") == ["new/x", "new/y", "old/x"])
        arrives("the edit", lambda s3=s3: read(s3, "folders", "old/x") == b"edited")


def upload_in_parts(sites: Sites) -> Iterator[None]:
    sites.share("parts")
    where = {"Bucket": "parts", "Key": "large"}
    upload = {**where, "UploadId": sites.here.create_multipart_upload(**where)["UploadId"]}
    yield
    assert refused(sites.there.upload_part, **upload, PartNumber=1, Body=PART) == "NoSuchUpload"
    tags = [sites.here.upload_part(**upload, PartNumber=number, Body=PART)["ETag"] for number in (1, 2)]
    yield
    parts = [{"PartNumber": number, "ETag": tag} for number, tag in enumerate(tags, 1)]
    sites.here.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    arrives("the object is there", lambda: read(sites.there, "parts", "large") == 2 * PART)


def run_jobs_twice(sites: Sites) -> Iterator[None]:
    sites.share("results")
    yield
    for name, s3 in zip(("lyon", "beijing"), sites.both(), strict=True):
        put(s3, "results", "same", b"42")
        put(s3, "results", f"log of {name}", b"")
    yield
    for s3 in sites.both():
        arrives("all results", lambda s3=s3: keys_of(s3, "results") == ["log of beijing", "log of lyon", "same"])
        assert read(s3, "results", "same") == b"42"


USES = [
    synchronise_from_both_sides,
    edit_one_file,
    lock_the_state_of_terraform,
    prune_backups,
    expire_old_versions,
    rename_a_folder,
    upload_in_parts,
    run_jobs_twice,
]


def test_each_use_keeps_what_the_page_for_users_promises(folder: Path) -> None:
    """Deletions by mistake and the move of a group are in test_sites.py."""
    with far_apart(folder, environment=DAYS) as (lyon, beijing, lines):
        sites = Sites(lyon, beijing, user_of(lyon), folder)
        under_way = [use(sites) for use in USES]
        for use in under_way:
            next(use)
        with lines.cut():
            for use in under_way:
                next(use)
        for use in under_way:
            assert next(use, "ended") == "ended"
