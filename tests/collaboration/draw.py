"""Draws the arguments of a step. Each property stands for the parameter of its name."""

from functools import cached_property
from posixpath import dirname

from .actor import ROUTES
from .client import require
from .model import GROUP, User, covers, is_folder
from .permissions import MANAGERS, WRITERS, may

USERS = ("ada", "bob", "eve")
TOP_FOLDERS = ("plots/", "data/", "paper/")
FOLDERS = (*TOP_FOLDERS, *TOP_FOLDERS, "plots/old/", "data/old/")
FILES = ("a", "b")
NAMES = {"", *FILES, *"".join(FOLDERS).split("/")}


def folder_of(path):
    return f"{dirname(path.rstrip('/'))}/".lstrip("/")


def folders_of(keys):
    """All folders above some keys."""
    return sorted({key[: at + 1] for key in keys for at, letter in enumerate(key) if letter == "/"})


class Draw:
    """Prefers what exists and what was used lately, because faults lie where steps meet."""

    def __init__(self, world, random, recent_paths):
        self.world, self.random, self.recent_paths = world, random, recent_paths

    def one_of(self, choices):
        return self.random.choice(require(list(choices), "there is nothing to choose"))

    def mostly(self, preferred, others, share=0.7):
        preferred = list(preferred)
        return self.one_of(preferred if preferred and self.random.random() < share else others)

    def label(self, kind):
        return f"{kind}{self.world.step}"

    @cached_property
    def bucket(self):
        reachable = [it for it in self.world.buckets if self.world.running(it)]
        return self.mostly(reachable[:1], reachable, 0.6)

    @cached_property
    def site(self):
        return self.one_of(self.world.running(self.bucket))

    @cached_property
    def any_site(self):
        return self.one_of(self.world.running())

    @property
    def home(self):
        return self.bucket.home

    @cached_property
    def anybody(self):
        return self.one_of(self.world.present_users())

    @cached_property
    def manager(self):
        users = self.world.present_users()
        return self.mostly(
            (it for it in users if may(self.site).has_role(it, self.bucket, MANAGERS)), users, 0.95
        )

    @cached_property
    def user(self):
        users = self.world.present_users()
        writers = [it for it in users if may(self.site).has_role(it, self.bucket, WRITERS)]
        recipients = [it.recipient for it in self.bucket.grants if it.may_write and it.recipient in users]
        return self.mostly(writers * 3 + recipients[-1:], users, 0.95)

    @property
    def colleague(self):
        """Somebody else than the manager, and rather one who has a share already."""
        others = [it for it in self.world.present_users() if it is not self.manager]
        recipients = [it.recipient for it in self.bucket.grants if isinstance(it.recipient, User)]
        return self.mostly((it for it in recipients if it in others), others)

    @property
    def recipient(self):
        return self.mostly([GROUP] * bool(self.world.group_home), [self.colleague], 0.15)

    @cached_property
    def route(self):
        return self.one_of(ROUTES)

    @cached_property
    def keys(self):
        return [key for key in self.bucket.files(self.site) if set(key.split("/")) <= NAMES]

    @cached_property
    def shared_paths(self):
        grants = [it for it in self.bucket.grants if True in it.is_active.at(self.site)]
        return sorted(path for grant in grants for path in grant.path.at(self.site) if path)

    def _busy(self, paths):
        busy = self.recent_paths + self.shared_paths
        return self.mostly(
            (it for it in paths for other in busy if covers(other, it) or covers(it, other)), paths, 0.6
        )

    @cached_property
    def file(self):
        return self._busy(self.keys)

    @cached_property
    def folder(self):
        return self._busy(folders_of(self.keys))

    @cached_property
    def path(self):
        return self.folder if self.random.random() < 0.6 else self.file

    @property
    def file_name(self):
        names = [folder + name for folder in ("", *FOLDERS) for name in FILES]
        return self.mostly((it for it in self.recent_paths if it in names), [self._busy(names)], 0.3)

    @property
    def to(self):
        """A destination for `path`."""
        if is_folder(self.path):
            taken = folders_of(self.keys)
            return self._busy([it for it in FOLDERS if it not in taken and not covers(self.path, it)])
        return self.one_of({self.file_name} - {self.path})

    @cached_property
    def laptop(self):
        return self.one_of(self.world.laptops.values())
