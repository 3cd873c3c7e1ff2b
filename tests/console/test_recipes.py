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

pytestmark = pytest.mark.needs("rclone")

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


def run(home, script):
    return computer(home).shell(f"set -e\n{script}")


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
    assert ada.bucket in run(folder, aws)
    (folder / ".s3cfg").write_text(s3cmd)
    assert ada.bucket in run(folder, "s3cmd ls")


@pytest.mark.root
@pytest.mark.needs("fusermount3")
def test_a_space_is_mounted(ada, folder):
    set_up, *_ = commands_with_a_new_key(ada, "mount")
    store(ada, {"old": b"stored"})
    run(folder, set_up)
    terminal = computer(folder)
    terminal.values = {"user-alice": ada.bucket}
    terminal.run_all(but="rclone (config|copy|bisync)|fusermount3")
    try:
        assert (folder / "mucura" / "old").read_bytes() == b"stored"
        (folder / "mucura" / "new").write_bytes(b"written")
        wait_for(lambda: stored(ada).get("new") == b"written", 60, "the file is uploaded")
    finally:
        terminal.run("fusermount3 -u")


@pytest.mark.full
def test_two_computers_synchronise_and_keep_both_files_of_a_conflict(ada, folder):
    version = re.search(r"v(\d+)\.(\d+)", subprocess.check_output(["rclone", "version"], text=True))
    if (int(version[1]), int(version[2])) < (1, 66):
        pytest.skip("the recipe needs rclone 1.66 or later")
    set_up, first, again = commands_with_a_new_key(ada, "sync")
    homes = [folder / "laptop", folder / "desktop"]
    for home in homes:
        run(home, f"{set_up}\n{first}")
    for age_s, home in zip((120, 60), homes, strict=True):
        (home / "sync" / "notes").write_text(home.name)
        os.utime(home / "sync" / "notes", (time.time() - age_s,) * 2)
    for home in homes * 2:
        run(home, again)
    for home in homes:
        notes = {path.name: path.read_text() for path in (home / "sync").glob("notes*")}
        assert notes == {"notes": "desktop", "notes.conflict1": "laptop"}
    (homes[0] / "sync" / "notes.conflict1").unlink()
    for home in homes:
        run(home, again)
    assert sorted(path.name for path in (homes[1] / "sync").iterdir()) == ["RCLONE_TEST", "notes"]
