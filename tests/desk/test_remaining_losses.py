"""Experiments for the cases under "When unsent work is lost" in docs/users/sync.md.

Each shows what the site cannot know or control. If a new client changes that, the case can be closed.
"""

import os

import pytest

from harness.desk import UNTOUCHED, Desk, synchronise
from harness.interrupter import Interrupter
from harness.sync_client import CURRENT

pytestmark = pytest.mark.full

DEPTH_MAX = 16


class LineThatLosesAListing(Interrupter):
    lost_folder = None

    def note(self, method, head):
        if method == "PROPFIND" and head.split()[1].rstrip("/").endswith(f"/{self.lost_folder}"):
            raise ConnectionResetError
        super().note(method, head)


@pytest.fixture
def relay(ada):
    with Interrupter(ada.demo.described["sync_url"]) as relay:
        yield relay


def requests_of_run(relay, computer):
    """Runs the client, and returns the heads of its requests without their random ids."""
    first = len(relay.heads)
    computer.sync()
    return sorted(
        [line for line in head.splitlines() if not line.lower().startswith("x-request-id")]
        for head in relay.heads[first:]
    )


def delete_on_drive(user, path):
    assert user.browser.session.delete(user.drive_url + path, auth=user.login).ok


@pytest.mark.parametrize("depth", [DEPTH_MAX, DEPTH_MAX + 1])
def test_only_a_record_of_the_folder_can_save_its_unsent_work(ada, relay, depth):
    """Without a record, a computer with unsent work sends the same requests as one without."""
    path = "d/" * depth
    ada.put({f"{path}sent": b"sent", f"{path[:-2]}beside": b"beside"})
    idle, busy = (ada.computer(CURRENT, relay.url) for _ in range(2))
    synchronise(idle, busy)
    busy.write(f"{path}new", b"unsent")
    delete_on_drive(ada, path)
    looks_idle = requests_of_run(relay, idle) == requests_of_run(relay, busy)
    has_record = depth <= DEPTH_MAX
    assert (looks_idle, b"unsent" in busy.files().values()) == (not has_record, has_record)


def test_computers_with_one_key_cannot_be_told_apart(ada, relay):
    """The site must stop listing the folder for the computer that deletes it, and so it stops for both."""
    ada.put({"notes/sent": b"sent"})
    tidy, busy = (ada.computer(CURRENT, relay.url) for _ in range(2))
    synchronise(tidy, busy)
    busy.write("notes/new", b"unsent")
    delete_on_drive(ada, "notes")
    synchronise(tidy)
    tidy.remove("notes")
    synchronise(tidy)
    assert requests_of_run(relay, tidy) == requests_of_run(relay, busy)
    assert b"unsent" not in busy.files().values()


def test_a_recovery_keeps_lost_and_deleted_files_alike_and_so_must_end(new_demo, folder):
    ada = Desk.new(new_demo(nodes=1), folder)
    laptop, ctl = ada.own_computer(CURRENT), ada.demo.ctl()
    laptop.write("lost", os.urandom(2000))
    laptop.write("deleted", b"deleted on purpose")
    synchronise(laptop)
    ada.job.delete_object(Bucket=ada.bucket, Key="lost")
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "1kB")
    ctl.run("hold", "start")
    laptop.sync()
    delete_on_drive(ada, "deleted")
    laptop.sync()
    assert "deleted" in ada.files() and "lost" in laptop.files()

    ada.log_in().run("account", "change-computer", laptop.user, "--end-recovery", "--yes")
    for retry_failed in (True, False, True):
        laptop.sync(retry_failed=retry_failed)
    assert "lost" not in laptop.files() | ada.files()


def deletions(relay, computer):
    return [head for head in requests_of_run(relay, computer) if head[0].startswith("DELETE")]


def test_the_deletion_of_a_folder_does_not_say_what_was_excluded(ada, relay, folder):
    exclusions, sent = folder / "exclusions", []
    for excluded in ("", "run/raw/\n"):
        exclusions.write_text(excluded)
        ada.put({"run/plot": b"plot", "run/raw/events": b"events"})
        laptop = ada.computer(CURRENT, relay.url)
        laptop.options = ["--unsyncedfolders", str(exclusions)]
        synchronise(laptop)
        assert ("run/raw/events" in laptop.files()) == (not excluded)
        laptop.remove("run")
        sent.append(deletions(relay, laptop))
        assert "run/raw/events" not in ada.files()
    assert sent[0] == sent[1] != []


def test_the_deletion_of_a_folder_does_not_say_which_files_have_arrived(ada, relay):
    sent = []
    for is_late in (False, True):
        ada.put({"run/first": b"first"} | ({} if is_late else {"run/last": b"last"}))
        laptop = ada.computer(CURRENT, relay.url)
        if is_late:
            # The previous computer has sent as many listings before its first download.
            relay.after(relay.methods.index("GET"), lambda: ada.put({"run/last": b"last"}))
        synchronise(laptop)
        assert relay.cancel() and ("run/last" in laptop.files()) == (not is_late)
        laptop.remove("run")
        sent.append(deletions(relay, laptop))
        assert "run/last" not in ada.files()
    assert sent[0] == sent[1] != []


def test_after_nested_renames_the_client_misplaces_a_file_that_was_listed_correctly(ada, relay):
    ada.put({"a/b/x": b"old"})
    laptop = ada.computer(CURRENT, relay.url)
    # With parallel requests, the result depends on the order of the responses.
    laptop.environment["OWNCLOUD_MAX_PARALLEL"] = "1"
    synchronise(laptop)
    assert ada.rename("a/b/", "a/c/").ok and ada.rename("a/", "d/").ok
    ada.put({"d/b/x": b"new"})
    (download,) = (head[0] for head in requests_of_run(relay, laptop) if head[0].startswith("GET"))
    assert "/d/b/x " in download and laptop.files() == {"d/c/x": b"new"} | UNTOUCHED

    synchronise(fresh := ada.computer(CURRENT))
    assert fresh.files() == ada.files() == {"d/b/x": b"new", "d/c/x": b"old"} | UNTOUCHED


def test_a_run_that_is_cut_off_before_it_asks_for_a_renamed_folder_looks_like_one_that_follows(ada, folder):
    sent = []
    for files in ({}, {"plans/new": b"new", "notes/other": b"unsent"}):
        owner = Desk.new(ada.demo, folder)
        owner.put({"notes/": b""})
        with LineThatLosesAListing(ada.demo.described["sync_url"]) as line:
            synchronise(laptop := owner.computer(CURRENT, line.url))
            for path, data in files.items():
                laptop.write(path, data)
            assert owner.rename("notes/", "plans/").ok
            line.lost_folder = "notes"
            sent.append([head[0].replace(owner.name, "") for head in requests_of_run(line, laptop)])
            line.lost_folder = None
            synchronise(laptop)
        assert b"unsent" not in laptop.files().values()
    assert sent[0] == sent[1]
