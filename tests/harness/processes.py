"""Looks at processes through the kernel."""

import os
import signal
from contextlib import suppress
from pathlib import Path

LISTEN = "0A"

# For each port, the descriptor that last listened on it, and its socket. A search reads all descriptors of the machine.
_listeners: dict[int, tuple[Path, str]] = {}


def listener(port: int) -> int | None:
    """The id of the process that listens on this TCP port; none if none does."""
    if port in _listeners:
        descriptor, socket = _listeners[port]
        with suppress(OSError):
            if os.readlink(descriptor) == socket:
                return int(descriptor.parts[2])
    inodes = set()
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        for line in Path(table).read_text().splitlines()[1:]:
            fields = line.split()
            if fields[3] == LISTEN and int(fields[1].rsplit(":", 1)[1], 16) == port:
                inodes.add(f"socket:[{fields[9]}]")
    if not inodes:
        return None
    for process in Path("/proc").iterdir():
        files = _open_files(process) if process.name.isdigit() else {}
        for socket in inodes & files.keys():
            _listeners[port] = files[socket], socket
            return int(process.name)
    return None


def _open_files(process: Path) -> dict[str, Path]:
    """What the descriptors of a process lead to. A busy process closes some of them while they are read."""
    found = {}
    try:
        for descriptor in (process / "fd").iterdir():
            with suppress(FileNotFoundError):
                found[os.readlink(descriptor)] = descriptor
    except OSError:
        pass  # The process has ended.
    return found


def alive(pid: int) -> bool:
    """Whether a process runs. A zombie counts as running while it has threads, as it holds its ports until
    they end."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_text()
        threads = len(list(Path(f"/proc/{pid}/task").iterdir()))
    except OSError:
        return False
    return threads > 1 or stat.rsplit(")", 1)[1].split()[0] not in ("Z", "X")


def kill(pid: int) -> None:
    """Kills a process with SIGKILL. It may be gone already."""
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        pass


def _status_kib(pid: int, field: str) -> int:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(f"{field}:"):
            return int(line.split()[1])
    return 0


def rss_bytes(pid: int) -> int:
    """The resident memory of a process, without the files that it has mapped."""
    return _status_kib(pid, "RssAnon") * 1024


def peak_rss_bytes(pid: int) -> int:
    """The most memory that a process ever had resident, with the files that it has mapped."""
    return _status_kib(pid, "VmHWM") * 1024


def bytes_read_from_disks(pid: int) -> int:
    """Does not count what the page cache has served."""
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counters["read_bytes"])


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
