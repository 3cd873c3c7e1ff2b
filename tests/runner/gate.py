"""Selects what `tests/run gate` runs, by the paths that have changed and the rules in gate.toml.

Usage, in the folder `tests`: python3 -m runner.gate COMMIT FOLDER

It prints the plan, and writes it into files in FOLDER for gate.sh.
"""

import re
import subprocess
import sys
import tomllib
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

from . import inputs
from .inputs import ROOT, TESTS

SETTINGS = tomllib.loads((TESTS / "runner" / "gate.toml").read_text())
DEFAULT_TIER = ["unit", "sites", "sim", "lint", "repo"]
_SLOW = re.compile(r"mark\.(full|root|alone|drill)\b|\bdrill[:,)]")


@dataclass
class Plan:
    suites: list[str]
    tests: list[str] = field(default_factory=list)
    # Test files that a change concerns, but for which the gate has no time.
    left: list[str] = field(default_factory=list)
    reasons: list[str] = field(default_factory=list)


def matches(path: str, patterns: list[str]) -> bool:
    return any(fnmatch(path, pattern) or path.startswith(f"{pattern}/") for pattern in patterns)


def plan(changed: list[str], changed_blocks: list[str]) -> Plan:
    """`changed_blocks` names the changed pages whose code blocks differ."""
    code = [path for path in changed if not matches(path, ["*.md", "docs/images"])]
    is_only_prose = bool(changed) and not code
    chosen = Plan(["repo"] if is_only_prose else [*DEFAULT_TIER])
    for name, rule in SETTINGS["rules"].items():
        if causes := [path for path in code if matches(path, rule["paths"])]:
            chosen.reasons.append(f"{name}, because of {causes[0]}")
            chosen.suites += rule.get("suites", [])
            chosen.tests += [test for test in rule["tests"] if test not in chosen.tests]
    added = 0
    for file in inputs.all_test_files():
        name = str(file.relative_to(TESTS))
        is_run = name in chosen.tests or not (is_only_prose or _SLOW.search(file.read_text()))
        if is_run or file.parent.name == "runner" or not is_concerned(file, changed, changed_blocks):
            continue
        if added == SETTINGS["further_files_max"] or matches(name, SETTINGS["too_slow"]):
            chosen.left.append(name)
        else:
            chosen.tests = [test for test in chosen.tests if not test.startswith(f"{name}::")] + [name]
            added += 1
    if chosen.tests:
        chosen.suites.append("selected")
    return chosen


def is_concerned(test: Path, changed: list[str], changed_blocks: list[str]) -> bool:
    pages = (page for source in inputs.with_imports(test) for page in inputs.pages_named(source).items())
    return str(test.relative_to(ROOT)) in changed or any(
        str(page.relative_to(ROOT)) in (changed if is_whole else changed_blocks) for page, is_whole in pages
    )


def git(*arguments: str, check: bool = True) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=check).stdout


def has_changed_blocks(page: str, commit: str) -> bool:
    now = (ROOT / page).read_text() if (ROOT / page).exists() else ""
    return inputs.code_of(now) != inputs.code_of(git("show", f"{commit}:{page}", check=False))


def main(commit: str, folder: str) -> None:
    names = git("diff", "-z", "--name-only", "--no-renames", commit)
    changed = (names + git("ls-files", "-z", "--others", "--exclude-standard")).split("\0")[:-1]
    chosen = plan(changed, [it for it in changed if it.endswith(".md") and has_changed_blocks(it, commit)])
    print(f"=== gate\npaths changed since {commit:.12}: {len(changed)}\nsuites: {' '.join(chosen.suites)}")
    for title, lines in (("rule", chosen.reasons), ("selected", chosen.tests), ("left out", chosen.left)):
        print("".join(f"{title}: {line}\n" for line in lines), end="")
    # Without `sites`, the selected files also need their tests of the default tier.
    markers = ["full" if "sites" in chosen.suites else "not long"]
    for name, lines in (vars(chosen) | {"markers": markers}).items():
        Path(folder, f"gate.{name}").write_text("".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    main(*sys.argv[1:])
