"""A machine dies for good and is removed, a new one joins, and the site bears the loss of one more."""

from collections.abc import Callable

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.newcomer import Newcomer
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def test_a_site_bears_one_more_loss_after_a_dead_machine_is_replaced(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=4, drives=1)
    client = boto3_client(demo.site())
    client.create_bucket(Bucket="data")
    bodies = {f"k{number}": bytes([number]) * 100_000 for number in range(12)}
    for key, body in bodies.items():
        client.put_object(Bucket="data", Key=key, Body=body)

    demo.kill(3)
    wait_for(lambda: client.head_bucket(Bucket="data"), 30, "the others have a leader")
    removed = demo.ctl(0).json("node", "remove", "4")
    assert removed == {"node": 4, "lost_chunks": 0}
    newcomer = Newcomer(demo)
    newcomer.join()
    newcomer.start()
    try:
        wait_for(lambda: demo.status()["placement"]["drives"] == 4, 60, "new data goes to the new drive too")
        demo.wait_until_whole()
        wait_for(lambda: sum(node["log"]["voter"] for node in demo.status()["nodes"]) == 3, 30, "three of four nodes vote")
        assert [node["id"] for node in demo.status()["nodes"]] == [1, 2, 3, 5]

        demo.kill(2)
        put = {"Bucket": "data", "Key": "after", "Body": b"x" * 100_000}
        wait_for(lambda: client.put_object(**put), 30, "an object can be written")
        for key, body in bodies.items():
            assert client.get_object(Bucket="data", Key=key)["Body"].read() == body
    finally:
        newcomer.kill()
