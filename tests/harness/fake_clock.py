"""Gives processes a wrong wall clock, by libfaketime."""

from pathlib import Path

_DAY_S = 86_400


def ahead(days: int) -> dict[str, str]:
    """Environment variables for a process whose clock is to be ahead by so many days."""
    libraries = list(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"))
    assert libraries, "libfaketime is missing: mark the test with needs('faketime')"
    return {"LD_PRELOAD": str(libraries[0]), "FAKETIME": f"+{days}d", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


def seconds(days: int) -> float:
    return float(days * _DAY_S)
