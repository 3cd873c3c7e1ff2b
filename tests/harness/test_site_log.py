"""Tests the rule about log lines, and the ports of sites that run side by side."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from harness import provoked, site_log
from harness.demo import REPOSITORY
from harness.ports import PortBlock
from harness.site_log import Provoked, SiteLog, UnannouncedLines, check_all_sites

TIME = "2026-12-17T18:22:10.341069Z"
LOST_DRIVE = Provoked("a drive was lost", ("drive d1 is gone",))


@pytest.fixture
def log(tmp_path: Path) -> Path:
    """The log of the first node of a site in `tmp_path`."""
    file = tmp_path / "node1" / "log" / "node.log"
    file.parent.mkdir(parents=True)
    file.write_text(f"{TIME}  INFO mucura: ready, no ERROR so far\n")
    return file


def add(log: Path, text: str) -> None:
    with log.open("a") as file:
        file.write(text)


@pytest.mark.parametrize(
    "line", [f"{TIME}  WARN mucura: odd", f"{TIME} ERROR mucura: bad", "thread 'x' (7) panicked at src/x.rs:1:2:"]
)
def test_what_nobody_announced_is_told_once(tmp_path: Path, log: Path, line: str) -> None:
    site = SiteLog(tmp_path)
    site.check()
    add(log, f"{line}\n")
    with pytest.raises(UnannouncedLines) as raised:
        site.check()
    assert f"node1/log/node.log: {line}" in str(raised.value)
    site.check()


def test_only_lines_of_the_announced_fault_pass(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    site.announce(LOST_DRIVE)
    add(log, f"{TIME} ERROR mucura: drive d1 is gone\n")
    site.check()
    add(log, f"{TIME} ERROR mucura: drive d1 is gone\n{TIME} ERROR mucura: a vote is gone\n")
    with pytest.raises(UnannouncedLines, match="1 log lines .*\n.*a vote is gone$"):
        site.check()


def test_after_a_fault_only_errors_and_panics_fail_a_test(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    site.announce(provoked.SMALL_MACHINE)
    add(log, f"{TIME}  WARN mucura: UDP send buffer is too small\n{TIME}  WARN mucura: odd\n")
    with pytest.raises(UnannouncedLines, match="1 log lines .*\n.*odd$"):
        site.check()
    site.announce(LOST_DRIVE)
    add(log, f"{TIME}  WARN mucura: odd\n{TIME} ERROR mucura: bad\nthread 'x' panicked at src/x.rs:1:2:\n")
    with pytest.raises(UnannouncedLines, match="2 log lines .*\n.*bad\n.*panicked"):
        site.check()


def warn_later(log: Path, text: str) -> None:
    later = datetime.now(UTC) + timedelta(seconds=site_log.AFTERMATH_S + 1)
    add(log, f"{later.isoformat()}  WARN mucura: {text}\n")


def test_a_fault_excuses_no_warning_before_or_after_it(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    warn_later(log, "before")
    with site.during(LOST_DRIVE):
        warn_later(log, "during")
    warn_later(log, "after")
    with pytest.raises(UnannouncedLines, match="2 log lines .*\n.*before\n.*after$"):
        site.check()


def test_only_a_node_that_is_still_down_excuses_the_next_test(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    site.announce(LOST_DRIVE)
    site.node_down(1)
    site.node_down(2)
    check_all_sites()
    for node in (1, 2):
        site.node_up(node)
        warn_later(log, f"node {node} is up")
    with pytest.raises(UnannouncedLines, match="1 log lines .*\n.*node 2 is up$"):
        site.check()


def test_a_circumstance_covers_the_start_of_a_site_that_was_already_running(tmp_path: Path, log: Path) -> None:
    add(log, f"{TIME}  WARN mucura: UDP send buffer is too small\n{TIME}  WARN mucura: odd\n")
    site = SiteLog(tmp_path)
    site.announce(provoked.SMALL_MACHINE)
    with pytest.raises(UnannouncedLines, match="1 log lines .*\n.*odd$"):
        site.check()


def test_no_fault_excuses_a_flood(tmp_path: Path, log: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(site_log, "FULL_SIZE", False)
    site = SiteLog(tmp_path)
    site.announce(LOST_DRIVE)
    add(log, f"{TIME}  WARN mucura: odd\n" * (site_log.EXCUSED_LINES_MAX + 1))
    with pytest.raises(UnannouncedLines, match="a flood"):
        site.check()


def test_a_stopped_provider_excuses_no_other_service(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    site_log.announce_stopped_service("http://stopped")
    for url in ("http://stopped", "http://running"):
        warn_later(log, f"an outside service cannot be used {url}")
    with pytest.raises(UnannouncedLines, match="1 log lines .*\n.*running$"):
        site.check()


def test_a_line_that_is_still_being_written_is_told_when_it_is_whole(tmp_path: Path, log: Path) -> None:
    site = SiteLog(tmp_path)
    add(log, f"{TIME}  WARN mucura: ha")
    site.check()
    add(log, "lf\n")
    with pytest.raises(UnannouncedLines, match="mucura: half"):
        site.check()


def test_a_site_that_its_test_has_let_go_of_is_checked_all_the_same(tmp_path: Path, log: Path) -> None:
    SiteLog(tmp_path)
    add(log, f"{TIME} ERROR mucura: bad\n")
    with pytest.raises(UnannouncedLines):
        check_all_sites()


def test_no_two_sites_have_a_port_in_common() -> None:
    # There are so many blocks that two would overlap if sites only looked whether ports are free.
    blocks = [PortBlock() for _ in range(60)]
    assert len({block.first for block in blocks}) == len(blocks)


def test_every_announced_message_stands_in_the_code() -> None:
    code = "".join(file.read_text() for file in REPOSITORY.glob("node/*/src/**/*.rs"))
    faults = [fault for fault in vars(provoked).values() if isinstance(fault, Provoked)]
    assert len(faults) > 5
    stale = [message for fault in faults for message in fault.messages if message not in code]
    assert not stale, f"nodes do not log this any more: {stale}"
