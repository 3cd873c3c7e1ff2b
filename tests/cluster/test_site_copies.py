"""No command or request at one site destroys the copy at another, and the receiving site has a say."""

import json
import os
from base64 import b64encode
from datetime import UTC, datetime, timedelta
from hashlib import md5

import pytest
from botocore.exceptions import ClientError

from harness.clients import boto3_client
from harness.errors import refused
from harness.provoked import CHANGES_HELD, DATA_IN_FLIGHT
from harness.replicated import ARRIVES_S, ReplicatedBucket, rule_for
from harness.waiting import wait_for

LARGE = os.urandom(100_000)
# With its MD5, because boto3 does not encode the key for every operation.
CUSTOMER_KEY = {
    "SSECustomerAlgorithm": "AES256",
    "SSECustomerKey": b64encode(bytes(32)).decode(),
    "SSECustomerKeyMD5": b64encode(md5(bytes(32)).digest()).decode(),
}


@pytest.fixture
def bucket(linked_demos):
    return ReplicatedBucket(*linked_demos)


def test_an_option_alone_leaves_the_sites_as_they_are(bucket):
    bucket.replicate()
    for option in (["--deletions-max", "500"], ["--writes", "home"], ["--writes", "any"]):
        answer = bucket.lyon.ctl().json("bucket", "replicate", bucket.name, *option)
        assert answer["to"] == ["beijing"]
    bucket.put("later", LARGE)
    bucket.wait_until_completed("later")


def test_a_version_is_pending_again_while_a_change_of_it_is_unsent(linked_demos):
    bucket = ReplicatedBucket(*linked_demos, ObjectLockEnabledForBucket=True).replicate()
    for key in ("held", "tagged"):
        bucket.put(key, b"data")
        bucket.wait_until_completed(key)
    ctl = bucket.beijing.ctl()

    def states():
        return {job["state"] for job in ctl.json("jobs")["works"] if job["name"] == "sites"}

    ctl.run("jobs", "pause", "sites")
    try:
        wait_for(lambda: states() == {"paused"}, ARRIVES_S, "beijing applies no changes")
        bucket.home.put_object_legal_hold(Bucket=bucket.name, Key="held", LegalHold={"Status": "ON"})
        tags = {"TagSet": [{"Key": "run", "Value": "7"}]}
        bucket.home.put_object_tagging(Bucket=bucket.name, Key="tagged", Tagging=tags)
        assert [bucket.status(key) for key in ("held", "tagged", "first")] == [
            "PENDING",
            "PENDING",
            "COMPLETED",
        ]
    finally:
        ctl.run("jobs", "resume", "sites")
    bucket.wait_until_completed("held")
    assert bucket.copy.head_object(Bucket=bucket.name, Key="held")["ObjectLockLegalHoldStatus"] == "ON"


def test_an_ended_replication_leaves_a_readable_copy_until_its_operator_removes_it(bucket):
    bucket.replicate().put("overwritten", LARGE)
    bucket.wait_until_completed("overwritten")
    ctl = bucket.beijing.ctl()
    assert "not a detached copy" in ctl.attempt("bucket", "remove", bucket.name, "--yes").stderr
    bucket.lyon.ctl().run("bucket", "replicate", bucket.name, "--writes", "home")
    bucket.beijing.log.announce(DATA_IN_FLIGHT)
    with bucket.backlog():
        for key in ("overwritten", "unsent"):
            bucket.put(key, os.urandom(100_000))
        wait_for(lambda: "unsent" in bucket.keys(bucket.copy), ARRIVES_S, "the metadata arrives")
        assert "beijing keeps a read-only copy" in bucket.lyon.ctl().run("bucket", "replicate", bucket.name)
        bucket.wait_for_state("ended")
        wait_for(
            lambda: bucket.keys(bucket.copy) == ["first", "overwritten"], ARRIVES_S, "only whole objects stay"
        )
    wait_for(
        lambda: bucket.read(bucket.copy, "overwritten") == LARGE, ARRIVES_S, "the last whole version is read"
    )
    bucket.beijing.log.end(DATA_IN_FLIGHT)
    with refused("AccessDenied", 403):
        bucket.copy.delete_object(Bucket=bucket.name, Key="first")

    declined = ctl.attempt("bucket", "remove", bucket.name, typed="no\n")
    assert declined.returncode == 1 and "holds 2 versions" in declined.stderr
    assert bucket.read(bucket.copy, "first") == b"first"
    assert ctl.attempt("bucket", "remove", bucket.name, typed=f"remove {bucket.name}\n").returncode == 0
    with refused("NoSuchBucket"):
        bucket.keys(bucket.copy)
    assert bucket.keys(bucket.home) == ["first", "overwritten", "unsent"]


def test_locked_versions_outlast_the_replication_and_the_operator(linked_demos):
    bucket = ReplicatedBucket(*linked_demos, ObjectLockEnabledForBucket=True).replicate()
    until = datetime.now(UTC) + timedelta(days=365)
    locked = {"Bucket": bucket.name, "Key": "locked", "Body": LARGE}
    bucket.copy.put_object(**locked, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    bucket.home.delete_bucket_replication(Bucket=bucket.name)
    bucket.wait_for_state("ended")
    removal = bucket.beijing.ctl().attempt("bucket", "remove", bucket.name, "--yes")
    assert removal.returncode == 1 and "Object Lock protects 1 version" in removal.stderr
    assert bucket.read(bucket.copy, "locked") == bucket.read(bucket.home, "locked") == LARGE


def test_the_receiving_site_approves_and_detaches(bucket):
    ctl, home = bucket.beijing.ctl(), bucket.lyon.ctl()
    ctl.run("config", "set", "replication.approve_incoming", "on")
    try:
        bucket.put("first", LARGE)
        home.run("bucket", "replicate", bucket.name, "--to", "beijing")
        bucket.wait_for_state("waiting")
    finally:
        ctl.run("config", "set", "replication.approve_incoming", "off")
    assert bucket.name in ctl.run("status") and bucket.status("first") == "PENDING"
    wait_for(
        lambda: bucket.name in home.run("status"), ARRIVES_S, "the home site shows that the bucket waits"
    )
    ctl.run("bucket", "approve", bucket.name)
    bucket.wait_until_completed("first")

    assert ctl.attempt("bucket", "detach", bucket.name).returncode == 1
    ctl.run("bucket", "detach", bucket.name, "--yes")
    wait_for(
        lambda: bucket.status("first") == "PENDING", ARRIVES_S, "the home site no longer counts on the copy"
    )
    doctor = home.attempt("doctor")
    assert doctor.returncode == 1 and f"refused or detached {bucket.name}" in doctor.stdout
    wait_for(
        lambda: home.json("site", "list")["sites"][0]["behind"]["seconds"] == 0,
        ARRIVES_S,
        "other buckets are in sync",
    )
    bucket.home.delete_object(Bucket=bucket.name, Key="first")
    bucket.put("second", LARGE)
    assert bucket.read(bucket.copy, "first") == LARGE
    ctl.run("bucket", "approve", bucket.name)
    bucket.wait_until_completed("second")
    assert bucket.keys(bucket.copy) == ["second"]


def test_a_copy_whose_name_is_taken_works_with_its_policy(bucket):
    boto3_client(bucket.beijing.site()).create_bucket(Bucket=bucket.name)
    denial = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:DeleteObject",
        "Resource": f"arn:aws:s3:::{bucket.name}/*",
    }
    bucket.home.put_bucket_policy(Bucket=bucket.name, Policy=json.dumps({"Statement": [denial]}))
    bucket.replicate()
    (name,) = (found["Name"] for found in bucket.copy.list_buckets()["Buckets"])
    assert bucket.copy.get_object(Bucket=name, Key="first")["Body"].read() == b"first"
    with refused("AccessDenied"):
        bucket.copy.delete_object(Bucket=name, Key="first")
    assert f"arn:aws:s3:::{name}/*" in bucket.copy.get_bucket_policy(Bucket=name)["Policy"]
    wait_for(
        lambda: name in bucket.lyon.ctl().run("bucket", "list"), ARRIVES_S, "the home site shows the name"
    )


def test_a_broken_job_is_held_and_its_overwrites_are_undone(bucket):
    keys = [f"run/{number}" for number in range(20)]
    for key in keys:
        bucket.put(key, b"good")
    bucket.beijing.ctl().run("config", "set", "replication.young_content_s", "0")
    bucket.replicate("--deletions-max", "5").beijing.log.announce(CHANGES_HELD)
    for key in keys:
        bucket.put(key, b"")
    ctl = bucket.beijing.ctl()
    wait_for(
        lambda: f"{bucket.name} is paused" in ctl.run("status"), ARRIVES_S, "status shows the held changes"
    )
    doctor = ctl.attempt("doctor")
    assert doctor.returncode == 1 and f"{bucket.name} is paused" in doctor.stdout
    assert [bucket.read(bucket.copy, key) for key in keys].count(b"good") >= 15

    ctl.run("bucket", "release", bucket.name)
    wait_for(lambda: bucket.read(bucket.copy, keys[-1]) == b"", ARRIVES_S, "the overwrites arrive")
    bucket.beijing.log.end(CHANGES_HELD)
    assert "--replaced" in ctl.run("undelete", bucket.name)
    assert ctl.attempt("undelete", bucket.name, "--replaced").returncode == 1
    restore = ("undelete", bucket.name, "--replaced", "--yes")
    assert [bucket.lyon.ctl().json(*restore)["restored"] for _ in range(2)] == [20, 0]
    for client in (bucket.home, bucket.copy):
        wait_for(
            lambda c=client: all(bucket.read(c, key) == b"good" for key in keys),
            ARRIVES_S,
            "the objects are back",
        )


def test_a_write_causes_one_event_at_the_site_where_it_is_made(bucket):
    queue = {
        "QueueArn": f"arn:mucura:sqs:us-east-1::{bucket.name}",
        "Events": ["s3:ObjectCreated:*"],
        "Id": "new",
    }
    rules = {"QueueConfigurations": [queue]}
    bucket.home.put_bucket_notification_configuration(Bucket=bucket.name, NotificationConfiguration=rules)
    bucket.replicate().copy.put_object(Bucket=bucket.name, Key="second", Body=b"")
    wait_for(lambda: "second" in bucket.keys(bucket.home), ARRIVES_S, "the object arrives")
    here, there = (
        demo.ctl().run("events", "--queue", bucket.name, "--json") for demo in (bucket.lyon, bucket.beijing)
    )
    assert [('"first"' in events, '"second"' in events) for events in (here, there)] == [
        (True, False),
        (False, True),
    ]
    assert bucket.copy.get_bucket_notification_configuration(Bucket=bucket.name)["QueueConfigurations"] == [
        queue
    ]


@pytest.mark.parametrize("encryption", [{}, CUSTOMER_KEY], ids=["plain", "sse-c"])
def test_every_kind_of_read_goes_through_to_the_other_site(bucket, encryption):
    bucket.replicate()
    parts, named = [os.urandom(5 << 20), LARGE], {"Bucket": bucket.name, "Key": "parts", **encryption}
    with bucket.backlog():
        bucket.put("whole", LARGE, **encryption)
        upload = named | {"UploadId": bucket.home.create_multipart_upload(**named)["UploadId"]}
        done = [
            {
                "PartNumber": number,
                "ETag": bucket.home.upload_part(**upload, PartNumber=number, Body=part)["ETag"],
            }
            for number, part in zip((2, 7), parts, strict=True)
        ]
        bucket.home.complete_multipart_upload(**upload, MultipartUpload={"Parts": done})
        wait_for(lambda: "parts" in bucket.keys(bucket.copy), ARRIVES_S, "the metadata arrives")
        for key, body in (("whole", LARGE), ("parts", b"".join(parts))):
            assert bucket.read(bucket.copy, key, **encryption) == body
            start = max(len(body) - 100_010, 70_000)
            assert (
                bucket.read(bucket.copy, key, Range=f"bytes={start}-{start + 19}", **encryption)
                == body[start : start + 20]
            )
        assert bucket.read(bucket.copy, "parts", PartNumber=2, **encryption) == LARGE
        attributes = bucket.copy.get_object_attributes(**named, ObjectAttributes=["ObjectParts"])
        assert attributes["ObjectParts"]["TotalPartsCount"] == 2


def test_a_replication_configuration_reads_back_as_it_was_put(bucket):
    rule = rule_for("beijing", ID="mine", Priority=7, DeleteMarkerReplication={"Status": "Enabled"})
    rule["Destination"]["StorageClass"] = "STANDARD"
    put = {"Role": "arn:aws:iam::123456789012:role/mine", "Rules": [rule]}
    bucket.home.put_bucket_replication(Bucket=bucket.name, ReplicationConfiguration=put)
    bucket.lyon.ctl().run("bucket", "replicate", bucket.name, "--deletions-max", "500")
    assert bucket.home.get_bucket_replication(Bucket=bucket.name)["ReplicationConfiguration"] == put
    for wrong, hint in (
        (rule_for("a-bucket"), "linked site"),
        (rule_for("beijing", Filter={"Prefix": "a/"}), "Prefix"),
    ):
        with pytest.raises(ClientError, match=hint):
            bucket.home.put_bucket_replication(
                Bucket=bucket.name, ReplicationConfiguration=put | {"Rules": [wrong]}
            )


def test_commands_say_where_to_run_them_and_what_to_compare(bucket):
    bucket.replicate()
    moved = bucket.beijing.ctl().attempt("bucket", "home", bucket.name, "--to", "beijing")
    assert moved.returncode == 1 and "run the command at lyon" in moved.stderr
    invited = bucket.lyon.ctl().attempt("site", "invite", "--minutes", "2h")
    fingerprint = invited.stderr.split()[-1]
    assert (
        len(fingerprint) == 64
        and fingerprint in bucket.beijing.ctl().attempt("site", "accept", invited.stdout.strip()).stderr
    )
    assert bucket.lyon.ctl().attempt("site", "audit", "no-such-bucket").returncode == 3
