"""Laptops hold unsent work, and synchronise with the real client."""

import os
import stat
from contextlib import ExitStack, suppress

from harness.fleet import KEYS
from harness.sync_client import Client, Computer
from harness.waiting import Final, Late

from ..actor import Actor
from ..changes import changing_files
from ..client import Refused, checked, ensure, require
from ..draw import FILES, FOLDERS, folder_of, folders_of
from ..model import bytes_of, covers, is_folder, size_in
from ..permissions import must
from ..world import Violation
from .registry import step
from .sharing import create_key

LAPTOPS_MAX = 2
CHUNK_BYTES = 40_000


class Laptop(Computer):
    def __init__(self, folder, site, credential, client):
        keys = credential.keys
        super().__init__(folder, site.sync_url, keys.access_key, keys.secret_key, client)
        self.name, self.site, self.credential = folder.name, site, credential
        self.set_chunk_size(CHUNK_BYTES)
        # The sizes of the contents that no site has, and of those that its user has renamed.
        self.unsent, self.renamed = set(), set()
        self.synced_folders = set()
        # What its user has done since the last complete run.
        self.facts = set()

    def __str__(self):
        return self.name

    def sizes(self, path=""):
        return {name: size_in(data) for name, data in self.files().items() if covers(path, name)}

    def own_files(self):
        """Those whose names are the same in every replay."""
        return [it for it in self.sizes() if it.rpartition("/")[2] in FILES]

    def mounts(self):
        return sorted(f"Shared/{it.name}/" for it in self.folder.glob("Shared/*"))

    def has_lost_folder(self, name):
        """Whether the site lacks a folder above this file that the last run has left on the laptop."""
        client, keys = self.site.client, self.credential.keys
        urls = (client.sync_url(it) for it in folders_of([name]) if it in self.synced_folders)
        return any(client.webdav(keys, "PROPFIND", url, {"Depth": "0"}).status == 404 for url in urls)

    def require_writable(self, *names):
        """The test may run as root, whom no file mode stops."""
        for name in names:
            existing = next(it for it in (self.folder / name, *(self.folder / name).parents) if it.exists())
            require(existing.stat().st_mode & stat.S_IWUSR, f"{name} is read-only")
            require(
                not name.startswith("Shared/") or any(covers(it, name) for it in self.mounts()),
                "no such share",
            )


@step(
    15,
    site=lambda draw: draw.anybody.home,
    user="anybody",
    client=("stable", "current", "current"),
    name=lambda draw: draw.label("laptop"),
)
def connect_laptop(world, site, user, client, name):
    require(len(world.laptops) < LAPTOPS_MAX, "there are enough laptops")
    laptop = world.laptops[name] = Laptop(
        world.folder / name, site, create_key(world, site, user, name), Client(client)
    )
    # The stable client hangs if a run removes a file and leaves none unchanged.
    laptop.write(f"untouched-{name}", bytes_of(world.new_content("inline")))
    # The first request makes the site count the folders.
    site.await_sync_endpoint(laptop.credential.keys)
    sync(world, laptop)


def _local_name(draw):
    folders = [it for it in folders_of(draw.laptop.own_files()) if it != "Shared/"] + draw.laptop.mounts()
    return draw.mostly(folders, FOLDERS, 0.8) + draw.one_of(FILES)


def _local_path(draw):
    files = draw.laptop.own_files()
    draw.path = draw.mostly(
        files, [it for it in folders_of(files) if it not in ("Shared/", *draw.laptop.mounts())], 0.6
    )
    return draw.path


@step(12, path=_local_name, size=("inline", "small", "chunked"))
def edit_on_laptop(world, laptop, path, size):
    laptop.require_writable(path)
    _discard(world, laptop, laptop.sizes(path).values())
    laptop.unsent.add(size := world.new_content(size))
    laptop.write(path, bytes_of(size))


def _local_destination(draw):
    if is_folder(draw.path):
        return folder_of(draw.path) + draw.one_of(FOLDERS).split("/")[-2] + "/"
    return _local_name(draw)


@step(4, path=_local_path, to=_local_destination)
def rename_on_laptop(world, laptop, path, to):
    require(
        laptop.sizes(path) and not (laptop.folder / to).exists(),
        "the source is missing, or the name is taken",
    )
    laptop.require_writable(folder_of(path), folder_of(to))
    mounts = [{it for it in laptop.mounts() if covers(it, name)} for name in (path, to)]
    if mounts[0] != mounts[1]:
        # It leaves its bucket, whose trash then has it.
        _discard(world, laptop, set(laptop.sizes(path).values()) - laptop.unsent)
    laptop.renamed.update(laptop.sizes(path).values())
    laptop.rename(path, to)
    laptop.facts.add("renamed a folder on the laptop" if is_folder(path) else "renamed a file on the laptop")


@step(3, path=_local_path)
def delete_on_laptop(world, laptop, path):
    _discard(world, laptop, _remove(laptop, path))
    if is_folder(path):
        laptop.facts.add("deleted a folder on the laptop")


@step(3, path=lambda draw: draw.one_of(draw.laptop.mounts()))
def drop_local_copy(world, laptop, path):
    """Removes an entry of Shared, which the manual says cannot be deleted at the site."""
    require(path in laptop.mounts(), "the laptop has no such entry")
    sizes = laptop.sizes(path)
    laptop.remove_as_user(path)
    laptop.unsent -= {size for name, size in sizes.items() if not os.path.exists(laptop.folder / name)}
    laptop.facts.add("dropped an entry of Shared")


def _change_computer(world, laptop, **choices):
    actor, access_key = Actor(world, laptop.site, laptop.credential.user), laptop.credential.keys.access_key
    actor.call("ChangeOwnComputer", access_key=access_key, **choices)


def _computer(world, laptop):
    """What the console shows about the laptop."""
    require(laptop.site.is_up, "its site is down")
    computers = Actor(world, laptop.site, laptop.credential.user).call("ListOwnComputers")["computers"]
    return require([it for it in computers if it["access_key"] == laptop.user], "its key is gone")[0]


@step(3, path=lambda draw: draw.one_of(draw.laptop.mounts()))
def hide_on_laptop(world, laptop, path):
    """Removes an entry of Shared in the console, which warns that its unsent work is lost."""
    found = [it["id"] for it in _computer(world, laptop)["folders"] if f"Shared/{it['name']}/" == path]
    _change_computer(world, laptop, hide=require(found, "the site has no such entry"))
    laptop.unsent -= set(laptop.sizes(path).values())
    sync(world, laptop)


@step(3)
def show_on_laptop(world, laptop):
    """Shows all entries of Shared again, and ends a recovery if the laptop has nothing to upload."""
    hidden = [it["id"] for it in _computer(world, laptop)["folders"] if not it["shown"]]
    _change_computer(world, laptop, show=hidden, end_recovery=not laptop.unsent)


def _laptop_in_group(draw):
    draw.bucket = draw.one_of(it for it in draw.world.buckets if it.name.startswith("group-"))
    return draw.one_of(it for it in draw.world.laptops.values() if f"Shared/{draw.bucket}/" in it.mounts())


# Few laptops have the group's folder, so the step needs a high weight to occur in every long run.
@step(20, laptop=_laptop_in_group, decision=("allow", "keep"))
def delete_many_on_laptop(world, laptop, bucket, decision):
    """Deletes most of a group's files, which the site holds back until the user has decided."""
    site, prefix = laptop.site, f"{bucket}/many{world.step}/"
    folder = f"Shared/{prefix}"
    require(site.is_up and site in bucket.sites, "the group is not here")
    require(not any(key.startswith("many") for key in bucket.files(site)), "an earlier step's files are left")
    laptop.require_writable(folder)
    with changing_files(world, site, bucket):
        for number in range(10 + len(bucket.files(site))):
            data = bytes_of(world.new_content("inline"))
            checked(site.client.s3(KEYS, "PUT", f"{prefix}{number}", body=data))
    sync(world, laptop)
    sizes = _remove(laptop, folder)
    with suppress(Refused):
        sync(world, laptop)
    if decision == "allow":
        _discard(world, laptop, sizes)
    _change_computer(world, laptop, allow_deletions=decision == "allow")
    sync(world, laptop)


def _remove(laptop, path):
    before = laptop.sizes(path)
    laptop.remove_as_user(path)
    return require(
        {size for name, size in before.items() if not os.path.exists(laptop.folder / name)},
        "nothing was removed",
    )


def _discard(world, laptop, sizes):
    for size in list(sizes):
        laptop.unsent.discard(size)
        for bucket in (it for it in world.buckets if size in it.holdings):
            bucket.holdings[size].remove()


@step(9)
def sync(world, laptop):
    site, before = laptop.site, laptop.sizes()
    require(site.is_up, "its site is down")
    orphans = [
        name for name, size in before.items() if size in laptop.unsent and laptop.has_lost_folder(name)
    ]
    status, changes = None, []
    with ExitStack() as stack:
        for bucket in world.buckets_at(site):
            changes.append(stack.enter_context(changing_files(world, site, bucket, "sync")))
            changes[-1].removes_old_versions("")
        with suppress(Final, Late):
            status, log = laptop.sync()
            (world.folder / f"{laptop}-step{world.step}.log").write_text(log)
        for change in changes:
            change.asks_where_shares_are()
    facts = laptop.facts | {f"{laptop.client} client"}
    for change in changes:
        bucket = change.bucket
        laptop.unsent -= {version.size for version in bucket.seen[site]}
        for size in (set(change.files.values()) - set(bucket.files(site).values())) & bucket.holdings.keys():
            bucket.holdings[size].facts |= facts
            # The client may send a rename as a deletion, and an upload that fails or meets a conflict.
            if size in laptop.renamed and size in laptop.sizes().values():
                bucket.holdings[size].remove()
    _check_unsent_work(world, laptop, before, orphans, facts)
    laptop.synced_folders = {f"{it.relative_to(laptop.folder)}/" for it in laptop.folder.glob("**")}
    ensure(status == 0, f"the client exits with {status}")
    laptop.facts.clear()


def _check_unsent_work(world, laptop, before, orphans, facts):
    lost = laptop.unsent - set(laptop.sizes().values())
    laptop.unsent -= lost
    for name, size in before.items():
        if size in lost:
            more = set()
            if name.startswith("Shared/") and not any(covers(it, name) for it in laptop.mounts()):
                more.add("its entry of Shared is gone")
            elif not (laptop.folder / name).parent.exists() or name in orphans:
                more.add("its folder is gone")
            text = f"{laptop} has lost {name} ({size} bytes), which no site has"
            world.report(Violation("unsent-lost", size, text, facts | more | laptop.site.facts))


def check_converges(world, laptop):
    """At the end of a history, a few runs make the laptop equal to the personal bucket."""
    site, user = laptop.site, laptop.credential.user
    buckets = [
        it for it in world.buckets_at(site) if it.name == f"user-{user}" and it.owner.at(site) == {user}
    ]
    for _ in range(4):
        has_succeeded = False
        with suppress(Refused):
            sync(world, laptop)
            has_succeeded = True
        if not buckets or not must(site).accepts(laptop.credential) or user.has_quota:
            return
        (bucket,) = buckets
        local = {it for it in laptop.sizes().items() if not it[0].startswith("Shared/")}
        # A run with errors may put off its deletions, and tells the user that it is incomplete.
        different = [it for it in local ^ bucket.files(site).items() if has_succeeded or it in local]
        if not different or not all(must(site).is_not_denied(user, bucket, key) for key, _ in different):
            return
    shown = (
        f"{key} ({size} bytes) only {'on the laptop' if (key, size) in local else 'at the site'}"
        for key, size in sorted(different)[:4]
    )
    facts = site.facts.union(*(bucket.facts_of(size) for _, size in different), {f"{laptop.client} client"})
    if all(laptop.has_lost_folder(key) for key, _ in different):
        facts.add("its folder is gone")
    world.report(
        Violation("disagree", laptop, f"{laptop} and {bucket} stay different: {', '.join(shown)}", facts)
    )
