"""What `mucura-chaos` says and leaves behind when a drill is explained, scheduled, mistyped, killed, or cannot do its work."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from harness.demo import REPOSITORY, binary
from harness.drills import HARNESS_FAILED, INCONCLUSIVE, USAGE, broken, chaos, hold, read_report
from harness.waiting import wait_for

INVENTORY = REPOSITORY / "deploy/examples/drills/inventory.toml"


def test_the_list_explains_every_drill_and_fault() -> None:
    text, faults = chaos("list").stdout, chaos("list", "--faults").stdout
    for drill in json.loads(chaos("list", "--json").stdout)["drills"]:
        assert all(drill[field] and str(drill[field]) in text for field in ("about", "precondition", "runbook", "expected_recovery_s"))
        assert drill["blast_radius"] and all(f" {fault} " in faults for fault in drill["faults"])


@pytest.mark.full
@pytest.mark.needs("systemd-analyze")
def test_systemd_takes_the_units_and_would_hold_the_drill_once_a_month(folder: Path) -> None:
    printed = chaos("schedule", "lose-leader", "--inventory", INVENTORY).stdout
    chaos("schedule", "lose-leader", "--inventory", INVENTORY, "--write", folder)
    units = sorted(folder.iterdir())
    assert len(units) == 2 and all(unit.read_text() in printed for unit in units)
    assert "mucura" not in subprocess.run(["systemd-analyze", "verify", *units], check=True, capture_output=True, text=True).stderr
    (calendar,) = re.findall(r"OnCalendar=(.+)", printed)
    dates = subprocess.check_output(["systemd-analyze", "calendar", "--iterations=12", calendar], text=True)
    assert len(set(re.findall(r"\d{4}-(\d\d)-", dates))) == 12


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("run", "<DRILL>"),
        ("run lose-keys", "there is no drill lose-keys"),
        ("run lose-node --faults flood", "there is no fault flood"),
        ("run lose-node --faults site-cut", "needs two sites"),
        ("run lose-node --nodes 2", "3 to 24 nodes"),
        ("run power-cut --inventory INVENTORY", "cannot be used on real sites"),
        ("run partitions --inventory INVENTORY --confirm lyon", "blast_radius in the inventory allows only one node"),
        ("run lose-node --inventory INVENTORY --site paris", "has no site paris"),
        ("schedule bit-rot --inventory INVENTORY", "cannot be used on real sites"),
        ("replay nowhere", "read nowhere"),
        ("compare", "has no report"),
    ],
)
def test_wrong_usage_is_explained_and_does_nothing(folder: Path, line: str, message: str) -> None:
    words = [INVENTORY if word == "INVENTORY" else word for word in line.split()]
    assert message in chaos(*words, status=USAGE, cwd=folder).stderr
    assert not list(folder.iterdir())


@pytest.mark.drill
def test_a_testbed_that_cannot_be_built_is_a_failure_of_the_harness(folder: Path) -> None:
    report = hold(folder, "run", "lose-node", "--server=/bin/false", status=HARNESS_FAILED)
    assert report["failures"] and not broken(report)


@pytest.mark.drill
def test_a_fault_that_is_not_in_force_makes_the_run_inconclusive(folder: Path) -> None:
    (folder / "nft").write_text("#!/bin/sh\n")
    (folder / "nft").chmod(0o755)
    (folder / "ours.toml").write_text('name = "ours"\nfaults = ["isolate"]\nhold_s = 1\nrate = 1')
    report = hold(folder, "run", folder / "ours.toml", status=INCONCLUSIVE, PATH=f"{folder}:{os.environ['PATH']}")
    assert "could not confirm that the fault isolate took effect" in report["findings"]["coverage"]["doubts"][0]


@pytest.mark.drill
def test_a_killed_drill_leaves_a_report_and_nothing_else(folder: Path) -> None:
    command = [binary("mucura-chaos"), "run", "lose-node", "--faults=pause,drive-slow", "--hold-s=600", "--reports", folder / "drills"]
    with subprocess.Popen(command, env=os.environ | {"TMPDIR": str(folder)}) as drill:
        try:
            (undo,) = wait_for(lambda: list(folder.glob("mucura-chaos.*/*/fault/undo")), 240, "the fault is installed")
            testbed = undo.parents[2]
            assert traces(testbed) >= {"files", "processes", "loop devices"}
        finally:
            drill.kill()
    wait_for(lambda: not traces(testbed), 120, "the testbed is gone", 1)
    (run,) = (folder / "drills").iterdir()
    assert read_report(run)["verdict"] == "inconclusive"


def traces(testbed: Path) -> set[str]:
    places = {
        "files": f"ls {testbed.parent}",
        "processes": "cat /proc/[0-9]*/cmdline",
        "loop devices": "cat /sys/block/loop*/loop/backing_file",
        "mounts": "cat /proc/mounts",
        "cgroups": "find /sys/fs/cgroup -type d",
    }
    printed = {kind: subprocess.run(line, shell=True, capture_output=True, check=False).stdout for kind, line in places.items()}
    return {kind for kind, text in printed.items() if testbed.name.encode() in text}
