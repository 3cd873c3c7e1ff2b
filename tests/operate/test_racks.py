"""Shards and votes are spread over racks, by the commands of the page on planning, so that a whole rack may fail."""

import re
import subprocess
from pathlib import Path

import pytest

from harness.ctl import CtlFailed
from harness.demo import REPOSITORY, binary
from harness.fleet import Fleet
from harness.pages import Pages
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def voters(fleet: Fleet) -> list[int]:
    return [node["id"] for node in fleet.status()["nodes"] if node["log"] and node["log"]["voter"]]


def test_any_rack_may_fail_once_the_site_knows_them(folder: Path) -> None:
    page = Pages("plan-and-size")
    with Fleet(folder, 6, 1) as fleet:
        fleet.found(6)
        assert page.run(fleet, "plan erasure-code 4+2")["objections"] == []
        assert fleet.ctl().verdict("plan", "profile", "8+3")["objections"]
        with pytest.raises(CtlFailed, match="too few nodes or drives"):
            fleet.ctl().run("config", "set", "storage.profile", "8+3")
        page.run(fleet, "config set storage.profile 4+2", **{"4+2": "2+1"})
        wait_for(lambda: fleet.status()["placement"]["profile"] == "2+1", 30, "new data has the chosen profile")
        bodies = fleet.fill(60)

        fleet.pause("rebalance")
        page.run(fleet, "node rack a1 node1 node2 node3")
        fleet.ctl().run("node", "rack", "a2", "4", "5")
        fleet.ctl().run("node", "rack", "a3", "6")
        assert fleet.status()["may_fail"]["racks"] == 0
        fleet.ctl().run("work", "resume", "rebalance")
        wait_for(lambda: page.run(fleet, "status")["may_fail"]["racks"] == 1, 120, "any rack may fail", 1)
        wait_for(lambda: voters(fleet)[2:] == [4, 5, 6], 60, "no rack has most of the votes")
        for machine in fleet.machines[:3]:
            machine.kill()
        fleet.assert_holds(bodies)
        wait_for(lambda: fleet.fill(5, "later"), 30, "writes go on")
        for machine in fleet.machines[:3]:
            machine.start()

        leader = fleet.status()["leader"]
        page.run(fleet, "node vote avoid node7", node7=str(leader))
        wait_for(lambda: set(voters(fleet)) == set(range(1, 7)) - {leader}, 60, "even the leader gives up its vote")
        fleet.ctl().run("config", "unset", "storage.profile")
        wait_for(lambda: fleet.status()["placement"]["profile"] == "4+2", 30, "the site chooses again")

        fleet.rebuild()
        assert [node["rack"] for node in fleet.status()["nodes"]] == ["a1", "a1", "a1", "a2", "a2", "a3"]
    page.check()


def test_the_example_configurations_are_valid() -> None:
    examples = sorted((REPOSITORY / "deploy" / "examples").glob("*.toml"))
    named = re.findall(r"deploy/examples/([\w.-]+)", (REPOSITORY / "docs" / "operators" / "plan-and-size.md").read_text())
    assert len(examples) == 3 and {example.name for example in examples} == set(named)
    for example in examples:
        subprocess.run([binary("mucura"), "serve", "--check-config", "--config", example], check=True, timeout=30)
