"""Checks that passing tests have run every command of the manual, and made every admin call of the console.

Usage, in the folder `tests`: python -m runner.coverage FILE...

Each file has the notes of one suite, as `harness/exercised.py` writes them.
"""

import sys
from pathlib import Path

from harness import exercised, manual
from harness.console_calls import calls_with_screen


def commands_not_run(notes: list[Path]) -> list[str]:
    """Tests that need root run as root, and have the programs on their PATH."""
    run = exercised.read(notes, exercised.COMMAND)
    return [
        f"{page}: {command}"
        for page in manual.pages()
        for command in manual.commands(page)
        if run.isdisjoint({command, command.removeprefix("sudo target/release/")})
        and not manual.is_not_run(command)
    ]


def calls_not_made(notes: list[Path]) -> list[str]:
    return sorted(calls_with_screen() - exercised.read(notes, exercised.ADMIN_CALL))


def main(*files: str) -> int:
    notes = [Path(file) for file in files]
    gaps = [f"no test has run {command}" for command in commands_not_run(notes)]
    gaps += [f"no test has made the console call {call}" for call in calls_not_made(notes)]
    print("\n".join(gaps) or "tests have run all commands of the manual and all admin calls of the console")
    return 1 if gaps else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
