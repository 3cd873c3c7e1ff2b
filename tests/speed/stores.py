"""Starts the stores that are compared, each as three nodes on this machine.

MinIO and Garage come from conda-forge, and Ceph from Debian. They need the addresses of `network.py`.
"""

import os
import secrets
import shutil
import subprocess
import uuid
from dataclasses import dataclass, field
from pathlib import Path

import requests

from harness import ceph
from harness.ports import PortBlock
from harness.site import Keys
from harness.waiting import Final, wait_for

from .network import ADDRESSES, Certificates

START_S = 180
REGION = "us-east-1"


@dataclass
class Store:
    """The server processes of a store. As a context manager, it kills them and removes their data."""

    folder: Path
    certificates: Certificates | None
    endpoints: list[str] = field(default_factory=list)
    keys: Keys = field(default_factory=lambda: Keys(f"GK{secrets.token_hex(12)}", secrets.token_hex(32)))
    processes: list[subprocess.Popen] = field(default_factory=list)

    # The programs that must be installed, and whether the store can serve HTTPS without a proxy.
    programs = ()
    has_tls = False

    def __enter__(self):
        self.folder.mkdir(parents=True)
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait(60)
        shutil.rmtree(self.folder)

    @classmethod
    def missing_programs(cls):
        return [name for name in cls.programs if not shutil.which(name)]

    @property
    def pids(self):
        return [process.pid for process in self.processes]

    def start(self):
        raise NotImplementedError

    def spawn(self, *command, **environment):
        with (self.folder / "servers.log").open("ab") as log:
            process = subprocess.Popen(
                command, env=os.environ | environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        self.processes.append(process)

    def run(self, *command):
        done = subprocess.run(command, capture_output=True, text=True, timeout=START_S, check=False)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def wait_until(self, condition, what):
        def holds():
            if any(process.poll() is not None for process in self.processes):
                raise Final(f"a server has ended:\n{(self.folder / 'servers.log').read_text()[-3000:]}")
            return condition()

        return wait_for(holds, START_S, what, poll_s=0.5)

    def wait_for_http(self, path=""):
        verify = str(self.certificates.ca_file) if self.certificates else True
        for url in self.endpoints:
            self.wait_until(
                lambda url=url: requests.get(url + path, verify=verify, timeout=5).status_code < 500, url
            )


class Minio(Store):
    """Two drives on each node, and the erasure code 4+2."""

    programs, has_tls = ("minio",), True

    def start(self):
        certs = self.folder / "certs"
        (certs / "CAs").mkdir(parents=True)
        if self.certificates:
            shutil.copy(self.certificates.ca_file, certs / "CAs")
            (certs / "private.key").write_bytes(self.certificates.server_key)
            (certs / "public.crt").write_bytes(self.certificates.server_certificate)
        scheme = "https" if self.certificates else "http"
        # MinIO takes every address of this machine for its own, so only the port tells its nodes apart.
        listeners = [f"{address}:{9000 + node}" for node, address in enumerate(ADDRESSES)]
        self.endpoints = [f"{scheme}://{listener}" for listener in listeners]
        drives = [
            f"{url}{self.folder}/{node}-{drive}" for node, url in enumerate(self.endpoints) for drive in "ab"
        ]
        for listener in listeners:
            self.serve(listener, drives, parity=2)
        self.wait_for_http("/minio/health/cluster")

    def serve(self, listener, drives, parity):
        self.spawn(
            *("minio", "server", "--quiet", "--certs-dir", self.folder / "certs"),
            *("--address", listener, *drives),
            MINIO_ROOT_USER=self.keys.access_key,
            MINIO_ROOT_PASSWORD=self.keys.secret_key,
            MINIO_STORAGE_CLASS_STANDARD=f"EC:{parity}",
            MINIO_CI_CD="1",
            MINIO_UPDATE="off",
            MINIO_BROWSER="off",
        )


class SingleMinio(Minio):
    """One node with three drives, and the erasure code 2+1. Several of these can run at a time."""

    def start(self):
        self._ports = PortBlock()
        listener = f"127.0.0.1:{self._ports.first}"
        self.endpoints = [f"http://{listener}"]
        self.serve(listener, [self.folder / drive for drive in "abc"], parity=1)
        self.wait_for_http("/minio/health/cluster")


class Garage(Store):
    """Three copies, with its default settings, in which it does not sync."""

    programs = ("garage",)

    def start(self):
        secret, commands = secrets.token_hex(32), []
        for node, address in enumerate(ADDRESSES):
            config = self.folder / f"{node}.toml"
            config.write_text(
                f'metadata_dir = "{self.folder}/{node}/meta"\ndata_dir = "{self.folder}/{node}/data"\n'
                f'replication_factor = 3\nrpc_secret = "{secret}"\n'
                f'rpc_bind_addr = "{address}:3901"\nrpc_public_addr = "{address}:3901"\n'
                f'[s3_api]\ns3_region = "{REGION}"\napi_bind_addr = "{address}:3900"\n'
            )
            commands.append(("garage", "--config", config))
            self.spawn(*commands[-1], "server", RUST_LOG="warn")
            self.endpoints.append(f"http://{address}:3900")
        self.wait_for_http()
        first = commands[0]
        nodes = [self.run(*command, "node", "id", "--quiet").strip() for command in commands]
        for node in nodes[1:]:
            self.run(*first, "node", "connect", node)
        for zone, node in enumerate(nodes):
            self.run(*first, "layout", "assign", "--zone", str(zone), "--capacity", "1T", node[:16])
        self.run(*first, "layout", "apply", "--version", "1")
        key = ("key", "import", "--yes", self.keys.access_key, self.keys.secret_key)
        self.wait_until(lambda: self.run(*first, *key), "Garage has applied its layout")
        self.run(*first, "key", "allow", "--create-bucket", self.keys.access_key)


class Ceph(Store):
    """One monitor, one gateway, three OSDs with BlueStore on sparse files, and the erasure code 2+1."""

    programs = ceph.PROGRAMS

    def start(self):
        cluster, config = str(uuid.uuid4()), ("--conf", self.folder / "ceph.conf")
        (self.folder / "ceph.conf").write_text(self._settings(cluster))
        monmap, monitor = self.folder / "monmap", f"[v2:{ADDRESSES[0]}:3300]"
        self.run("monmaptool", "--create", "--fsid", cluster, "--addv", "a", monitor, monmap)
        self.run("ceph-mon", *config, "--id", "a", "--mkfs", "--monmap", monmap)
        self.spawn("ceph-mon", *config, "--id", "a", "--foreground")
        for osd in map(str, range(3)):
            identity = str(uuid.uuid4())
            self.run("ceph", *config, "osd", "new", identity, osd)
            (self.folder / f"osd{osd}").mkdir()
            self.run("ceph-osd", *config, "--id", osd, "--mkfs", "--osd-uuid", identity)
            self.spawn("ceph-osd", *config, "--id", osd, "--foreground")
        code = ("erasure-code-profile", "set", "small", "k=2", "m=1", "crush-failure-domain=osd")
        self.run("ceph", *config, "osd", *code)
        self.run(
            "ceph",
            *config,
            "osd",
            "pool",
            "create",
            "default.rgw.buckets.data",
            "32",
            "32",
            "erasure",
            "small",
        )
        self.spawn("radosgw", *config, "--name", "client.rgw", "-f")
        self.endpoints = [f"http://{ADDRESSES[0]}:7480"]
        self.wait_for_http()
        keys = ("--access-key", self.keys.access_key, "--secret-key", self.keys.secret_key)
        self.run("radosgw-admin", *config, "user", "create", "--uid=bench", "--display-name=bench", *keys)

    def _settings(self, cluster):
        return f"""{ceph.common_settings(self.folder, cluster, ADDRESSES[0], 3300)}
bluestore_block_create = true
bluestore_block_size = {100 << 30}
rgw_frontends = beast endpoint={ADDRESSES[0]}:7480 tcp_nodelay=1
"""
