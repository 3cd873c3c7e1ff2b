"""Every section of docs/CONSISTENCY.md has a default-tier test, and all tests named for it exist."""

import re
import subprocess
import sys
from collections.abc import Iterable

import pytest

from harness.demo import REPOSITORY

CONTRACT = REPOSITORY / "docs" / "CONSISTENCY.md"
PAGE = REPOSITORY / "docs" / "developers" / "guarantees.md"
TESTS = REPOSITORY / "tests"
# The page names tests in bold: a function, or a file or folder of Python tests.
TEST_NAME = re.compile(r"\*\*(tests/[\w/.]+|[a-z0-9]+_[\w.]+)\*\*")
RUST_TEST = re.compile(r"((?:^ *#\[.*\]\n)+) *(?:async )?fn (\w+)", re.MULTILINE)
# These faults must be tested with real processes in every run.
REAL_FAULTS = [
    "test_no_acknowledged_write_is_lost_when_the_leader_is_killed",
    "test_rotten_shards_are_never_served_and_are_repaired",
    "test_both_sites_write_while_the_line_between_them_is_cut",
]


@pytest.fixture(scope="module")
def default_tier() -> set[str]:
    """All the names by which the page may refer to a test of the default tier."""
    command = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", "-m", "not full"]
    listing = subprocess.run(command, cwd=TESTS, capture_output=True, text=True, check=True).stdout
    return rust_tests() | names_of(re.findall(r"^(\w+)/(\w+\.py)::(\w+)", listing, re.MULTILINE))


def rust_tests() -> set[str]:
    """The default tier runs every Rust test that is not ignored."""
    sources = (path.read_text() for path in REPOSITORY.glob("node/**/*.rs"))
    found = (match for text in sources for match in RUST_TEST.findall(text))
    return {name for attributes, name in found if "test" in attributes and "ignore" not in attributes}


def python_tests() -> set[str]:
    return names_of(
        (path.parent.name, path.name, function)
        for path in TESTS.glob("*/test_*.py")
        for function in re.findall(r"^def (test_\w+)", path.read_text(), re.MULTILINE)
    )


def names_of(tests: Iterable[tuple[str, str, str]]) -> set[str]:
    names = set()
    for folder, file, function in tests:
        names |= {f"tests/{folder}", f"tests/{folder}/{file}", file, function}
    return names


def sections_without(tests: set[str], page: str) -> list[str]:
    sections = re.split(r"^## ", page, flags=re.MULTILINE)[1:]
    assert sections, "the page has no sections"
    return [text.partition("\n")[0] for text in sections if tests.isdisjoint(TEST_NAME.findall(text))]


def test_the_page_has_the_sections_of_the_contract() -> None:
    heading = re.compile(r"^## .+", re.MULTILINE)
    assert heading.findall(PAGE.read_text()) == heading.findall(CONTRACT.read_text())


def test_the_contract_names_no_test() -> None:
    assert TEST_NAME.findall(CONTRACT.read_text()) == []


def test_every_section_names_a_test_of_the_default_tier(default_tier: set[str]) -> None:
    assert sections_without(default_tier, PAGE.read_text()) == []


def test_a_section_with_tests_of_the_full_tier_alone_is_reported(default_tier: set[str]) -> None:
    page = "## Power\n**tests/power_cut**\n## Listings\n**tests/clients/test_listing.py**\n"
    assert sections_without(default_tier, page) == ["Power"]


def test_every_test_that_the_page_names_exists() -> None:
    assert set(TEST_NAME.findall(PAGE.read_text())) - rust_tests() - python_tests() == set()


def test_the_default_tier_has_a_killed_leader_bit_rot_and_a_partition(default_tier: set[str]) -> None:
    assert set(REAL_FAULTS) - default_tier == set()
