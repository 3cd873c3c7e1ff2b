"""The commands of "Connect a computer" work as the console shows them, and the manual shows the same."""

import os
import re
import subprocess
import time

import pytest
from playwright.sync_api import expect

from harness import manual
from harness.console import perform, store, stored
from harness.manual import Terminal
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("rclone")]

PAGE = "docs/users/mount.md"


def commands_with_a_new_key(person, tab):
    page = person.page
    page.goto(f"{person.console}/account/connect?for={tab}")
    perform(page, "Create a key", {"Name of the computer": "laptop"})
    expect(page.locator(".recipe")).not_to_contain_text(re.compile("SECRET_KEY|BUCKET"))
    return page.locator(".recipe code").all_inner_texts()


def computer(home):
    home.mkdir(exist_ok=True)
    terminal = Terminal(PAGE, home)
    # Without an endpoint from the recipe, a client must fail on this machine and not reach AWS.
    proxy = "http://127.0.0.1:9"
    terminal.environment = {
        "PATH": terminal.environment["PATH"],
        "HOME": str(home),
        "XDG_CONFIG_HOME": "",
        "XDG_CACHE_HOME": "",
        "HTTPS_PROXY": proxy,
        "https_proxy": proxy,
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    return terminal


def computer_with_rclone(person, home):
    """A computer on which the commands of the manual use a key and the bucket of this person."""
    terminal, key = computer(home), person.demo.ctl().json("key", "create", person.name)
    terminal.values = {
        "https://s3.example.org": person.demo.endpoints[0],
        "user-alice": person.bucket,
        "ACCESS_KEY": key["access_key"],
        "SECRET_KEY": key["secret_key"],
    }
    terminal.run("rclone config create")
    return terminal


def test_the_manual_shows_the_commands_of_the_console(ada):
    shown = []
    for tab in ("mount", "sync"):
        ada.page.goto(f"{ada.console}/account/connect?for={tab}")
        expect(ada.page.locator(".recipe")).to_contain_text(ada.bucket)
        for text in ada.page.locator(".recipe code").all_inner_texts():
            shown += (
                text.replace(ada.bucket, "user-alice")
                .replace(ada.demo.endpoints[0], "https://s3.example.org")
                .splitlines()
            )
    assert set(shown) == set(manual.commands(PAGE))


def test_aws_cli_and_s3cmd_work_with_what_the_console_shows(ada, folder):
    (aws,), (s3cmd,) = (commands_with_a_new_key(ada, tab) for tab in ("aws", "s3cmd"))
    assert ada.bucket in computer(folder).shell(aws)
    (folder / ".s3cfg").write_text(s3cmd)
    assert ada.bucket in computer(folder).shell("s3cmd ls")


@pytest.mark.root
@pytest.mark.needs("fusermount3")
def test_a_space_is_mounted(ada, folder):
    terminal = computer_with_rclone(ada, folder)
    store(ada, {"old": b"stored"})
    terminal.run("mkdir -p ~/mucura")
    terminal.run("rclone mount mucura:user-alice")
    try:
        assert (folder / "mucura" / "old").read_bytes() == b"stored"
        (folder / "mucura" / "new").write_bytes(b"written")
        wait_for(lambda: stored(ada).get("new") == b"written", 60, "the file is uploaded")
    finally:
        terminal.run("fusermount3 -u")


def test_two_computers_synchronise_and_keep_both_files_of_a_conflict(ada, folder, monkeypatch):
    if recent := os.environ.get("MUCURA_RECENT_RCLONE"):
        monkeypatch.setenv("PATH", recent, prepend=os.pathsep)
    version = re.search(r"v(\d+)\.(\d+)", subprocess.check_output(["rclone", "version"], text=True))
    if (int(version[1]), int(version[2])) < (1, 66):
        pytest.skip("the recipe needs rclone 1.66 or later")
    bisync = "rclone bisync ~/sync mucura:user-alice/sync --check-access"
    laptop, desktop = (computer_with_rclone(ada, folder / name) for name in ("laptop", "desktop"))

    def notes_on(terminal):
        return {path.name: path.read_text() for path in (terminal.folder / "sync").glob("notes*")}

    for age_s, terminal in ((120, laptop), (60, desktop)):
        for command in ("mkdir -p ~/sync", "rclone copy --ignore-existing", f"{bisync} --resync"):
            terminal.run(command)
        notes = terminal.folder / "sync" / "notes"
        notes.write_text(terminal.folder.name)
        os.utime(notes, (time.time() - age_s,) * 2)
    for terminal in (laptop, desktop, laptop):
        terminal.run(f"{bisync} --resilient")
    assert notes_on(laptop) == notes_on(desktop) == {"notes": "desktop", "notes.conflict1": "laptop"}

    (laptop.folder / "sync" / "notes.conflict1").unlink()
    for terminal in (laptop, desktop):
        terminal.run(f"{bisync} --resilient")
    assert notes_on(desktop) == {"notes": "desktop"}
    for path in (laptop.folder / "sync").iterdir():
        path.unlink()
    with pytest.raises(AssertionError, match=r"(?i)abort"):
        laptop.run(f"{bisync} --resilient")
    assert stored(ada)["sync/notes"] == b"desktop"
