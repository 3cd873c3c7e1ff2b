"""Finds the shell commands that the pages of the manual show, and runs them as a reader would."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from . import exercised
from .demo import REPOSITORY, Demo, binary
from .programs import environment_for
from .researcher import Researcher
from .waiting import WAIT_MAX_S, wait_for

# The commands that no test runs as they are shown, by their beginning, and what is tested instead.
NOT_RUN = {
    "systemctl ": "No systemd runs in a test. The unit is verified, and its ExecStart is run.",
    "sysctl --system": "It would change the kernel settings of this machine.",
    "apt install ": "It needs a package repository. The package is installed with dpkg.",
    "dnf install ": "It needs AlmaLinux. The package is installed with rpm.",
    "cargo ": "The suite `packages` runs the guide's build. runner/test_release_build.py checks the others.",
    "python -m speed.": "They take up to an hour. speed/test_scripts.py runs them on little data.",
    "export RCLONE_S3_": "speed/distance.py reads them from the page, and speed/test_scripts.py runs it.",
    "tests/run": "These commands run the tests themselves.",
}
_FENCED = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)
# An indented block follows an empty line. Lines such as `listen = "..."` are configuration.
_INDENTED = re.compile(r"(?<=\n\n)(?: {4}[A-Za-z].*\n)+")
_CONFIGURATION = re.compile(r"\w+ = ")


def pages() -> list[str]:
    found = [*REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("*/README.md"), REPOSITORY / "README.md"]
    return sorted({str(path.relative_to(REPOSITORY)) for path in found})


def code_blocks(page: str, language: str) -> list[str]:
    return [code for name, code in _FENCED.findall((REPOSITORY / page).read_text()) if name == language]


def commands(page: str) -> list[str]:
    """The commands in the code blocks of a page, in their order, with continued lines joined."""
    text = _FENCED.sub(_as_indented_block, (REPOSITORY / page).read_text())
    lines = [line.strip() for block in _INDENTED.findall(text) for line in block.splitlines()]
    return [line for line in lines if not _CONFIGURATION.match(line)]


def is_not_run(command: str) -> bool:
    """Whether `NOT_RUN` lists the command. The variables of the test runner count as part of its commands."""
    bare = re.sub(r"^(time |[A-Z_]+=\S+ (?=tests/run))", "", command)
    return bare.startswith(tuple(NOT_RUN)) or command == "export MUCURA_FULL_SIZE=1"


def _as_indented_block(block: re.Match[str]) -> str:
    if block[1] not in ("", "sh"):
        return ""
    lines = re.sub(r"\\\n\s*", "", block[2]).splitlines()
    return "\n\n" + "".join(f"    {line.strip()}\n" for line in lines if line.strip()) + "\n"


class Terminal:
    """A shell in a directory that looks like a checkout after `cargo build --release`.

    `values` replaces the example values of the page, such as addresses, with those of the test.
    """

    def __init__(self, page: str, folder: Path, values: dict[str, str] | None = None):
        self.page, self.folder, self.values = page, folder, values or {}
        programs = binary("mucura").parent
        if not (folder / "target").exists():
            (folder / "target").mkdir()
            (folder / "target" / "release").symlink_to(programs)
            for name in ("README.md", "docs", "deploy"):
                (folder / name).symlink_to(REPOSITORY / name)
        self.environment = {
            "PATH": os.pathsep.join([str(programs), str(Path(sys.executable).parent), os.environ["PATH"]]),
            "AWS_CONFIG_FILE": "/dev/null",
            "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
            "AWS_EC2_METADATA_DISABLED": "true",
            "RCLONE_CONFIG": "/dev/null",
        }

    def connect(self, demo: Demo) -> "Terminal":
        """Configures aws-cli and `mucuractl` for the root user of the demo."""
        self.environment |= demo.site().environment() | {
            "AWS_ENDPOINT_URL": demo.endpoints[0],
            "MUCURA_ADMIN": demo.admin[0],
            "MUCURA_ACCESS_KEY": demo.keys.access_key,
            "MUCURA_SECRET_KEY": demo.keys.secret_key,
        }
        return self

    def run(self, beginning: str, status: int = 0, typed: str = "", timeout_s: float = WAIT_MAX_S) -> str:
        """Runs the command of the page that is this, or begins so. Returns its output."""
        return self.shell(self.command(beginning), status, typed, timeout_s)

    def run_all(self, *, but: str = "$^", timeout_s: float = WAIT_MAX_S) -> str:
        """Runs the commands of the page in one shell, except those that match `but`. The exit code 3 of a
        check counts as success."""
        chosen = [line for line in commands(self.page) if not is_not_run(line) and not re.match(but, line)]
        assert chosen, f"{self.page} shows no command"
        script = "".join(
            f"{self._with_values(line)}\ncase $? in 0|3) ;; *) exit 1;; esac\n" for line in chosen
        )
        for line in chosen:
            exercised.note(exercised.COMMAND, line)
        return self.shell(script, timeout_s=timeout_s)

    def shell(self, script: str, status: int = 0, typed: str = "", timeout_s: float = WAIT_MAX_S) -> str:
        done = subprocess.run(
            ["bash", "-xc", script],
            cwd=self.folder,
            env=environment_for(self.environment),
            input=typed,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
        assert done.returncode == status, f"{done.stdout[-2000:]}\n{done.stderr[-2000:]}"
        return done.stdout

    @contextlib.contextmanager
    def running(self, beginning: str, ready: str) -> Iterator[str]:
        """Starts a command that runs until Ctrl-C. Yields its output once that contains `ready`."""
        log = self.folder / "terminal.log"
        with log.open("w") as output:
            process = subprocess.Popen(
                ["bash", "-c", f"exec {self.command(beginning)}"],
                cwd=self.folder,
                env=environment_for(self.environment),
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
            )
        with process:
            try:
                wait_for(lambda: ready in log.read_text() or process.poll() is not None, WAIT_MAX_S, ready)
                assert process.poll() is None, log.read_text()
                yield log.read_text()
            finally:
                process.send_signal(signal.SIGINT)
                try:
                    process.wait(WAIT_MAX_S)
                finally:
                    process.kill()

    def command(self, beginning: str) -> str:
        """The command of the page that is this, or begins so. The caller must run it."""
        shown = set(commands(self.page))
        matching = {beginning} & shown or {command for command in shown if command.startswith(beginning)}
        assert len(matching) == 1, f"{self.page} shows {sorted(matching)} for {beginning}"
        command = matching.pop()
        exercised.note(exercised.COMMAND, command)
        return self._with_values(command)

    def _with_values(self, command: str) -> str:
        for example, value in self.values.items():
            command = command.replace(example, value)
        # No request may go to an address from an example.
        assert not re.search(r"\b10\.\d+\.\d+\.\d+|//[\w.]*example\.org|…", command), command
        return command


def signed_in(terminal: Terminal, person: Researcher) -> Terminal:
    """Gives the terminal the login of this person, and an aws-cli that can reach only the demo."""
    (person.home / "aws").write_text(person.run("client-config", "aws", "--name", "default"))
    terminal.values["user-alice"] = person.bucket
    terminal.environment |= person.environment | {
        "AWS_CONFIG_FILE": str(person.home / "aws"),
        "AWS_ENDPOINT_URL": person.demo.endpoints[0],
    }
    return terminal
