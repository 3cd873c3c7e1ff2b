"""Clients change the same things at two sites, while the line between them is cut and nodes are killed. Afterwards both sites
must have the same, and every version that was acknowledged."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from cluster.test_sites import arrives, client, far_apart, names, user_of
from conftest import FULL
from harness.demo import Demo
from harness.drills import Drill
from harness.site import Keys

pytestmark = pytest.mark.full

FAULTS = ["cut-and-conflicts", "kill-in-catch-up", "new-users", "wrong-bytes", "site-clock-behind", "cut-in-backlog"]


class Settings:
    """What people change at both sites while they cannot reach each other, besides objects."""

    def __init__(self, lyon: Demo, beijing: Demo, keys: Keys):
        self.demos = (lyon, beijing)
        self.clients = [client(demo, keys) for demo in self.demos]
        here, there = self.clients
        here.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
        lyon.ctl().run("bucket", "replicate", "held", "--to", "beijing")
        self.version = here.put_object(Bucket="held", Key="run", Body=b"data")["VersionId"]
        arrives("the object is there", lambda: there.head_object(Bucket="held", Key="run")["VersionId"] == self.version)

    def change(self) -> None:
        """Is called while the line is cut."""
        here, there = self.clients
        # Two people of one name, and two buckets.
        people = [demo.ctl().create_user("li") for demo in self.demos]
        self.people = [Keys(of["access_key"], of["secret_key"]) for of in people]
        for number, s3 in enumerate(self.clients):
            s3.create_bucket(Bucket="same")
            s3.put_object(Bucket="same", Key="made at", Body=str(number))
        reads = {"Effect": "Allow", "Principal": {"AWS": people[0]["id"]}, "Action": ["s3:GetObject", "s3:GetObjectVersion"]}
        statement = {**reads, "Resource": "arn:aws:s3:::held/*"}
        self.policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
        here.put_bucket_policy(Bucket="held", Policy=self.policy)
        # One deletes what the other holds.
        there.put_object_legal_hold(Bucket="held", Key="run", VersionId=self.version, LegalHold={"Status": "ON"})
        here.delete_object(Bucket="held", Key="run", VersionId=self.version)

    def check(self) -> None:
        """Is called after the line was mended."""
        for demo in self.demos:
            arrives("both are known", lambda demo=demo: len(names(demo)) == 3)
        assert names(self.demos[0]) == names(self.demos[1])
        for demo, other in zip(self.demos, ("beijing", "lyon"), strict=True):
            demo.ctl().run("bucket", "replicate", "same", "--to", other)
        for s3 in self.clients:
            arrives("both buckets of one name", lambda s3=s3: made_at(s3) == {b"0", b"1"})
            arrives("the held object stays", lambda s3=s3: read_held(s3, self.version) == b"data")
            arrives("the policy", lambda s3=s3: s3.get_bucket_policy(Bucket="held")["Policy"] == self.policy)
        for demo in self.demos:
            first, second = (client(demo, keys) for keys in self.people)
            assert read_held(first, self.version) == b"data"
            assert code_of(second.get_object, Bucket="held", Key="run") == "AccessDenied"


def made_at(s3: Any) -> set[bytes]:
    """What the buckets say that were made by one name."""
    names = [of["Name"] for of in s3.list_buckets()["Buckets"] if of["Name"].startswith("same")]
    return {s3.get_object(Bucket=name, Key="made at")["Body"].read() for name in names}


def read_held(s3: Any, version: str) -> bytes:
    return bytes(s3.get_object(Bucket="held", Key="run", VersionId=version)["Body"].read())


def code_of(call: Callable[..., Any], **arguments: Any) -> str:
    try:
        call(**arguments)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return "done"


def test_both_sites_have_every_acknowledged_version(drill: Drill) -> None:
    rounds, hold_s, rate = (6, 30, 8) if FULL else (1, 5, 2)
    drill(*FAULTS * rounds, sites=2, hold_s=hold_s, rate=rate)


def test_users_buckets_and_policies_from_both_sides_of_a_cut_stay(folder: Path) -> None:
    with far_apart(folder) as (lyon, beijing, lines):
        settings = Settings(lyon, beijing, user_of(lyon))
        with lines.cut():
            settings.change()
        for demo in (lyon, beijing):
            demo.kill(0)
            demo.start_node(0)
        settings.check()
