"""Nodes are killed and restarted under load, without root. The drills of the full tier add time limits."""

from collections.abc import Callable

from harness.demo import Demo
from harness.raw import RawS3
from harness.workload import Workload


def test_no_acknowledged_write_is_lost_when_the_leader_is_killed(
    new_demo: Callable[..., Demo], seed: int
) -> None:
    demo = new_demo()
    with Workload(demo.site(), seed) as load:
        load.writes_progress(20)
        leader = demo.leader()
        # The leader dies with requests under way.
        demo.kill(leader)
        load.avoid(leader)
        assert demo.leader() != leader
        load.writes_progress(20)
        demo.start_node(leader)
        load.avoid()
        load.writes_progress(20)
        load.stop()
        demo.wait_until_whole()


def test_a_node_without_a_majority_answers_503_and_serves_again_with_one(
    new_demo: Callable[..., Demo],
) -> None:
    demo = new_demo()
    survivor = demo.leader()
    others = [node for node in range(demo.nodes) if node != survivor]
    client = RawS3.of(demo.site(), survivor, timeout_s=60)
    assert client.request("PUT", "/data").status == 200
    # The object is so small that it is stored in the metadata, of which the survivor has a whole copy.
    assert client.put("data", "key", b"acknowledged").status == 200
    for node in others:
        demo.kill(node)
    assert client.get("data", "key").status == 503
    demo.start_node(others[0])
    demo.wait_for_leader()
    assert client.get("data", "key").body == b"acknowledged"


def test_a_rolling_restart_loses_no_write(new_demo: Callable[..., Demo], seed: int) -> None:
    demo = new_demo(environment={"MUCURA_NODE_NOTICE_S": "0"})
    with Workload(demo.site(), seed) as load:
        for node in range(demo.nodes):
            load.avoid(node)
            demo.terminate(node)
            load.writes_progress(10)
            demo.start_node(node)
            demo.wait_until_whole()
