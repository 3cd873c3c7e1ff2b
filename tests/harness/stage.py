"""Two linked sites with a long line between them: `mucura-chaos up` builds them."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .demo import ALLOWED, READY_S, Demo, binary, first_line
from .ports import PortBlock
from .provoked import NODE_DOWN, PARTITION

ROUND_TRIP_MS = 250
LOSS_PERCENT = 0.1
NAMES = ("lyon", "beijing")
STOP_S = 120.0


class Stage:
    """The sites run until `close`. Their nodes can be killed and started as those of any demo."""

    def __init__(self, folder: Path, nodes: int = 1, mbit: int = 200, environment: dict[str, str] | None = None):
        self._ports = PortBlock()
        command = [str(binary("mucura-chaos")), "up", "--json", "--dir", str(folder), "--s3-port", str(self._ports.first)]
        command += [f"--site={name}" for name in NAMES] + ["--nodes", str(nodes), "--mbit", str(mbit)]
        command += ["--round-trip-ms", str(ROUND_TRIP_MS), "--loss-percent", str(LOSS_PERCENT)]
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MUCURA_")}
        environment = {**inherited, **ALLOWED, **(environment or {})}
        with (folder / "up.log").open("wb") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment, start_new_session=True
            )
        self.demos: list[Demo] = []
        try:
            described = json.loads(first_line(self._process, 2 * READY_S))["sites"]
        except BaseException:
            self.close()
            raise
        self.demos = [Demo.running_as(folder / site["name"], site, environment) for site in described]

    def close(self) -> None:
        """Stops all sites."""
        for demo in self.demos:
            demo.log.announce(NODE_DOWN)
        self._process.terminate()
        try:
            self._process.wait(STOP_S)
        finally:
            try:
                os.killpg(self._process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            self._process.wait(30)
            for demo in self.demos:
                demo.kill_all()

    @contextmanager
    def cut(self) -> Iterator[None]:
        """Lets nothing pass between the sites meanwhile."""
        lyon, beijing = self.demos
        with lyon.log.during(PARTITION), beijing.log.during(PARTITION):
            self._say("cut")
            yield
            self._say("mend")

    def count(self, what: str) -> int:
        """How many packets or bytes the lines carried or lost in both directions."""
        return int(self._say("count")[what])

    def _say(self, word: str) -> dict[str, Any]:
        assert self._process.stdin is not None
        self._process.stdin.write(f"{word}\n".encode())
        self._process.stdin.flush()
        return dict(json.loads(first_line(self._process, 30)))
