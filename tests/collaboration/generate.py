"""Chooses the sites and the steps of a seed."""

import math
import random
import time
from collections import Counter
from contextlib import suppress

from .client import Refused
from .draw import Draw
from .history import Step
from .steps import STEPS

SUCCESSES = 80
ATTEMPTS_MAX = 5000
# These steps leave less to explore, so they wait for so many successes.
NOT_BEFORE = {"declare_lost": 50, "replace_site": 60, "ruin_replica": 60, "hand_over": 30}
OPENING = ("invite", "invite", "invite", "write", "write")
# Pairs of a number of sites and of nodes in each.
LAYOUTS = ((1, 1), (2, 1), (3, 1), (1, 1), (2, 1), (1, 3), (1, 1), (2, 1), (3, 1), (1, 1))


class TimeIsUp(Exception):
    """The run ends before the history does."""


class Generator:
    """Each seed stresses some steps and neglects others, to reach states that an even mix rarely does."""

    def __init__(self, seed, sites=None, stressed=(), deadline=math.inf):
        self.seed, self._random, self._deadline = seed, random.Random(seed), deadline
        self.sites, self.nodes = (sites, 1) if sites else LAYOUTS[seed % len(LAYOUTS)]
        themes = {it: self._random.choice((0.3, 1, 2)) for it in sorted({it.theme for it in STEPS.values()})}
        themes |= {
            "files": 1,
            "sharing": max(themes["sharing"], 1),
            "laptops": self._random.choice((0, 0, 1)),
        }
        if self.sites > 1:
            themes["sites"] = max(themes["sites"], 1)
        self._weights = {
            name: kind.weight
            * (10 if name in stressed else themes[kind.theme] * self._random.choice((0.4, 1, 1, 2.5)))
            for name, kind in STEPS.items()
        }

    def steps(self, world, successes: Counter):
        """Draws each step from the state that the steps before have left."""
        recent_paths = []
        for attempt in range(ATTEMPTS_MAX):
            has_fault = any(STEPS[name].is_fault for name in successes)
            if has_fault and successes.total() >= SUCCESSES:
                return
            if time.monotonic() > self._deadline:
                raise TimeIsUp
            needs_fault = not has_fault and successes.total() >= SUCCESSES * 0.7
            names = [name for name, kind in STEPS.items() if kind.is_fault or not needs_fault]
            names = [name for name in names if successes.total() >= NOT_BEFORE.get(name, 0)]
            (name,) = OPENING[attempt : attempt + 1] or self._random.choices(
                names, [self._weights[it] for it in names]
            )
            arguments = None
            with suppress(Refused):
                arguments = STEPS[name].draw(Draw(world, self._random, recent_paths))
            if arguments is not None:
                yield Step(name, arguments)
                recent_paths = (recent_paths + [arguments[it] for it in ("to", "path") if it in arguments])[
                    -4:
                ]
        raise AssertionError(f"only {successes.total()} steps have succeeded")
