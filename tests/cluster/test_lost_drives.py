"""A machine stays away, and the site makes its data safe again without an operator."""

from collections.abc import Callable

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.provoked import GIVEN_UP
from harness.waiting import wait_for

pytestmark = pytest.mark.full

SAFE_S = 90


def test_data_of_a_node_that_stays_away_is_rebuilt_and_the_node_used_again(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=5, drives=1)
    demo.ctl().json("config", "set", "storage.lost_after_s", "10")
    client = boto3_client(demo.site())
    client.create_bucket(Bucket="data")
    bodies = {f"k{number}": bytes([number]) * 100_000 for number in range(12)}
    for key, body in bodies.items():
        client.put_object(Bucket="data", Key=key, Body=body)

    def drive(node: int) -> dict[str, object]:
        return next(drive for drive in demo.ctl(0).json("drive", "list")["drives"] if drive["node"] == node)

    until = demo.ctl(0).json("node", "maintenance", "5", "--for", "1h")["until_ms"]
    assert until > 0
    demo.log.announce(GIVEN_UP)
    demo.kill(4)
    wait_for(lambda: demo.ctl(0).json("node", "maintenance", "5", "--end"), 30, "the maintenance ends")
    wait_for(lambda: drive(5)["draining"], SAFE_S, "the drive is given up")
    demo.wait_until_whole(SAFE_S)
    for key, body in bodies.items():
        assert client.get_object(Bucket="data", Key=key)["Body"].read() == body
    demo.start_node(4)
    wait_for(lambda: not drive(5)["draining"], SAFE_S, "the drive is used again")
    demo.log.end(GIVEN_UP)
    demo.wait_until_whole(SAFE_S)
