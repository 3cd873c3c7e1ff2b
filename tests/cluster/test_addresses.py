"""Machines get other addresses, one of them or all at once, and the site goes on."""

import re
from collections.abc import Callable

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def move(demo: Demo, node: int, port: int) -> str:
    """Gives a node that is off another address for the other nodes."""
    file, address = demo.path(node) / "mucura.toml", f"127.0.0.{node + 2}:{port}"
    text, found = re.subn(r'(\[mesh\]\nlisten = )"[^"]*"', rf'\1"{address}"', file.read_text())
    assert found == 1, text
    file.write_text(text)
    return address


def known(demo: Demo) -> list[str]:
    """The addresses of the nodes, as the site knows them."""
    return [node["mesh"] for node in demo.status()["nodes"]]


def test_a_node_moves_alone_and_then_all_do(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo()
    client = boto3_client(demo.site())
    client.create_bucket(Bucket="data")
    demo.kill(2)
    alone = move(demo, 2, demo.spare_port(0))
    demo.start_node(2)
    wait_for(lambda: known(demo)[2] == alone, 30, "the site knows the new address")
    client.put_object(Bucket="data", Key="key", Body=b"body")

    for node in range(demo.nodes):
        demo.kill(node)
    all_new = [move(demo, node, demo.spare_port(node + 1)) for node in range(demo.nodes)]
    for node in range(demo.nodes):
        # Any node may become the leader, and the leader must know where all the others are.
        others = [f'"node{other + 1} {new}"' for other, new in enumerate(all_new) if other != node]
        file = demo.path(node) / "mucura.toml"
        file.write_text(file.read_text().replace("[mesh]\n", f"[mesh]\nmoved = [{', '.join(others)}]\n"))
        demo.launch_node(node)
    wait_for(lambda: all(demo.ready(node) for node in range(demo.nodes)), 60, "all nodes found each other")
    wait_for(lambda: known(demo) == all_new, 30, "the site knows all new addresses")
    assert client.get_object(Bucket="data", Key="key")["Body"].read() == b"body"
