"""The workflows for GitHub are valid, and use the Rust version that the tests are pinned to."""

import re
import subprocess

import pytest

from harness.demo import REPOSITORY

WORKFLOWS = sorted(REPOSITORY.glob(".github/workflows/*.yml"))


@pytest.mark.full
@pytest.mark.needs("actionlint")
def test_actionlint_accepts_the_workflows():
    subprocess.run(["actionlint", *WORKFLOWS], check=True)


def test_the_workflows_use_the_pinned_rust():
    pinned = re.findall(r"^RUST_VERSION=(.+)", (REPOSITORY / "tests/runner/tools.sh").read_text(), re.M)
    assert {found for file in WORKFLOWS for found in re.findall(r"rust:(.+?)-", file.read_text())} == {
        *pinned
    }
