"""The commands of "Connect a computer" work as the console shows them."""

import re
import subprocess

import pytest
from playwright.sync_api import expect

from harness.console import confirm, press, store, stored
from harness.programs import environment_for
from harness.waiting import wait_for

pytestmark = pytest.mark.needs("rclone")


def commands_with_a_new_key(person, tab):
    page = person.page
    page.goto(f"{person.console}/account/connect?for={tab}")
    press(page, "Create a key")
    page.get_by_label("Name of the computer").fill("laptop")
    confirm(page, "Create a key")
    expect(page.locator(".recipe")).to_contain_text(person.bucket)
    return page.locator(".recipe code").all_inner_texts()


def run(home, script):
    environment = environment_for({"HOME": str(home), "XDG_CONFIG_HOME": "", "XDG_CACHE_HOME": ""})
    subprocess.run(["bash", "-ec", script], env=environment, check=True, timeout=120)


@pytest.mark.root
@pytest.mark.needs("fusermount3")
def test_a_space_is_mounted(ada, folder):
    set_up, mount, unmount = commands_with_a_new_key(ada, "mount")
    store(ada, {"old": b"stored"})
    run(folder, f"{set_up}\n{mount}")
    try:
        assert (folder / "mucura" / "old").read_bytes() == b"stored"
        (folder / "mucura" / "new").write_bytes(b"written")
        wait_for(lambda: stored(ada).get("new") == b"written", 60, "the file is uploaded")
    finally:
        run(folder, unmount)


@pytest.mark.full
def test_two_computers_synchronise_and_keep_both_files_of_a_conflict(ada, folder):
    version = re.search(r"v(\d+)\.(\d+)", subprocess.check_output(["rclone", "version"], text=True))
    if (int(version[1]), int(version[2])) < (1, 66):
        pytest.skip("the recipe needs rclone 1.66 or later")
    set_up, first, again = commands_with_a_new_key(ada, "sync")
    homes = [folder / "laptop", folder / "desktop"]
    for home in homes:
        home.mkdir()
        run(home, f"{set_up}\n{first}")
    for home in homes:
        (home / "sync" / "notes").write_text(home.name)
    for home in homes * 2:
        run(home, again)
    for home in homes:
        assert {path.read_text() for path in (home / "sync").glob("notes*")} == {"laptop", "desktop"}
