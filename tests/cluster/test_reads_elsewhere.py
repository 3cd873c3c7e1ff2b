"""Checks that a write that one node has acknowledged can be read from every other node at once."""

import itertools
import random
from collections.abc import Callable

import pytest

from harness.demo import STEADY_LEADER, Demo
from harness.raw import RawS3, object_path
from harness.workload import Workload


def test_any_node_answers_with_what_another_acknowledged(new_demo: Callable[..., Demo], seed: int) -> None:
    demo = new_demo(environment=STEADY_LEADER)
    clients = [RawS3.of(demo.site(), node) for node in range(demo.nodes)]
    clients[0].request("PUT", object_path("elsewhere"))
    chance = random.Random(seed)
    for round_number, (writer, reader) in enumerate(itertools.product(range(demo.nodes), repeat=2)):
        for size in (100, 20_000, 1_500_000):
            key, body = f"k{size}", chance.randbytes(size + round_number)
            assert clients[writer].put("elsewhere", key, body).status == 200
            assert clients[reader].get("elsewhere", key).body == body
            listed = clients[reader].request("GET", object_path("elsewhere"), [("prefix", key)])
            assert f"<Size>{len(body)}</Size>".encode() in listed.body
            assert clients[writer].delete("elsewhere", key).status == 204
            assert clients[reader].get("elsewhere", key).code == "NoSuchKey"
        name = f"made-{writer}-{reader}"
        assert clients[writer].request("PUT", object_path(name)).status == 200
        assert clients[reader].request("HEAD", object_path(name)).status == 200


@pytest.mark.parametrize(("nodes", "drives"), [(3, 2), (1, 1), (1, 3), (2, 1)])
@pytest.mark.full
def test_a_load_without_faults_sees_no_error_and_no_wrong_answer(new_demo: Callable[..., Demo], seed: int, nodes: int, drives: int) -> None:
    with Workload(new_demo(nodes, drives, STEADY_LEADER).site(), seed, rate=5) as load:
        load.writes_progress(50 * nodes, deadline_s=120)
        load.verify()
        load.assert_no_failure()
