"""A history as text: a line for the sites, and a line for each step."""

import shlex
from pathlib import Path
from typing import NamedTuple

from .steps import STEPS

STORED = Path(__file__).with_name("histories")
SITES_MAX = 3
NODE_COUNTS = (1, 3)


class Step(NamedTuple):
    name: str
    arguments: dict
    number: int = 0

    def __str__(self):
        return " ".join([self.name, *(f"{name}={shlex.quote(it)}" for name, it in self.arguments.items())])


class History(NamedTuple):
    sites: int
    nodes: int
    steps: list

    def __str__(self):
        return "".join(f"{line}\n" for line in (f"start sites={self.sites} nodes={self.nodes}", *self.steps))

    @classmethod
    def parse(cls, text):
        """Raises `ValueError` with the number of a wrong line."""
        steps = []
        for number, line in enumerate(text.splitlines(), 1):
            try:
                if words := shlex.split(line.replace("\xa0", " "), comments=True):
                    steps.append(_parse_step(words, is_first=not steps))
            except ValueError as error:
                raise ValueError(f"line {number}: {error}") from None
        if not steps:
            raise ValueError("the history is empty")
        return cls(int(steps[0].arguments["sites"]), int(steps[0].arguments["nodes"]), steps[1:])


def _parse_step(words, is_first):
    name, arguments = words[0], dict(word.partition("=")[::2] for word in words[1:])
    if is_first:
        starts = [
            {"sites": str(sites + 1), "nodes": str(nodes)}
            for sites in range(SITES_MAX)
            for nodes in NODE_COUNTS
        ]
        if name != "start" or arguments not in starts:
            raise ValueError("expected `start sites=N nodes=M`, with 1 to 3 sites of 1 or 3 nodes")
    elif name not in STEPS:
        raise ValueError(f"there is no step called {name!r}")
    elif sorted(word.partition("=")[0] for word in words[1:]) != sorted(STEPS[name].parameters):
        raise ValueError(f"expected `{' '.join([name, *(f'{it}=...' for it in STEPS[name].parameters)])}`")
    return Step(name, arguments)
