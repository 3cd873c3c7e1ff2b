"""Tests what operators see of background work, and that a pause holds for the whole site."""

import os
from collections.abc import Callable
from typing import Any

import pytest

from cluster.test_drive_failures import drives_of, wait_for_all_shards
from harness import layout
from harness.clients import boto3_client
from harness.ctl import CtlFailed
from harness.demo import STEADY_LEADER, Demo
from harness.faults import flip_bytes
from harness.provoked import SHARDS_DAMAGED
from harness.shard_files import read_shard
from harness.waiting import wait_for

pytestmark = pytest.mark.full

# Objects expire a few seconds after they were written.
SHORT_DAY = {"MUCURA_LIFECYCLE_DAY_S": "1"}


def _works(demo: Demo, name: str) -> dict[int, dict[str, Any]]:
    """The background work `name` of each node, by the node's number."""
    works = demo.ctl(demo.running()[0]).json("work")["works"]
    return {work["node"]: work for work in works if work["name"] == name}


def _states(demo: Demo, name: str) -> set[str]:
    return {work["state"] for work in _works(demo, name).values()}


def test_a_paused_work_stays_paused_under_another_leader_until_it_is_resumed(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(environment=SHORT_DAY)
    demo.ctl().run("work", "pause", "lifecycle")
    wait_for(lambda: _states(demo, "lifecycle") == {"paused", "elsewhere"}, 30, "the leader pauses the work")
    s3 = boto3_client(demo.site(), demo.leader())
    s3.create_bucket(Bucket="rules")
    s3.put_object(Bucket="rules", Key="goes")
    rule = {"ID": "r", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket="rules", LifecycleConfiguration={"Rules": [rule]})
    with pytest.raises(CtlFailed, match="resume it first"):
        demo.ctl().run("work", "run", "lifecycle")

    leader = demo.leader()
    demo.kill(leader)
    wait_for(lambda: "paused" in _states(demo, "lifecycle"), 30, "the next leader keeps the pause")
    demo.start_node(leader)
    s3 = boto3_client(demo.site(), demo.leader())
    assert s3.list_objects_v2(Bucket="rules")["KeyCount"] == 1, "nothing expired meanwhile"

    demo.ctl().run("work", "resume", "lifecycle")
    wait_for(lambda: s3.list_objects_v2(Bucket="rules")["KeyCount"] == 0, 60, "the object expires")
    expired = [action for work in _works(demo, "lifecycle").values() for action in work["actions"]]
    assert {"action": "expire_object", "count": 1} in expired


def test_operators_see_every_work_and_can_begin_one(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(environment=STEADY_LEADER)
    s3 = boto3_client(demo.site(), 0)
    s3.create_bucket(Bucket="data")
    bodies = {str(node): os.urandom(1 << 20) for node in range(3)}
    for key, body in bodies.items():
        s3.put_object(Bucket="data", Key=key, Body=body)
    wait_for_all_shards(drives_of(demo), bodies)
    # Each node gets a corrupt shard of another object. No client reads them, so only a scrub that verifies shards finds them.
    demo.log.announce(SHARDS_DAMAGED)
    for drive in drives_of(demo):
        for path in layout.shards(drive):
            if drive.parent == demo.path(int(read_shard(drive, path.read_bytes()).key)):
                flip_bytes(path, 1, 1, start=0.4, end=0.6)
    assert set(_works(demo, "scrub")) == {1, 2, 3}

    def completed() -> bool:
        works = _works(demo, "scrub").values()
        # The next regular pass may begin at once, and then counts the verified shards from 0.
        return all(work["completed_ms"] and work["progress"]["total"] > 0 for work in works)

    begun = demo.ctl().json("work", "run", "scrub")
    assert begun["nodes"] == [1, 2, 3]
    wait_for(completed, 60, "every node has verified its shards")
    logs = [demo.path(node) / "log" / "node.log" for node in range(3)]
    wait_for(lambda: all("scrub found a corrupt shard" in log.read_text() for log in logs), 60, "every scrub finds its shard")
    wait_for_all_shards(drives_of(demo), bodies)
    demo.log.end(SHARDS_DAMAGED)

    table = demo.ctl().run("work", "--all")
    for name in ["scrub", "repair", "session", "placement", "garbage", "lifecycle", "webhooks"]:
        assert f"\n{name} " in table, table
    with pytest.raises(CtlFailed, match="cannot be paused"):
        demo.ctl().run("work", "pause", "session")
    with pytest.raises(CtlFailed, match="no background job"):
        demo.ctl().run("work", "pause", "scrubbing")
