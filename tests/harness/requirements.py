"""Keeps the tests working on a machine that has only what the README names.

This plugin sees every process that a test starts. If the program is missing, the test is skipped. A test of
the default tier fails if it has not declared the program, so that a well-equipped machine notices that too.
"""

import os
import re
import shutil
import sys
from pathlib import Path
from typing import Any

import pytest

# What the README requires, and what every Linux has.
BASIC = {"bash", "cargo", "cc", "cp", "env", "python3", "rustc", "sh", "sleep", "tar", "true", "uname"}
_TOOLS = (Path(__file__).parents[1] / "runner" / "tools.sh").read_text()
# The programs that `tests/run --install` knows. Only these are recognised within a shell script,
# where `import` is more likely to be Python than ImageMagick.
INSTALLABLE = set(re.findall(r"(?<=[ (])([\w.-]+):[a-z][\w.-]+(?=[ )\n])", _TOOLS)) - {"import"}
_COMMAND_WORD = re.compile(r"(?:^|[;|&(]|\bexec) *(?:\w+=\S* +)*([\w.-]+)", re.M)

_running: pytest.Item | None = None


def declared_by(item: pytest.Item) -> set[str]:
    return {program for marker in item.iter_markers("needs") for program in marker.args}


def reason_to_skip(programs: set[str], path: str | None = None) -> str | None:
    missing = sorted(program for program in programs if not shutil.which(program, path=path))
    return f"needs {', '.join(missing)} (see --install in tests/run --help)" if missing else None


def skip_without(*programs: str) -> None:
    """Declares programs from within a fixture or a helper, as the marker `needs` does for a test."""
    if reason := reason_to_skip(set(programs)):
        pytest.skip(reason)
    if _running:
        _running.add_marker(pytest.mark.needs(*programs))


def _programs_in(command: list[str]) -> set[str]:
    if Path(command[0]).name in ("bash", "sh"):
        return INSTALLABLE.intersection(_COMMAND_WORD.findall("\n".join(command[1:])))
    return set() if "/" in command[0] else {command[0]}


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event != "subprocess.Popen" or not (item := _running):
        return
    _, command, _, environment = arguments
    programs = _programs_in([os.fsdecode(word) for word in command]) - BASIC
    if reason := reason_to_skip(programs, os.pathsep.join(os.get_exec_path(environment))):
        pytest.skip(reason)
    if (undeclared := programs - declared_by(item)) and not item.get_closest_marker("full"):
        pytest.fail(f"the README does not require {', '.join(sorted(undeclared))}: add the marker `needs`")


def pytest_configure() -> None:
    sys.addaudithook(_audit)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Any:
    global _running
    _running = item
    try:
        return (yield)
    finally:
        _running = None
