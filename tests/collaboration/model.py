"""What the oracle remembers of contents, buckets, people and shares.

Each has `facts`: short phrases about its past, by which known_faults.toml recognises a violation.
"""

import re
from dataclasses import dataclass, field
from typing import NamedTuple

from .knowledge import Setting

GROUP = "juno"
INLINE_MAX = 8192
PART_BYTES = 5 << 20
# A content's size is one of these plus its serial number, so every listing and report identifies it.
SIZES = {
    "inline": 1000,
    "job-output": 7000,
    "small": 20_000,
    "one-part": 40_000,
    "chunked": 60_000,
    "large": 1_200_000,
    "two-parts": PART_BYTES + 1000,
}
CONTENTS_MAX = 1000
# The fact about a bucket that allows the suspension of its shares.
DOUBTFUL = "changed during a fault, rebuilt or taken back in time"
FIRST_BYTES = {"Range": "bytes=0-23"}


def label_of(size):
    return b"<content %d>" % size


def bytes_of(size):
    return (label_of(size) * (size // len(label_of(size)) + 1))[:size]


def size_in(data):
    """The content that begins with these bytes, or None."""
    found = re.match(rb"<content (\d+)>", data)
    return found and int(found[1])


def is_folder(path):
    return path == "" or path.endswith("/")


def covers(path, key):
    """Whether a key is this file, or is in this folder. A path of None covers nothing."""
    return None not in (path, key) and (key.startswith(path) if is_folder(path) else key == path)


class Departure(NamedTuple):
    """A file or folder was renamed. `new` is None if it was deleted, or moved to another bucket."""

    old: str
    new: str | None

    def follow(self, path):
        if not covers(self.old, path):
            return path
        return self.new and self.new + path.removeprefix(self.old)


@dataclass(eq=False)
class Holding:
    """The promise that a bucket keeps a content."""

    size: int
    key: str
    origin: object
    written_at: float
    facts: set
    # The sites that must have the data, each with the step since which.
    stored_at: dict
    # Somebody deleted or replaced it on purpose, so it may be in the trash.
    is_removed: bool = False
    renamed_in: int = 0

    def __str__(self):
        return f"{self.key} ({self.size} bytes)"

    def remove(self):
        self.is_removed = True
        self.facts.add("removed")


class Bucket:
    def __init__(self, name, owner, home, sites, trash_days, creation):
        self.name, self.home, self.sites = name, home, list(sites)
        # The event by which other sites learn its name.
        self.creation = creation
        # Where a failback returns it.
        self.usual_home = home
        # The site that stores all its data, if the others keep only marked folders.
        self.keeper = None
        self.owner, self.trash_days = Setting(owner), Setting(trash_days)
        self.versioning = Setting(None)
        # The user and the folder of the policy's Deny.
        self.deny = Setting(None)
        self.holdings, self.grants = {}, []
        # The last listing at each site.
        self.seen = {}
        # Pairs of an event and its departure.
        self.departures = []
        # For the key and size of an old version: the key that its file has now.
        self.file_now = {}
        # The keys that a sync client or a network drive has written.
        self.desktop_keys = set()
        # The sites that have paused its replication after a mass deletion.
        self.paused_at = set()
        self.facts = set()

    def __str__(self):
        return self.name

    def look(self, site):
        self.seen[site] = site.client.versions(self.name)
        return self.seen[site]

    def files(self, site, path=""):
        """The size of each current file below a path, in the last listing."""
        return {it.key: it.size for it in self.seen.get(site, ()) if it.is_current and covers(path, it.key)}

    def facts_of(self, size):
        return self.facts | (self.holdings[size].facts if size in self.holdings else set())


class User:
    def __init__(self, name, user_id, home):
        # The home is the site that manages the account now.
        self.name, self.id, self.origin, self.home = name, user_id, home, home
        self.has_quota, self.quota_sites = False, set()
        # "absent", "active" or "suspended".
        self.state = Setting("absent")
        self.role = Setting(None)
        self.credentials = []
        # The events that revoked all credentials.
        self.revocations = []
        self.facts = set()

    def __str__(self):
        return self.name


@dataclass(eq=False)
class Credential:
    """An access key, a browser session at one site, or a link."""

    name: str
    user: User
    keys: object = None
    cookie: str = ""
    site: object = None
    link: str = ""
    # The bucket and the folder to which a key is limited.
    scope: tuple | None = None
    is_valid: Setting = field(default_factory=lambda: Setting(False))

    def __str__(self):
        return f"{self.name} of {self.user}"


@dataclass(eq=False)
class Grant:
    """A share with a user or the group, or a link, whose recipient is its credential."""

    name: str
    id: str
    recipient: object
    may_write: bool
    path: Setting
    is_active: Setting = field(default_factory=lambda: Setting(False))
    # The sizes of the contents that were there when it was made, or that a writer has put there since.
    given: set = field(default_factory=set)
    # Pairs of a user and a size that a Deny kept out of it before its folder was renamed.
    withheld: set = field(default_factory=set)
    facts: set = field(default_factory=set)
