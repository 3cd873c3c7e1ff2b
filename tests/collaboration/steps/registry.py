"""How a function becomes a kind of step."""

import inspect
from dataclasses import dataclass

from ..client import require

STEPS = {}


@dataclass
class Kind:
    function: object
    weight: float
    is_fault: bool
    is_thorough: bool
    draws: dict

    @property
    def theme(self):
        return self.function.__module__.rpartition(".")[2]

    @property
    def parameters(self):
        return list(inspect.signature(self.function).parameters)[1:]

    def draw(self, draw):
        """The arguments as text. Raises `Refused` if the step cannot apply now."""
        values = {}
        for name in self.parameters:
            how = self.draws.get(name, name)
            if isinstance(how, str):
                values[name] = getattr(draw, how)
            else:
                values[name] = how(draw) if callable(how) else draw.one_of(how)
        return {name: str(value) for name, value in values.items()}

    def resolve(self, world, arguments):
        """Looks up what the arguments name. After shrinking, it may not exist."""
        values = {}
        for name in self.parameters:
            site = values["laptop"].site if "laptop" in values else values.get("site")
            candidates = {
                "site": world.running(),
                "other": world.sites,
                "user": world.present_users(),
                "laptop": world.laptops.values(),
                "bucket": world.buckets_at(site),
                "into": world.buckets_at(site),
            }
            values[name] = find(candidates[name], arguments[name]) if name in candidates else arguments[name]
        return values


def find(candidates, name):
    return require([it for it in candidates if it.name == name], f"{name} is not there")[-1]


def step(weight, *, is_fault=False, is_thorough=False, **draws):
    """Registers a step, which raises `Refused` if it does not succeed.

    `draws` says how to choose an argument: by another property of `Draw` than that of its name, from a
    tuple, or by a function of a `Draw`. A thorough step is followed by all checks of all buckets.
    """

    def register(function):
        STEPS[function.__name__] = Kind(function, weight, is_fault, is_thorough, draws)
        return function

    return register
