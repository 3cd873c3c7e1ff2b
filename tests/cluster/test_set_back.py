"""A site whose disks are set back to an old state, as by an operator who has no back-up but a copy of them."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from cluster.test_sites import (
    ARRIVES_S,
    BUCKET,
    LARGE,
    SMALL,
    arrives,
    body,
    client,
    code,
    far_apart,
    link,
    status,
    user_of,
    versions,
)
from harness.demo import Demo
from harness.provoked import SET_BACK
from harness.site import Keys
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def copy_disks(demo: Demo) -> Path:
    """Copies the disks of a site with one node, which is stopped for that."""
    demo.kill(0)
    copy = demo.root.with_name(f"{demo.root.name}-copy")
    shutil.copytree(demo.path(0), copy)
    demo.start_node(0)
    return copy


def set_back(demo: Demo, copy: Path) -> None:
    demo.kill(0)
    shutil.rmtree(demo.path(0))
    copy.rename(demo.path(0))
    demo.log.announce(SET_BACK)
    demo.start_node(0)


def test_a_site_that_was_set_back_gets_back_what_others_know(new_demo: Callable[..., Demo]) -> None:
    lyon = new_demo(nodes=1, drives=2, options=["--name", "lyon"])
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    link(lyon, beijing)
    keys = user_of(lyon)
    here, there = client(lyon, keys), client(beijing, keys)
    here.create_bucket(Bucket=BUCKET)
    for name in ("kept", "deleted"):
        here.put_object(Bucket=BUCKET, Key=name, Body=LARGE)
    lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
    arrives("the objects are there", lambda: status(here, "deleted") == "COMPLETED")

    yesterday = copy_disks(lyon)
    here = client(lyon, keys)
    here.put_object(Bucket=BUCKET, Key="today", Body=LARGE)
    here.delete_object(Bucket=BUCKET, Key="deleted")
    bob = lyon.ctl().create_user("bob")
    arrives("all is there", lambda: status(here, "today") == "COMPLETED" and code(there.get_object, Key="deleted") != "")
    arrives("the deletion, too", lambda: versions(there) == versions(here))

    set_back(lyon, yesterday)
    here = client(lyon, keys)
    here.put_object(Bucket=BUCKET, Key="after", Body=SMALL)
    arrives("today's object is back", lambda: body(here, "today") == LARGE)
    wait_for(lambda: lyon.ctl().json("site", "rejoin") == {"sites": [], "buckets": []}, ARRIVES_S, "all is back")
    arrives("both sites have the same", lambda: versions(here) == versions(there) and body(there, "after") == SMALL)
    assert {version[0] for version in versions(here)} == {"kept", "today", "after"}
    of_bob = client(lyon, Keys(bob["access_key"], bob["secret_key"]))
    assert of_bob.list_buckets()["Buckets"] == []
    # Both say so when they are asked.
    arrives("they are in step", lambda: behind(lyon)["seconds"] == 0)
    (audited,) = audit(lyon)
    assert audited["versions"] == 3 and not audited["differences"]
    (line_to,) = lyon.ctl().json("site", "check", "beijing")["lines"]
    assert line_to["failure"] is None and line_to["mtu"] >= 1200


def behind(demo: Demo) -> dict[str, Any]:
    return dict(demo.ctl().json("site", "list")["sites"][0]["behind"])


def audit(demo: Demo) -> list[dict[str, Any]]:
    """Compares what the sites have, as soon as they are in step."""

    def answer() -> list[dict[str, Any]] | None:
        try:
            return list(demo.ctl().json("site", "audit"))
        except AssertionError:
            return None

    return wait_for(answer, ARRIVES_S, "the sites are in step")


def test_an_object_that_had_not_been_sent_whole_makes_room_for_the_one_before(folder: Path) -> None:
    # The line carries what sites tell each other at once, and such an object in half a minute.
    with far_apart(folder, mbit=8) as (lyon, beijing, _):
        keys = user_of(lyon)
        here, there = client(lyon, keys), client(beijing, keys)
        here.create_bucket(Bucket=BUCKET)
        here.put_object(Bucket=BUCKET, Key="replaced", Body=SMALL)
        lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
        arrives("the object is there", lambda: status(here, "replaced") == "COMPLETED")
        yesterday = copy_disks(lyon)
        here = client(lyon, keys)
        for name in ("replaced", "new"):
            here.put_object(Bucket=BUCKET, Key=name, Body=os.urandom(32 << 20))
        arrives("the other site has heard of both", lambda: versions(there) == versions(here))
        set_back(lyon, yesterday)
        here = client(lyon, keys)
        for s3 in (here, there):
            arrives("the old object is back", lambda s3=s3: body(s3, "replaced") == SMALL)
            arrives("the new one is gone", lambda s3=s3: code(s3.get_object, Key="new") == "NoSuchKey")
        here.put_object(Bucket=BUCKET, Key="after", Body=SMALL)
        arrives("nothing is waited for", lambda: status(here, "after") == "COMPLETED" and behind(lyon)["bytes"] == 0)
