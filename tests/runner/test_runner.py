"""Tests `tests/run` itself, with stand-ins for its suites, and the time limits of tests."""

import re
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
        ("good skips", 0, "3 passed, 0 failed, 2 skipped"),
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
    new_checkout, arguments: str, status: int, last_line: str
) -> None:
    found, lines = new_checkout(SUITES).run(arguments)
    assert (found, lines[-1]) == (status, last_line)


# `unit` and `sites` each wait for the other, so they pass only side by side.
DEFAULT_TIER = """
mkfifo ignored/meeting
prepare() { once build bash -c 'echo >>ignored/builds; exit ${BUILD_STATUS:-0}'; }
suite_unit() { prepare && check timeout 60 tee ignored/meeting <<<hello; }
suite_sites() { prepare && check timeout 60 cat ignored/meeting; }
# The programs of a suite must not inherit an ignored SIGINT.
suite_sim() { check test -z "$(bash -c 'trap -p INT')"; }
suite_lint() { check "${LINT:-true}"; }
suite_repo() { :; }
suite_seeds() { check true; }
"""


WAITING_SUITE = """
mkfifo ignored/meeting
suite_sites() { timeout 60 cat ignored/meeting && seq 100000000 >/dev/null && touch ignored/ended; }
suite_sim() { echo hello >ignored/meeting; wait_for_suite sites; check test -e ignored/ended; }
"""


def test_a_suite_can_wait_for_the_end_of_another(new_checkout) -> None:
    status, lines = new_checkout(WAITING_SUITE).run("sites sim")
    assert (status, lines[-1]) == (0, "1 passed, 0 failed")


def test_the_default_tier_runs_side_by_side_on_one_build_and_prints_all_times(new_checkout) -> None:
    checkout = new_checkout(DEFAULT_TIER)
    status, lines = checkout.run("")
    assert (status, lines[-1]) == (0, "4 passed, 0 failed")
    assert "sites | hello" in lines
    assert (checkout.path / "ignored" / "builds").read_text() == "\n"
    timed = [line.split()[0] for line in lines if re.match(r"\w+ +\d+:\d\d", line)]
    assert sorted(timed) == ["build", "lint", "repo", "sim", "sites", "total", "unit"]


@pytest.mark.parametrize(
    ("variables", "last_line"),
    [({"LINT": "false"}, "3 passed, 1 failed"), ({"BUILD_STATUS": "1"}, "2 passed, 2 failed")],
)
def test_a_failure_side_by_side_fails_the_run_and_stops_later_suites(
    new_checkout, variables, last_line
) -> None:
    status, lines = new_checkout(DEFAULT_TIER).run("default seeds", **variables)
    assert (status, lines[-2:]) == (1, ["not run: seeds (--keep-going runs them)", last_line])


CRATE = """
[package]
name = "sample"
version = "0.1.0"
edition = "2024"
[workspace]
[features]
planted-bugs = []
[profile.checked]
inherits = "dev"
"""
CLIPPY_SUITES = """
suite_compile() { check cargo_build --all-targets; }
suite_clippy() { lint_rust; }
"""


def test_a_lint_lets_the_build_pass_and_fails_the_linter_even_if_nothing_is_compiled(new_checkout) -> None:
    checkout = new_checkout((TESTS / "runner" / "suites.sh").read_text() + CLIPPY_SUITES)
    checkout.write("Cargo.toml", CRATE)
    checkout.write("Cargo.lock", 'version = 4\n\n[[package]]\nname = "sample"\nversion = "0.1.0"\n')
    checkout.write("src/lib.rs", "pub const ONE: u8 = 1;\n")
    status, lines = checkout.run("compile clippy")
    if lines[-1].endswith("skipped"):
        pytest.skip("Clippy of the pinned Rust version is missing")
    assert (status, lines[-1]) == (0, "3 passed, 0 failed")

    # Clippy denies this comparison by default, and the compiler accepts it.
    checkout.write("tests/sample.rs", "pub fn is_same(a: u8) -> bool {\n    a == a\n}\n")
    status, lines = checkout.run("compile clippy")
    assert (status, lines[-1]) == (1, "2 passed, 1 failed")
    assert "FAILED clippy_has_no_warnings" in lines
    assert " --> tests/sample.rs:2:5" in lines[lines.index("=== clippy") :]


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


def test_ci_says_at_once_which_toolchains_are_missing(tmp_path: Path) -> None:
    for program in ("node", "rustc", "rustup"):
        (tmp_path / program).symlink_to("/bin/false")
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin", "HOME": str(tmp_path)}
    command = ["bash", REPOSITORY / ".ci/run", "--help"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert re.findall(r"missing: (\S+)", done.stderr) == ["Rust", "Node.js"]
