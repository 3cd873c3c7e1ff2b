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
    "PositionWithoutRows": ("site-cut --faults=new-users --hold-s=10 --rate=2 --recovery-s=30", "convergence"),
    "PeerBytesUnchecked": ("site-cut --faults=wrong-bytes --rate=1", "integrity"),
    "OrderedByClock": ("site-cut --faults=site-clock-behind --hold-s=5 --rate=1", "convergence"),
    "MarkerAtOwnTime": ("site-cut --faults=cut-and-conflicts --hold-s=5 --rate=1", "convergence"),
    "HoldOverlooked": ("site-cut --faults=cut-and-conflicts --hold-s=5 --rate=1", "convergence"),
    "WholeWithoutBytes": ("site-cut --faults=cut-in-backlog --hold-s=10 --rate=1", "convergence"),
    "UnrecordedHandOff": ("lose-node --faults=drive-gone-in-repair --hold-s=5 --rate=2", "recovery"),
    "LogPurgedAhead": ("lose-node --faults=snapshot-flips --hold-s=5 --rate=2 --rounds=2 --recovery-s=30", "recovery"),
    "OldVersionStaysCounted": ("lose-node --faults=transfer-leader --hold-s=1", "usage"),
    "ClockNotCompared": ("clock-drift --faults=clock-jump --hold-s=5 --rate=2 --rounds=2", "durability errors"),
    "PeerRemovalReverted": ("restore-linked", "convergence"),
}
LEFT_TO_THE_SIMULATION = {
    "VoteNotSynced": "a voter must lose power within milliseconds of its vote, and be back within the same election",
    "ReadIndexWithoutMajority": "a read must reach a deposed leader in the moment before it notices",
    "EarlyRemovalForgotten": "a removal must overtake its version, which takes three sites",
    "QuotaCheckedBeforeWrite": "the buckets of drills have no quota",
    "RemovedBytesFreedAtOnce": "a read must still be running when the garbage is collected",
    "BlobsSweptInFlight": "a scrub must list a blob in the milliseconds between its upload and its swap",
    "MarkerNotReadAgain": "a back end must be unmounted in the milliseconds before an upload",
    "HandOffLeavesPool": "the sites of drills have no pools",
    "FoundVersionOnTop": "a key must be written while the site still searches for an older version that no other site has",
    "DeletionDuringSearchForgotten": "the same, with a deletion",
    "TrashNotHeld": "the clients of drills restore nothing from the trash",
    "LinkOutlivesRole": "the clients of drills make no links",
    "TrashCheckedBeforeDeletion": "the buckets of drills have no trash period",
    "CeilingRefusesRestore": "the buckets of drills have no quota",
    "OldestTrashDroppedFirst": "the buckets of drills have no quota",
    "StaleMarkerAccepted": "no drill starts a second copy of a site",
    "RenamedSourceTrashed": "the clients of drills rename nothing",
    "ClaimedBodyStaysInTrash": "the clients of drills rename nothing",
    "ReplicationSkipsFolders": "the buckets of drills have no folder records",
}
# The models in node/identity/tests catch these. The clients of drills use no tokens, and share and revoke nothing.
LEFT_TO_THE_MODEL = [
    "TokenWithoutScope",
    "PeerRevocationIgnored",
    "ShareDoesNotWait",
    "ShareIgnoresDepartures",
    "ShareIncludesForeignFiles",
    "SharePathsNotSentAhead",
    "ShareIgnoresRivals",
    "ShareOpensAllHistory",
    "ShareSkipsSourceCheck",
    "ShareTakesRenameForUpload",
    "ShareIgnoresBirth",
    # The model in node/metadata/tests/model/drops.rs catches these. The sites of drills drop no copies.
    "AnySiteConfirms",
    "KeeperEpochIgnored",
    "ConfirmedByBody",
    "ConfirmedWithoutDots",
    "ConfirmedByRecord",
    "FarVersionRenamed",
    "LostKeepersFilesRemoved",
    "RemovalNotWatched",
]


def test_no_bug_is_forgotten() -> None:
    bugs = set(re.findall(r"Self::(\w+),", (REPOSITORY / "node/types/src/planted.rs").read_text()))
    assert sorted(bugs) == sorted([*CAUGHT, *LEFT_TO_THE_SIMULATION, *LEFT_TO_THE_MODEL])


@pytest.mark.long
@pytest.mark.parametrize("bug", CAUGHT)
@pytest.mark.drill
def test_a_planted_bug_is_caught(folder: Path, bug: str) -> None:
    arguments, promises = CAUGHT[bug]
    report = hold(folder, "run", *arguments.split(), "--server", binary("mucura-planted"), status=VIOLATED, PLANTED_BUG=bug)
    print(f"{bug}: {sorted(broken(report))} after {report['duration_s']:.0f} s")
    assert broken(report) & set(promises.split())


@pytest.mark.drill
def test_a_violation_is_shown_and_shrunk_and_is_gone_with_its_bug(folder: Path) -> None:
    planted, bug = f"--server={binary('mucura-planted')}", "UncheckedCells"
    drill = "run bit-rot --faults=transfer-leader,shard-flips --hold-s=1 --rate=1 --recovery-s=30 --seed=1".split()
    first = hold(folder, *drill, planted, status=VIOLATED, PLANTED_BUG=bug)
    assert "integrity" in broken(first)
    assert "corrupt shards were repaired" in str(first["findings"]["rot"])
    assert "is not what was stored" in (first["folder"] / "report.html").read_text()

    shrunk = hold(folder, "shrink", first["folder"], planted, status=VIOLATED, PLANTED_BUG=bug)
    assert [(fault["name"], fault["drives"]) for fault in shrunk["faults"]] == [("shard-flips", first["faults"][1]["drives"])]

    assert "0 of 2 runs violated a guarantee" in chaos("replay", shrunk["folder"], "--times=2", "--reports", folder).stderr
    assert re.search(r"Verdict +passed +passed", chaos("compare", folder).stdout)
    assert re.search(r"Integrity +violated +held", chaos("compare", folder, first["folder"]).stdout)
