"""Tells the oracle what a person's change of files means: what is now stored, removed and shared."""

import time
from contextlib import contextmanager
from posixpath import dirname

from .centre import eventually
from .client import Refused, Unavailable
from .model import DOUBTFUL, Holding, covers, is_folder
from .permissions import may


class FileChange:
    """The versions of a bucket at one site before a step, and what the step intends."""

    def __init__(self, world, site, bucket):
        self.world, self.site, self.bucket = world, site, bucket
        self.versions, self.files = bucket.look(site), bucket.files(site)
        self.may_add_readers, self.is_from_desktop = True, False
        self._doomed, self._moved_grants = [], []
        self._began_at = time.time()
        if not world.is_calm:
            bucket.facts.add(DOUBTFUL)

    def removes(self, *paths):
        self._doomed += [it for it in self.versions if any(covers(path, it.key) for path in paths)]

    def removes_old_versions(self, path):
        """Any change of a key may take the losers of its conflicts to the trash."""
        self._doomed += [it for it in self.versions if covers(path, it.key) and not it.is_current]

    def departs(self, departure, route):
        """Moves or ends the shares of a file or folder, after the site has acknowledged its departure."""
        bucket, (old, new) = self.bucket, departure
        event = self.world.event(self.site, bucket)
        bucket.departures.append((event, departure))
        may_be_a_save = route != "console" and not is_folder(old) and dirname(new or old) == dirname(old)
        for grant in bucket.grants:
            paths = grant.path.at(self.site)
            if not any(covers(old, path) for path in paths):
                continue
            self._moved_grants.append(grant)
            self._withhold_denied(grant, paths)
            grant.path.set(event, *map(departure.follow, paths), *(paths if may_be_a_save else ()))
            grant.facts.add("share moved" if new else "share ended")
            if not self.world.is_connected or bucket.deny.at(self.site) != {None}:
                grant.is_active.allow(False)
        if new:
            self._note_left_behind(departure)

    def asks_where_shares_are(self):
        """For steps whose requests or outcomes the oracle does not see."""
        site, bucket = self.site, self.bucket
        if not bucket.grants:
            return
        self.world.probed.clear()
        listed = listed_shares(site, bucket)
        for grant in bucket.grants:
            paths, path = grant.path.at(site), listed.get(grant.id, {}).get("path")
            if path not in paths:
                grant.path.allow(path)
                grant.facts.add("share moved" if path else "share ended")

    def _withhold_denied(self, grant, paths):
        for key, size in self.files.items():
            if any(covers(path, key) for path in paths):
                denied = (
                    it for it in self.world.users if not may(self.site).is_not_denied(it, self.bucket, key)
                )
                grant.withheld.update((user, size) for user in denied)

    def _note_left_behind(self, departure):
        names = self.bucket.file_now
        for key, size in ((it.key, it.size) for it in self.versions):
            names[key, size] = departure.follow(names.get((key, size), key))

    def record(self, is_certain):
        site, bucket = self.site, self.bucket
        self.world.expect(eventually(lambda: [bucket.look(site)]), site, f"{bucket} cannot be listed")
        for key, size in bucket.files(site).items():
            if self.files.get(key) != size:
                self._place(key, size)
        for version in self._doomed:
            if version.size in bucket.holdings and (version not in bucket.seen[site] or not is_certain):
                bucket.holdings[version.size].remove()

    def _place(self, key, size):
        world, bucket = self.world, self.bucket
        if size not in bucket.holdings:
            facts = {world.contents.get(size, "unknown content")}
            bucket.holdings[size] = Holding(
                size, key, self.site, self._began_at, facts, {self.site: world.step}
            )
        else:
            bucket.holdings[size].renamed_in = world.step
        holding = bucket.holdings[size]
        holding.key = key
        if self.is_from_desktop:
            holding.facts.add("from a desktop")
        if "from a desktop" in holding.facts:
            bucket.desktop_keys.add(key)
        bucket.file_now.pop((key, size), None)
        for grant in bucket.grants if self.may_add_readers else ():
            if any(covers(path, key) for path in grant.path.at(self.site)):
                grant.given.add(size)
                if grant not in self._moved_grants:
                    grant.withheld = {it for it in grant.withheld if it[1] != size}


@contextmanager
def changing_files(world, site, bucket, route=None):
    """Surrounds the requests of a step. A step that fails may still have changed some files."""
    change = FileChange(world, site, bucket)
    change.is_from_desktop = route in ("sync", "webdav")
    try:
        yield change
    except Refused as error:
        change.asks_where_shares_are()
        change.record(is_certain=not isinstance(error, Unavailable))
        raise
    change.record(is_certain=True)


def listed_shares(site, bucket, kind="given"):
    """The shares and links of a bucket by ID, as the site tells its owner."""
    found = {}
    for owner in bucket.owner.at(site):
        try:
            listed = site.client.admin("ListShares", owner=str(owner))[kind]
        except Refused:
            continue
        found |= {it["id"]: it for it in listed if it["bucket"] == bucket.name}
    return found
