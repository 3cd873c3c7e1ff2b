"""The trash of every bucket: listing, restoring, its ceiling, and downloads that are running."""

import json
import os
from datetime import UTC, datetime

import pytest

from harness import layout
from harness.errors import refused
from harness.researcher import Researcher, client, unique
from harness.waiting import wait_for


@pytest.fixture(scope="module")
def demo(shared_demo):
    return shared_demo


def contents(s3, bucket):
    keys = [listed["Key"] for listed in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def trash_of(person, location=None):
    return person.json("trash", "list", location or person.bucket)["versions"]


def test_an_owner_restores_by_prefix_to_a_point_in_time_and_by_id(invite):
    ada = invite("ada")
    s3, bucket, large = ada.s3(), ada.bucket, os.urandom(100_000)
    before = {"thesis/fit.py": b"good", "thesis/données é.root": large, "notes": b"notes"}
    for key, body in before.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    s3.put_object(Bucket=bucket, Key="marker")
    s3.delete_object(Bucket=bucket, Key="marker")
    moment = trash_of(ada)[0]["removed"]
    wait_for(lambda: (datetime.now(UTC) - datetime.fromisoformat(moment)).total_seconds() > 0.01, 5, "time")
    for body in (b"bad", b"worse"):
        s3.put_object(Bucket=bucket, Key="thesis/fit.py", Body=body)
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "thesis/données é.root"}, {"Key": "notes"}]})
    listed = trash_of(ada, f"s3://{bucket}/thesis/")
    assert [(it["size"], it["replaced"]) for it in listed] == [(100_000, False), (3, True), (4, True)]

    ada.run("trash", "restore", f"{bucket}/thesis/")
    assert contents(s3, bucket) == {"thesis/fit.py": b"worse", "thesis/données é.root": large}
    undo = ("trash", "restore", f"{bucket}/thesis/", "--since", moment, "--replaced")
    assert ada.attempt(*undo).returncode != 0, "it asks first"
    ada.run(*undo, "--yes")
    ada.run("trash", "restore", f"{bucket}/notes", "--within", "1h")
    assert contents(s3, bucket) == before

    # What a restore has replaced is in the trash too.
    (worse,) = (version for version in trash_of(ada, f"{bucket}/thesis/fit.py") if version["size"] == 5)
    ada.run("trash", "restore", f"{bucket}/thesis/fit.py", "--id", worse["id"])
    assert contents(s3, bucket)["thesis/fit.py"] == b"worse"


def test_only_the_owner_and_the_writers_of_a_group_use_its_trash(demo, invite):
    ada, bo, eve, group = invite("ada"), invite("bo"), invite("eve"), unique("juno")
    demo.ctl().run("group", "create", group, "--manager", ada.name)
    for person, role in ((bo, "writer"), (eve, "reader")):
        demo.ctl().run("group", "add", group, person.name, "--role", role)
    for bucket in (ada.bucket, f"group-{group}"):
        ada.s3().put_object(Bucket=bucket, Key="secret")
        ada.s3().delete_object(Bucket=bucket, Key="secret")
    for person, bucket in ((bo, ada.bucket), (eve, f"group-{group}")):
        for command in ("list", "restore"):
            done = person.attempt("trash", command, bucket)
            assert done.returncode != 0 and "secret" not in done.stdout + done.stderr
    assert bo.json("trash", "restore", f"group-{group}")["restored"] == 1
    assert bo.attempt("trash", "keep", f"group-{group}", "0", "--yes").returncode != 0


def test_an_operator_undeletes_at_a_single_site_within_the_quota(demo):
    name, ctl = unique("bo"), demo.ctl()
    s3 = client("s3", demo, ctl.create_user(name))
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="a", Body=bytes(20_000))
    s3.delete_object(Bucket=name, Key="a")
    assert [version["key"] for version in ctl.json("bucket", "trash", name)["versions"]] == ["a"]
    ctl.run("quota", "set", "--user", name, "--bytes", "10kB")
    assert "quota of 10.0 kB" in ctl.attempt("undelete", name).stderr
    ctl.run("quota", "set", "--user", name, "--bytes", "none")
    assert ctl.json("undelete", name)["restored"] == 1
    assert contents(s3, name) == {"a": bytes(20_000)}


def test_a_bucket_is_not_deleted_with_a_trash_that_its_owner_relies_on(invite):
    ada = invite("ada")
    s3 = ada.s3()
    s3.put_object(Bucket=ada.bucket, Key="a")
    s3.delete_object(Bucket=ada.bucket, Key="a")
    with refused("BucketNotEmpty", 409):
        s3.delete_bucket(Bucket=ada.bucket)
    assert "will be lost" in ada.attempt("trash", "keep", ada.bucket, "0").stderr
    ada.run("trash", "keep", ada.bucket, "0", "--yes")
    s3.delete_bucket(Bucket=ada.bucket)


def test_the_trash_has_a_ceiling_and_all_of_it_is_freed_in_the_end(new_demo, folder):
    demo = new_demo(nodes=1)
    ctl, ada = demo.ctl(), Researcher.invited(demo, folder, "ada")
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "50kB")
    s3 = ada.s3()
    for size in range(20_000, 20_008):
        s3.put_object(Bucket=ada.bucket, Key="a", Body=bytes(size))
    with refused("QuotaExceeded", 403):
        s3.put_object(Bucket=ada.bucket, Key="a", Body=bytes(20_008))
    assert len(trash_of(ada)) == 7, "nothing goes within the grace period"

    ctl.run("config", "set", "storage.gc_grace_s", "1")
    # Which two stay depends on how long each has existed, and so on the speed of this machine.
    wait_for(lambda: len(trash_of(ada)) == 2, 30, "the trash is below its ceiling")
    s3.put_object(Bucket=ada.bucket, Key="a", Body=bytes(20_008))
    s3.delete_object(Bucket=ada.bucket, Key="a")
    ctl.run("config", "set", "trash.max_days", "0")
    drives = layout.drives(demo.path(0))
    wait_for(lambda: not any(layout.shards(drive) for drive in drives), 60, "the drives are empty")
    assert ada.json("account", "usage")["quotas"][0]["usage"]["trash"] == {"bytes": 0, "objects": 0}


def test_a_running_download_finishes_although_its_object_and_bucket_are_deleted(demo):
    name, body, ctl = unique("ada"), os.urandom(40 << 20), demo.ctl()
    s3 = client("s3", demo, ctl.create_user(name))
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="a", Body=body)
    download = s3.get_object(Bucket=name, Key="a")["Body"]
    first = download.read(1000)
    s3.delete_object(Bucket=name, Key="a")
    s3.delete_bucket(Bucket=name)
    for job in ("trash", "garbage"):
        ctl.run("work", "run", job)
    assert first + download.read() == body


def test_a_restore_that_the_policy_denies_in_part_restores_the_rest_and_fails(invite):
    ada = invite("ada")
    s3, bucket = ada.s3(), ada.bucket
    for key in ("frozen/a", "open/b"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
        s3.delete_object(Bucket=bucket, Key=key)
    deny = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{bucket}/frozen/*",
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": deny}))

    done = ada.attempt("trash", "restore", bucket)

    assert (done.returncode, done.stdout) == (1, "Restored 1 object.\n")
    assert "does not let you restore 1 other object" in done.stderr
    assert contents(s3, bucket) == {"open/b": b"x"}
