"""Runs the test programs of a cargo build side by side, each with a time limit.

Usage: rust_tests.py WORKERS MESSAGES [--only SOURCE] [ARGUMENT...]

MESSAGES is a file with the output of `cargo build --all-targets --message-format json`. `--only` selects
one program by its main source file. The other arguments go to every program. `cargo test` would run the
programs one after another, and wait for ever for a test that hangs.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

TIME_LIMIT_S = 600
# Many tests wait for timeouts and disks, so more of them run at a time than there are processors.
THREADS = "4"
# These programs mostly wait for elections and timeouts, and would end a run with idle processors.
THREADS_BY_PROGRAM = {"node/member/tests/site/main.rs": "12", "node/server/tests/site/main.rs": "10"}


@dataclass(frozen=True)
class Program:
    name: str
    executable: Path
    crate_folder: Path


def programs_in(messages: Path) -> list[Program]:
    """Returns the test programs, those that tend to run longest first: integration tests, and large ones."""
    artifacts = (json.loads(line) for line in messages.read_text().splitlines())
    programs = []
    for artifact in artifacts:
        if artifact.get("executable") and artifact["profile"]["test"] and artifact["target"]["test"]:
            name = os.path.relpath(artifact["target"]["src_path"])
            programs.append(
                Program(name, Path(artifact["executable"]), Path(artifact["manifest_path"]).parent)
            )
    return sorted(programs, key=lambda program: ("/src/" in program.name, -program.executable.stat().st_size))


def run(program: Program, arguments: list[str], limit_s: float = TIME_LIMIT_S) -> tuple[bool, str]:
    """Returns whether all tests of the program passed, and its output."""
    # A pipe would stay open for as long as any child of a killed program lives.
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        process = subprocess.Popen(
            [program.executable, *arguments],
            cwd=program.crate_folder,
            env={"RUST_TEST_THREADS": THREADS_BY_PROGRAM.get(program.name, THREADS), **os.environ},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        try:
            status = process.wait(limit_s)
            failure = f"exit status {status}" if status else None
        except subprocess.TimeoutExpired:
            # The program itself has named each test that ran for more than a minute.
            failure = f"not finished within {limit_s} s"
            kill_with_descendants(process.pid)
            process.wait()
        output.seek(0)
        text = f"--- {program.name}\n{output.read().strip()}\n"
    return (False, f"{text}FAILED {program.name}: {failure}\n") if failure else (True, text)


def kill_with_descendants(pid: int) -> None:
    with suppress(OSError):
        lists = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")]
        for child in " ".join(lists).split():
            kill_with_descendants(int(child))
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def main(workers: str, messages: str, *arguments: str) -> int:
    results = []
    programs = programs_in(Path(messages))
    if arguments[:1] == ("--only",):
        programs = [program for program in programs if program.name in arguments[1:2]]
        arguments = arguments[2:]
    with ThreadPoolExecutor(int(workers)) as pool:
        runs = [pool.submit(run, program, list(arguments)) for program in programs]
        try:
            for finished in as_completed(runs):
                has_passed, output = finished.result()
                print(output, flush=True)
                results.append(has_passed)
        finally:
            # After Ctrl-C, no further program starts.
            pool.shutdown(cancel_futures=True)
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
