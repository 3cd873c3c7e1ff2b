"""Notes which commands of the manual and which admin calls of the console a test has really run.

Only the notes of a test that passes are saved. `runner/coverage.py` checks that nothing was left out.
"""

import os
from pathlib import Path

COMMAND = "command"
ADMIN_CALL = "admin-call"

_notes: set[str] = set()


def note(kind: str, name: str) -> None:
    _notes.add(f"{kind} {name}")


def discard() -> None:
    _notes.clear()


def noted() -> list[str]:
    return sorted(_notes)


def save(notes: list[str]) -> None:
    """Appends the notes to the file that `tests/run` names in MUCURA_EXERCISED."""
    path = os.environ.get("MUCURA_EXERCISED")
    if path and notes:
        # Several workers append to the file, so each test needs a single write.
        with open(path, "ab", buffering=0) as file:
            file.write("".join(f"{line}\n" for line in notes).encode())


def read(paths: list[Path], kind: str) -> set[str]:
    lines = (line.partition(" ") for path in paths for line in path.read_text().splitlines())
    return {name for found, _, name in lines if found == kind}
