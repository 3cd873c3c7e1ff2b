"""A site with more nodes than votes: all of them serve, and one that follows without a vote takes over that of a dead one."""

from collections.abc import Callable

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.waiting import wait_for

pytestmark = pytest.mark.full

NODES, VOTERS = 7, 5


def test_nodes_without_a_vote_serve_and_replace_voters(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=NODES, drives=1)

    def voters() -> set[int]:
        return {node["id"] for node in demo.status()["nodes"] if node["log"] and node["log"]["voter"]}

    wait_for(lambda: len(voters()) == VOTERS, 60, "as many nodes vote as may")
    clients = [boto3_client(demo.site(), node) for node in range(NODES)]
    clients[0].create_bucket(Bucket="data")
    for number, writer in enumerate(clients):
        body = bytes([number]) * 100_000
        writer.put_object(Bucket="data", Key=f"k{number}", Body=body)
        for reader in clients:
            assert reader.get_object(Bucket="data", Key=f"k{number}")["Body"].read() == body

    before = voters()
    (dead,) = sorted(before - {demo.leader() + 1})[:1]
    demo.kill(dead - 1)
    demo.ctl().json("node", "remove", str(dead))
    wait_for(lambda: len(voters()) == VOTERS and dead not in voters(), 60, "another node votes")
    assert voters() > before - {dead}
    demo.wait_until_whole()
    for reader in (client for node, client in enumerate(clients, 1) if node != dead):
        assert len(reader.list_objects_v2(Bucket="data")["Contents"]) == NODES
