"""Drills catch nodes that have bugs, and what they found can be replayed and shrunk."""

import re
from pathlib import Path

import pytest

from harness.demo import REPOSITORY, binary
from harness.drills import VIOLATED, broken, chaos, hold

# For each bug, the arguments of a drill that catches it, and the promises of which it breaks one.
CAUGHT = {
    "LogAckBeforeSync": ("power-cut --rounds=3", "durability linearizability listings"),
    "ShardAckBeforeSync": ("power-cut", "recovery durability"),
    "StaleRead": ("lose-leader", "linearizability"),
    "UncheckedCells": ("bit-rot --recovery-s=30", "integrity"),
    "LostUpdate": ("lose-node", "conditions"),
    "ForgottenResult": ("lose-node --faults=one-way,flapping,transfer-leader,kill-leader --rate=20 --hold-s=4 --rounds=4", "listings"),
    "CollectedInFlight": ("lose-node --faults=restart-loop --rate=12 --hold-s=5 --rounds=8", "recovery"),
    "SnapshotMissesWrites": ("power-cut --rate=20 --rounds=4", "recovery logs"),
    "AbsenceTakenForRemoval": ("site-cut --faults=restore", "durability convergence"),
    "BadRepair": ("lose-drive", "integrity"),
    "ConflictNotReplaced": ("site-cut", "convergence"),
    "UnseenRemoved": ("site-cut", "convergence"),
    "DecidedAnywhere": ("site-cut", "conditions"),
}
LEFT_TO_THE_SIMULATION = {
    "VoteNotSynced": "a voter must lose power within milliseconds of its vote, and be back within the same election",
    "UnrecordedHandOff": "repair makes up for it, unless a second fault comes before that; drills wait for recovery",
    "ClockNotCompared": "its harm is done by lifecycle rules and retention, which the clients of drills do not use",
    "HoldOverlooked": "the clients of drills set no legal holds",
    "EarlyRemovalForgotten": "a removal must overtake its version, which takes three sites",
    "PositionWithoutRows": "a site must refuse changes of another, and no fault makes it",
    "OrderedByClock": "no checker looks at the order of versions that two sites wrote",
    "MarkerAtOwnTime": "no checker looks at what a delete marker of another site hides",
    "WholeWithoutBytes": "no drill is known yet that catches it",
    "LogPurgedAhead": "no drill is known yet that catches it",
}


def test_no_bug_is_forgotten() -> None:
    bugs = set(re.findall(r"Self::(\w+),", (REPOSITORY / "node/types/src/planted.rs").read_text()))
    assert sorted(bugs) == sorted([*CAUGHT, *LEFT_TO_THE_SIMULATION])


@pytest.mark.full
@pytest.mark.parametrize("bug", CAUGHT)
def test_a_planted_bug_is_caught(folder: Path, bug: str) -> None:
    arguments, promises = CAUGHT[bug]
    report = hold(folder, "run", *arguments.split(), "--server", binary("mucura-planted"), status=VIOLATED, PLANTED_BUG=bug)
    assert broken(report) & set(promises.split())


def test_a_violation_is_shown_and_shrunk_and_is_gone_with_its_bug(folder: Path) -> None:
    planted, bug = f"--server={binary('mucura-planted')}", "UncheckedCells"
    drill = "run bit-rot --faults=transfer-leader,shard-flips --hold-s=1 --rate=1 --recovery-s=30 --seed=1".split()
    first = hold(folder, *drill, planted, status=VIOLATED, PLANTED_BUG=bug)
    assert "integrity" in broken(first)
    assert "damaged shards were mended" in str(first["findings"]["rot"])
    assert "is not what was stored" in (first["folder"] / "report.html").read_text()

    shrunk = hold(folder, "shrink", first["folder"], planted, status=VIOLATED, PLANTED_BUG=bug)
    assert [(fault["name"], fault["drives"]) for fault in shrunk["faults"]] == [("shard-flips", first["faults"][1]["drives"])]

    assert "0 of 2 runs broke a promise" in chaos("replay", shrunk["folder"], "--times=2", "--reports", folder).stderr
    assert re.search(r"Verdict +passed +passed", chaos("compare", folder).stdout)
    assert re.search(r"Integrity +violated +held", chaos("compare", folder, first["folder"]).stdout)
