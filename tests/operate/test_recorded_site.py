"""Today's program serves from the log, snapshot, rows, shards and copies that each format version left on its disks.

Each site was recorded by running this file as a program, under a clock that was two years behind: so its certificates have
expired, and the test goes the same way in any year. A later version records a site of its own beside them,
and adds its admin port to `RECORDED_PORTS` in harness/ports.py.
"""

import json
import os
import re
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from harness import layout
from harness.clients import boto3_client
from harness.demo import REPOSITORY
from harness.fleet import Fleet
from harness.provoked import CERTIFICATES_EXPIRED, OFF_FOR_LONG, POWER_CUT
from harness.researcher import client
from harness.site import Keys
from harness.tiering import keys_file
from harness.waiting import wait_for

RECORDED = REPOSITORY / "tests" / "recorded"
DRIVES = 6
# Bytes that repeat keep the archive small.
BODY = bytes(range(256)) * 40
# Every version is started from its own disks in the default tier. The other ways are tried there with the first and the last.
VERSIONS = ["v1", "v2", "v3", "v4", "v5", "v6", "v7", "v8", "v9", "v10", "v11", "v12", "v13", "v14"]
CASES = [
    pytest.param(version, source, marks=[] if source == "rows" or version in (VERSIONS[0], VERSIONS[-1]) else pytest.mark.full)
    for version in VERSIONS
    for source in ("rows", "log", "copy")
]


@pytest.mark.parametrize(("version", "source"), CASES)
def test_a_recorded_site_is_served_and_repaired(folder: Path, version: str, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(RECORDED / version / "site.tar.xz") as archive:
        # Python 3.11.2 has no filters yet.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(folder)
    recorded = json.loads((folder / "answers.json").read_text())
    # Under another boot id the node distrusts its rows, and makes them anew from snapshot and log.
    with Fleet(folder, 1, DRIVES, MUCURA_BOOT_ID="recorded" if source == "rows" else "another") as fleet:
        fleet.log.announce(CERTIFICATES_EXPIRED, OFF_FOR_LONG, *([POWER_CUT] if source == "log" else []))
        (machine,) = fleet.machines
        machine.environment |= {f"MUCURA_{kind.upper()}_LISTEN": address for kind, address in machine.addresses.items()}
        machine.environment["MUCURA_STORAGE_DRIVES"] = ",".join(map(str, machine.drives))
        lost = shards_of(machine.drives[:2])
        for drive in machine.drives[:2]:
            for shard in layout.shards(drive):
                shard.unlink()
        if source == "copy":
            shutil.rmtree(machine.folder)
            machine.make_node("rebuild-metadata", "--kept", fleet.kept)
        if "classes" in recorded:
            # The back end is in the working directory of the node, so the record has no path of the machine that made it.
            monkeypatch.chdir(folder)
        machine.start()
        wait_for(lambda: lost.items() <= shards_of(machine.drives[:2]).items(), 60, "repair writes the same shards")
        assert answers(boto3_client(fleet.site(), keys=Keys(*recorded["keys"]))) == recorded["answers"]
        if "accounts" in recorded:
            assert accounts(fleet, recorded["scoped_key"]) == recorded["accounts"]
        if "vos" in recorded:
            assert fleet.ctl().json("vo", "list")["vos"] == [{"further_areas": []} | vo for vo in recorded["vos"]]
        if "webhooks" in recorded:
            backups = fleet.ctl().json("metadata")["backups"]
            assert backups["last_ms"] and backups["keys"] == ["vault1"]
            assert fleet.ctl().json("export")["webhooks"] == recorded["webhooks"]
        if "quota" in recorded:
            assert quota(fleet) == recorded["quota"]
        if "classes" in recorded:
            assert classes_and_imports(fleet) == recorded["classes"]
        if "mtime" in recorded:
            assert stated_mtime(fleet) == recorded["mtime"]
        if "identities" in recorded:
            assert identities(fleet) == recorded["identities"]
        if "hold" in recorded:
            assert recorded["hold"] in fleet.ctl().json("hold")["hold"]["causes"]
        checked = wait_for(lambda: recount(fleet), 30, "the bucket is counted")
        assert checked["counter"] == checked["recount"]
        fleet.assert_holds(fleet.fill(2))
        stamp = machine.folder / "format"
        wait_for(lambda: stamp.read_text() == "mucura node directory, format version 15\n", 30, "the directory is stamped")


def shards_of(drives: list[Path]) -> dict[tuple[Path, str], bytes]:
    return {(drive, shard.name): shard.read_bytes() for drive in drives for shard in layout.shards(drive)}


def answers(s3: Any) -> dict[str, Any]:
    """What a client sees of the recorded bucket."""
    versions, seen = s3.list_object_versions(Bucket="recorded"), {}
    for version in versions["Versions"]:
        named = {"Bucket": "recorded", "Key": version["Key"], "VersionId": version["VersionId"]}
        got = s3.get_object(**named)
        size = got["ContentLength"]
        assert got["Body"].read() == (BODY * (size // len(BODY) + 1))[:size]
        fields = ("ETag", "ContentLength", "LastModified", "Metadata", "ServerSideEncryption", "ObjectLockLegalHoldStatus")
        seen[version["VersionId"]] = [version["Key"], *(str(got.get(field)) for field in fields), s3.get_object_tagging(**named)["TagSet"]]
    return {
        "versions": seen,
        "markers": [marker["Key"] for marker in versions["DeleteMarkers"]],
        "uploads": [upload["UploadId"] for upload in s3.list_multipart_uploads(Bucket="recorded")["Uploads"]],
        "cors": s3.get_bucket_cors(Bucket="recorded")["CORSRules"],
    } | lifecycle(s3)


def lifecycle(s3: Any) -> dict[str, Any]:
    """From format version 2 on, the recorded bucket has lifecycle rules, which are stored compressed."""
    try:
        found = s3.get_bucket_lifecycle_configuration(Bucket="recorded")
    except ClientError as error:
        assert error.response["Error"]["Code"] == "NoSuchLifecycleConfiguration"
        return {}
    return {"lifecycle": [len(found["Rules"]), found["Rules"][-1], found["TransitionDefaultMinimumObjectSize"]]}


def accounts(fleet: Fleet, scoped_key: dict[str, str]) -> dict[str, Any]:
    """From format version 3 on, the site has a group, a role, a suspended user and a key with a scope."""
    ctl, s3 = fleet.ctl(), client("s3", fleet.site(), scoped_key)
    assert s3.list_objects_v2(Bucket="recorded", Prefix="in-log/")["KeyCount"] > 0
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.list_objects_v2(Bucket="recorded")
    (group,) = ctl.json("group", "list")["groups"]
    return {
        "group": [group["name"], group["members"], group["buckets"]],
        "roles": [[holder["user"], holder["role"]] for holder in ctl.json("role", "list")["holders"]],
        "suspended": [ctl.json("user", "show", "bob")[field] for field in ("state", "reason")],
    }


def quota(fleet: Fleet) -> list[Any]:
    """From format version 5 on, the site has usage counters, limits and a history of usage."""
    user, bucket = fleet.ctl().json("quota", "show", "--user", "ada")["quotas"]
    first_day = fleet.ctl().json("usage", "--bucket", "recorded", "--from", "2020-01-01")["lines"][0]
    return [user["limits"], user["usage"]["total"], bucket["trash_days"], first_day["stored_bytes"]]


def classes_and_imports(fleet: Fleet) -> list[Any]:
    """From format version 7 on, the site has a back end, a re-encoded class, and a bucket that is being imported."""
    ctl, s3 = fleet.ctl(), boto3_client(fleet.site())
    (backend,), (imported,) = ctl.json("backend", "list")["backends"], ctl.json("import", "status")["imports"]
    versions = boto3_client(fleet.site()).list_object_versions(Bucket="recorded", Prefix="in-log/small")["Versions"]
    copies = [s3.get_object(Bucket="imported", Key=version["Key"], VersionId=version["VersionId"])["ETag"] for version in versions]
    return [ctl.json("class", "list")["classes"], backend["blobs"], backend["bytes"], imported, copies]


def place_and_import(fleet: Fleet, s3: Any) -> None:
    ctl = fleet.ctl()
    Path("blobs").mkdir()
    s3.put_object(Bucket="recorded", Key="on-back-end", Body=BODY * 13, StorageClass="GLACIER")
    s3.put_object(Bucket="recorded", Key="re-encoded", Body=BODY, StorageClass="STANDARD_IA")
    ctl.run("backend", "add", "archive", "--directory", "/proc/self/cwd/blobs")
    ctl.run("class", "set", "GLACIER", "--backend", "archive")
    ctl.run("class", "set", "STANDARD_IA", "--code", "2+2", "--wait")
    keys = keys_file(fleet.root, fleet.site().keys)
    ctl.verdict("import", "start", "imported", "--from", f"{fleet.site().endpoints[0]}/recorded", "--keys-file", keys, "--wait")
    wait_for(lambda: ctl.json("backend", "list")["backends"][0]["blobs"] == 2, 60, "the imported copy is on the back end too")


def stated_mtime(fleet: Fleet) -> str:
    """From format version 12 on, the site has a file whose time was set under a WebDAV lock."""
    return boto3_client(fleet.site()).head_object(Bucket="recorded", Key="in-log/renamed")["Metadata"]["mtime"]


def lock_and_set_mtime(fleet: Fleet) -> None:
    path, s3 = "/recorded/in-log/renamed", fleet.client()
    lock = b'<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
    patch = b'<propertyupdate xmlns="DAV:"><set><prop><lastmodified>7</lastmodified></prop></set></propertyupdate>'
    token = s3.request("LOCK", path, body=lock).headers["lock-token"]
    assert s3.request("PROPPATCH", path, headers={"If": f"({token})"}, body=patch).status == 207


def identities(fleet: Fleet) -> list[str]:
    """From format version 11 on, the site has renamed files, which keep the identities that they had."""
    body = b'<propfind xmlns="DAV:"><prop><id xmlns="http://owncloud.org/ns"/></prop></propfind>'
    paths = [f"/recorded/{prefix}/renamed" for prefix in ("in-snapshot", "in-log")]
    responses = (fleet.client().request("PROPFIND", path, headers={"Depth": "0"}, body=body) for path in paths)
    return [re.search(r">([0-9a-f]{16})<", response.body.decode())[1] for response in responses]


def recount(fleet: Fleet) -> dict[str, Any] | None:
    checked = fleet.ctl().json("quota", "check", "recorded")
    return checked if checked["counter"] else None


def write_examples(s3: Any, prefix: str) -> None:
    def named(key: str) -> dict[str, str]:
        return {"Bucket": "recorded", "Key": f"{prefix}/{key}"}

    s3.put_object(**named("small"), Body=BODY[:100], Metadata={"run": "42"}, Tagging="kind=raw")
    s3.put_object(**named("small"), Body=b"")
    s3.put_object(**named("múcura"), Body=BODY, ObjectLockLegalHoldStatus="ON")
    s3.put_object(**named("encrypted"), Body=BODY, ServerSideEncryption="AES256")
    s3.delete_object(**named("encrypted"))
    for _ in range(2):
        s3.put_object(**named("draft"), Body=BODY, ServerSideEncryption="AES256")
    s3.rename_object(**named("renamed"), RenameSource=f"{prefix}/draft")
    s3.create_multipart_upload(**named("open"))
    upload = named("parts") | {"UploadId": s3.create_multipart_upload(**named("parts"))["UploadId"]}
    bodies = enumerate((BODY * 512, BODY), 1)
    parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=body)["ETag"]} for n, body in bodies]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def record(folder: Path, to: Path) -> None:
    with Fleet(folder, 1, DRIVES, MUCURA_BOOT_ID="recorded", MUCURA_METADATA_SNAPSHOT_LOG_MIB="1") as fleet:
        fleet.found(1)
        user = fleet.ctl().create_user("ada")
        keys = [user["access_key"], user["secret_key"]]
        s3 = boto3_client(fleet.site(), keys=Keys(*keys))
        s3.create_bucket(Bucket="recorded", ObjectLockEnabledForBucket=True)
        write_examples(s3, "in-snapshot")
        fleet.ctl().run("group", "create", "juno", "--manager", "ada")
        fleet.ctl().run("role", "grant", "ada", "auditor")
        cors = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.org"] * 500}]}
        while not layout.snapshots(fleet.machines[0].folder):
            s3.put_bucket_cors(Bucket="recorded", CORSConfiguration=cors)
        write_examples(s3, "in-log")
        lock_and_set_mtime(fleet)
        rules = [{"ID": str(n), "Status": "Enabled", "Filter": {"Prefix": "x" * 300}, "Expiration": {"Days": 1}} for n in range(1000)]
        size = {"TransitionDefaultMinimumObjectSize": "varies_by_storage_class"}
        s3.put_bucket_lifecycle_configuration(Bucket="recorded", LifecycleConfiguration={"Rules": rules}, **size)
        place_and_import(fleet, s3)
        scoped_key = fleet.ctl().json("key", "create", "ada", "--read", "recorded/in-log/")
        fleet.ctl().create_user("bob")
        fleet.ctl().run("user", "set-email", "bob", "bob@example.org")
        fleet.ctl().run("user", "suspend", "bob", "--reason", "left")
        recorded = {"keys": keys, "answers": answers(s3), "scoped_key": scoped_key, "accounts": accounts(fleet, scoped_key)}
        fleet.ctl().run("vo", "set", "juno", "--area", "group-juno/grid", "--admit", "/juno", "--approve-all")
        fleet.ctl().run("group", "map", "juno", "--issuer", "vo:juno", "--asserted", "/juno")
        fleet.ctl().run("vo", "set-area", "RAW", "--vo", "juno", "--path", "group-juno/grid/raw", "--only-writers-of", "juno")
        recorded["vos"] = fleet.ctl().json("vo", "list")["vos"]
        fleet.ctl().run("quota", "set", "--default", "user", "--buckets", "5", "--requests", "5000")
        fleet.ctl().run("quota", "set", "--user", "ada", "--bytes", "1GB")
        fleet.ctl().run("quota", "set", "--bucket", "recorded", "--trash", "30d")
        fleet.ctl().run("work", "run", "traffic")
        recorded["quota"] = wait_for(lambda: quota(fleet), 30, "the history has the bucket")
        recorded["classes"] = classes_and_imports(fleet)
        recorded["identities"] = identities(fleet)
        recorded["mtime"] = stated_mtime(fleet)
        (recorded["hold"],) = fleet.ctl().json("hold", "start")["hold"]["causes"]
        fleet.ctl().run("webhook", "add", "moved", "http://127.0.0.1:1/old")
        fleet.ctl().run("webhook", "update", "moved", "http://127.0.0.1:1/new", "--unsigned")
        fleet.ctl().run("metadata", "backup-key", "vault1")
        fleet.ctl().run("metadata", "backup", str(folder / "backup"))
        recorded["webhooks"] = fleet.ctl().json("export")["webhooks"]
        (folder / "answers.json").write_text(json.dumps(recorded))
        # A back-up waits until the copies on the drives have everything.
        fleet.ctl().run("metadata", "backup", str(folder / "backup"))
    with tarfile.open(to, "x:xz") as archive:
        for name in ("answers.json", "kept", "node1", "blobs"):
            archive.add(folder / name, name)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        archive = Path(sys.argv[1]).resolve()
        os.chdir(scratch)
        record(Path(scratch), archive)
