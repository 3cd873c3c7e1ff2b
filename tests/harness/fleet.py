"""A site of any size, made by `mucura init` and `mucura join`, whose machines and disks come and go."""

import itertools
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

from .ctl import Ctl
from .demo import ENGINES, binary
from .ports import PortBlock
from .provoked import ADDRESS_REUSED, ONE_NODE, SMALL_MACHINE
from .raw import RawS3
from .site import Keys, Site
from .site_log import SiteLog
from .volumes import Volume
from .waiting import WAIT_MAX_S, Final, wait_for
from .wire import get

KEYS = Keys("MUCURATESTROOTKEY000", "the-secret-key-of-sites-that-tests-make0")
KEPT_FILES = ("recovery.pem", "site.key", "root.key")
PATIENCE_S = WAIT_MAX_S


class Machine:
    """The folders, ports and process of one node. It keeps its name when it joins again under another number."""

    def __init__(self, site_log: SiteLog, name: str, drives: int, environment: dict[str, str]):
        root, self._site_log = site_log.root, site_log
        self.name = name
        self.folder = root / name / "node"
        self.drives = [root / name / f"disk{number + 1}" for number in range(drives)]
        self.program = binary("mucura")
        self.environment = dict(environment)
        self.process: subprocess.Popen[bytes] | None = None
        self._log = root / f"{name}.log"
        self._ports = PortBlock()
        kinds = enumerate(("mesh", "s3", "admin", "health"))
        self.addresses = {kind: f"127.0.0.1:{self._ports.first + number}" for number, kind in kinds}

    def install(self, program: Path) -> None:
        """Uses this program from the next start on. Early releases have only sled, and reject a choice of engine."""
        self.program = program
        if b"redb" not in subprocess.check_output([program, "serve", "--print-example-config"]):
            self.environment.pop("MUCURA_METADATA_ENGINE", None)

    def mucura(self, *arguments: str | Path) -> str:
        done = subprocess.run(
            [self.program, *arguments], env=self.environment, capture_output=True, text=True, timeout=PATIENCE_S, check=False
        )
        assert done.returncode == 0, f"mucura {arguments[0]} on {self.name}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def options(self) -> list[str]:
        """What `init`, `join` and `rebuild-metadata` must know of this machine."""
        addresses = [f"--{kind}={address}" for kind, address in self.addresses.items()]
        return [f"--dir={self.folder}", f"--name={self.name}", *addresses, *(f"--drive={drive}" for drive in self.drives)]

    def make_node(self, *command: str | Path) -> None:
        self.mucura(*command, *self.options())

    def launch(self) -> None:
        command = [self.program, "serve", "--config", self.folder / "mucura.toml", "--until-stdin-ends"]
        with self._log.open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=self.environment)

    def has_run(self) -> bool:
        return self._log.exists()

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            if self.process is None or self.process.poll() is not None:
                raise Final(f"{self.name} has ended:\n{self._log.read_text()[-2000:]}")
            return get(f"http://{self.addresses['health']}/health/ready", timeout_s=5).status == 200

        wait_for(is_ready, PATIENCE_S, f"{self.name} is ready")
        self._site_log.node_up(self.name)

    def start(self) -> None:
        self.launch()
        self.wait_until_ready()

    def stop(self) -> None:
        assert self.process is not None
        self._site_log.node_down(self.name)
        self.process.terminate()
        self.process.wait(120)
        self.kill()

    def kill(self) -> None:
        if self.process is not None:
            self._site_log.node_down(self.name)
            self.process.kill()
            self.process.communicate(timeout=120)
            self.process = None

    def lose_metadata(self) -> None:
        self.kill()
        shutil.rmtree(self.folder)

    def metrics(self) -> str:
        return get(f"http://{self.addresses['health']}/metrics", timeout_s=10).body.decode()


class Fleet:
    """Machines named node1, node2 and so on. With `drive_mib`, each drive is a loop-mounted file system, which needs root."""

    def __init__(self, root: Path, machines: int, drives: int, drive_mib: int = 0, **variables: str):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MUCURA_")}
        root_key = {"MUCURA_ROOT_ACCESS_KEY": KEYS.access_key, "MUCURA_ROOT_SECRET_KEY": KEYS.secret_key}
        environment = {**inherited, **root_key, "MUCURA_NODE_NOTICE_S": "0", **variables}
        self.root = root
        self.kept = root / "kept"
        self.log = SiteLog(root)
        self.machines = [Machine(self.log, f"node{number + 1}", drives, environment) for number in range(machines)]
        for machine, engine in zip(self.machines, itertools.cycle(ENGINES if machines > 1 else ())):
            machine.environment.setdefault("MUCURA_METADATA_ENGINE", engine)
        self.log.announce(SMALL_MACHINE, ONE_NODE)
        self.drive_mib = drive_mib
        self._volumes: dict[Path, Volume] = {}

    def __enter__(self) -> "Fleet":
        return self

    def __exit__(self, *_: object) -> None:
        for machine in self.machines:
            machine.kill()
        for volume in self._volumes.values():
            volume.unmount()

    def found(self, nodes: int, name: str = "lyon") -> None:
        """Makes a site of the first machines."""
        first = self.machines[0]
        self.mount_disks(first)
        first.make_node("init", f"--site={name}")
        self.kept.mkdir()
        for file in KEPT_FILES:
            shutil.copy(first.folder / file, self.kept)
        first.start()
        self.join(*self.machines[1:nodes])
        self.wait_until_laid_out()

    def join(self, *machines: Machine) -> None:
        for machine in machines:
            self.prepare_join(machine)
            machine.start()

    def prepare_join(self, machine: Machine) -> None:
        """Makes a machine a node of the site, without starting it."""
        if machine.has_run():
            self.log.announce(ADDRESS_REUSED)
        self.mount_disks(machine)
        fingerprint = machine.mucura("fingerprint", "--dir", machine.folder).strip()
        machine.make_node("join", "--token", self.ctl().json("node", "token", "--machine", fingerprint)["token"])

    def rebuild(self) -> None:
        """Takes the metadata from all machines that run, and gets the site back from their drives."""
        first, *others = machines = self.running()
        for machine in machines:
            machine.lose_metadata()
        first.make_node("rebuild-metadata", "--kept", self.kept)
        first.start()
        self.join(*others)
        wait_for(lambda: self.ctl().json("metadata")["rebuilt"]["searched_ms"], PATIENCE_S, "all drives are searched", 1)
        wait_for(lambda: self.ctl().json("hold", "end", "--yes"), PATIENCE_S, "the hold has ended", 1)

    def mount_disks(self, machine: Machine) -> None:
        """Puts a blank disk wherever the machine has none."""
        for drive in machine.drives:
            drive.mkdir(parents=True, exist_ok=True)
            if self.drive_mib and drive not in self._volumes:
                self._volumes[drive] = Volume.create(drive.with_suffix(".img"), drive, self.drive_mib)

    def pull_disk(self, drive: Path) -> None:
        volume = self._volumes[drive]
        volume.cut_power()
        volume.unmount()
        volume.image.unlink()
        del self._volumes[drive]

    def running(self) -> list[Machine]:
        return [machine for machine in self.machines if machine.process is not None]

    def site(self) -> Site:
        return Site(tuple(f"http://{machine.addresses['s3']}" for machine in self.machines), KEYS, "us-east-1")

    def ctl(self) -> Ctl:
        asked = self.running()[0]
        return Ctl(asked.program.with_name("mucuractl"), f"https://{asked.addresses['admin']}", KEYS)

    def fill(self, objects: int, prefix: str = "run") -> dict[str, bytes]:
        """Stores objects that are too large for the metadata in the bucket "data", and gives them by key."""
        bodies = {f"{prefix}/{number}": os.urandom(20_000) for number in range(objects)}
        client = self.client()
        client.request("PUT", "/data")
        for key, body in bodies.items():
            response = client.put("data", key, body)
            assert response.status == 200, f"PUT {key}: {response.status} {response.body!r}"
        return bodies

    def assert_holds(self, bodies: dict[str, bytes]) -> None:
        client = self.client()
        wait_for(lambda: client.request("HEAD", "/data").status == 200, 30, "the site has a leader")
        for key, body in bodies.items():
            response = client.get("data", key)
            assert response.body == body, f"GET {key}: {response.status} {response.body[:500]!r}"

    def client(self) -> RawS3:
        return RawS3.of(self.site(), self.machines.index(self.running()[0]))

    def drives(self) -> list[Path]:
        return [drive for machine in self.running() for drive in machine.drives]

    def status(self) -> dict[str, Any]:
        return self.ctl().status()

    def number(self, machine: Machine) -> str:
        """The newest number under which the site knows a machine."""
        return str(max(node["id"] for node in self.status()["nodes"] if node["name"] == machine.name))

    def drive(self, path: Path) -> dict[str, Any]:
        (found,) = (drive for drive in self.ctl().json("drive", "list")["drives"] if drive["path"] == str(path))
        return dict(found)

    def pause(self, name: str) -> None:
        """Pauses a background work, and waits until all nodes have heard of that."""
        self.ctl().run("work", "pause", name)
        wait_for(lambda: {work["state"] for work in self.works(name)} == {"paused"}, 60, f"{name} is paused", 0.5)

    def works(self, name: str) -> list[dict[str, Any]]:
        return [work for work in self.ctl().json("work")["works"] if work["name"] == name and work["state"] != "elsewhere"]

    def make_leader(self, node: int) -> None:
        def leads() -> bool:
            return bool(self.status()["leader"] == node or self.ctl().json("node", "transfer-leader", f"--to={node}")["leader"] == node)

        wait_for(leads, 60, f"node {node} leads", 0.5)

    def wait_until_laid_out(self) -> None:
        drives = len(self.drives())
        wait_for(lambda: self.status()["placement"]["drives"] == drives, 120, f"new data goes to {drives} drives", 0.5)

    def wait_until_whole(self, deadline_s: float = WAIT_MAX_S) -> None:
        wait_for(lambda: self.status()["stripes_at_risk"] == 0, deadline_s, "no stripe is at risk", 1)
