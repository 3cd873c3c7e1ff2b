"""Applies the markers of pytest.ini: the tier of each test, its time limit, and when it is skipped."""

import os

import pytest

from .requirements import declared_by, reason_to_skip
from .waiting import FULL_SIZE

FULL_TIER_LIMIT_S = 900
FULL_SIZE_LIMIT_S = 6 * 3600
TESTBED_PROGRAMS = ("mkfs.ext4", "xfs_io", "ip", "nft", "nbdkit", "nbdfuse", "fusermount3", "faketime")


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Adds the markers that others imply, and drops the long tests unless they were asked for."""
    for item in items:
        _add_implied_markers(item)
        _set_time_limit(item)
        if reason := _reason_to_skip(item):
            item.add_marker(pytest.mark.skip(reason=reason))
    if not FULL_SIZE:
        config.hook.pytest_deselected(items=[item for item in items if _has(item, "long")])
        items[:] = [item for item in items if not _has(item, "long")]


def _has(item: pytest.Item, *markers: str) -> bool:
    return any(item.get_closest_marker(marker) for marker in markers)


def _add_implied_markers(item: pytest.Item) -> None:
    if "drill" in getattr(item, "fixturenames", ()):
        item.add_marker(pytest.mark.drill)
    if _has(item, "drill"):
        item.add_marker(pytest.mark.root)
        item.add_marker(pytest.mark.needs(*TESTBED_PROGRAMS))
    if _has(item, "root", "alone", "long"):
        item.add_marker(pytest.mark.full)


def _set_time_limit(item: pytest.Item) -> None:
    if FULL_SIZE:
        item.add_marker(pytest.mark.timeout(FULL_SIZE_LIMIT_S), append=False)
    elif _has(item, "full") and not _has(item, "timeout"):
        item.add_marker(pytest.mark.timeout(FULL_TIER_LIMIT_S))


def _reason_to_skip(item: pytest.Item) -> str | None:
    if _has(item, "root") and os.geteuid() != 0:
        return "needs root"
    return reason_to_skip(declared_by(item))
