"""The sites of one history, and all that the oracle knows of them."""

import itertools
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import NamedTuple

from .centre import Centre
from .client import Unavailable, require
from .knowledge import Event
from .model import CONTENTS_MAX, GROUP, SIZES
from .wan import Wan

# The last name is for a replacement.
SITE_NAMES = ("lyon", "beijing", "paris", "geneva")


class Violation(NamedTuple):
    rule: str
    # A rule is reported once for each subject.
    subject: object
    text: str
    facts: frozenset = frozenset()
    step: int = 0

    def __str__(self):
        facts = f" [{'; '.join(sorted(self.facts))}]" if self.facts else ""
        return f"{self.rule}: {self.text}{facts}"


class Broken(Exception):
    """A violation after which the history cannot go on."""


class World(ExitStack):
    def __init__(self, folder, nodes, on_violation):
        super().__init__()
        self.folder, self.nodes, self._on_violation = folder, nodes, on_violation
        self.wan = self.enter_context(closing(Wan()))
        self.sites, self.lost_sites, self.buckets, self.users, self.events = [], [], [], [], []
        self.laptops, self.takeovers = {}, []
        self.group_origin, self.group_home, self.group_facts = None, None, set()
        # For each site, the one that manages its accounts, and the one to which a failback returns them.
        self.stewards, self.usual_stewards = {}, {}
        self.step = 0
        # The kind of each content, by its size.
        self.contents = {}
        # The reads that were tried since access last changed.
        self.probed = set()
        self._reported = set()

    def add_sites(self, count):
        """Installs sites, and links each to all others."""
        first = len(self.sites + self.lost_sites)
        new = [
            self.enter_context(
                closing(Centre(self.folder / SITE_NAMES[number], number, self.nodes, self.wan))
            )
            for number in range(first, first + count)
        ]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda site: site.fleet.found(self.nodes, site.name), new))
        for site in new:
            for other in self.sites:
                site.ctl("site", "accept", "--yes", other.ctl("site", "invite")["invitation"])
            self.sites.append(site)
            self.stewards[site] = self.usual_stewards[site] = site
        return new

    def running(self, bucket=None):
        return [site for site in (bucket.sites if bucket else self.sites) if site.is_up]

    def flows(self):
        """The pairs of a source and a target between which changes travel."""
        return [
            (source, target)
            for source, target in itertools.permutations(self.running(), 2)
            if frozenset((source.host, target.host)) not in self.wan.partitions
            and "sites" not in target.paused_jobs
        ]

    @property
    def is_connected(self):
        count = len(self.sites)
        return len(self.running()) == count and len(self.flows()) == count * (count - 1)

    @property
    def is_calm(self):
        """Whether no fault keeps a site from having all changes and their data."""
        is_impaired = any(site.paused_jobs or site.stopped_machines for site in self.sites)
        return self.is_connected and not is_impaired and not any(it.paused_at for it in self.buckets)

    def move_accounts(self, source, target, origins=None):
        for origin in origins or [it for it, steward in self.stewards.items() if steward is source]:
            self.stewards[origin] = target
        for user in self.users:
            user.home = self.stewards[user.origin]
        self.group_home = self.group_home and self.stewards[self.group_origin]

    def buckets_at(self, site):
        return [bucket for bucket in self.buckets if site in bucket.sites]

    def present_users(self):
        return [user for user in self.users if "deleted user" not in user.facts]

    def credentials(self):
        return [credential for user in self.users for credential in user.credentials]

    def facts_of_owner(self, bucket):
        return set().union(*(self.group_facts if it == GROUP else it.facts for it in bucket.owner.at(None)))

    def homes_of_owner(self, bucket):
        return {self.group_home if it == GROUP else it.home for it in bucket.owner.at(None)}

    def new_content(self, kind):
        require(len(self.contents) < CONTENTS_MAX, "the history has enough contents")
        size = SIZES[kind] + len(self.contents)
        self.contents[size] = kind
        return size

    def event(self, site, bucket=None):
        self.probed.clear()
        self.events.append(Event(self.step, {site}, {site: self.step}, bucket))
        return self.events[-1]

    @contextmanager
    def changing(self, setting, value, site, bucket=None, always_wins=False):
        """Surrounds the request that changes a setting."""
        try:
            yield
        except Unavailable:
            setting.allow(value)
            raise
        setting.set(self.event(site, bucket), value, always_wins=always_wins)

    def is_new(self, violation):
        return violation[:2] not in self._reported

    def report(self, violation):
        if self.is_new(violation):
            self._reported.add(violation[:2])
            self._on_violation(violation._replace(subject=None, step=self.step))

    def expect(self, condition, site, failure):
        """For what a site must achieve before anything else makes sense."""
        if not condition:
            self.report(Violation("stuck", site, f"at {site}, {failure}", set(site.facts)))
            raise Broken
