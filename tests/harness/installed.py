"""A site of three machines that was installed by what the page on installing says, line by line."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

from . import exercised
from .demo import REPOSITORY, binary
from .machines import Machines
from .waiting import wait_for

OPERATORS = REPOSITORY / "docs" / "operators"
# A user that there is everywhere.
USER = {"-o mucura -g mucura": "-o nobody -g nogroup", "-u mucura": "-u nobody"}
CLIENT = [sys.executable, "-m", "harness.files_client"]


def build_package(folder: Path) -> Path:
    """Builds the Debian package into the folder. It is not compressed, which would take most of the time."""
    build = [str(REPOSITORY / "deploy" / "debian" / "build"), str(binary("mucura").parent), str(folder)]
    environment = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
    subprocess.run(build, env=environment, check=True, capture_output=True, timeout=300)
    (package,) = folder.glob("mucura_*_amd64.deb")
    return package


class Page:
    """The commands that a page shows in lines of their own."""

    def __init__(self, name: str):
        self.commands = [line.strip() for line in (OPERATORS / f"{name}.md").read_text().splitlines() if line.startswith("    ")]

    def shown(self, beginning: str) -> str:
        """The one command of the page that is this, or begins so."""
        whole = {command for command in self.commands if command == beginning}
        (command,) = whole or {command for command in self.commands if command.startswith(beginning)}
        exercised.note(exercised.COMMAND, command)
        for ours, theirs in USER.items():
            command = command.replace(ours, theirs)
        return command


class InstalledSite:
    """Its machines have the numbers 1 to 3."""

    def __init__(self, machines: Machines):
        self.machines, self.page = machines, Page("install")
        unit = (REPOSITORY / "deploy" / "systemd" / "mucura.service").read_text()
        (self._serve,) = re.findall(r"^ExecStart=/usr/bin/(.+)$", unit, re.M)
        self._nodes: dict[int, subprocess.Popen[bytes]] = {}

    def install(self) -> "InstalledSite":
        for machine in (1, 2, 3):
            self.machines.run(machine, self.page.shown("install -d"))
        self.machines.run(1, self.page.shown("runuser -u mucura -- mucura init"))
        self.start(1)
        wait_for(lambda: self.ready() == 1, 60, "the first machine serves")
        for machine in (2, 3):
            join = self.page.shown("runuser -u mucura -- mucura join")
            self.join(machine, join.replace("10.0.0.2", f"10.0.0.{machine}"))
        wait_for(lambda: self.ready() == 3, 60, "all machines serve")
        wait_for(lambda: self.status()["placement"]["drives"] == 6, 60, "new data goes to all drives")
        return self

    def start(self, machine: int) -> None:
        self._nodes[machine] = self.machines.start(machine, f"exec runuser -u nobody -- {self._serve}")

    def kill(self, machine: int) -> None:
        """Kills the node of a machine, so that it can write nothing more."""
        node = self._nodes.pop(machine)
        os.killpg(node.pid, signal.SIGKILL)
        node.wait(30)

    def join(self, machine: int, command: str) -> None:
        """Lets a machine in that asks by this command, and starts its node."""
        token = self.ctl(self.page.shown("mucuractl node token"))["token"]
        before = len(self.machines.log(machine))
        joining = self.machines.start(machine, command.replace("TOKEN", token))

        def asked() -> list[str]:
            return re.findall(r"admit ([0-9a-f]+)", self.machines.log(machine)[before:])

        (fingerprint,) = wait_for(asked, 30, "the machine asks")
        self.ctl(self.page.shown("mucuractl node admit").replace("FINGERPRINT", fingerprint))
        assert joining.wait(60) == 0, self.machines.log(machine)
        self.start(machine)

    def ctl(self, command: str) -> Any:
        """Runs a command of `mucuractl` on the first machine, and gives its answer."""
        access, secret = self.root_key()
        export = self.page.shown("export MUCURA_ADMIN=https://10.0.0.1:9400 MUCURA_ACCESS_KEY=… MUCURA_SECRET_KEY=…")
        export = export.replace("…", f"'{access}'", 1).replace("…", f"'{secret}'", 1)
        return json.loads(self.machines.run(1, f"{export}; {command} --json"))

    def status(self) -> Any:
        return self.ctl(self.page.shown("mucuractl status"))

    def ready(self) -> int:
        return sum(node["state"] == "up" for node in self.status()["nodes"])

    def client(self, action: str, prefix: str, machine: int = 1) -> list[str]:
        """Stores files of some sizes, or gives the names of those that are there and right (`harness/files_client.py`)."""
        access, secret = self.root_key()
        command = " ".join([*CLIENT, f"http://10.0.0.{machine}:9000", action, prefix])
        path = str(REPOSITORY / "tests")
        answer = self.machines.run(1, command, AWS_ACCESS_KEY_ID=access, AWS_SECRET_ACCESS_KEY=secret, PYTHONPATH=path)
        return list(json.loads(answer))

    def root_key(self, machine: int = 1) -> list[str]:
        lines = self.machines.run(machine, "cat /srv/mucura/root.key").splitlines()
        return [line for line in lines if not line.startswith("#")]
