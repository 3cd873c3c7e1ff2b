"""No name that a release offered is ever removed or renamed."""

import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from harness import surface
from harness.demo import REPOSITORY, Demo, binary
from harness.waiting import wait_for

RECORDS = REPOSITORY / "tests" / "recorded" / "surface"


def test_every_released_name_still_exists(new_demo: Callable[..., Demo]) -> None:
    site = new_demo(nodes=3, drives=1, options=["--name", "lyon"])
    other = new_demo(nodes=1, drives=1, options=["--name", "beijing"])
    present = surface.of_programs() | surface.of_admin_api() | surface.of_self_service_api(site)
    present -= {name for name in present if name.startswith("route ") and not surface.serves(site, name)}
    present |= surface.populate(site, other)
    released = {name for record in RECORDS.glob("*.txt") for name in record.read_text().splitlines()}

    def nothing_is_missing() -> bool:
        present.update(surface.of_site(site))
        missing = surface.missing(released, present)
        assert not missing, "\n".join(["these released names are gone:", *missing])
        return True

    # Some metrics appear only after the first round of a background job.
    wait_for(nothing_is_missing, 60, "every released name is found", 1)
    if record := os.environ.get("MUCURA_RECORD_SURFACE"):
        Path(record).write_text("".join(f"{name}\n" for name in sorted(present - released)))
    assert released, f"{RECORDS} holds no record"


def test_a_removed_name_or_a_changed_type_is_noticed() -> None:
    released = ["flag a --b", "json a $.b number", "json a $.c null", "json a $.d.e text", "json a $.f null"]
    present = {"flag a --bc", "json a $.b text", "json a $.c list", "json a $.d null"}
    assert surface.missing(released, present) == ["flag a --b", "json a $.b number", "json a $.f null"]


@pytest.mark.parametrize("program", surface.PROGRAMS)
def test_version_shows_the_commit_and_the_format_version(program: str) -> None:
    release = re.findall(r'^version = "(.+)"', (REPOSITORY / "Cargo.toml").read_text(), re.M)[0]
    commit = "[0-9a-f]{12}" if (REPOSITORY / ".git").exists() else r"\w+"
    printed = subprocess.check_output([binary(program), "--version"], text=True, timeout=30)
    assert re.fullmatch(rf"{program} {release} \(commit {commit}, format version 15\)\n", printed)
