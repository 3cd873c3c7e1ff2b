"""Which site must know of which change, and so which values a setting may have there."""

from dataclasses import dataclass, field
from typing import NamedTuple


@dataclass(eq=False)
class Event:
    """An acknowledged change. One that no site is sure to know may or may not be in effect anywhere."""

    step: int = 0
    # The sites that must pass it on.
    senders: set = field(default_factory=set)
    # The sites that must know it, each with the step since which.
    learned_in: dict = field(default_factory=dict)
    # A change to a bucket reaches only the sites that have the bucket.
    bucket: object = None

    @property
    def known_at(self):
        return self.learned_in.keys()

    def pass_on(self, source, target, step):
        if source in self.senders and (not self.bucket or target in self.bucket.sites):
            self.learned_in.setdefault(target, step)

    def forget_at(self, site):
        """The site is lost, or was rebuilt from an older backup."""
        self.learned_in.pop(site, None)
        if site in self.senders:
            self.senders = set(self.known_at)


class _Change(NamedTuple):
    values: tuple
    event: Event
    replaces: list


class Setting:
    """A replicated value. The oracle does not predict which of two concurrent changes wins."""

    def __init__(self, value):
        self._changes = [_Change((value,), Event(), [])]

    def set(self, event, *values, always_wins=False):
        """Several values mean that the manual allows any of them."""
        replaces = [
            number
            for number, earlier in enumerate(self._changes)
            if always_wins or not earlier.event.known_at or event.senders & earlier.event.known_at
        ]
        self._changes.append(_Change(values, event, replaces))

    def allow(self, *values):
        """Adds possible values until the next change."""
        self._changes.append(_Change(values, Event(), []))

    def at(self, site):
        """The values that a site may have. Without a site, all that the setting has ever had."""
        replaced = {number for it in self._changes if site in it.event.known_at for number in it.replaces}
        return {
            value for number, it in enumerate(self._changes) if number not in replaced for value in it.values
        }
