"""The suite `coverage` counts only what a passing test has really run."""

import os
import subprocess
import sys

from harness import exercised, manual
from harness.console_calls import calls_with_screen
from harness.demo import REPOSITORY
from runner import coverage

TESTS = """
import pytest
from harness.installed import Page
from harness.manual import Terminal

IMPORTED = Page("recover").shown("mucuractl metadata")

@pytest.fixture
def terminal(tmp_path):
    return Terminal("README.md", tmp_path, {"aws ": "true "})

def test_passes(terminal):
    terminal.run("aws s3 mb")
    if terminal is None:
        terminal.run("aws s3 cp")

def test_fails(terminal):
    terminal.run("aws s3 ls")
    assert False

def test_passes_without_a_command():
    pass
"""


def test_a_command_counts_only_if_a_test_reaches_it_and_passes(tmp_path):
    (tmp_path / "test_page.py").write_text(TESTS)
    notes = tmp_path / "notes"
    environment = os.environ | {"MUCURA_EXERCISED": str(notes), "PYTHONPATH": str(REPOSITORY / "tests")}
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-p",
        "conftest",
        "--basetemp",
        tmp_path / "temp",
        "test_page.py",
    ]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert "1 failed, 2 passed" in done.stdout, done.stdout + done.stderr
    assert exercised.read([notes], exercised.COMMAND) == {"aws s3 mb s3://first"}


def test_one_missing_command_or_call_fails_the_suite(tmp_path, capsys):
    lines = {f"{exercised.COMMAND} {command}" for page in manual.pages() for command in manual.commands(page)}
    lines |= {f"{exercised.ADMIN_CALL} {call}" for call in calls_with_screen()}
    notes = tmp_path / "notes"

    def verdict_without(*missing):
        notes.write_text("\n".join(lines - set(missing)))
        return coverage.main(str(notes)), capsys.readouterr().out.strip()

    assert verdict_without()[0] == 0
    assert verdict_without("command aws s3 ls s3://first")[0] == 1
    assert verdict_without("admin-call RunWork") == (1, "no test has made the console call RunWork")
