"""Sorting, searching, copying, dragging and undoing, as in a file manager."""

import unicodedata

import pytest
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    confirm,
    expect_names,
    fill_dialog,
    from_menu,
    line_of,
    open_folder,
    perform,
    press,
    show_plan,
    store,
    stored,
)


def undo(page):
    press(page, "Undo")
    expect(page.get_by_role("dialog")).to_have_count(0)


def test_the_start_page_is_sorted_naturally_and_its_search_covers_all_spaces(ada):
    page, other, accented = ada.page, f"{ada.name}-old", unicodedata.normalize("NFD", "écran.dat")
    names = ["alpha", accented, "run2", "run10.data", "Zmumu"]
    store(ada, dict.fromkeys([*names, "plots/a", "plots/b/c"], b"12"))
    ada.client.create_bucket(Bucket=other)
    ada.client.put_object(Bucket=other, Key="2025/ECRAN.DAT", Body=b"found")
    page.goto(ada.console)
    expect_names(page, ["plots", *names])
    expect(line_of(page, "plots")).to_contain_text("4\xa0B")
    expect(line_of(page, "alpha")).to_contain_text(ada.name)

    page.get_by_role("link", name="plots").click()
    page.get_by_role("searchbox").fill("Écran *.dat")
    expect_names(page, [f"{other}/2025/ECRAN.DAT", f"My files/{accented}"])
    page.get_by_role("link", name="ECRAN.DAT").click()
    expect(page.frame_locator("iframe").locator("pre")).to_have_text("found")


def test_files_are_dragged_copied_and_dropped_into_a_folder_and_a_move_is_undone(ada, folder):
    page, files = ada.page, {"fit.py": b"fit", "plots/2026/a": b"a"}
    store(ada, files)
    page.reload()
    line_of(page, "fit.py").drag_to(line_of(page, "plots"))
    expect(page.get_by_text("Moved to plots")).to_be_visible()
    assert list(stored(ada)) == ["plots/2026/a", "plots/fit.py"]
    undo(page)
    assert stored(ada) == files

    line_of(page, "fit.py").click(button="right")
    assert accessibility_violations(page) == []
    page.get_by_role("menuitem", name="Copy").click()
    for name in ("plots", "2026"):
        press(page.get_by_role("dialog"), name)
    assert accessibility_violations(page) == []
    confirm(page, "Copy")
    for name in ("fit.py", "plots"):
        from_menu(page, name, "Copy")
        confirm(page, "Copy")
    copies = dict.fromkeys(["fit (2).py", "plots/2026/fit.py", "plots (2)/2026/fit.py"], b"fit")
    assert stored(ada) == files | copies | {"plots (2)/2026/a": b"a"}

    (folder / "report").write_text("dropped")
    box, session = line_of(page, "plots").bounding_box(), page.context.new_cdp_session(page)
    data = {"items": [], "files": [str(folder / "report")], "dragOperationsMask": 1}
    for kind in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": kind, "x": 600, "y": box["y"] + 9, "data": data})
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada)["plots/report"] == b"dropped"


def test_on_a_phone_an_undo_brings_back_only_what_was_just_moved_or_deleted(ada):
    page, other = ada.page, f"{ada.name}-old"
    page.set_viewport_size({"width": 375, "height": 700})
    store(ada, {"top/run/a": b"a", "top/run/earlier": b"b"})
    ada.client.delete_object(Bucket=ada.bucket, Key="top/run/earlier")
    ada.client.create_bucket(Bucket=other)
    ada.client.put_object(Bucket=other, Key="run/stays", Body=b"")
    open_folder(ada, "top/")
    from_menu(page, "run", "Move")
    fill_dialog(page, {"Space": other})
    confirm(page, "Move")
    assert stored(ada) == {"top/": b""}
    undo(page)
    assert stored(ada) == {"top/": b"", "top/run/a": b"a"}

    from_menu(page, "run", "Delete")
    show_plan(page)
    confirm(page, "Delete")
    page.keyboard.press("Control+z")
    expect(page.get_by_text("Restored 1 file")).to_be_visible()
    assert stored(ada) == {"top/": b"", "top/run/a": b"a"}
    page.goto(f"{ada.console}/trash")
    expect(page.get_by_role("button", name="Restore", exact=True)).to_be_in_viewport(ratio=1)


@pytest.mark.full
def test_the_list_keeps_its_order_and_position_and_the_panel_follows_a_rename(ada):
    page, grid = ada.page, ada.page.get_by_role("grid")
    store(ada, {f"run{number}/a.txt": b"a" for number in range(80)})
    open_folder(ada)
    press(grid, "Name")
    grid.evaluate("grid => grid.scrollTop = grid.scrollHeight / 2 - 200")
    grid.get_by_role("link", name="run40", exact=True).click()
    grid.get_by_role("link", name="a.txt").click()
    perform(page, "Rename", {"New name": "b.txt"}, on="a.txt")
    expect(page.get_by_role("complementary", name="b.txt")).to_contain_text("1\xa0B")

    page.go_back()
    page.go_back()
    expect(grid.locator("[aria-sort=descending]")).to_contain_text("Name")
    expect(grid.get_by_role("link", name="run40", exact=True)).to_be_in_viewport()
    expect(grid.locator(".cursor")).to_contain_text("run40")
