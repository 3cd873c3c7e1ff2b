"""The recipes that mount and synchronise lose no work, keep folders, survive renames and show a full quota.

The commands come from the manual. test_recipes.py checks that the console shows the same.
"""

import contextlib
import os
import shutil

import pytest

from harness.console import store, stored
from harness.rclone_computer import Computer, files_in, use_recent_rclone
from harness.researcher import Researcher
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("rclone")]

DAY_S = 86400
MB = 1_000_000


@pytest.fixture
def ada(demo, folder, monkeypatch):
    """She needs no browser here."""
    use_recent_rclone(monkeypatch)
    person = Researcher.invited(demo, folder, "ada")
    person.client = person.s3()
    return person


@pytest.fixture
def laptop(ada, folder):
    return Computer(ada, folder / "her laptop")


@pytest.fixture
def desktop(ada, folder):
    return Computer(ada, folder / "desktop")


def set_quota(person, size):
    person.demo.ctl().json("quota", "set", "--user", person.name, "--bytes", size)


def first_sync(*computers):
    for computer in computers:
        computer.paste("mkdir -p ~/sync")


def sync(*computers):
    for computer in computers:
        computer.paste("rclone bisync")


def files_on(computer):
    return {name: body for name, body in files_in(computer.home / "sync").items() if name != "RCLONE_TEST"}


def folders_on(computer):
    return {path.name for path in (computer.home / "sync").rglob("*") if path.is_dir()}


def files_on_site(person):
    files = {key: body for key, body in stored(person).items() if not key.endswith(("/", "RCLONE_TEST"))}
    return {key.removeprefix("sync/"): body for key, body in files.items()}


def chapters(folder, count=5, size=10):
    return {f"{folder}/{number}.tex": bytes([number]) * size for number in range(count)}


@contextlib.contextmanager
def mounted(computer):
    try:
        computer.paste("mkdir -p ~/mucura")
        yield computer.home / "mucura"
    finally:
        if os.path.ismount(computer.home / "mucura"):
            computer.paste("fusermount3 -u")


def test_the_first_sync_keeps_both_contents_whatever_their_dates(ada, laptop):
    store(ada, {"sync/undated": b"draft 1", "sync/same": b"same", "sync/remote": b"remote"})
    store(ada, {"sync/older": b"draft 2"}, Metadata={"mtime": "1000000000"})
    laptop.write({"sync/undated": b"final 1", "sync/older": b"final 2", "sync/same": b"same"}, age_s=DAY_S)
    first_sync(laptop)
    assert files_on(laptop) == files_on_site(ada)
    assert files_on(laptop) == {
        "undated": b"draft 1",
        "undated.conflict1": b"final 1",
        "older": b"final 2",
        "older.conflict1": b"draft 2",
        "same": b"same",
        "remote": b"remote",
    }


def test_repeating_the_first_sync_after_rclone_lost_its_state_keeps_both_contents(ada, laptop):
    laptop.write({"sync/notes": b"first"}, age_s=DAY_S)
    first_sync(laptop)
    shutil.rmtree(laptop.home / ".cache")
    laptop.write({"sync/notes": b"laptop"}, age_s=60)
    store(ada, {"sync/notes": b"job"})
    with pytest.raises(AssertionError, match="cannot find prior"):
        sync(laptop)
    first_sync(laptop)
    assert files_on(laptop) == files_on_site(ada) == {"notes": b"job", "notes.conflict1": b"laptop"}


def test_two_computers_synchronise_and_keep_both_files_of_each_conflict(laptop, desktop):
    first_sync(laptop, desktop)
    for number in (1, 2):
        laptop.write({"sync/notes": b"laptop %d" % number}, age_s=120)
        desktop.write({"sync/notes": b"desktop %d" % number}, age_s=60)
        sync(laptop, desktop, laptop)
    expected = {"notes": b"desktop 2", "notes.conflict1": b"laptop 1", "notes.conflict2": b"laptop 2"}
    assert files_on(laptop) == files_on(desktop) == expected


def test_a_sync_keeps_the_local_files_that_it_replaces_or_deletes(ada, laptop):
    laptop.write({"sync/thesis": b"final", "sync/plot": b"plot"}, age_s=60)
    first_sync(laptop)
    store(ada, {"sync/thesis": b"an old draft"}, Metadata={"mtime": "1000000000"})
    ada.client.delete_object(Bucket=ada.bucket, Key="sync/plot")
    sync(laptop)
    store(ada, {"sync/thesis": b"another draft"})
    sync(laptop)
    assert files_on(laptop) == {"thesis": b"another draft"}
    assert sorted(files_in(laptop.home / "sync-backup").values()) == [b"an old draft", b"final", b"plot"]


def test_a_sync_stops_if_the_local_folder_has_lost_its_marker(ada, laptop):
    laptop.write({"sync/notes": b"notes"})
    first_sync(laptop)
    shutil.rmtree(laptop.home / "sync")
    laptop.write({"sync/other": b"on the disk below the mount point"})
    with pytest.raises(AssertionError, match=r"(?i)abort"):
        sync(laptop)
    assert files_on_site(ada) == {"notes": b"notes"}
    first_sync(laptop)
    assert set(files_on(laptop)) == set(files_on_site(ada)) == {"notes", "other"}


def test_an_interrupted_setup_of_an_emptied_folder_deletes_nothing_on_the_site(ada, laptop):
    laptop.write({"sync/notes": b"notes"})
    first_sync(laptop)
    shutil.rmtree(laptop.home / "sync")
    laptop.terminal.run("mkdir -p ~/sync")
    with contextlib.suppress(AssertionError):
        sync(laptop)
    assert files_on_site(ada) == {"notes": b"notes"}


def test_a_first_sync_that_exceeds_the_quota_can_be_repeated(ada, laptop):
    set_quota(ada, "5MB")
    laptop.write({"sync/big": b"b" * 8 * MB, "sync/small": b"s"})
    with pytest.raises(AssertionError, match="QuotaExceeded"):
        first_sync(laptop)
    set_quota(ada, "10MB")
    first_sync(laptop)
    assert set(files_on(laptop)) == set(files_on_site(ada)) == {"big", "small"}


def test_a_sync_creates_and_deletes_empty_folders(ada, laptop, desktop):
    store(ada, {"sync/remote/": b""})
    (laptop.home / "sync" / "local").mkdir(parents=True)
    first_sync(laptop, desktop)
    assert folders_on(laptop) == folders_on(desktop) == {"local", "remote"}
    (laptop.home / "sync" / "remote").rmdir()
    sync(laptop, desktop, laptop)
    assert folders_on(laptop) == folders_on(desktop) == {"local"}


@pytest.mark.parametrize("is_edit_sent_first", [False, True])
def test_renaming_the_main_folder_keeps_an_edit_on_another_computer(laptop, desktop, is_edit_sent_first):
    laptop.write(chapters("sync/thesis"), age_s=60)
    first_sync(laptop, desktop)
    (laptop.home / "sync" / "thesis").rename(laptop.home / "sync" / "final")
    desktop.write({"sync/thesis/0.tex": b"edit"})
    sync(*[desktop, laptop] * 2 if is_edit_sent_first else [laptop, desktop] * 2)
    assert files_on(laptop) == files_on(desktop) == chapters("final") | {"thesis/0.tex": b"edit"}


def test_a_folder_that_takes_most_of_the_quota_can_be_renamed(ada, laptop):
    set_quota(ada, "5MB")
    laptop.write(chapters("sync/thesis", count=4, size=MB))
    (laptop.home / "sync" / "thesis" / "empty").mkdir()
    first_sync(laptop)
    (laptop.home / "sync" / "thesis").rename(laptop.home / "sync" / "final")
    sync(laptop, laptop)
    assert set(files_on_site(ada)) == set(chapters("final", count=4))
    assert folders_on(laptop) == {"final", "empty"}


def test_a_sync_fails_at_a_full_quota_and_continues_when_a_local_file_is_deleted(ada, laptop):
    set_quota(ada, "5MB")
    laptop.write({"sync/old": b"o" * 3 * MB})
    first_sync(laptop)
    # After a failure, rclone goes back to the listings of the last run but one.
    sync(laptop)
    laptop.write({"sync/new": b"n" * 4 * MB})
    for _ in range(2):
        with pytest.raises(AssertionError, match="QuotaExceeded"):
            sync(laptop)
    (laptop.home / "sync" / "old").unlink()
    sync(laptop)
    assert set(files_on(laptop)) == set(files_on_site(ada)) == {"new"}


@pytest.mark.root
@pytest.mark.needs("fusermount3")
def test_a_mount_stores_files_and_new_renamed_and_deleted_folders(ada, laptop):
    store(ada, {"old/": b"", "old/a": b"a", "draft/": b"", "draft/empty/": b"", "draft/b": b"b"})
    with mounted(laptop) as mount:
        assert (mount / "old" / "a").read_bytes() == b"a"
        shutil.rmtree(mount / "old")
        (mount / "new").mkdir()
        (mount / "draft").rename(mount / "final")
        (mount / "c").write_bytes(b"c")
        wait_for(lambda: "c" in stored(ada), 60, "the file is uploaded")
    assert stored(ada) == {"new/": b"", "final/": b"", "final/empty/": b"", "final/b": b"b", "c": b"c"}


@pytest.mark.root
@pytest.mark.needs("fusermount3")
def test_a_mount_names_a_file_that_exceeds_the_quota_and_uploads_it_later(ada, laptop):
    set_quota(ada, "5MB")
    with mounted(laptop) as mount:
        (mount / "big.root").write_bytes(b"x" * 8 * MB)
        wait_for(lambda: "QuotaExceeded" in laptop.paste("tail "), 30, "the log names the quota")
        assert laptop.paste("fusermount3 -u") == "not uploaded: big.root\n"
    set_quota(ada, "10MB")
    with mounted(laptop):
        wait_for(lambda: "not uploaded:" not in laptop.paste("tail "), 60, "the file is uploaded")
    assert len(stored(ada)["big.root"]) == 8 * MB
