"""The faults that the product is known to have."""

import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

from .history import History

FILE = Path(__file__).with_name("known_faults.toml")


@dataclass
class KnownFault:
    """known_faults.toml explains the fields."""

    name: str
    summary: str
    symptom: str
    history: str
    facts: list = field(default_factory=list)
    ends_history: bool = False

    def explains(self, violation):
        has_facts = all(violation.facts & set(fact.split(" | ")) for fact in self.facts)
        return has_facts and re.match(self.symptom, f"{violation.rule}: {violation.text}") is not None


def parse(text):
    """Raises `ValueError` with the name of a wrong entry."""
    faults = []
    for name, entry in tomllib.loads(text).items():
        try:
            faults.append(fault := KnownFault(name, **entry))
            re.compile(fault.symptom)
            History.parse(fault.history)
        except (TypeError, ValueError, re.error) as error:
            raise ValueError(f"{name}: {error}") from None
    return faults
