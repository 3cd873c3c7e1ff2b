"""Runs every command that the pages for operators of several sites show, as those pages say."""

from collections.abc import Callable
from typing import Any

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.pages import Pages
from harness.provoked import LINK_ENDED
from harness.site import Keys, Site
from harness.waiting import wait_for

pytestmark = pytest.mark.full

BUCKET = "runs"
ARRIVES_S = 90.0
# These ask for a typed sentence, which a person copies from the screen.
ASK = ("accept", "takeover", "switchover", "failback", "lost", "close", "detach", "remove")


def test_every_command_of_the_pages_works_as_they_say(new_demo: Callable[..., Demo]) -> None:
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    pages = Pages("link-sites", "../runbooks/site-unreachable")

    def run(demo: Demo, command: str, **values: str) -> Any:
        return pages.run(demo, command, *(["--yes"] if command.split()[1] in ASK or "--replaced" in command else []), **values)

    def link(inviting: Demo, accepting: Demo) -> None:
        invitation = run(inviting, "site invite")["invitation"]
        assert run(accepting, "site accept INVITATION", INVITATION=invitation)["linked"]

    def at(demo: Demo) -> Any:
        described = demo.site()
        return boto3_client(Site(described.endpoints, keys, described.region, described.ca_certificate))

    link(beijing, lyon)
    user = lyon.ctl().create_user("anna")
    keys = Keys(user["access_key"], user["secret_key"])
    here, there = at(lyon), at(beijing)

    def has(s3: Any, key: str) -> Callable[[], bool]:
        def check() -> bool:
            return key in [found["Key"] for found in s3.list_objects_v2(Bucket=BUCKET).get("Contents", [])]

        return lambda: BUCKET in names(s3) and check()

    def names(s3: Any) -> list[str]:
        try:
            return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
        except s3.exceptions.ClientError:
            return []

    # link-sites.md
    wait_for(lambda: run(lyon, "site check beijing")["lines"][0]["failure"] is None, ARRIVES_S, "the line works")
    here.create_bucket(Bucket=BUCKET)
    here.put_object(Bucket=BUCKET, Key="first", Body=b"1")
    run(beijing, "config set replication.approve_incoming on")
    run(lyon, "bucket replicate runs --to beijing")
    wait_for(lambda: run(beijing, "bucket copies")["copies"][0]["state"] == "waiting", ARRIVES_S, "the bucket waits")
    run(beijing, "bucket detach runs")
    run(beijing, "bucket approve runs")
    wait_for(has(there, "first"), ARRIVES_S, "the object is there")
    wait_for(lambda: run(lyon, "where runs/first")["is_safe"], ARRIVES_S, "the object is safe")
    assert run(beijing, "where runs/first")["states"] == {"Safe at beijing and lyon": {"files": 1, "bytes": 1}}
    run(lyon, "bucket replicate runs --deletions-max 500")
    assert run(lyon, "site list")["sites"][0]["name"] == "beijing"
    assert run(lyon, "bucket list")["buckets"][0]["bucket"] == BUCKET

    # site-unreachable.md: after a partition
    for demo in (lyon, beijing):
        demo.log.announce(LINK_ENDED)
    assert run(lyon, "site resyncs") ["returns"] == []
    assert run(lyon, "conflicts runs") == {"conflicts": [], "place": None}
    here.delete_object(Bucket=BUCKET, Key="first")
    run(beijing, "bucket release runs")
    assert run(lyon, "undelete runs --within 2h")["restored"] == 1
    wait_for(has(there, "first"), ARRIVES_S, "the object is back")
    assert run(lyon, "undelete runs --within 2h --replaced")["restored"] == 0
    # It says so if the sites have changes on their way, and is run again then.
    wait_for(lambda: audited(run, lyon), ARRIVES_S, "both have the same")

    assert run(lyon, "site switchover --to beijing")["buckets"] == [BUCKET]
    assert run(beijing, "site failback")["buckets"] == [BUCKET]

    # site-unreachable.md: takeover and loss
    lyon.kill(0)
    wait_for(lambda: taken_over(run, beijing), ARRIVES_S, "the line counts as lost")
    run(beijing, "site lost lyon")
    assert run(beijing, "site losses")["sites"][0]["site"] == "lyon"
    there.put_object(Bucket=BUCKET, Key="meanwhile", Body=b"2")
    lyon.start_node(0)
    here = at(lyon)
    here.put_object(Bucket=BUCKET, Key="alone", Body=b"3")
    # It was not lost after all.
    link(beijing, lyon)
    beijing.ctl().run("bucket", "replicate", BUCKET, "--to", "lyon")
    for s3 in (here, there):
        for key in ("meanwhile", "alone", "first"):
            wait_for(has(s3, key), ARRIVES_S, f"{key} is at both sites")
    assert run(lyon, "site rejoin") == {"sites": [], "buckets": []}
    assert run(lyon, "site rejoin --alone") == {"sites": [], "buckets": []}

    # The bucket goes back to its old home, and then the link ends.
    beijing.ctl().run("bucket", "home", BUCKET, "--to", "lyon")
    wait_for(lambda: lyon.ctl().json("bucket", "list")["buckets"][0]["home"] == "lyon", ARRIVES_S, "the move")
    run(lyon, "bucket home runs --to beijing")
    wait_for(lambda: beijing.ctl().json("bucket", "list")["buckets"][0]["home"] == "beijing", ARRIVES_S, "and back")
    run(beijing, "bucket replicate runs")
    wait_for(lambda: run(lyon, "bucket remove runs")["removed"], ARRIVES_S, "the copy is detached, and removed")
    assert not names(here)
    run(lyon, "site close beijing")
    beijing.ctl().run("site", "close", "lyon", "--yes")
    pages.check()


def connected(demo: Demo) -> bool:
    return bool(demo.ctl().json("site", "list")["sites"][0]["connected"])


def taken_over(run: Callable[..., Any], demo: Demo) -> bool:
    """Whether the other site counts as lost. Until then the takeover is refused."""
    return not connected(demo) and run(demo, "site takeover lyon")["buckets"] >= 0


def audited(run: Callable[..., Any], demo: Demo) -> bool:
    try:
        return all(not found["differences"] and not found["failure"] for found in run(demo, "site audit"))
    except AssertionError:
        return False
