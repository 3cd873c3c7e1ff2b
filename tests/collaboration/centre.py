"""One site with its machines, as its operator sees it."""

import json
import subprocess
import time

from harness.fleet import Fleet
from harness.ports import PortBlock

from .client import Client, Refused, Unavailable

SHARD_TRANSPORT = "MUCURA_MESH_SHARD_TRANSPORT"
# How long a site may take for something that it does by itself, while many histories share the machine.
TIMEOUT_S = 90
SETTINGS = {
    "MUCURA_METADATA_ELECTION_TIMEOUT_MS": "3000",
    "MUCURA_NODE_THREADS": "8",
    # WebDAV at the S3 endpoint needs HTTPS, so the clients act as the proxy that has terminated it.
    "MUCURA_S3_TRUSTED_PROXIES": "127.0.0.1",
}
ENGINES = ("sled", "redb")


def eventually(condition, timeout_s=TIMEOUT_S, pause_s=0.03):
    """Returns the first true result, or None after the timeout. A refusal counts as false."""
    start = time.monotonic()
    while True:
        try:
            if result := condition():
                return result
        except Refused:
            pass
        if (waited := time.monotonic() - start) > timeout_s:
            return None
        time.sleep(min(pause_s + waited / 2, max(1, 10 * pause_s)))


class Centre:
    def __init__(self, folder, number, nodes, wan):
        self.name, self.host = folder.name, f"127.0.0.{number + 2}"
        folder.mkdir()
        self.fleet = Fleet(folder, nodes, 4 if nodes == 1 else 2, **SETTINGS)
        self.drives = [drive for machine in self.fleet.machines for drive in machine.drives]
        self._ports, self._clients = PortBlock(), {}
        for node, machine in enumerate(self.fleet.machines):
            port = self._ports.first + node
            machine.environment |= {
                "MUCURA_CONSOLE_LISTEN": (console := f"127.0.0.1:{port}"),
                "MUCURA_SITES_LISTEN": f"{self.host}:{port}",
                "MUCURA_SITES_ADVERTISE": wan.expose(self.host, port),
                "MUCURA_METADATA_ENGINE": ENGINES[(number + node) % 2],
            }
            if nodes > 1:
                machine.environment[SHARD_TRANSPORT] = "tcp"
            self._clients[machine] = Client(machine.addresses["s3"], console, machine.addresses["admin"])
        self.paused_jobs = set()
        # Whether its cache has ever been so small that it drops copies.
        self.drops_copies = False
        # The drive that has failed or rotted. A second one would exceed what the erasure code tolerates.
        self.damaged_drive = None
        self.backup = self.rotten_copies = None
        self.facts = set()

    def __str__(self):
        return self.name

    def close(self):
        self.fleet.__exit__()
        for client in self._clients.values():
            client.close()

    @property
    def is_up(self):
        return 2 * len(self.fleet.running()) > len(self.fleet.machines)

    @property
    def stopped_machines(self):
        return [machine for machine in self.fleet.machines if not machine.process]

    @property
    def client(self):
        return self._clients[(self.fleet.running() or self.fleet.machines)[0]]

    @property
    def sync_url(self):
        """The address of the laptops, which stays when its node is down."""
        return self._clients[self.fleet.machines[-1]].console_url

    def ctl(self, *words):
        """Runs `mucuractl`, and returns its JSON."""
        return json.loads(self.ctl_text(*words, "--json") or "null")

    def ctl_text(self, *words):
        try:
            done = self.fleet.ctl().attempt(*map(str, words))
        except subprocess.TimeoutExpired as error:
            raise Unavailable(f"mucuractl {words[0]} timed out") from error
        if done.returncode in (0, 3):
            return done.stdout
        assert done.returncode == 1, done.stderr
        is_unknown = any(text in done.stderr for text in ("TimedOut", "timed out", "Unavailable"))
        raise (Unavailable if is_unknown else Refused)(" ".join(done.stderr.split()))

    def health(self):
        return self.client.admin("GetStatus")["summary"]["health"]

    def is_whole(self):
        """Whether all data has its full redundancy. The health also depends on the other sites."""
        status = self.client.admin("GetStatus")
        drives = [
            it for it in status["drives"] if it["state"] == "online" and not it["usage"]["missing_shards"]
        ]
        is_at_risk = status["counting"] or status["stripes_at_risk"] or status["unreadable_stripes"]
        return len(drives) == len(self.drives) and not is_at_risk

    def jobs(self, name):
        """The state of a background job on each node that runs it."""
        jobs = self.client.admin("ListWorks")["works"]
        return [job for job in jobs if job["name"] == name and job["state"] != "elsewhere"]

    def run_job(self, name):
        self.client.admin("RunWork", name=name)
        eventually(lambda: all(job["state"] != "running" for job in self.jobs(name)), 10)

    def await_sync_endpoint(self, keys):
        url = self.client.sync_url("")
        eventually(lambda: self.client.webdav(keys, "PROPFIND", url, {"Depth": "1"}).status != 503, 10)

    def note_since_backup(self, fact):
        if self.backup:
            self.backup.facts.add(fact)

    def crashes(self):
        for machine in self.fleet.running():
            if machine.process.poll() is not None:
                yield f"{machine.name} has exited with {machine.process.returncode}"
        for log in self.fleet.log.files():
            yield from (
                line for line in log.read_text(errors="replace").splitlines() if "panicked at" in line
            )
