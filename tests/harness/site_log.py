"""The rule for every site under test: its logs hold no error and no panic that the test did not announce.
They hold warnings only while an announced fault lasts."""

import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import ClassVar

from .waiting import FULL_SIZE

_ALARMS = re.compile(r"^\S+ +(WARN|ERROR) |\bpanicked at\b")
_WARNING = re.compile(r"^\S+ \S+ +WARN (?!.*\bpanicked at\b)")
_SHOWN_LINES = 20
# Nodes need a few seconds to notice that a fault has ended.
AFTERMATH_S = 5
# No fault excuses a flood of lines within one test.
EXCUSED_LINES_MAX = 2000


@dataclass(frozen=True)
class Provoked:
    """A fault that a test causes, and the errors that nodes rightly log about it. It explains any warning
    while it lasts, because the warnings that follow a fault depend on timing."""

    fault: str
    messages: tuple[str, ...] = ()

    def explains(self, line: str) -> bool:
        return bool(_WARNING.search(line)) or any(message in line for message in self.messages)


class Circumstance(Provoked):
    """A lasting property of a site, which explains only its own messages."""

    def explains(self, line: str) -> bool:
        return any(message in line for message in self.messages)


class _StoppedService(Circumstance):
    def explains(self, line: str) -> bool:
        return "an outside service cannot be used" in line and super().explains(line)


class _NodeDown(Provoked):
    """Lasts until the node is ready again, even beyond the end of a test."""


class UnannouncedLines(AssertionError):
    """A site logged a warning or an error that the test did not announce."""


class SiteLog:
    """The logs of one site: of its nodes, and of the demo that starts them."""

    # Every site whose folder exists, so that the check after a test also covers those that the test has let go of.
    all: ClassVar[list["SiteLog"]] = []

    def __init__(self, root: Path):
        self.root = root
        self._read_bytes: dict[Path, int] = {}
        self._lasting: set[Provoked] = set()
        self._ended_at: dict[Provoked, float] = {}
        self._unexplained: list[str] = []
        self._excused: list[str] = []
        self._lock = threading.RLock()
        self.all.append(self)

    def announce(self, *faults: Provoked) -> None:
        """Expects lines about these faults from now until `end` is called, or the test ends."""
        with self._lock:
            # A circumstance also explains what a site has logged before the test got hold of it.
            if not all(type(fault) is Circumstance for fault in faults):
                self._read()
            self._lasting.update(faults)

    def end(self, *faults: Provoked) -> None:
        with self._lock:
            self._read()
            self._ended_at |= dict.fromkeys(self._lasting.intersection(faults), time.time())
            self._lasting.difference_update(faults)

    @contextmanager
    def during(self, *faults: Provoked) -> Iterator[None]:
        self.announce(*faults)
        yield
        self.end(*faults)

    def node_down(self, node: int | str) -> None:
        self.announce(_NodeDown(str(node)))

    def node_up(self, node: int | str) -> None:
        self.end(_NodeDown(str(node)))

    def end_test(self) -> None:
        """Keeps the faults of one test from excusing the next test that shares the site."""
        self.end(*(fault for fault in self._lasting if type(fault) is Provoked))

    def _read(self) -> None:
        for line in self._new_alarms():
            recent = (fault for fault, end in self._ended_at.items() if _time_of(line) <= end + AFTERMATH_S)
            is_excused = any(fault.explains(line) for fault in (*self._lasting, *recent))
            (self._excused if is_excused else self._unexplained).append(line)

    def check(self) -> None:
        """Raises if the logs got lines since the last check that nobody announced."""
        with self._lock:
            self._read()
            found, excused, self._unexplained, self._excused = self._unexplained, self._excused, [], []
        if len(excused) > EXCUSED_LINES_MAX and not FULL_SIZE:
            found.append(f"a flood of {len(excused)} lines, such as {excused[len(excused) // 2]}")
        if found:
            shown = "\n".join(found[:_SHOWN_LINES])
            raise UnannouncedLines(f"{len(found)} log lines that the test did not announce:\n{shown}")

    def _new_alarms(self) -> Iterator[str]:
        for path in self.files():
            text = path.read_bytes()[self._read_bytes.get(path, 0) :]
            # A line that is still being written is read by the next check.
            whole = text[: text.rfind(b"\n") + 1]
            self._read_bytes[path] = self._read_bytes.get(path, 0) + len(whole)
            for line in whole.decode(errors="replace").splitlines():
                if _ALARMS.search(line):
                    yield f"{path.relative_to(self.root)}: {line}"

    def files(self) -> list[Path]:
        return sorted(file for logs in ("node*/log", "harness-logs", ".") for file in self.root.glob(f"{logs}/*.log"))


def _time_of(line: str) -> float:
    try:
        return datetime.fromisoformat(line.split()[1]).timestamp()
    except ValueError:
        return time.time()


def announce_stopped_service(mark: str) -> None:
    """Lets the sites that outlive an identity provider or a mail server report it, in lines that contain `mark`."""
    for site in SiteLog.all:
        site.announce(_StoppedService("a service has stopped", (mark,)))


def check_all_sites() -> None:
    """Ends the faults of a test, and checks every site. Raises for the first one with lines that nobody announced."""
    wrong: list[UnannouncedLines] = []
    SiteLog.all[:] = [site for site in SiteLog.all if site.root.exists()]
    for site in SiteLog.all:
        site.end_test()
        try:
            site.check()
        except UnannouncedLines as lines:
            wrong.append(lines)
    if wrong:
        raise wrong[0]


def logs_of_all_sites() -> dict[Path, str]:
    """The log files of all sites, each with a short name that tells sites and nodes apart."""
    return {file: f"{site.root.name}/{file.relative_to(site.root)}" for site in SiteLog.all for file in site.files()}
