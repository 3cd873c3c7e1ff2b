"""Runs the commands that the page about drills shows, apart from those for real sites."""

import json
import shutil

import pytest

from harness.demo import REPOSITORY
from harness.manual import Terminal

PAGE = "docs/operators/drills.md"


@pytest.mark.full
def test_the_commands_that_need_no_testbed(new_demo, folder):
    demo = new_demo()
    values = {f"http://10.0.0.{node}:9000": url for node, url in enumerate(demo.endpoints, 1)}
    terminal = Terminal(PAGE, folder, values).connect(demo)
    shutil.copy(REPOSITORY / "deploy" / "examples" / "drills" / "inventory.toml", folder)
    assert "site-cut" in terminal.run("mucura-chaos list")
    assert "kill-leader" in terminal.run("mucura-chaos list --faults")
    assert "OnCalendar" in terminal.run("mucura-chaos schedule lose-leader --inventory")
    assert "writes acknowledged" in terminal.run("mucura-chaos load http://10.0.0.1:9000", typed="count\n")


@pytest.mark.drill
def test_a_drill_is_run_and_compared_with_an_earlier_run(folder):
    terminal = Terminal(PAGE, folder)
    assert "PASSED" in terminal.run("mucura-chaos run site-cut", timeout_s=600)
    (run,) = (folder / "drills").iterdir()
    earlier = shutil.copytree(run, run.with_name("earlier")) / "report.json"
    earlier.write_text(json.dumps(json.loads(earlier.read_text()) | {"began": "2000-01-01T00:00:00Z"}))
    assert "Verdict" in terminal.run("mucura-chaos compare drills")
