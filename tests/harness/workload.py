"""Runs the clients and checkers of the drills, by `mucura-chaos load`, against a site that a test works on."""

import json
import os
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from .demo import binary, first_line
from .site import Site
from .waiting import WAIT_MAX_S, wait_for

# An audit of a large site on a busy machine takes longest.
ANSWER_S = WAIT_MAX_S


class Workload:
    """Each node gets `rate` operations a second while the block runs. At its end, all answers are checked."""

    def __init__(self, site: Site, seed: int, rate: int = 6):
        self._site = site
        self._options = [f"--seed={seed}", f"--rate={rate}", f"--region={site.region}"]
        self._used = set(range(len(site.endpoints)))

    def __enter__(self) -> "Workload":
        command = [binary("mucura-chaos"), "load", "--json", *self._options, *self._site.endpoints]
        environment = os.environ | self._site.environment()
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, bufsize=0)
        self.bucket: str = json.loads(first_line(self._process, ANSWER_S))["bucket"]
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        try:
            if kind is None:
                self.verify()
        finally:
            self._process.kill()
            self._process.communicate(timeout=30)

    def avoid(self, *nodes: int) -> None:
        """From now on, sends no requests to these nodes, which count from 0."""
        self._used = set(range(len(self._site.endpoints))) - set(nodes)
        self._use(self._used)

    def stop(self) -> None:
        """Returns once no request is under way."""
        self._say("pause")

    @contextmanager
    def paused(self) -> Iterator[None]:
        self.stop()
        yield
        self._say("resume")

    def tally(self) -> dict[str, Any]:
        return self._say("count")

    def writes_progress(self, writes: int, deadline_s: float = 60) -> None:
        """Waits until so many more writes are acknowledged."""
        goal = self.tally()["acknowledged_writes"] + writes

        def has_reached() -> bool:
            tally = self.tally()
            assert tally["acknowledged_writes"] >= goal, tally
            return True

        wait_for(has_reached, deadline_s, f"{writes} more writes are acknowledged")

    def assert_no_failure(self) -> None:
        tally = self.tally()
        assert not tally["failures"], tally

    def verify(self, nodes: Iterable[int] | None = None) -> None:
        """Stops the clients, reads every version through these nodes or through those in use, and checks all answers so far."""
        self._use(self._used if nodes is None else nodes)
        audit = self._say("audit")
        self._use(self._used)
        assert audit["verdict"] == "passed", json.dumps(audit, indent=1)

    def _use(self, nodes: Iterable[int]) -> None:
        self._say("use " + " ".join(str(node + 1) for node in nodes))

    def _say(self, line: str) -> dict[str, Any]:
        assert self._process.stdin is not None
        self._process.stdin.write(f"{line}\n".encode())
        answer = dict(json.loads(first_line(self._process, ANSWER_S)))
        assert "error" not in answer, answer
        return answer
