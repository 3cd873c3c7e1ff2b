"""`tests/run lint` checks every new Python file with ruff, and leaves the exempt ones alone."""

import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from harness.demo import REPOSITORY

SETTINGS = Path("tests/ruff.toml")
EXEMPT = tomllib.loads((REPOSITORY / SETTINGS).read_text())["extend-exclude"]
# Lower this number when a file leaves the list.
EXEMPT_MAX = 148


def reported(repository: Path, file: str) -> bool:
    """Writes a file with an unused import, and returns whether ruff reports it."""
    for path in (SETTINGS, Path(file)):
        (repository / path).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(REPOSITORY / SETTINGS, repository / SETTINGS)
    (repository / file).write_text("import os\n")
    command = [sys.executable, "-m", "ruff", "check", "--config", SETTINGS, "--no-cache", "."]
    done = subprocess.run(command, cwd=repository, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    return done.returncode == 1 and file in done.stdout


@pytest.mark.parametrize(
    "file",
    ["tests/cluster/test_new.py", "tests/new/conftest.py", "deploy/new.py", "deploy/tests/conftest.py"],
)
def test_a_new_file_is_checked(tmp_path: Path, file: str) -> None:
    assert reported(tmp_path, file)


def test_an_exempt_file_is_not_checked(tmp_path: Path) -> None:
    assert not reported(tmp_path, EXEMPT[0])


def test_the_exemptions_are_single_files_and_do_not_grow() -> None:
    assert [file for file in EXEMPT if not (REPOSITORY / file).is_file()] == []
    assert len(EXEMPT) <= EXEMPT_MAX
