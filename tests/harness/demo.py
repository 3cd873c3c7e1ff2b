"""Runs `mucura demo` as real processes, and starts, kills, restarts and ends its nodes."""

import json
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from . import layout, processes
from .ctl import Ctl
from .ports import BLOCK_PORTS, PortBlock
from .provoked import ONE_NODE, SMALL_MACHINE
from .site import Keys, Site, host_and_port
from .site_log import SiteLog
from .waiting import Final, wait_for
from .wire import get

REPOSITORY = Path(__file__).resolve().parents[2]
# What operators must allow. Some of the clients that are tested still use signatures of version 2, among them boto3
# when it makes links.
ALLOWED = {"MUCURA_S3_SIGNATURE_V2": "2", "MUCURA_S3_USER_DIRECTORY": "1"}
# For sites whose test kills no node: on a busy machine, a late heartbeat must not start an election.
STEADY_LEADER = {"MUCURA_METADATA_ELECTION_TIMEOUT_MS": "5000"}
# The nodes of a test site get these metadata engines in turn. Benchmark scripts keep the default.
ENGINES = ("redb", "sled") if "PYTEST_VERSION" in os.environ else ()
# The demo itself waits two minutes for its nodes.
READY_S = 150.0
STOP_S = 60.0


def binary(name: str) -> Path:
    """The path of one of our programs, as `tests/run` builds it."""
    target = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target"))
    return Path(os.environ.get("MUCURA_BIN_DIR", target / "checked")) / name


def first_line(process: "subprocess.Popen[bytes]", deadline_s: float) -> bytes:
    """The next line that a program prints."""
    assert process.stdout is not None
    end = time.monotonic() + deadline_s
    line = b""
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        while not line.endswith(b"\n"):
            if not selector.select(max(0.0, end - time.monotonic())):
                raise AssertionError(f"{process.args} printed nothing within {deadline_s} s")
            byte = os.read(process.stdout.fileno(), 1)
            if not byte:
                raise AssertionError(f"{process.args} ended with {process.wait()}")
            line += byte
    return line


class Demo:
    """One site on this machine, in its own folder and on its own ports."""

    def __init__(
        self,
        root: Path,
        nodes: int = 3,
        drives: int = 2,
        environment: dict[str, str] | None = None,
        options: Sequence[str] = (),
    ):
        self.root = root
        self.nodes = nodes
        # Environment variables that steer the tests must not reach the nodes.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MUCURA_")}
        self.environment = {**inherited, **ALLOWED, **(environment or {})}
        self._ports = PortBlock()
        shape = ["--nodes", str(nodes), "--drives", str(drives)]
        if nodes > 1:
            shape += [f"--engine={engine}" for engine in ENGINES]
        self._arguments = [*shape, "--s3-port", str(self._ports.first), *options]
        self._process: subprocess.Popen[bytes] | None = None
        self._starters: list[subprocess.Popen[bytes]] = []
        self._described: dict[str, Any] = {}
        self.root.mkdir(parents=True, exist_ok=True)
        self.log = SiteLog(root)
        self.log.announce(SMALL_MACHINE)
        if nodes == 1:
            self.log.announce(ONE_NODE)

    # The whole site.

    def start(self) -> "Demo":
        """Starts every node and waits until the demo says that it is ready."""
        command = [str(binary("mucura")), "demo", "--json", "--dir", str(self.root), *self._arguments]
        with self._log("demo") as log:
            self._process = subprocess.Popen(
                command,
                stdout=subprocess.PIPE,
                stderr=log,
                stdin=subprocess.DEVNULL,
                env=self.environment,
                start_new_session=True,
            )
        try:
            self._described = json.loads(first_line(self._process, READY_S))
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.log_tail()}") from None
        for node in range(self.nodes):
            self.log.node_up(node)
        return self

    @classmethod
    def running_as(cls, root: Path, described: dict[str, Any], environment: dict[str, str]) -> "Demo":
        """A site that another program has started, as that describes it."""
        demo = cls(root, nodes=len(described["endpoints"]), environment=environment)
        demo._described = described
        return demo

    def stop(self) -> None:
        """Ends the demo in an orderly way, and checks that its nodes ended with it."""
        if self._process is None:
            return
        self._process.send_signal(signal.SIGTERM)
        try:
            self._process.wait(STOP_S)
            wait_for(lambda: not self.running(), 20, "all nodes end with the demo")
        finally:
            self._end_processes()

    def kill_all(self) -> None:
        """Kills the demo and every node at once, with SIGKILL."""
        for node in range(self.nodes):
            self.log.node_down(node)
        self._end_processes()

    def _end_processes(self) -> None:
        pids = [pid for pid in (self.pid(node) for node in range(self.nodes)) if pid is not None]
        if self._process is not None:
            try:
                os.killpg(self._process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            self._process.wait(30)
            self._process = None
        for pid in pids:
            processes.kill(pid)
        for starter in self._starters:
            if starter.poll() is None:
                starter.kill()
            starter.wait(30)
        self._starters.clear()
        wait_for(lambda: not any(processes.alive(pid) for pid in pids), 20, "killed nodes are gone")

    # One node. Nodes count from 0.

    def kill(self, node: int) -> None:
        """Kills a node with SIGKILL, and waits until its process is gone and the others have a leader."""
        self.log.node_down(node)
        pid = self.pid(node)
        if pid is not None:
            processes.kill(pid)
            wait_for(lambda: not processes.alive(pid), 20, f"node {node} is gone")
            self._recover_from_loss()

    def terminate(self, node: int) -> None:
        """Shuts one node down in an orderly way."""
        self.log.node_down(node)
        pid = self.pid(node)
        assert pid is not None, f"node {node} is not running"
        os.kill(pid, signal.SIGTERM)
        wait_for(lambda: not processes.alive(pid), STOP_S, f"node {node} has shut down")
        self._recover_from_loss()

    def _recover_from_loss(self) -> None:
        """Waits for a leader if the site has lost only one node of three or more. After a greater loss, only
        the test knows whether a majority of the voters is left."""
        if self.nodes >= 3 and len(self.running()) == self.nodes - 1:
            self.wait_for_leader()

    def start_node(self, node: int, ready_s: float = READY_S) -> None:
        """Starts a node that was killed, and waits until it is ready."""
        starter = self.launch_node(node)

        def is_ready() -> bool:
            if starter.poll():
                raise Final(f"`mucura demo-node` did not start node {node}")
            return self.ready(node)

        wait_for(is_ready, ready_s, f"node {node} is ready again")
        self.log.node_up(node)

    def launch_node(self, node: int) -> "subprocess.Popen[bytes]":
        """Starts a node without waiting for it. The process that starts it may stay, or end when the node
        runs."""
        number = str(node + layout.FIRST_NODE)
        command = [str(binary("mucura")), "demo-node", number, "start", "--dir", str(self.root)]
        with self._log(f"demo-node-{number}") as log:
            starter = subprocess.Popen(
                command,
                stdout=log,
                stderr=log,
                stdin=subprocess.DEVNULL,
                env=self.environment,
                start_new_session=True,
            )
        self._starters.append(starter)
        return starter

    def pid(self, node: int) -> int | None:
        """The process id of a node, whoever started it; none if the node is down."""
        if not self._described:
            return None
        return processes.listener(host_and_port(self.endpoints[node])[1])

    def running(self) -> list[int]:
        return [node for node in range(self.nodes) if self.pid(node) is not None]

    def ready(self, node: int) -> bool:
        """Whether the node is ready, according to its own health check."""
        return get(f"{self.health[node]}/health/ready", timeout_s=2).status == 200

    def path(self, node: int) -> Path:
        return layout.node_dir(self.root, node)

    def spare_port(self, number: int) -> int:
        """A port that belongs to this site and that no node of the demo uses; `number` counts from 0."""
        return self._ports.first + BLOCK_PORTS - 1 - number

    # What the demo printed about itself.

    @property
    def endpoints(self) -> list[str]:
        return list(self._described["endpoints"])

    @property
    def admin(self) -> list[str]:
        return list(self._described["admin"])

    @property
    def health(self) -> list[str]:
        """The URLs of the health checks and metrics."""
        return list(self._described["health"])

    @property
    def keys(self) -> Keys:
        return Keys(self._described["access_key"], self._described["secret_key"])

    @property
    def described(self) -> dict[str, Any]:
        return dict(self._described)

    def site(self) -> Site:
        return Site(tuple(self.endpoints), self.keys, self._described["region"], self._described.get("ca_certificate"))

    def ctl(self, node: int | None = None) -> Ctl:
        """Runs `mucuractl` against `node`, or against the first node that runs."""
        asked = node if node is not None else (self.running() or [0])[0]
        return Ctl(binary("mucuractl"), self.admin[asked], self.keys)

    def status(self) -> dict[str, Any]:
        return self.ctl().status()

    def leader(self) -> int:
        """The number of the leader. Nodes count from 0."""

        def known() -> int:
            status = self.status()
            return [node["id"] for node in status["nodes"]].index(status["leader"]) + 1

        return wait_for(known, 20, "a leader is known") - 1

    def wait_for_leader(self) -> None:
        """Waits until every running node can read the metadata."""
        for node in self.running():
            # A node needs a leader to learn that there is no such bucket. The request needs no key.
            url = f"{self.endpoints[node]}/no-such-bucket"
            wait_for(lambda url=url: get(url, timeout_s=20).status < 500, 60, f"node {node} has a leader")

    def wait_until_whole(self, deadline_s: float = 120) -> None:
        """Waits until no stripe is at risk any more."""
        wait_for(lambda: self.status()["stripes_at_risk"] == 0, deadline_s, "no stripe is at risk", poll_s=0.5)

    # The logs of all processes.

    def _log(self, name: str) -> Any:
        folder = self.root / "harness-logs"
        folder.mkdir(exist_ok=True)
        return (folder / f"{name}.log").open("ab")

    def log_tail(self, lines: int = 30) -> str:
        """The end of every log, for the report of a failed test."""
        tails = []
        for path in sorted(self.root.glob("**/*.log"))[:12]:
            if path.is_file() and path.stat().st_size:
                text = path.read_bytes()[-20_000:].decode(errors="replace").splitlines()[-lines:]
                tails.append("\n".join([f"--- {path}", *text]))
        return "\n".join(tails)
