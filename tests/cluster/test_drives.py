"""A drive is lost and replaced, and the site becomes whole again."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from harness import layout
from harness.demo import Demo
from harness.drills import Drill, errors_lasted_s
from harness.provoked import DRIVE_LOST
from harness.waiting import wait_for


@pytest.mark.alone
def test_a_lost_drive_is_replaced_under_load(drill: Drill) -> None:
    report = drill("drive-gone", hold_s=15)
    assert errors_lasted_s(report, report["faults"][0]) <= 10
    assert any(sample["stripes_at_risk"] for sample in report["samples"]), "the loss is not shown"


@pytest.mark.full
def test_an_empty_folder_is_not_taken_for_the_drive(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo()
    demo.log.announce(DRIVE_LOST)
    drive = layout.drives(demo.path(1))[0]
    demo.kill(1)
    shutil.rmtree(drive)
    drive.mkdir()
    demo.start_node(1)
    wait_for(lambda: not _healthy(demo, drive), 30, "the drive is shown as out of service")
    assert list(drive.iterdir()) == [], "nothing is written to a folder that nobody formatted"


def _healthy(demo: Demo, drive: Path) -> bool:
    found = _row(demo, drive)
    return found is not None and found["state"] == "online"


def _row(demo: Demo, drive: Path) -> dict[str, Any] | None:
    rows = demo.ctl().json("drive", "list")["drives"]
    return next((row for row in rows if Path(row["path"]) == drive), None)
