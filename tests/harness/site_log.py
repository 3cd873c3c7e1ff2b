"""The rule for every site under test: its logs hold no error and no panic that the test did not announce.
Until the test announces a fault, they hold no warning either."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

_ALARMS = re.compile(r"^\S+ +(WARN|ERROR) |\bpanicked at\b")
_WARNING = re.compile(r"^\S+ \S+ +WARN (?!.*\bpanicked at\b)")
_SHOWN_LINES = 20


@dataclass(frozen=True)
class Provoked:
    """A fault that a test causes, and the errors that nodes rightly log about it. It explains any warning,
    because the warnings that follow a fault depend on timing."""

    fault: str
    messages: tuple[str, ...] = ()

    def explains(self, line: str) -> bool:
        return bool(_WARNING.search(line)) or any(message in line for message in self.messages)


class Circumstance(Provoked):
    """A property of a healthy site, which explains only its own messages."""

    def explains(self, line: str) -> bool:
        return any(message in line for message in self.messages)


STAND_INS_END = Circumstance("providers and mail servers end before the site that watches them", ("an outside service cannot be used",))


class UnannouncedLines(AssertionError):
    """A site logged a warning or an error that the test did not announce."""


class SiteLog:
    """The logs of one site: of its nodes, and of the demo that starts them."""

    # Every site whose folder exists, so that the check after a test also covers those that the test has let go of.
    all: ClassVar[list["SiteLog"]] = []

    def __init__(self, root: Path):
        self.root = root
        self._read_bytes: dict[Path, int] = {}
        self._announced: list[Provoked] = [STAND_INS_END]
        self.all.append(self)

    def announce(self, *faults: Provoked) -> None:
        """From now on and for as long as the site lives, lines about these faults are expected."""
        self._announced.extend(faults)

    def check(self) -> None:
        """Raises if the logs got lines since the last check that nobody announced."""
        found = [line for line in self._new_alarms() if not any(fault.explains(line) for fault in self._announced)]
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


def check_all_sites() -> None:
    """Checks every site that exists now. Raises for the first one with lines that nobody announced."""
    wrong: list[UnannouncedLines] = []
    SiteLog.all[:] = [site for site in SiteLog.all if site.root.exists()]
    for site in SiteLog.all:
        try:
            site.check()
        except UnannouncedLines as lines:
            wrong.append(lines)
    if wrong:
        raise wrong[0]


def logs_of_all_sites() -> dict[Path, str]:
    """The log files of all sites, each with a short name that tells sites and nodes apart."""
    return {file: f"{site.root.name}/{file.relative_to(site.root)}" for site in SiteLog.all for file in site.files()}
