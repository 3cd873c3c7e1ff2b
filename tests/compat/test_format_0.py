"""A site of commit f155c24 is migrated with the commands of docs/CHANGELOG.md."""

import json

import pytest

from compat.test_other_formats import contents
from harness.clients import boto3_client
from harness.ctl import Ctl
from harness.demo import ALLOWED, Demo
from harness.errors import refused
from harness.histories import CUSTOMER_KEY, SSE_C, fill_history, fill_locks, history, noise, put_parts, read
from harness.manual import Terminal
from harness.provoked import NODE_DOWN
from harness.releases import programs_of
from harness.site import Keys
from harness.tiering import run_import, writes_of

pytestmark = [pytest.mark.full, pytest.mark.timeout(3 * 3600)]


def fill(demo, ctl):
    """Returns the keys of alice, of bob, and one that is disabled."""
    alice, bob = ctl.create_user("alice"), ctl.create_user("bob")
    made = (alice, bob, ctl.json("key", "create", "alice"))
    keys = [Keys(key["access_key"], key["secret_key"]) for key in made]
    ctl.run("key", "disable", keys[2].access_key)
    s3 = boto3_client(demo.site(), keys=keys[0])
    s3.create_bucket(Bucket="runs")
    fill_history(s3, "runs")
    queue = {"QueueArn": "arn:mucura:sqs:us-east-1::uploads", "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="runs", NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    for number in range(12):
        s3.put_object(Bucket="runs", Key=f"event/{number}", Body=b"")
    ctl.run("webhook", "add", "unused", f"http://127.0.0.1:{demo.spare_port(0)}/")
    s3.put_object(Bucket="runs", Key="granted", Body=b"acl", GrantRead=f"id={bob['id']}")
    s3.put_object(Bucket="runs", Key="for-bob", Body=b"policy")
    allow = {"Effect": "Allow", "Principal": {"CanonicalUser": bob["id"]}, "Action": "s3:GetObject"}
    policy = {"Version": "2012-10-17", "Statement": [allow | {"Resource": "arn:aws:s3:::runs/for-bob"}]}
    s3.put_bucket_policy(Bucket="runs", Policy=json.dumps(policy))
    s3.create_multipart_upload(Bucket="runs", Key="open")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="sse-c/whole", Body=noise(1, 70_000), **SSE_C)
    put_parts(s3, "locked", "sse-c/parts", {1: 20_000}, **SSE_C)
    fill_locks(s3, "locked")
    return keys


def accounts_of(ctl):
    users = [
        [user[field] for field in ("id", "name", "email", "created")]
        for user in ctl.json("user", "list")["users"]
    ]
    events = ctl.run("events", "--queue", "uploads", "--no-ack", "--json").splitlines()
    return users, ctl.json("webhook", "list"), [json.loads(event) for event in events]


def access_of(s3):
    acl = s3.get_object_acl(Bucket="runs", Key="granted")
    buckets = [(bucket["Name"], bucket["CreationDate"]) for bucket in s3.list_buckets()["Buckets"]]
    policy = json.loads(s3.get_bucket_policy(Bucket="runs")["Policy"])
    return acl["Owner"]["ID"], [grant["Grantee"]["ID"] for grant in acl["Grants"]], buckets, policy


class OldDemo(Demo):
    def __init__(self, root):
        super().__init__(root, nodes=1)
        self.programs = programs_of("f155c24", "dev")
        self.environment = {name: value for name, value in self.environment.items() if name not in ALLOWED}
        self.log.announce(NODE_DOWN)

    def start(self):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("MUCURA_BIN_DIR", str(self.programs))
            return super().start()


@pytest.fixture
def old(folder):
    demo = OldDemo(folder / "old")
    try:
        yield demo.start()
    finally:
        demo.kill_all()


def test_a_migrated_site_keeps_its_users_keys_history_and_version_ids(old, new_demo, folder):
    new, old_ctl = new_demo(nodes=1), Ctl(old.programs / "mucuractl", old.admin[0], old.keys)
    alice, bob, disabled = fill(old, old_ctl)
    values = {"/srv/old-mucura": str(old.path(0)), "http://old.example.org:9000": old.endpoints[0]}
    terminal = Terminal("docs/CHANGELOG.md", folder, values).connect(new)
    terminal.values |= {"OLD_ROOT_KEY": old.keys.access_key, "OLD_ROOT_SECRET": old.keys.secret_key}

    terminal.run("mucura export-users", status=1)
    old.stop()
    untouched = contents(old.path(0))
    terminal.run("mucura export-users")
    assert contents(old.path(0)) == untouched and (folder / "users.json").stat().st_mode & 0o077 == 0
    old.start()
    report = terminal.run_all(but="mucura export-users|mucuractl import finish")
    assert "open multipart upload of open" in report
    terminal.run("mucuractl import finish", typed="finish runs\n")
    (folder / "sse-c.txt").write_text(CUSTOMER_KEY)
    for copied in (6, 0):
        report = run_import(new, old.site(), "locked", folder, "--sse-c-keys", str(folder / "sse-c.txt"))
        assert (writes_of(report)[0], report["problems"]) == (copied, [])

    terminal.run("mucuractl import users")
    assert accounts_of(new.ctl()) == accounts_of(old_ctl)
    here, there = (boto3_client(demo.site(), keys=alice) for demo in (new, old))
    for bucket in ("runs", "locked"):
        expected = history(there, bucket, with_ids=False)
        for head in (version["head"] for version in expected if bucket == "locked"):
            # The old site reports a missing hold as OFF to GetObjectLegalHold, but not in its headers.
            head["ObjectLockLegalHoldStatus"] = head["ObjectLockLegalHoldStatus"] or "OFF"
        assert history(here, bucket, with_ids=False) == expected
    assert access_of(here) == access_of(there)
    for version in there.list_object_versions(Bucket="runs")["Versions"]:
        named = {"Bucket": "runs", "Key": version["Key"], "VersionId": version["VersionId"]}
        assert here.head_object(**named)["ETag"] == version["ETag"]
    as_bob = boto3_client(new.site(), keys=bob)
    assert [read(as_bob, "runs", key) for key in ("granted", "for-bob")] == [b"acl", b"policy"]
    with refused("AccessDenied"):
        read(as_bob, "runs", "headers")
    with refused("InvalidAccessKeyId"):
        boto3_client(new.site(), keys=disabled).list_buckets()
