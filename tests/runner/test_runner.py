"""Tests `tests/run` itself, with stand-ins for its suites, and the time limits of tests."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness import processes
from harness.demo import REPOSITORY
from harness.waiting import wait_for
from runner import rust_tests

TESTS = REPOSITORY / "tests"
SUITES = """
suite_good() { count echo 'test result: ok. 2 passed; 0 failed'; }
suite_bad() { check false; check true; }
suite_unbuilt() { return 1; }
suite_skips() { count echo '=== 1 passed, 2 skipped in 0.1s ==='; }
suite_lacks_tool() { skip 'no such tool'; }
"""


@pytest.mark.parametrize(
    ("arguments", "status", "last_line"),
    [
        ("good good", 0, "4 passed, 0 failed"),
        ("bad good", 1, "1 passed, 1 failed"),
        ("bad good --keep-going", 1, "3 passed, 1 failed"),
        ("unbuilt", 1, "0 passed, 1 failed"),
        ("skips lacks-tool", 0, "1 passed, 0 failed, 3 skipped"),
        ("skips --strict", 1, "1 passed, 2 failed"),
        ("lacks-tool --strict", 1, "0 passed, 1 failed"),
        ("unknown", 2, "there is no tier or suite called unknown; see tests/run --help"),
    ],
)
def test_the_last_line_and_the_status_say_what_happened(
    tmp_path: Path, arguments: str, status: int, last_line: str
) -> None:
    shutil.copytree(TESTS / "runner", tmp_path / "tests" / "runner")
    (tmp_path / "tests" / "runner" / "suites.sh").write_text(SUITES)
    command = [shutil.copy(TESTS / "run", tmp_path / "tests"), *arguments.split()]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert (done.returncode, done.stdout.splitlines()[-1]) == (status, last_line)


def test_a_rust_test_program_that_hangs_is_killed_with_its_children(tmp_path: Path) -> None:
    program = rust_tests.Program("hangs", Path("/bin/sh"), tmp_path)
    has_passed, output = rust_tests.run(program, ["-c", "sleep 600 & echo child $!; wait"], limit_s=2)
    assert not has_passed
    assert "FAILED hangs: not finished within 2 s" in output
    (child,) = re.findall(r"child (\d+)", output)
    wait_for(lambda: not processes.alive(int(child)), 10, "the child is gone")


def test_every_python_test_has_a_time_limit(request: pytest.FixtureRequest) -> None:
    assert request.config.pluginmanager.has_plugin("timeout")
    assert float(request.config.getini("timeout")) > 0
    markers = (item.get_closest_marker("timeout") for item in request.session.items)
    assert all(marker.args[0] > 0 for marker in markers if marker)


def test_every_python_package_is_pinned() -> None:
    def entries(file: Path) -> list[str]:
        return [line.lower() for line in file.read_text().splitlines() if not line.startswith("#")]

    pinned = {line.partition("==")[0].replace("_", "-") for line in entries(TESTS / "constraints.txt")}
    assert {name for file in TESTS.glob("requirements*.txt") for name in entries(file)} - pinned == set()
    assert all("==" in line for line in entries(TESTS / "constraints.txt"))
