"""Cuts the power under load: afterwards no acknowledged write is missing or wrong. `MUCURA_CUTS` is how often each kind of cut
comes."""

import os

import pytest

from harness.drills import Drill

pytestmark = pytest.mark.alone
CUTS = ["power-cut-site", "power-cut-leader", "power-cut"] * int(os.environ.get("MUCURA_CUTS", "1"))


def test_nothing_acknowledged_is_lost_with_the_power(drill: Drill) -> None:
    # A new site has no snapshot. The fault in the middle writes until there are two.
    drill(*CUTS, "snapshot-flips", *CUTS, hold_s=1, rate=15)
