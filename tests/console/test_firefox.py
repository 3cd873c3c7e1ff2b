"""The main paths of the console in Firefox."""

import os
import zipfile

import pytest

from harness.console import store, stored
from harness.documents import pdf
from harness.researcher import PASSWORD, Researcher
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("firefox-esr")]

DIALOG, MENU = "//*[@role='dialog']", "//*[@role='menu']"


@pytest.fixture
def window(folder):
    # Only the full tier installs the driver.
    from harness.firefox import firefox

    with firefox(folder) as window:
        yield window


def from_menu(window, name, action):
    window.click(f"Menu of {name}")
    window.click(action, MENU)


def test_a_file_is_uploaded_previewed_moved_deleted_restored_and_opened_by_a_visitor(demo, folder, window):
    ada, note, events = Researcher.invited(demo, folder, "ada"), pdf("Z peak"), os.urandom(20_000_000)
    ada.client = ada.s3()
    store(ada, {"plots/a": b"a"})
    window.driver.navigate(ada.console)
    window.find("//input[@name='name']").send_keys(ada.name)
    window.find("//input[@name='password']").send_keys(PASSWORD)
    window.click("Sign in")

    for name, body in {"note.pdf": note, "events": events}.items():
        (folder / name).write_bytes(body)
        window.click("Upload")
        window.click("Choose files")
        window.find("//input[@type='file']").send_keys(str(folder / name))
        window.find(f"//*[@role='grid']//a[normalize-space()='{name}']")
    window.click("note.pdf")
    window.expect_preview("Z peak")
    window.click("Close", "//aside")

    from_menu(window, "note.pdf", "Move")
    window.click("plots", DIALOG)
    window.click("Move", DIALOG)
    from_menu(window, "plots", "Delete")
    window.click("Delete", DIALOG)
    window.find("//*[starts-with(text(), 'Deleted')]/..//button[.='Undo']")
    assert list(stored(ada)) == ["events"]
    window.click("Undo")
    window.find("//*[starts-with(text(), 'Restored 2 files')]")

    window.click("Download as zip")
    wait_for(lambda: any(map(zipfile.is_zipfile, folder.glob("*.zip"))), 60, "the zip file is complete")
    with zipfile.ZipFile(next(folder.glob("*.zip"))) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    assert files == {"events": events, "plots/a": b"a", "plots/note.pdf": note}

    window.find("//input[@type='search']").send_keys("*.PDF")
    from_menu(window, "plots/note.pdf", "Share")
    window.click("Anyone with the link", DIALOG)
    window.find(f"{DIALOG}//*[@type='submit']").click()
    link = window.find(f"{DIALOG}//*[starts-with(text(), 'http')]").text
    window.driver.navigate(link)
    window.driver.delete_all_cookies()
    window.driver.refresh()
    window.expect_preview("Z peak")
