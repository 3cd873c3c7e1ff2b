"""A checkout with the real `tests/run`, and stand-ins for its suites."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.demo import REPOSITORY
from harness.requirements import skip_without


class Checkout:
    def __init__(self, path: Path, suites: str) -> None:
        self.path = path
        (path / "tests" / "runner").mkdir(parents=True)
        shutil.copy(REPOSITORY / "tests" / "run", path / "tests")
        for pattern in ("*.sh", "*-wrapper", "gate.*", "inputs.py", "file_records.py"):
            for script in (REPOSITORY / "tests" / "runner").glob(pattern):
                shutil.copy(script, path / "tests" / "runner")
        self.write("tests/runner/suites.sh", suites)
        self.write(".gitignore", "/target\n/ignored\n__pycache__\n")
        (path / "ignored").mkdir()
        subprocess.run(["git", "init", "--quiet"], cwd=path, check=True)

    def write(self, name: str, text: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def run(self, arguments: str, **variables: str) -> tuple[int, list[str]]:
        """Returns the exit status and the lines of output."""
        # The records of the real checkout must stay untouched.
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("MUCURA_", "CARGO_TARGET"))
        }
        done = subprocess.run(
            # As in a terminal, whatever has started pytest.
            ["env", "--default-signal=INT", self.path / "tests" / "run", *arguments.split()],
            env=inherited | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        return done.returncode, done.stdout.splitlines()


@pytest.fixture
def new_checkout(tmp_path: Path):
    skip_without("git")
    return lambda suites: Checkout(tmp_path, suites)
