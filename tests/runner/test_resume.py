"""`tests/run full` skips a suite only while it has passed, completely, with the same inputs."""

import re
import subprocess
import sys

import pytest

from harness.demo import REPOSITORY

# Each suite logs that it ran, and then does what a file of its name says.
SUITES = """
DEFAULT_TIER=(unit)
EXTRA_SUITES=(seeds drills)
act() { echo "$1" >>ignored/ran; check true; [[ ! -e ignored/$1 ]] || source "ignored/$1"; }
suite_unit() { act unit; }
suite_seeds() { act seeds; }
suite_drills() { act drills; }
"""
PYTHON_TEST = """
from pathlib import Path
from harness import exercised, NAME
def test_it():
    exercised.note("command", "NAME")
    print("NAME", file=open("../ignored/ran", "a"))
    assert not Path("../ignored/NAME").exists()
"""
ALL = ["unit", "seeds", "drills"]


@pytest.fixture
def checkout(new_checkout):
    made = new_checkout(SUITES)
    made.write("node/lib.rs", "")
    made.write("docs/demo.md", "Prose\n\n    command\n")
    made.write("tests/drills/test_page.py", 'PAGE = "docs/demo.md"')
    made.write("node/console/web/style.css", "")
    return made


def suites_run(checkout, arguments="full", **variables):
    checkout.write("ignored/ran", "")
    checkout.run(arguments, **variables)
    return (checkout.path / "ignored" / "ran").read_text().split()


def test_suites_that_have_passed_are_skipped_and_named_unless_all_are_asked_for(checkout):
    assert suites_run(checkout) == ALL
    status, lines = checkout.run("full")
    assert status == 0
    assert (
        "skipped, because they have passed with the same inputs: unit seeds drills (--rerun runs them)"
        in lines
    )
    assert suites_run(checkout) == []
    assert suites_run(checkout, "full --rerun") == ALL


def test_a_run_resumes_with_the_suite_that_failed(checkout):
    checkout.write("ignored/seeds", "check false")
    assert suites_run(checkout) == ["unit", "seeds"]
    checkout.write("ignored/seeds", "")
    assert suites_run(checkout) == ["seeds", "drills"]


def test_a_named_suite_always_runs_and_its_latest_result_counts(checkout):
    assert [suites_run(checkout, "seeds") for _ in range(2)] == [["seeds"], ["seeds"]]
    assert suites_run(checkout) == ["unit", "drills"]
    checkout.write("ignored/seeds", "check false")
    assert suites_run(checkout, "seeds") == ["seeds"]
    assert suites_run(checkout) == ["seeds"]


def test_a_part_of_a_suite_is_not_recorded(checkout):
    assert suites_run(checkout, "drills -- -k one") == ["drills"]
    assert suites_run(checkout) == ALL


@pytest.mark.parametrize(
    "action",
    ["skip 'no such tool'", "count echo '=== 1 passed, 2 skipped in 0.1s ==='"],
    ids=["by the runner", "by pytest"],
)
def test_a_suite_with_skipped_tests_is_not_recorded(checkout, action):
    checkout.write("ignored/drills", action)
    assert suites_run(checkout) == ALL
    assert suites_run(checkout) == ["drills"]


def test_a_suite_whose_inputs_change_while_it_runs_is_not_recorded(checkout):
    checkout.write("ignored/drills", "echo changed >node/lib.rs")
    assert suites_run(checkout, "drills") == ["drills"]
    checkout.write("ignored/drills", "")
    checkout.write("node/lib.rs", "")
    assert suites_run(checkout) == ALL


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (lambda path: (path / "node/lib.rs").write_text("changed"), ALL),
        (lambda path: (path / "node/lib.rs").rename(path / "node/main.rs"), ALL),
        (lambda path: (path / "node/lib.rs").chmod(0o755), ALL),
        (lambda path: (path / "docs/demo.md").write_text("Other prose\n\n\n    command\n"), []),
        (lambda path: (path / "docs/demo.md").write_text("Prose\n\n    other command\n"), ["drills"]),
        (lambda path: (path / "node/console/web/style.css").write_text("new"), ["unit", "drills"]),
        (lambda path: (path / "tests/drills/test_new.py").write_text("new"), ["drills"]),
        (lambda path: (path / "node/lib.rs").touch(), []),
        (lambda path: (path / "target/output").write_text("new"), []),
    ],
    ids=["source", "name", "mode", "prose", "command", "style", "python", "date", "ignored"],
)
def test_a_change_repeats_the_suites_that_it_can_affect(checkout, change, expected):
    assert suites_run(checkout) == ALL
    change(checkout.path)
    assert suites_run(checkout) == expected


def test_only_variables_that_change_the_tests_are_inputs(checkout):
    assert suites_run(checkout) == ALL
    assert suites_run(checkout, MUCURA_WORKERS="7") == []
    assert suites_run(checkout, MUCURA_SEED="7") == ALL


def test_only_the_python_files_that_failed_or_changed_are_repeated(new_checkout):
    suites = (REPOSITORY / "tests/runner/suites.sh").read_text()
    checkout = new_checkout(
        f"{suites}PYTHON={sys.executable} EXTRA_SUITES=(drills)\nsuite_drills() {{ pytest; }}"
    )
    checkout.write("tests/pytest.ini", "[pytest]\naddopts = -p no:cacheprovider -p runner.file_records")
    checkout.write("tests/harness/exercised.py", (REPOSITORY / "tests/harness/exercised.py").read_text())
    for name in "ab":
        checkout.write(f"tests/harness/{name}.py", "")
        checkout.write(f"tests/drills/test_{name}.py", PYTHON_TEST.replace("NAME", name))

    def files_run():
        return suites_run(checkout, "extra", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")

    checkout.write("ignored/b", "")
    assert files_run() == ["a", "b"]
    (checkout.path / "ignored/b").unlink()
    assert files_run() == ["b"]
    assert "command a" in (checkout.path / "target/passed/drills.exercised").read_text()
    checkout.write("tests/harness/a.py", "changed = True")
    assert files_run() == ["a"]
    checkout.write("node/lib.rs", "changed")
    assert files_run() == ["a", "b"]
    (checkout.path / "tests/drills/test_b.py").unlink()
    assert files_run() == [] and (checkout.path / "target/passed/drills").exists()


@pytest.mark.needs("git")
@pytest.mark.parametrize("suite", ["sim", "fuzz"])
def test_the_inputs_of_a_suite_include_all_crates_that_it_links(checkout, suite):
    command = ["cargo", "tree", "--offline", "--edges=no-dev", f"--package=mucura-{suite}"]
    tree = subprocess.check_output(command, cwd=REPOSITORY, text=True)
    sources = {
        f"{crate}/src/lib.rs" for crate in re.findall(rf"\({re.escape(str(REPOSITORY))}/(.+?)\)", tree)
    }
    for source in sources:
        checkout.write(source, "")
    script = f"source tests/runner/records.sh; inputs_of {suite} | xargs git ls-files --others --"
    listed = subprocess.check_output(["bash", "-c", script], cwd=checkout.path, text=True)
    assert len(sources) > 5 and sources <= set(listed.split())
