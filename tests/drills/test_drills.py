"""Sites keep their promises through the drills."""

import json
import re
from collections import Counter
from pathlib import Path

import pytest
import tomllib

from harness.demo import REPOSITORY
from harness.drills import KEPT_REPORTS, chaos, hold

pytestmark = pytest.mark.drill

DRILLS = [drill["name"] for drill in tomllib.loads((REPOSITORY / "chaos/src/drills.toml").read_text())["drill"]]
FAILOVERS = ("takeover", "switchover", "replace-site")
REGRESSIONS = sorted((REPOSITORY / "tests/regressions/drills").glob("*.json"))


def test_a_mix_of_faults_passes_and_leaves_a_whole_report() -> None:
    report = hold(KEPT_REPORTS, "run", "mix", "--seed=1")
    folder = report.pop("folder")
    assert len([finding for finding in report["findings"].values() if finding["checked"]]) == 16, "a promise was not tested"
    assert len(report["requests"]) == 12, "a kind of request was never sent"
    assert all(report["line"][counter] for counter in ("carried", "lost", "reordered", "duplicated"))
    assert len((folder / "history.jsonl").read_text().splitlines()) > sum(report["requests"].values())
    assert len(list(folder.glob("logs/*.log"))) == 8

    reference = (REPOSITORY / "docs/reference/drill-report.md").read_text()
    assert re.findall(r"^\| `(\w+)` \|", reference, re.M) == list(report)
    page = (folder / "report.html").read_text()
    assert page.count("<svg") == 10 and page.count('<rect class="fault"') == 10 * len(report["faults"])
    assert not re.search(r"<script|<link|src=|href=|url\(|NaN", page)


def test_a_linked_site_is_rebuilt_under_load(seed: int) -> None:
    report = hold(KEPT_REPORTS, "run", "restore-linked", f"--seed={seed}")
    assert "the site has recovered objects that are newer than the backup" in report["faults"][0]["evidence"]


@pytest.mark.parametrize("name", FAILOVERS)
def test_users_carry_on_at_the_other_site(name: str, seed: int) -> None:
    report = hold(KEPT_REPORTS, "run", name, f"--seed={seed}")
    users = report["faults"][0]["users"]
    figures = {it["measure"]: it["value"] for it in report["figures"]}
    assert report["findings"]["access"]["checked"] > 100 and len(users["interruptions_s"]) == 5
    assert figures["user_outage_s"] == max(users["interruptions_s"].values()) > 0
    assert figures["lost_files"] == len(users["lost_files"]) < users["uploads"]
    assert bool(users["lost_files"]) == (name == "replace-site")
    page = (report["folder"] / "report.html").read_text()
    assert all(text in page for text in ("create a lock file", *users["lost_files"]))


@pytest.mark.packaged
def test_a_site_of_24_nodes_with_12_drives_each_survives_the_loss_of_a_node(seed: int) -> None:
    """In the test build, 24 nodes under the lowest load need more than two cores of a 2 GHz Xeon."""
    hold(KEPT_REPORTS, "run", "lose-node", "--nodes=24", "--drives=12", "--rate=1", f"--seed={seed}")


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in DRILLS if name not in ("mix", "random", "restore-linked", *FAILOVERS)])
def test_every_drill_passes(name: str, seed: int) -> None:
    hold(KEPT_REPORTS, "run", name, f"--seed={seed}")


@pytest.mark.long
@pytest.mark.parametrize("plan", REGRESSIONS, ids=lambda plan: plan.stem)
def test_a_regression_stays_mended(plan: Path) -> None:
    hold(KEPT_REPORTS, "replay", plan)


@pytest.mark.long
@pytest.mark.alone
def test_two_hours_of_random_faults(seed: int) -> None:
    seconds, requests, in_force = 0.0, 0, Counter[str]()
    kinds = [fault["name"] for fault in json.loads(chaos("list", "--faults", "--json").stdout)["faults"]]
    while seconds < 2 * 3600 or requests < 100_000 or min(in_force[kind] for kind in kinds) < 5:
        report = hold(KEPT_REPORTS, "run", "random", f"--seed={seed + requests}")
        seconds, requests = seconds + report["duration_s"], requests + sum(report["requests"].values())
        in_force.update(fault["name"] for fault in report["faults"])
        print(f"{seconds / 60:.0f} minutes, {requests} requests, {in_force.total()} faults")
