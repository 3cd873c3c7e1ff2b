"""A computer that synchronises a folder with `nextcloudcmd`, the command line of the Nextcloud client."""

import ipaddress
import itertools
import os
import shutil
import sqlite3
import subprocess
import sysconfig
import time
from collections.abc import Sequence
from contextlib import closing
from enum import StrEnum
from fnmatch import fnmatch
from pathlib import Path
from selectors import EVENT_READ, DefaultSelector
from typing import NamedTuple
from urllib.parse import urlsplit

import pytest

from .requirements import skip_without
from .waiting import Final, Late

# `install_sync_client` in tests/runner/tools.sh unpacks the current client here.
UNPACKED = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "mucura" / "sync-client"
LIBRARIES = UNPACKED / "usr/lib" / sysconfig.get_config_var("MULTIARCH")
JOURNAL = ".sync_*.db"
# The journal with the temporary files of SQLite, the logs, and unfinished downloads.
CLIENT_FILES = (JOURNAL, f"{JOURNAL}-*", ".nextcloud*.log", ".*.~*")
SYNC_TIMEOUT_S = 60
# Starts a program without root's right to ignore file modes.
AS_ORDINARY_USER = ("setpriv", "--bounding-set=-dac_override,-dac_read_search") if os.geteuid() == 0 else ()
# After this line, the stable client waits for a dialog that only its graphical version has.
QUESTION = b"All the files are going to be changed, asking the user"

# The client misses an edit that changes neither the size nor the second of the last modification.
_mtimes = itertools.count(1_600_000_000, 10)


class Client(StrEnum):
    """A version of the client: the machine's own package, or the one from Debian unstable."""

    STABLE = "stable"
    CURRENT = "current"

    def command(self, program: str) -> list[str]:
        """The command that starts one of the client's programs. Skips the test if it is missing."""
        # Both versions read the list of ignored names that the machine's package installs in /etc.
        skip_without("nextcloudcmd", *AS_ORDINARY_USER[:1], "rm")
        if self is STABLE:
            return [program]
        if not (UNPACKED / "installed").exists():
            pytest.skip("needs the current Nextcloud client (see --install in tests/run --help)")
        # The client needs a newer C library than the machine has, so that library's loader starts it.
        loader = next(LIBRARIES.glob("ld-linux*"))
        search_path = f"{LIBRARIES}:{LIBRARIES}/libproxy"
        return [str(loader), "--library-path", search_path, str(UNPACKED / "usr/bin" / program)]

    def environment(self, home: Path) -> dict[str, str]:
        """Inherits nothing but PATH, so that the client finds no proxy, keyring or desktop of the user."""
        environment = {
            "HOME": str(home),
            "PATH": os.environ["PATH"],
            "LANG": "C.UTF-8",
            "no_proxy": "*",
            "DBUS_SESSION_BUS_ADDRESS": "disabled:",
            "DBUS_SYSTEM_BUS_ADDRESS": "disabled:",
            # By default, the client downloads nothing to a file system that is nearly full.
            "OWNCLOUD_FREE_SPACE_BYTES": "0",
            "OWNCLOUD_CRITICAL_FREE_SPACE_BYTES": "0",
        }
        if self is CURRENT:
            environment["QT_PLUGIN_PATH"] = str(LIBRARIES / "qt6/plugins")
            environment["OPENSSL_MODULES"] = str(LIBRARIES / "ossl-modules")
            environment["GIO_MODULE_DIR"] = str(LIBRARIES / "gio/modules")
        return environment


STABLE, CURRENT = Client.STABLE, Client.CURRENT


class SyncResult(NamedTuple):
    """The exit status and the log of one run."""

    status: int
    output: str


class LocalFolder:
    """A synchronised folder, as its user sees it. Names are relative to it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def write(self, name: str, data: bytes) -> int:
        """Returns the file's modification time, which is later than that of any earlier write."""
        path, mtime = self.folder / name, next(_mtimes)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        os.utime(path, (mtime, mtime))
        return mtime

    def rename(self, old: str, new: str) -> None:
        (self.folder / new).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / old).rename(self.folder / new)

    def remove(self, name: str) -> None:
        """Removes a file, or a folder with its contents."""
        path = self.folder / name
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()

    def remove_as_user(self, name: str) -> None:
        """Runs `rm -rf`, which leaves what the file modes protect."""
        subprocess.run([*AS_ORDINARY_USER, "rm", "-rf", self.folder / name], capture_output=True, check=False)

    def files(self) -> dict[str, bytes]:
        """The user's files, including hidden files and conflict copies."""
        return {
            str(path.relative_to(self.folder)): path.read_bytes()
            for path in sorted(self.folder.rglob("*"))
            if path.is_file() and not any(fnmatch(path.name, pattern) for pattern in CLIENT_FILES)
        }


class Computer(LocalFolder):
    """Synchronises `folder`, and has its home beside it. `options` are passed to `nextcloudcmd`.

    The journal's name depends on `url` and `user`, so after a change of either the next run is a first sync.
    """

    def __init__(
        self,
        folder: Path,
        url: str,
        user: str,
        password: str,
        client: Client = STABLE,
        options: Sequence[str] = (),
    ) -> None:
        super().__init__(folder)
        self._command = [*AS_ORDINARY_USER, *client.command("nextcloudcmd")]
        self.url, self.user, self.password = url, user, password
        self.client, self.options = client, options
        self.home = folder.with_name(f"{folder.name}-home")
        self.environment = client.environment(self.home)
        folder.mkdir(parents=True, exist_ok=True)
        self.home.mkdir(exist_ok=True)

    def set_chunk_size(self, size: int) -> None:
        """Makes the client upload larger files in chunks of exactly `size` bytes."""
        for name in ("OWNCLOUD_CHUNK_SIZE", "OWNCLOUD_MIN_CHUNK_SIZE", "OWNCLOUD_MAX_CHUNK_SIZE"):
            self.environment[name] = str(size)

    def clear_blacklist(self) -> None:
        """Makes the next run retry the files that failed. No setting reduces their delay below 25 s."""
        for path in self.folder.glob(JOURNAL):
            with closing(sqlite3.connect(path)) as journal, journal:
                # A client that was killed in its first run may not have created the table.
                if journal.execute("SELECT 1 FROM sqlite_master WHERE name = 'blacklist'").fetchone():
                    journal.execute("DELETE FROM blacklist")

    def sync(self, timeout: float = SYNC_TIMEOUT_S, *, retry_failed: bool = True) -> SyncResult:
        """Runs the client once. After `timeout` seconds, kills it and raises `Late`.

        The stable client cannot remove files unless another file stays unchanged, which raises `Final`.
        """
        require_loopback(self.url)
        if retry_failed:
            self.clear_blacklist()
        environment = self.environment
        if self.url.startswith("http:"):
            # The TLS plugin of the current client reads all CA certificates, which takes a third of a run.
            environment = environment | {"QT_PLUGIN_PATH": "", "QT_LOGGING_RULES": "qt.network.ssl=false"}
        login = ("--non-interactive", "--user", self.user, "--password", self.password)
        command = [*self._command, *login, *self.options, str(self.folder), self.url]
        result = _run(command, environment, timeout)
        # The client exits with status 0 after printing its usage.
        assert "Usage: nextcloudcmd" not in result.output, f"nextcloudcmd rejects its arguments: {command}"
        return result


def _run(command: list[str], environment: dict[str, str], timeout_s: float) -> SyncResult:
    """Reads the log while the client runs, to fail at once if it asks a question."""
    deadline, output = time.monotonic() + timeout_s, bytearray()
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(command, env=environment, **streams) as process, DefaultSelector() as selector:
        selector.register(process.stdout, EVENT_READ)
        try:
            while (left_s := deadline - time.monotonic()) > 0 and selector.select(left_s):
                if not (data := process.stdout.read1()):
                    return SyncResult(process.wait(), output.decode(errors="replace"))
                output += data
                if QUESTION in output[-len(data) - len(QUESTION) :]:
                    raise Final("nextcloudcmd hangs if a run removes a file and leaves no file unchanged")
        finally:
            process.kill()
    raise Late(f"nextcloudcmd ran for more than {timeout_s} s:\n{output[-3000:].decode(errors='replace')}")


def require_loopback(url: str) -> None:
    host = urlsplit(url).hostname or ""
    assert host == "localhost" or ipaddress.ip_address(host).is_loopback, f"{url} is not on loopback"
