"""Kills and stops nodes under load: errors stop soon, no acknowledged write is lost or wrong, and the nodes come back whole."""

from collections.abc import Callable

import pytest

from harness.demo import Demo
from harness.drills import Drill, errors_lasted_s, requests_of
from harness.workload import Workload

ERRORS_STOP_S = {"kill-leader": 10, "kill": 10, "stop-leader": 3}


@pytest.mark.alone
def test_errors_stop_soon_when_a_node_is_killed_or_stopped(drill: Drill) -> None:
    report = drill(*ERRORS_STOP_S, hold_s=15, rate=15)
    for fault in report["faults"]:
        assert errors_lasted_s(report, fault) <= ERRORS_STOP_S[fault["name"]], fault


def test_without_a_majority_nothing_is_answered_wrongly(drill: Drill) -> None:
    hold_s = 15
    report = drill("kill-majority", "kill-site", hold_s=hold_s, rate=3)
    end_s = report["faults"][0]["ended_s"]
    meanwhile = [request for request in requests_of(report) if end_s - hold_s < request["began_s"] and request["ended_s"] < end_s]
    assert {request["status"] for request in meanwhile} == {None, 503}


@pytest.mark.full
def test_a_demo_keeps_its_data_when_it_is_killed_and_ends_with_all_its_nodes(new_demo: Callable[..., Demo], seed: int) -> None:
    demo = new_demo()
    keys = demo.keys
    with Workload(demo.site(), seed) as load:
        load.writes_progress(50)
        demo.kill_all()
        demo.start()
        load.writes_progress(50)
        load.stop()
        demo.stop()
        assert demo.running() == []
        demo.start()
        assert demo.keys == keys
