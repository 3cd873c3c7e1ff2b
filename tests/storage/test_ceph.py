"""Ceph RGW as a back end, and as the source of imports."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from harness.ceph import PROGRAMS, running_ceph
from harness.clients import boto3_client
from harness.errors import refused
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
from harness.manual import Terminal
from harness.researcher import unique
from harness.site import Keys, Site
from harness.tiering import S3Backend, check_life_of_backend, run_import, writes_of
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs(*PROGRAMS)]


@pytest.fixture(scope="module")
def ceph(module_folder):
    with running_ceph(module_folder / "ceph") as store:
        yield store


@pytest.fixture
def old(ceph):
    """Ceph as a new user reaches it."""
    return ceph.create_user(unique("user"))


def problems_of(report):
    return [(problem["kind"], problem["key"] or problem["reason"]) for problem in report["problems"]]


def test_ceph_conforms_and_works_as_a_back_end(old, new_demo, folder):
    check_life_of_backend(new_demo(), S3Backend(old, folder))


def test_the_history_of_a_bucket_comes_from_ceph(old, demo_of_module, folder):
    demo = demo_of_module
    source, s3 = boto3_client(old), boto3_client(demo.site())
    source.create_bucket(Bucket="history")
    fill_history(source, "history")
    put_parts(source, "history", "parts/usual", {1: 8 * MIB, 2: 8 * MIB, 3: 5})
    source.put_object(Bucket="history", Key="sse-c/whole", Body=noise(1, 70_000), **SSE_C)
    put_parts(source, "history", "sse-c/parts", {1: 5 * MIB, 2: 100}, **SSE_C)
    (folder / "keys.txt").write_text(CUSTOMER_KEY.encode().hex())
    arguments = (demo, old, "history", folder, "--sse-c-keys", str(folder / "keys.txt"))
    # Ceph 16 does not report the sizes of parts, and these cannot be guessed.
    assert problems_of(run_import(*arguments)) in ([], [("differs", "parts/uneven")])
    here, there = (history(client, "history", with_ids=False) for client in (s3, source))
    for version in (*here, *there):
        if version["Key"] == "parts/uneven":
            del version["ETag"], version["head"]["ETag"]
    assert here == there
    assert writes_of(run_import(*arguments)) == [0, 0, 0]
    for version in source.list_object_versions(Bucket="history", Prefix="many")["Versions"]:
        head = s3.head_object(Bucket="history", Key="many", VersionId=version["VersionId"])
        assert head["ETag"] == version["ETag"]


def test_locks_and_settings_come_from_ceph(old, demo_of_module, folder):
    source, s3 = boto3_client(old), boto3_client(demo_of_module.site())
    source.create_bucket(Bucket="locks", ObjectLockEnabledForBucket=True, ACL="authenticated-read")
    fill_locks(source, "locks")
    rules = [
        {
            "ID": "old",
            "Status": "Enabled",
            "Filter": {},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 9},
        },
        {"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}},
    ]
    cors = {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}
    settings = {
        "bucket_cors": {"CORSConfiguration": {"CORSRules": [cors]}},
        "bucket_lifecycle_configuration": {"LifecycleConfiguration": {"Rules": rules}},
        "bucket_tagging": {"Tagging": {"TagSet": [{"Key": "project", "Value": "juno"}]}},
        "public_access_block": {"PublicAccessBlockConfiguration": {"BlockPublicPolicy": True}},
    }
    for name, value in settings.items():
        getattr(source, f"put_{name}")(Bucket="locks", **value)
    assert problems_of(run_import(demo_of_module, old, "locks", folder)) == []
    assert history(s3, "locks", with_ids=False) == history(source, "locks", with_ids=False)
    for name in (*settings, "object_lock_configuration"):
        here, there = (getattr(client, f"get_{name}")(Bucket="locks") for client in (s3, source))
        del there["ResponseMetadata"]
        assert {field: here[field] for field in there} == there
    assert "AuthenticatedUsers" in str(s3.get_bucket_acl(Bucket="locks")["Grants"])


def test_a_lifecycle_rule_keeps_both_its_prefix_and_its_tag(old, demo_of_module, folder):
    source, s3 = boto3_client(old), boto3_client(demo_of_module.site())
    source.create_bucket(Bucket="rules")
    both = {"And": {"Prefix": "tmp/", "Tags": [{"Key": "kind", "Value": "scratch"}]}}
    rules = [{"ID": "tmp", "Status": "Enabled", "Filter": both, "Expiration": {"Days": 3}}]
    source.put_bucket_lifecycle_configuration(Bucket="rules", LifecycleConfiguration={"Rules": rules})
    run_import(demo_of_module, old, "rules", folder)
    assert s3.get_bucket_lifecycle_configuration(Bucket="rules")["Rules"] == rules


def test_no_key_is_skipped_or_counted_twice_between_pages_or_after_a_crash(old, new_demo, folder):
    demo, source = new_demo(nodes=1), boto3_client(old)
    source.create_bucket(Bucket="pages")
    set_versioning(source, "pages")
    # If the marker of the first page were decoded, it would sort after all keys.
    keys = [f"%7A+{number:04}" for number in range(2000)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: source.put_object(Bucket="pages", Key=key, Body=b"x"), keys))

    def progress():
        return demo.ctl().json("import", "status", "pages")["import"]

    run_import(demo, old, "pages", folder, wait=False)
    wait_for(lambda: progress()["compared"], 300, "the first page is copied", 0.02)
    demo.kill(0)
    demo.start_node(0)
    wait_for(lambda: progress()["ended"], 300, "the pass has ended")
    assert [version["Key"] for version in listed_versions(boto3_client(demo.site()), "pages")] == keys
    assert progress()["compared"] == progress()["copied"] == len(keys)


def test_users_and_tenants_keep_their_keys_and_permissions(ceph, new_demo, folder):
    demo = new_demo(nodes=1)
    users = {uid: ceph.create_user(uid) for uid in ("lab$owner", "lab$ann", "ann", "bob")}
    source = boto3_client(users["lab$owner"])
    source.create_bucket(Bucket="runs")
    for key in ("for-ann", "for-bob", "private"):
        source.put_object(Bucket="runs", Key=key, Body=b"x")
    source.put_object(Bucket="runs", Key="granted", Body=b"x", GrantRead="id=lab$ann")
    allow = {"Effect": "Allow", "Action": "s3:GetObject"}
    statements = [
        allow
        | {
            "Principal": {"AWS": f"arn:aws:iam::{tenant}:user/{name}"},
            "Resource": f"arn:aws:s3:::runs/for-{name}",
        }
        for tenant, name in (("lab", "ann"), ("", "bob"))
    ]
    source.put_bucket_policy(
        Bucket="runs", Policy=json.dumps({"Version": "2012-10-17", "Statement": statements})
    )

    terminal = Terminal("docs/operators/import.md", folder).connect(demo)
    terminal.environment["CEPH_CONF"] = ceph.config
    for uid in users:
        terminal.values["USER_ID"] = f"'{uid}'"
        terminal.run("radosgw-admin user info")
        terminal.run("radosgw-admin user modify")
    with refused("AccessDenied"):
        source.put_object(Bucket="runs", Key="late", Body=b"")
    terminal.run("mucuractl import users users.json")
    (key,) = json.loads(terminal.run("radosgw-admin user create"))["keys"]
    admin = Site((f"{ceph.url}/lab:runs",), Keys(key["access_key"], key["secret_key"]), "us-east-1")
    report = run_import(demo, admin, "runs", folder)
    assert (problems_of(report), report["import"]["owner"]) == ([], "lab-owner")
    demo.ctl().run("import", "finish", "runs", "--yes")

    keys = {"for-ann", "for-bob", "granted", "private"}
    readable = {"lab$ann": {"for-ann", "granted"}, "ann": set(), "bob": {"for-bob"}}
    for uid, allowed in readable.items():
        s3 = boto3_client(demo.site(), keys=users[uid].keys)
        assert all(read(s3, "runs", key) == b"x" for key in allowed)
        for key in keys - allowed:
            with refused("AccessDenied"):
                read(s3, "runs", key)
    here, there = (
        client.list_buckets()["Buckets"][0]
        for client in (boto3_client(demo.site(), keys=users["lab$owner"].keys), source)
    )
    assert (here["Name"], here["CreationDate"]) == (there["Name"], there["CreationDate"])


def test_a_statement_about_another_bucket_does_not_make_this_one_public(old, demo_of_module, folder):
    source = boto3_client(old)
    source.create_bucket(Bucket="private")
    source.put_object(Bucket="private", Key="a", Body=b"x")
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::web/*"}
    source.put_bucket_policy(
        Bucket="private", Policy=json.dumps({"Version": "2012-10-17", "Statement": [public]})
    )
    report = run_import(demo_of_module, old, "private", folder)
    for site in (old, demo_of_module.site()):
        assert requests.get(f"{site.endpoints[0]}/private/a", timeout=30).status_code == 403
    assert [kind for kind, _ in problems_of(report)] == ["blocking"]
