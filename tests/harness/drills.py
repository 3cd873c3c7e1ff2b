"""Runs `mucura-chaos` as people do, and reads its reports."""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .demo import REPOSITORY, binary

PASSED, VIOLATED, INCONCLUSIVE, HARNESS_FAILED, USAGE = range(5)
# Reports of drills that should pass stay here, as they are all that tells why one did not.
KEPT_REPORTS = REPOSITORY / "target" / "test-logs" / "drills"

Drill = Callable[..., dict[str, Any]]


def chaos(*arguments: str | Path, status: int = PASSED, cwd: Path | None = None, **variables: str) -> subprocess.CompletedProcess[str]:
    command = [binary("mucura-chaos"), *arguments]
    # The time limit of the test ends a drill that hangs.
    done = subprocess.run(
        command, cwd=cwd, env=os.environ | variables, input="", capture_output=True, text=True, check=False
    )
    assert done.returncode == status, f"{done.stderr[-4000:]}{done.stdout[-4000:]}"
    return done


def hold(reports: Path, *arguments: str | Path, status: int = PASSED, **variables: str) -> dict[str, Any]:
    """Runs a command that holds a drill, and gives its last report."""
    printed = chaos(*arguments, "--reports", reports, status=status, **variables).stdout
    return read_report(Path(printed.rpartition("Report: ")[2].strip()).parent)


def read_report(folder: Path) -> dict[str, Any]:
    return dict(json.loads((folder / "report.json").read_text()), folder=folder)


def broken(report: dict[str, Any]) -> set[str]:
    return {promise for promise, finding in report["findings"].items() if finding["violated"]}


def requests_of(report: dict[str, Any]) -> list[dict[str, Any]]:
    """What the clients sent around and under the faults."""
    history = map(json.loads, (report["folder"] / "history.jsonl").read_text().splitlines())
    return [request for request in history if request["phase"] == "load"]


def errors_lasted_s(report: dict[str, Any], fault: dict[str, Any]) -> float:
    """The time from the start of a fault to the last failure, while it was in force, at a node that it had not hit."""
    failed = [request for request in requests_of(report) if request["outcome"] in ("failed", "unknown") and not request["is_excused"]]
    return max([0, *(request["ended_s"] - fault["began_s"] for request in failed if fault["began_s"] - 1 < request["began_s"] < fault["ended_s"])])


def logs_of(report: dict[str, Any]) -> str:
    return "".join(log.read_text() for log in report["folder"].glob("logs/*.log"))
