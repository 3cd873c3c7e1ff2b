"""Imports from a second Mucura, and from a source that misbehaves."""

import base64
import hashlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qs, urlsplit

import pytest

from harness.clients import boto3_client
from harness.demo import STEADY_LEADER, Demo, binary
from harness.errors import refused
from harness.fleet import Fleet
from harness.histories import (
    CUSTOMER_KEY,
    MIB,
    SSE_C,
    fill_history,
    fill_locks,
    history,
    listed_versions,
    noise,
    put_parts,
    read,
    set_versioning,
)
from harness.other_stores import serving
from harness.provoked import UPLOADS_LEFT, Provoked
from harness.researcher import unique
from harness.site import Keys, Site
from harness.tiering import keys_file, run_import, writes_of
from harness.waiting import wait_for

SOURCE_FAILS = Provoked("the source of an import was stopped or sent wrong data")


@pytest.fixture(scope="module")
def old(module_folder):
    demo = Demo(module_folder / "old", nodes=1, environment=STEADY_LEADER)
    try:
        yield demo.start()
    finally:
        demo.kill_all()


class Migration:
    """A new bucket at the old site, and the clients of root at both sites."""

    def __init__(self, old, new, folder):
        self.old, self.new, self.folder, self.bucket = old, new, folder, unique("runs")
        self.source, self.target = boto3_client(old.site()), boto3_client(new.site(), new.nodes - 1)

    def run(self, *options, wait=True):
        return run_import(self.new, self.old.site(), self.bucket, self.folder, *options, wait=wait)

    def finish(self):
        return self.new.ctl().json("import", "finish", self.bucket, "--yes")

    def assert_equal(self):
        histories = (history(s3, self.bucket, with_ids=False) for s3 in (self.target, self.source))
        assert next(histories) == next(histories)


@pytest.fixture
def migration(old, demo_of_module, folder):
    return Migration(old, demo_of_module, folder)


def test_history_is_copied_and_further_passes_copy_only_changes(migration):
    source, target, bucket = migration.source, migration.target, migration.bucket
    source.create_bucket(Bucket=bucket)
    fill_history(source, bucket)
    source.put_object(Bucket=bucket, Key="sha", Body=b"a", ChecksumAlgorithm="SHA256", StorageClass="GLACIER")
    source.put_object(Bucket=bucket, Key="encrypted", Body=noise(0, 70_000), ServerSideEncryption="AES256")
    first = migration.run()
    assert (first["problems"], first["import"]["copied"]) == ([], len(listed_versions(source, bucket)))
    migration.assert_equal()
    assert writes_of(migration.run()) == [0, 0, 0]
    for s3 in (source, target):
        assert s3.head_object(Bucket=bucket, Key="parts/uneven", PartNumber=2)["ContentLength"] == 6 * MIB
        checksum = s3.head_object(Bucket=bucket, Key="sha", ChecksumMode="ENABLED")["ChecksumSHA256"]
        assert checksum == base64.b64encode(hashlib.sha256(b"a").digest()).decode()

    versions = source.list_object_versions(Bucket=bucket, Prefix="many")["Versions"]
    source.delete_object(Bucket=bucket, Key="many", VersionId=versions[2]["VersionId"])
    source.delete_object(Bucket=bucket, Key="only-null", VersionId="null")
    source.put_object_tagging(Bucket=bucket, Key="headers", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    source.put_object(Bucket=bucket, Key="hidden", Body=b"back again")
    assert writes_of(migration.run()) == [1, 1, 2]
    set_versioning(source, bucket, "Suspended")
    source.put_object(Bucket=bucket, Key="many", Body=b"a new null version")
    assert writes_of(migration.run()) == [1, 1, 1]
    migration.assert_equal()

    for write in (
        lambda: target.put_object(Bucket=bucket, Key="new", Body=b""),
        lambda: target.put_object(Bucket=bucket, Key="new", Body=bytes(2 * MIB)),
        lambda: target.delete_object(Bucket=bucket, Key="many"),
        lambda: target.delete_object(Bucket=bucket, Key="many", VersionId="null"),
        lambda: target.create_multipart_upload(Bucket=bucket, Key="new"),
        lambda: target.delete_object_tagging(Bucket=bucket, Key="headers"),
        lambda: target.put_object_acl(Bucket=bucket, Key="headers", ACL="public-read"),
        lambda: set_versioning(target, bucket),
        lambda: target.delete_bucket(Bucket=bucket),
    ):
        with refused("AccessDenied", 403):
            write()
    assert migration.new.ctl().attempt("import", "finish", bucket, typed="\n").returncode == 1
    assert migration.finish()["import"]["state"] == "finished"
    with pytest.raises(AssertionError, match="exists"):
        migration.run()

    former = {"Bucket": bucket, "Key": "many", "VersionId": versions[1]["VersionId"]}
    assert target.get_object(**former)["Body"].read() == source.get_object(**former)["Body"].read()
    target.copy_object(Bucket=bucket, Key="copy", CopySource=former)
    assert read(target, bucket, "copy") == noise(3, 9000)
    target.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": "many", "VersionId": former["VersionId"]}]}
    )
    with refused("NoSuchVersion", 404):
        target.get_object(**former)
    checked = migration.new.ctl().json("quota", "check", bucket)
    assert checked["counter"] == checked["recount"]


def test_locks_and_settings_are_copied_without_applying_defaults(migration):
    source, target, bucket = migration.source, migration.target, migration.bucket
    source.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    fill_locks(source, bucket)
    method = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    rule = {"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}
    settings = {
        "cors": {"CORSConfiguration": {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}},
        "encryption": {"ServerSideEncryptionConfiguration": {"Rules": [method]}},
        "lifecycle_configuration": {"LifecycleConfiguration": {"Rules": [rule]}},
        "tagging": {"Tagging": {"TagSet": [{"Key": "project", "Value": "Überlauf"}]}},
        "website": {"WebsiteConfiguration": {"IndexDocument": {"Suffix": "index.html"}}},
        "acl": {"ACL": "authenticated-read"},
    }
    for name, value in settings.items():
        getattr(source, f"put_bucket_{name}")(Bucket=bucket, **value)
    source.create_multipart_upload(Bucket=bucket, Key="open")
    (problem,) = migration.run()["problems"]
    assert problem["kind"] == "not copied" and "open multipart upload of open" in problem["reason"]
    migration.assert_equal()
    for call in (*(f"get_bucket_{name}" for name in settings), "get_object_lock_configuration"):
        here, there = (getattr(s3, call)(Bucket=bucket) | {"ResponseMetadata": 0} for s3 in (target, source))
        assert here == there, call
    here, there = (s3.list_buckets(Prefix=bucket)["Buckets"][0]["CreationDate"] for s3 in (target, source))
    assert here == there

    source.delete_bucket_cors(Bucket=bucket)
    source.put_object_legal_hold(Bucket=bucket, Key="held", LegalHold={"Status": "OFF"})
    locked = source.head_object(Bucket=bucket, Key="GOVERNANCE")["VersionId"]
    source.delete_object(Bucket=bucket, Key="GOVERNANCE", VersionId=locked, BypassGovernanceRetention=True)
    assert writes_of(migration.run()) == [0, 2, 1]
    migration.finish()
    migration.assert_equal()
    locked = source.head_object(Bucket=bucket, Key="COMPLIANCE")["VersionId"]
    with refused("AccessDenied"):
        target.delete_object(Bucket=bucket, Key="COMPLIANCE", VersionId=locked)


def test_users_keep_their_keys_grants_and_denials(migration, folder):
    bucket, ctl = migration.bucket, migration.new.ctl()
    ada, bob = (migration.old.ctl().create_user(unique(name)) for name in ("ada", "bob"))
    keys = {user["name"]: Keys(user["access_key"], user["secret_key"]) for user in (ada, bob)}
    source = boto3_client(migration.old.site(), keys=keys[ada["name"]])
    source.create_bucket(Bucket=bucket)
    for key in ("granted", "denied"):
        source.put_object(Bucket=bucket, Key=key, Body=b"x", GrantRead=f"id={bob['id']}")
    deny = {"Effect": "Deny", "Principal": {"CanonicalUser": bob["id"]}, "Action": "s3:GetObject"}
    policy = {"Version": "2012-10-17", "Statement": [deny | {"Resource": f"arn:aws:s3:::{bucket}/denied"}]}
    source.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))

    def import_user(user):
        key = {field: user[field] for field in ("access_key", "secret_key")}
        entry = {"id": user["id"], "name": user["name"], "keys": [key]}
        (folder / "users.json").write_text(json.dumps({"users": [entry]}))
        return ctl.verdict("import", "users", str(folder / "users.json"))["users"][0]["error"]

    assert import_user(ada) is None
    report = migration.run()
    assert report["import"]["owner"] == ada["name"]
    assert [problem["kind"] for problem in report["problems"]] == ["blocking", "differs", "differs"]
    assert bob["id"] in report["problems"][0]["reason"]
    assert "blocking problem" in ctl.attempt("import", "finish", bucket, "--yes").stderr
    assert [import_user(bob), import_user(bob)] == [None, None]
    assert "--merge" in import_user(bob | {"id": "somebody-else"})
    assert migration.run()["problems"] == []
    migration.finish()
    as_ada, as_bob = (boto3_client(migration.new.site(), keys=pair) for pair in keys.values())
    assert [found["Name"] for found in as_ada.list_buckets()["Buckets"]] == [bucket]
    assert read(as_bob, bucket, "granted") == read(as_ada, bucket, "denied") == b"x"
    with refused("AccessDenied"):
        read(as_bob, bucket, "denied")
    assert ada["secret_key"] not in ctl.run("audit", "--json")


def test_the_export_of_an_old_site_keeps_ids_webhooks_and_events(new_demo, folder):
    demo, created = new_demo(nodes=1), "2026-01-02T03:04:05.000Z"
    ctl, old_id = demo.ctl(), "00000000000003e8"
    user = {"id": old_id, "name": "alice", "keys": [{"access_key": "OLDKEY", "secret_key": "secret"}]}
    webhook = {"name": "hook", "url": f"http://127.0.0.1:{demo.spare_port(0)}/", "created": created}
    # The test events of the bucket "runs" at the times 1 to 12, as format version 0 stored them.
    queues = {"uploads": [f"02000472756e73{time:02x}0000" for time in range(1, 13)]}
    (folder / "users.json").write_text(json.dumps({"users": [user], "webhooks": [webhook], "queues": queues}))
    for _ in range(2):
        ctl.run("import", "users", str(folder / "users.json"))
    assert ctl.json("webhook", "list")["webhooks"][0]["created"] == created
    assert len(ctl.run("events", "--queue", "uploads", "--json").splitlines()) == 12
    s3 = boto3_client(demo.site(), keys=Keys("OLDKEY", "secret"))
    assert s3.list_buckets()["Owner"]["ID"] == ctl.json("user", "show", old_id)["id"] == old_id
    s3.create_bucket(Bucket="runs", GrantFullControl=f"id={old_id}")
    assert (
        s3.get_bucket_acl(Bucket="runs", ExpectedBucketOwner=old_id)["Grants"][0]["Grantee"]["ID"] == old_id
    )
    refusal = subprocess.run(
        [binary("mucura"), "export-users", "--dir", demo.path(0), "--out", folder / "out.json"],
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert "not the directory of a node of format version 0" in refusal.stderr


def test_an_sse_c_version_is_not_copied_without_its_key_and_the_command_exits_with_3(migration, folder):
    source, bucket = migration.source, migration.bucket
    source.create_bucket(Bucket=bucket)
    set_versioning(source, bucket)
    source.put_object(Bucket=bucket, Key="sse-c/a", Body=noise(1, 70_000), **SSE_C)
    source.delete_object(Bucket=bucket, Key="sse-c/a")
    put_parts(source, bucket, "sse-c/parts", {1: 5 * MIB, 2: 100}, **SSE_C)
    report = migration.run()
    assert [(problem["kind"], problem["key"]) for problem in report["problems"]] == [
        ("not copied", "sse-c/a"),
        ("not copied", "sse-c/parts"),
    ]
    assert report["import"]["copied"] == 1, "only the delete marker"
    site = migration.old.site()
    start = (
        "import",
        "start",
        bucket,
        "--from",
        site.endpoints[0],
        "--keys-file",
        keys_file(folder, site.keys),
    )
    assert migration.new.ctl().attempt(*start, "--wait").returncode == 3
    (folder / "keys.txt").write_text(
        f"{'00' * 32}\r\n\r\n{base64.b64encode(CUSTOMER_KEY.encode()).decode()}\r\n"
    )
    migration.new.ctl().run(*start, "--wait", "--sse-c-keys", str(folder / "keys.txt"))
    migration.assert_equal()
    with refused("InvalidRequest", 400):
        read(migration.target, bucket, "sse-c/parts")


def test_lifecycle_waits_for_the_end_of_the_import_which_warns_of_it(old, new_demo, folder):
    migration = Migration(old, new_demo(nodes=1, environment={"MUCURA_LIFECYCLE_DAY_S": "1"}), folder)
    source, target, bucket = migration.source, migration.target, migration.bucket
    rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}}
    for s3, name in ((source, bucket), (target, "witness")):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration={"Rules": [rule]})
    for key in ("tmp/a", "kept"):
        source.put_object(Bucket=bucket, Key=key, Body=b"12345")
    migration.run()
    target.put_object(Bucket="witness", Key="tmp/younger", Body=b"")
    wait_for(lambda: not listed_versions(target, "witness"), 60, "a younger object has expired")
    migration.assert_equal()
    asked = migration.new.ctl().attempt("import", "finish", bucket, typed=f"finish {bucket}\n")
    assert asked.returncode == 0 and "will EXPIRE 1 version (5 B) at once" in asked.stderr
    wait_for(lambda: len(listed_versions(target, bucket)) == 1, 60, "the rule applies")


def test_a_rebuild_recovers_later_writes_once_the_import_is_finished_again(old, folder):
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        (machine,), ctl, s3 = fleet.machines, fleet.ctl(), boto3_client(fleet.site())
        bucket, body = unique("runs"), noise("new", 100_000)
        boto3_client(old.site()).create_bucket(Bucket=bucket)
        run_import(fleet, old.site(), bucket, folder)
        ctl.run("metadata", "backup", str(folder / "backup"))
        ctl.run("import", "finish", bucket, "--yes")
        s3.put_object(Bucket=bucket, Key="new", Body=body)
        fleet.log.announce(UPLOADS_LEFT)
        machine.lose_metadata()
        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", folder / "backup")
        machine.start()
        wait_for(lambda: "import" in str(fleet.works("find-shards")), 60, "the search waits for the import")
        ctl.run("import", "finish", bucket, "--yes")
        wait_for(lambda: read(s3, bucket, "new") == body, 60, "the object is recovered")


def test_a_pass_over_many_pages_resumes_after_a_crash(old, new_demo, folder):
    migration = Migration(old, new_demo(nodes=1), folder)
    source, bucket, demo = migration.source, migration.bucket, migration.new
    source.create_bucket(Bucket=bucket)
    set_versioning(source, bucket)
    # The history of one key lies across the end of the first page.
    with ThreadPoolExecutor(8) as pool:
        list(
            pool.map(
                lambda n: source.put_object(Bucket=bucket, Key=f"{n % 170}", Body=b"%d" % n), range(1190)
            )
        )
    migration.run(wait=False)
    wait_for(lambda: demo.ctl().json("import", "status")["imports"][0]["copied"], 60, "it has begun", 0.01)
    demo.kill(0)
    demo.start_node(0)
    wait_for(lambda: demo.ctl().json("import", "status")["imports"][0]["ended"], 120, "the pass has ended")
    assert demo.ctl().json("import", "status")["imports"][0]["copied"] == 1190

    def listing(s3):
        return [(entry["Key"], entry["ETag"], entry["LastModified"]) for entry in listed_versions(s3, bucket)]

    assert listing(migration.target) == listing(source)


def test_wrong_requests_create_nothing_and_an_import_can_be_cancelled(migration, folder):
    ctl, bucket, site = migration.new.ctl(), migration.bucket, migration.old.site()
    migration.source.create_bucket(Bucket=bucket)
    migration.source.put_object(Bucket=bucket, Key="a", Body=bytes(20_000))
    start = ("import", "start", bucket, "--keys-file", keys_file(folder, site.keys), "--from")
    for options, cause in (
        ((f"{site.endpoints[0]}/absent",), "NoSuchBucket"),
        ((f"http://127.0.0.1:{migration.old.spare_port(0)}",), "Connection refused"),
        (("minio.example.org",), "https://HOST"),
        ((site.endpoints[0], "--owner", "nobody"), "no user or group"),
    ):
        failed = ctl.attempt(*start, *options)
        assert failed.returncode == 1 and cause in failed.stderr, failed.stderr
    with pytest.raises(AssertionError, match="SignatureDoesNotMatch"):
        run_import(migration.new, replace(site, keys=Keys(site.keys.access_key, "wrong")), bucket, folder)
    with refused("404"):
        migration.target.head_bucket(Bucket=bucket)

    migration.run()
    migration.source.create_bucket(Bucket=f"{bucket}-empty")
    assert "cancel that import first" in ctl.attempt(*start, f"{site.endpoints[0]}/{bucket}-empty").stderr
    assert ctl.attempt("import", "cancel", bucket, typed="no\n").returncode == 1
    ctl.run("import", "cancel", bucket, "--yes")
    migration.target.create_bucket(Bucket=bucket)
    assert "exists" in ctl.attempt(*start, site.endpoints[0]).stderr
    assert "there is no import" in ctl.attempt("import", "cancel", bucket, "--yes").stderr
    assert len(listed_versions(migration.source, bucket)) == 1


def multipart_etag(body, part_bytes):
    parts = [hashlib.md5(body[at : at + part_bytes]).digest() for at in range(0, len(body), part_bytes)]
    return f"{hashlib.md5(b''.join(parts)).hexdigest()}-{len(parts)}"


LARGE = noise("large", 9 * MIB)
# The ETag, the size and the bytes that the source sends.
OBJECTS = {
    "corrupt": (hashlib.md5(b"right").hexdigest(), 5, b"wrong"),
    "cut-short": (hashlib.md5(b"right").hexdigest(), 5, b"ri"),
    "intact": (hashlib.md5(b"right").hexdigest(), 5, b"right"),
    "parts": (multipart_etag(LARGE, 5 * MIB), len(LARGE), LARGE),
}


class BareStore(BaseHTTPRequestHandler):
    """A store that can only list and send objects, and does not tell the sizes of parts."""

    is_behind_broken_proxy = False

    def do_GET(self):
        url = urlsplit(self.path)
        key, query = url.path.lstrip("/").partition("/")[2], parse_qs(url.query, keep_blank_values=True)
        if query.keys() - {"encoding-type", "max-keys", "prefix", "partNumber"}:
            self.respond(501, b"")
        elif key:
            etag, size, body = OBJECTS[key]
            first, _, last = (
                self.headers.get("range", f"bytes=0-{size}").removeprefix("bytes=").partition("-")
            )
            self.respond(206 if "range" in self.headers else 200, body[int(first) : int(last) + 1], etag)
        elif self.is_behind_broken_proxy and query.get("max-keys") != ["1"]:
            self.respond(200, b"<html><body>Welcome</body></html>")
        else:
            entries = "".join(
                f"<Contents><Key>{key}</Key><ETag>{etag}</ETag><Size>{size}</Size>"
                "<LastModified>2015-01-02T03:04:05.000Z</LastModified></Contents>"
                for key, (etag, size, _) in OBJECTS.items()
            )
            self.respond(
                200,
                f"<ListBucketResult><IsTruncated>false</IsTruncated>{entries}</ListBucketResult>".encode(),
            )

    do_HEAD = do_GET

    def respond(self, status, body, etag=""):
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.send_header("etag", f'"{etag}"')
        self.end_headers()
        self.wfile.write(body if self.command == "GET" else b"")


def test_wrong_bytes_are_not_stored_and_a_wrong_listing_deletes_nothing(new_demo, folder, monkeypatch):
    demo = new_demo(nodes=1)
    demo.log.announce(SOURCE_FAILS)
    s3 = boto3_client(demo.site())
    with serving(BareStore) as url:
        source = Site((url,), Keys("any", "any"), "us-east-1")
        report = run_import(demo, source, "runs", folder)
        assert {problem["key"]: problem["kind"] for problem in report["problems"]} == {
            "corrupt": "not copied",
            "cut-short": "not copied",
        }
        before = history(s3, "runs")
        assert [(entry["Key"], entry["ETag"], entry["LastModified"].year) for entry in before] == [
            (key, f'"{OBJECTS[key][0]}"', 2015) for key in ("intact", "parts")
        ]
        monkeypatch.setattr(BareStore, "is_behind_broken_proxy", True)
        run_import(demo, source, "runs", folder, wait=False)
        failure = wait_for(
            lambda: demo.ctl().json("import", "status", "runs")["failure"], 60, "the pass fails"
        )
        assert "listing" in failure and history(s3, "runs") == before
        assert "still running" in demo.ctl().attempt("import", "finish", "runs", "--yes").stderr


def policy_for(resource, principal):
    statement = {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "s3:GetObject"}
    return {"Version": "2012-10-17", "Statement": [statement | {"Resource": f"arn:aws:s3:::{resource}"}]}


class LenientStore(BareStore):
    """An empty bucket that behaves as in Ceph: it has any policy, and lists itself for unknown queries."""

    policy = None

    def do_GET(self):
        listing = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        self.respond(200, (json.dumps(self.policy) if "?policy" in self.path else listing).encode())


def test_a_foreign_policy_is_never_applied_to_another_bucket_or_user(demo_of_module, folder, monkeypatch):
    demo, bucket = demo_of_module, unique("runs")
    ann, other = (demo.ctl().create_user(unique("ann")) for _ in range(2))
    with serving(LenientStore) as url:
        source = Site((f"{url}/lab:old",), Keys("any", "any"), "us-east-1")

        def problems(policy, *options):
            monkeypatch.setattr(LenientStore, "policy", policy)
            found = run_import(demo, source, bucket, folder, *options)["problems"]
            return [f"{problem['kind']} {problem['reason'].partition('.')[0]}" for problem in found]

        for name in ("public", bucket):
            assert problems(policy_for(f"{name}/*", "*")) == [
                "blocking policy: it names a bucket other than old"
            ]
        of_tenant = policy_for("old*", "arn:aws:iam::lab:user/ann")
        assert problems(of_tenant, f"--map=lab={other['name']}", f"--map=ann={ann['name']}") == [
            "blocking policy: it names unknown users: lab$ann"
        ]
        for ids in (["lab$ann"], ["lab", "ann"]):
            assert problems(of_tenant, *(f"--map={former}={ann['name']}" for former in ids)) == []
            stored = boto3_client(demo.site()).get_bucket_policy(Bucket=bucket)["Policy"]
            assert json.loads(stored) == policy_for(f"{bucket}*", f"arn:aws:iam:::user/{ann['id']}")


class StoreThatBlocksSseC(LenientStore):
    """As new buckets at AWS do."""

    def do_GET(self):
        if "?encryption" not in self.path:
            return super().do_GET()
        return self.respond(
            200,
            b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"
            b"<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
            b"<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
            b"</Rule></ServerSideEncryptionConfiguration>",
        )


def test_the_default_encryption_is_kept_without_an_unsupported_option(demo_of_module, folder):
    demo, bucket = demo_of_module, unique("runs")
    with serving(StoreThatBlocksSseC) as url:
        report = run_import(demo, Site((url,), Keys("any", "any"), "us-east-1"), bucket, folder)
    assert "BlockedEncryptionTypes" in str(report["problems"])
    assert "AES256" in str(boto3_client(demo.site()).get_bucket_encryption(Bucket=bucket))
