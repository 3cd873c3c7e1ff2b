"""Two sites that share a bucket: each serves its clients while the line between them is cut, and both have the same
afterwards."""

import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from harness.clients import boto3_client
from harness.ctl import Ctl
from harness.demo import Demo, binary
from harness.ports import PortBlock
from harness.provoked import CHANGES_HELD, LINK_ENDED
from harness.site import Keys, Site
from harness.stage import Stage
from harness.waiting import wait_for

BUCKET = "runs"
# Bytes that fit the metadata, and such that need chunks.
SMALL, LARGE = b"s" * 1000, os.urandom(3 << 20)
ARRIVES_S = 60.0
# Objects that both sites change at once.
SHARED_KEYS = 27


def link(one: Demo, other: Demo) -> None:
    invitation = one.ctl().json("site", "invite")["invitation"]
    # The first answer may have been lost on the way.
    for _ in range(2):
        assert other.ctl().json("site", "accept", "--yes", invitation)["linked"]


def user_of(home: Demo) -> Keys:
    user = home.ctl().create_user("anna")
    return Keys(user["access_key"], user["secret_key"])


def names(demo: Demo) -> set[str]:
    return {user["name"] for user in demo.ctl().json("user", "list")["users"]}


def client(demo: Demo, keys: Keys, node: int = 0) -> Any:
    return boto3_client(replace(demo.site(), keys=keys), node)


def versions(s3: Any) -> list[tuple[Any, ...]]:
    """All that clients see of the versions of the bucket."""
    page = s3.list_object_versions(Bucket=BUCKET)
    assert not page["IsTruncated"]
    known = [(v["Key"], v["VersionId"], v["ETag"], v["Size"], v["IsLatest"]) for v in page.get("Versions", [])]
    return known + [(v["Key"], v["VersionId"], v["IsLatest"]) for v in page.get("DeleteMarkers", [])]


def body(s3: Any, key: str) -> bytes:
    return bytes(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())


def code(call: Callable[..., Any], **arguments: Any) -> str:
    with pytest.raises(ClientError) as error:
        call(Bucket=BUCKET, **arguments)
    return str(error.value.response["Error"]["Code"])


def arrives(what: str, check: Callable[[], bool], deadline_s: float = ARRIVES_S) -> None:
    def holds() -> bool:
        try:
            return check()
        except ClientError:
            return False

    wait_for(holds, deadline_s, what)


def test_a_bucket_lives_at_two_sites_through_a_cut_and_killed_nodes(new_demo: Callable[..., Demo]) -> None:
    lyon = new_demo(nodes=3, drives=1, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    link(lyon, beijing)
    keys = user_of(lyon)
    here = client(lyon, keys)
    here.create_bucket(Bucket=BUCKET)
    here.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    here.put_object(Bucket=BUCKET, Key="old", Body=SMALL)
    here.put_object(Bucket=BUCKET, Key="old", Body=LARGE, Metadata={"run": "7"}, ServerSideEncryption="AES256")
    assert lyon.ctl().json("bucket", "replicate", BUCKET, "--to", "beijing", "--writes", "home") == {
        "bucket": BUCKET,
        "to": ["beijing"],
        "writes": "home",
        "detached": [],
    }

    # The user of one site signs at the other with the same key, and finds what was there before.
    there = client(beijing, keys)
    arrives("the old object is at both sites", lambda: body(there, "old") == LARGE)
    assert there.head_object(Bucket=BUCKET, Key="old")["Metadata"] == {"run": "7"}
    arrives("it is known to be there", lambda: status(here, "old") == "COMPLETED")
    assert status(there, "old") == "REPLICA"
    # Only the home takes writes, and says so.
    assert code(there.put_object, Key="new", Body=b"") == "ServiceUnavailable"
    assert code(there.delete_object, Key="old") == "ServiceUnavailable"

    # While the other site is down, this one goes on. Then nodes of both are killed in the middle of catching up.
    beijing.kill(0)
    for number in range(50):
        here.put_object(Bucket=BUCKET, Key=f"cut/{number}", Body=SMALL)
    here.put_object(Bucket=BUCKET, Key="cut/large", Body=LARGE)
    here.delete_object(Bucket=BUCKET, Key="old")
    assert status(here, "cut/0") == "PENDING"
    beijing.start_node(0)
    there = client(beijing, keys)
    arrives("something came", lambda: len(versions(there)) > 3)
    beijing.kill(0)
    lyon.kill(lyon.leader())
    beijing.start_node(0)
    survivor = client(lyon, keys, lyon.running()[0])
    there = client(beijing, keys)
    arrives("both sites have the same versions", lambda: versions(there) == versions(survivor))
    arrives("with their bytes", lambda: body(there, "cut/large") == LARGE)
    assert code(there.get_object, Key="old") == "NoSuchKey"

    # A bucket that its home no longer shares stays readable elsewhere, with the objects whose data had arrived.
    arrives("all data", lambda: beijing.ctl().json("bucket", "list")["buckets"][0]["missing"] == 0)
    ctl = lyon.ctl(lyon.running()[0])
    assert ctl.json("bucket", "replicate", BUCKET)["to"] == []
    wait_until_detached(beijing)
    assert body(survivor, "cut/large") == body(there, "cut/large") == LARGE


def wait_until_detached(demo: Demo) -> None:
    wait_for(lambda: demo.ctl().json("bucket", "copies")["copies"][0]["state"] == "ended", ARRIVES_S, "the copy is detached")


def status(s3: Any, key: str) -> str:
    return str(s3.head_object(Bucket=BUCKET, Key=key)["ReplicationStatus"])


@contextmanager
def far_apart(folder: Path, **more: Any) -> Iterator[tuple[Demo, Demo, Stage]]:
    """Two linked sites with a long line between them."""
    with closing(Stage(folder, **more)) as stage:
        lyon, beijing = stage.demos
        yield lyon, beijing, stage


@pytest.mark.full
def test_a_long_line_that_loses_datagrams_is_enough(folder: Path) -> None:
    with far_apart(folder) as (lyon, beijing, lines):
        keys = user_of(lyon)
        here, there = client(lyon, keys), client(beijing, keys)
        here.create_bucket(Bucket=BUCKET)
        lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
        here.put_object(Bucket=BUCKET, Key="large", Body=LARGE)
        arrives("the object is at both sites", lambda: status(here, "large") == "COMPLETED")
        with lines.cut():
            here.put_object(Bucket=BUCKET, Key="while cut", Body=LARGE)
            began = time.monotonic()
            assert body(there, "large") == LARGE
            assert time.monotonic() - began < 5, "a reader waits for no other site"
        arrives("what was written meanwhile is there", lambda: status(here, "while cut") == "COMPLETED")
        assert versions(there) == versions(here) and body(there, "while cut") == LARGE


@pytest.mark.full
def test_an_object_goes_on_where_its_sender_was_killed(folder: Path) -> None:
    size = 16 << 20
    with far_apart(folder, mbit=16) as (lyon, beijing, lines):
        here = client(lyon, user_of(lyon))
        here.create_bucket(Bucket=BUCKET)
        lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
        here.put_object(Bucket=BUCKET, Key="large", Body=os.urandom(size))
        wait_for(lambda: lines.count("carried_bytes") > size * 0.7, ARRIVES_S, "most of the object has passed")
        assert status(here, "large") == "PENDING"
        lyon.kill(0)
        lyon.start_node(0)
        arrives("the object is at both sites", lambda: status(here, "large") == "COMPLETED")
        assert lines.count("carried_bytes") < size * 1.3, "what had come did not come again"


@pytest.mark.full
def test_a_link_ends_and_can_be_made_again(new_demo: Callable[..., Demo]) -> None:
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    # Two people of one name.
    keys, other = user_of(lyon), user_of(beijing)
    link(lyon, beijing)
    arrives("both sites show both", lambda: len(names(lyon)) == 2 and names(lyon) == names(beijing))
    (younger,) = names(lyon) - {"anna"}
    beijing.ctl().run("user", "rename", younger, "anna.beijing")
    arrives("the new name is known", lambda: names(lyon) == {"anna", "anna.beijing"})
    assert not client(lyon, other).list_buckets()["Buckets"]

    here, there = client(lyon, keys), client(beijing, keys)
    here.create_bucket(Bucket=BUCKET)
    here.put_object(Bucket=BUCKET, Key="kept", Body=LARGE)
    share = ["bucket", "replicate", BUCKET, "--to", "beijing"]
    lyon.ctl().run(*share)
    arrives("the object is at both sites", lambda: status(here, "kept") == "COMPLETED")

    close = ["site", "close", "--yes"]
    with pytest.raises(AssertionError, match="are replicated between the two sites"):
        beijing.ctl().run(*close, "lyon")
    for demo in (lyon, beijing):
        demo.log.announce(LINK_ENDED)
    # What was written there comes home before the copy is detached.
    there.put_object(Bucket=BUCKET, Key="last", Body=LARGE)
    lyon.ctl().run("bucket", "replicate", BUCKET)
    assert body(here, "last") == LARGE
    wait_until_detached(beijing)
    beijing.ctl().run(*close, "lyon")
    assert code(there.get_object, Key="kept") == "InvalidAccessKeyId"
    assert not beijing.ctl().json("site", "list")["sites"]
    arrives("the line ends", lambda: not lyon.ctl().json("site", "list")["sites"][0]["connected"])
    lyon.ctl().run(*close, "beijing")
    assert "ReplicationStatus" not in here.head_object(Bucket=BUCKET, Key="kept")

    link(lyon, beijing)
    lyon.ctl().run(*share)
    arrives("the objects are at both sites again", lambda: versions(there) == versions(here))
    arrives("their data is too", lambda: body(there, "last") == body(there, "kept") == LARGE)
    # The other site is gone for good.
    beijing.stop()
    lyon.ctl().run(*close, "--force", "beijing")
    assert body(here, "last") == LARGE


def test_both_sites_write_while_the_line_between_them_is_cut(folder: Path) -> None:
    """Nobody's write is lost, and nobody's deletion reaches what its maker had not seen."""
    with far_apart(folder) as (lyon, beijing, lines):
        keys = user_of(lyon)
        sites = [client(lyon, keys), client(beijing, keys)]
        here, there = sites
        here.create_bucket(Bucket=BUCKET)
        lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
        for number in range(SHARED_KEYS):
            here.put_object(Bucket=BUCKET, Key=f"shared/{number}", Body=b"old")
        arrives("both have the objects", lambda: status(here, f"shared/{SHARED_KEYS - 1}") == "COMPLETED")
        assert code(there.put_object, Key="shared/0", Body=b"", IfNoneMatch="*") == "PreconditionFailed"
        with lines.cut():
            assert code(there.put_object, Key="shared/1", Body=b"", IfNoneMatch="*") == "ServiceUnavailable"
            for name, s3 in zip(("lyon", "beijing"), sites, strict=True):
                for number in range(SHARED_KEYS):
                    # Each site leaves some alone, deletes some, and writes some anew.
                    match (number // (3 if name == "lyon" else 1)) % 3:
                        case 0:
                            s3.put_object(Bucket=BUCKET, Key=f"shared/{number}", Body=name.encode())
                        case 1:
                            s3.delete_object(Bucket=BUCKET, Key=f"shared/{number}")
                s3.put_object(Bucket=BUCKET, Key=f"of {name}", Body=LARGE)
        arrives("both have the same", lambda: versions(here) == versions(there) and len(versions(here)) > 2)
        arrives("with all bytes", lambda: body(here, "of beijing") == body(there, "of lyon") == LARGE)
        for number in range(SHARED_KEYS):
            at_lyon, at_beijing = number // 3 % 3, number % 3
            written = {name for name, what in (("lyon", at_lyon), ("beijing", at_beijing)) if what == 0}
            if not written:
                written = set() if 1 in (at_lyon, at_beijing) else {"old"}
            found = here.list_object_versions(Bucket=BUCKET, Prefix=f"shared/{number}").get("Versions", [])
            of_key = [version for version in found if version["Key"] == f"shared/{number}"]
            read = {
                here.get_object(Bucket=BUCKET, Key=v["Key"], VersionId=v["VersionId"])["Body"].read().decode()
                for v in of_key
            }
            assert read == written, f"shared/{number}"
        # Both sites say which versions were replaced unseen, and by these ids they can be brought back.
        both = {f"shared/{number}" for number in range(SHARED_KEYS) if number // 3 % 3 == number % 3 == 0}
        for demo in (lyon, beijing):
            found = demo.ctl().json("conflicts", BUCKET)["conflicts"]
            assert {conflict["key"] for conflict in found} == both and len(found) == len(both)
        lost = found[0]
        source = {"Bucket": BUCKET, "Key": lost["key"], "VersionId": lost["version"]}
        here.copy_object(Bucket=BUCKET, Key=lost["key"], CopySource=source)
        assert body(here, lost["key"]).decode() == lost["site"]


@pytest.mark.full
def test_buckets_get_another_home(new_demo: Callable[..., Demo]) -> None:
    """By a move in order, by a takeover while the home is down, and for good."""
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    link(lyon, beijing)
    keys = user_of(lyon)
    here, there = client(lyon, keys), client(beijing, keys)
    for bucket in (BUCKET, "moved"):
        here.create_bucket(Bucket=bucket)
        here.put_object(Bucket=bucket, Key="old", Body=LARGE)
        lyon.ctl().run("bucket", "replicate", bucket, "--to", "beijing", "--writes", "home")
    arrives("the bucket is there", lambda: there.head_bucket(Bucket="moved") is not None)

    lyon.ctl().run("bucket", "home", "moved", "--to", "beijing")
    versioning = {"Status": "Enabled"}
    arrives("the move", lambda: there.put_object(Bucket="moved", Key="new", Body=SMALL) is not None)
    there.put_bucket_versioning(Bucket="moved", VersioningConfiguration=versioning)
    with pytest.raises(ClientError, match="beijing"):
        here.put_object(Bucket="moved", Key="new", Body=SMALL)

    with pytest.raises(AssertionError, match="is still connected"):
        beijing.ctl().run("site", "takeover", "--yes", "lyon")
    arrives("the bytes are there", lambda: status(here, "old") == "COMPLETED")
    lyon.kill(0)
    assert code(there.put_object, Key="new", Body=SMALL) == "ServiceUnavailable"
    # It takes half a minute until the connection counts as lost.
    assert beijing.ctl().json("site", "takeover", "--yes", "--force", "lyon")["buckets"] == 1
    there.put_object(Bucket=BUCKET, Key="new", Body=SMALL)
    there.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration=versioning)
    lyon.start_node(0)
    here = client(lyon, keys)
    arrives("the old home follows", lambda: versions(here) == versions(there) and body(here, "new") == SMALL)
    assert here.get_bucket_versioning(Bucket=BUCKET)["Status"] == "Enabled"
    assert code(here.put_object, Key="new", Body=SMALL) == "ServiceUnavailable"

    # The site burns. Its users go on at the other, and are managed there.
    lyon.kill_all()
    beijing.ctl().run("site", "lost", "--yes", "--force", "lyon")
    assert not beijing.ctl().json("site", "list")["sites"]
    for bucket in (BUCKET, "moved"):
        assert there.get_object(Bucket=bucket, Key="old")["Body"].read() == LARGE
    new = beijing.ctl().json("key", "create", "anna")
    assert body(client(beijing, Keys(new["access_key"], new["secret_key"])), "new") == SMALL


@pytest.mark.full
def test_a_demo_has_several_sites(folder: Path) -> None:
    ports = PortBlock()
    command = [str(binary("mucura")), "demo", "--sites", "2", "--nodes", "1", "--wan", "50ms", "--json"]
    command += ["--dir", str(folder), "--s3-port", str(ports.first)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as demo:
        try:
            assert demo.stdout is not None
            one, other = json.loads(demo.stdout.readline())["sites"]
            keys = Keys(one["access_key"], one["secret_key"])
            ctl = Ctl(binary("mucuractl"), one["admin"][0], keys)
            arrives("the sites are connected", lambda: ctl.json("site", "list")["sites"][0]["round_trip_ms"] >= 50)
            here, there = (boto3_client(Site(tuple(of["endpoints"]), keys, one["region"])) for of in (one, other))
            here.create_bucket(Bucket=BUCKET)
            ctl.run("bucket", "replicate", BUCKET, "--to", "site2")
            arrives("the bucket is there", lambda: there.put_object(Bucket=BUCKET, Key="a", Body=SMALL) is not None)
            arrives("the object is here", lambda: body(here, "a") == SMALL)
        finally:
            demo.terminate()


@pytest.mark.full
def test_mistakes_at_one_site_are_held_at_the_other_and_undone(new_demo: Callable[..., Demo]) -> None:
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    link(lyon, beijing)
    keys = user_of(lyon)
    here, there = client(lyon, keys), client(beijing, keys)
    here.create_bucket(Bucket=BUCKET)
    names = [f"run/{number}" for number in range(40)]
    for name in names:
        here.put_object(Bucket=BUCKET, Key=name, Body=name.encode())
    here.put_object(Bucket=BUCKET, Key="large", Body=LARGE)
    beijing.ctl().run("config", "set", "replication.young_content_s", "0")
    lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing", "--deletions-max", "10")
    arrives("the objects are there", lambda: status(here, "large") == "COMPLETED")

    beijing.log.announce(CHANGES_HELD)
    for name in [*names, "large"]:
        here.delete_object(Bucket=BUCKET, Key=name)

    def held() -> bool:
        (shared,) = beijing.ctl().json("bucket", "list")["buckets"]
        return shared["held"] is not None

    wait_for(held, ARRIVES_S, "the other site takes no more deletions")
    assert len(there.list_objects_v2(Bucket=BUCKET)["Contents"]) >= 31
    behind = lyon.ctl().json("site", "list")["sites"][0]["behind"]
    assert behind["changes"] > 0
    # It was meant, so the operator lets it pass. Then somebody wants the objects back.
    beijing.ctl().run("bucket", "release", BUCKET)
    arrives("the deletions", lambda: "Contents" not in there.list_objects_v2(Bucket=BUCKET))
    beijing.log.end(CHANGES_HELD)
    here.put_object(Bucket=BUCKET, Key=names[0], Body=b"new")
    assert lyon.ctl().json("undelete", BUCKET, "--within", "1h")["restored"] == 40
    for s3 in (here, there):
        arrives("all objects are back", lambda s3=s3: body(s3, "large") == LARGE)
        arrives("and the new one stays", lambda s3=s3: body(s3, names[0]) == b"new")
        arrives("also the last ones", lambda s3=s3: body(s3, names[7]) == names[7].encode())
    # In a bucket with versions, what a delete marker hides comes back as it was.
    here.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    here.delete_object(Bucket=BUCKET, Key="large")
    assert code(here.get_object, Key="large") == "NoSuchKey"
    assert lyon.ctl().json("undelete", BUCKET, "--prefix", "la")["restored"] == 1
    assert body(here, "large") == LARGE


@pytest.mark.full
def test_s3_clients_share_buckets(new_demo: Callable[..., Demo]) -> None:
    """Whoever may set the replication of a bucket needs no operator."""
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    link(lyon, beijing)
    keys = user_of(lyon)
    here, there = client(lyon, keys), client(beijing, keys)
    here.create_bucket(Bucket=BUCKET)
    here.put_object(Bucket=BUCKET, Key="a", Body=SMALL)

    def to(site: str, **more: Any) -> dict[str, Any]:
        rule = {"ID": "all", "Priority": 1, "Status": "Enabled", "Filter": {"Prefix": ""}, **more}
        rule["Destination"] = {"Bucket": f"arn:aws:s3:::{site}"}
        return {"Role": "arn:aws:iam::000000000000:role/any", "Rules": [rule]}

    assert code(here.get_bucket_replication) == "ReplicationConfigurationNotFoundError"
    assert code(here.put_bucket_replication, ReplicationConfiguration=to("nowhere")) == "InvalidRequest"
    part = to("beijing", Filter={"Prefix": "logs/"})
    assert code(here.put_bucket_replication, ReplicationConfiguration=part) == "NotImplemented"
    here.put_bucket_replication(Bucket=BUCKET, ReplicationConfiguration=to("beijing"))
    arrives("the object is there", lambda: body(there, "a") == SMALL)
    (rule,) = here.get_bucket_replication(Bucket=BUCKET)["ReplicationConfiguration"]["Rules"]
    assert rule["Destination"]["Bucket"] == "arn:aws:s3:::beijing" and rule["Status"] == "Enabled"
    lag = "x-mucura-peer-lag"
    arrives("the sites are in step", lambda: lag in raw_get(there, "missing")["HTTPHeaders"])
    missing = raw_get(there, "missing")
    assert missing["HTTPStatusCode"] == 404 and int(missing["HTTPHeaders"][lag]) < 60
    here.delete_bucket_replication(Bucket=BUCKET)
    wait_until_detached(beijing)
    assert body(here, "a") == body(there, "a") == SMALL


def raw_get(s3: Any, key: str) -> dict[str, Any]:
    with pytest.raises(ClientError) as error:
        s3.get_object(Bucket=BUCKET, Key=key)
    return dict(error.value.response["ResponseMetadata"])
