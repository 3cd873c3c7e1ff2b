"""docs/reference/limits.md states the values that the constants in the code have."""

import math
import re
import tomllib

import pytest

from harness.demo import REPOSITORY

PAGE = REPOSITORY / "docs" / "reference" / "limits.md"
ROWS = [line.split(" | ") for line in PAGE.read_text().splitlines() if re.match(r"\| (?!What \|)", line)]
CONSTANTS = tomllib.loads((REPOSITORY / "tests" / "compat" / "limits.toml").read_text())
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}


def value_of(expression):
    """Evaluates a product such as `7 * 24`, or a shift such as `8 << 20`."""
    product, _, shift = expression.replace("_", "").partition("<<")
    return math.prod(map(int, product.split("*"))) << int(shift or 0)


def test_the_page_has_its_tables():
    assert len(ROWS) > 40


def test_each_limit_has_one_constant():
    assert sorted(row[0][2:] for row in ROWS) == sorted(CONSTANTS)


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0][2:])
def test_the_stated_limit_is_the_constant(row):
    what, stated, _ = row
    path, name = CONSTANTS[what[2:]]
    (expression,) = re.findall(rf"const {name}(?:: \w+)? = (.+);", (REPOSITORY / path).read_text())
    number, _, unit = stated.partition(" ")
    assert int(number.replace(",", "")) * UNITS.get(unit, 1) == value_of(expression)
