"""Renames, and what they mean for shares, versions and dates, in Chromium."""

import os
import zipfile

from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    begin,
    confirm,
    download,
    fill_dialog,
    open_folder,
    perform,
    press,
    show_plan,
    store,
    stored,
    upload,
)


def select(page, name):
    page.reload()
    page.get_by_label(f"Select {name}").click()


def ask_to(page, action, on, fields):
    """Fills in the dialog of an action, and presses its button once."""
    select(page, on)
    begin(page, action)
    fill_dialog(page, fields)
    press(page.get_by_role("dialog"), action)
    return page.get_by_role("dialog")


def test_the_console_asks_before_it_replaces_a_file_and_never_replaces_a_folder(ada):
    page, files = ada.page, {"draft": b"new", "final": b"old", "plots/mass": b"91"}
    store(ada, files)
    dialog = ask_to(page, "Rename", "draft", {"New name": "plots"})
    expect(dialog.get_by_role("alert")).to_contain_text("“plots” exists already")
    fill_dialog(page, {"New name": "final"})
    press(dialog, "Rename")
    expect(dialog).to_contain_text("This replaces the file final")
    assert stored(ada) == files and accessibility_violations(page) == []
    confirm(page, "Rename")
    assert stored(ada) == {"final": b"new", "plots/mass": b"91"}


def test_a_share_follows_its_folder_ends_with_it_and_is_offered_back(ada, new_user):
    page, bob = ada.page, new_user("bob")
    store(ada, {"plots/mass": b"91", "private": b"no"})
    ada.run("share", "add", f"{ada.bucket}/plots", "--with", bob.name)

    def shared_paths():
        return [share["path"] for share in bob.json("share", "list")["received"]]

    select(page, "plots")
    perform(page, "Rename", {"New name": "figures"})
    assert shared_paths() == ["figures/"]

    dialog = ask_to(page, "Move", "private", {"new folder": "figures"})
    expect(dialog).to_contain_text(f"These people will get access:{bob.name}")
    press(dialog, "Cancel")

    select(page, "figures")
    begin(page, "Delete")
    show_plan(page)
    expect(dialog).to_contain_text(f"These shares and links will end:{bob.name}")
    confirm(page, "Delete")
    assert shared_paths() == [] and stored(ada) == {"private": b"no"}

    page.get_by_role("link", name="Deleted files").click()
    press(page.get_by_role("row", name="figures"), "Restore")
    press(dialog, "Share again")
    expect(dialog).to_contain_text("Shared again")
    assert shared_paths() == ["figures/"]


def test_a_file_keeps_its_date_and_its_versions_through_a_rename(ada, folder):
    page, path = ada.page, folder / "draft.txt"
    perform(page, "Keep versions", on="My files")
    store(ada, {"draft.txt": b"old"})
    path.write_text("newer")
    os.utime(path, (10**9, 10**9))
    page.reload()
    upload(page, path)
    fill_dialog(page, {"Files that exist already": "Replace them"})
    confirm(page, "Upload")
    expect(page.get_by_text("1 file has arrived")).to_be_visible()

    select(page, "draft.txt")
    perform(page, "Rename", {"New name": "thesis.txt"})

    expect(page.get_by_role("row", name="thesis.txt")).to_contain_text("2001")
    page.reload()
    with zipfile.ZipFile(download(page, "Download as zip").path()) as archive:
        assert archive.getinfo("thesis.txt").date_time[0] == 2001
    open_folder(ada, "?file=thesis.txt&tab=versions")
    perform(page.get_by_role("listitem").filter(has_text="as draft.txt"), "Restore")
    assert stored(ada) == {"thesis.txt": b"old"}


def test_a_move_into_a_colleagues_folder_names_its_link_and_one_out_of_it_who_loses_access(ada, new_user):
    bob, page = new_user("bob"), ada.page
    store(bob, {"plots/mass": b"91"})
    bob.run("share", "add", f"{bob.bucket}/plots/", "--with", ada.name, "--write")
    bob.run("share", "link", f"{bob.bucket}/plots/")
    store(ada, {"report": b"confidential"})

    dialog = ask_to(page, "Move", "report", {"Space": f"plots ({bob.name})"})
    expect(dialog).to_contain_text(f"These people will get access:{bob.name}Anyone with the link")
    assert accessibility_violations(page) == [] and stored(bob) == {"plots/mass": b"91"}
    confirm(page, "Move")
    assert stored(bob) == {"plots/mass": b"91", "plots/report": b"confidential"}

    bob.page.goto(f"{bob.console}/files/{bob.bucket}/plots/")
    dialog = ask_to(bob.page, "Move", "report", {"Space": "My files"})
    expect(dialog).to_contain_text(f"These people will lose access:{ada.name}")
