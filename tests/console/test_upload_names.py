"""An upload replaces no file that its user has not seen, and gives no file the name of a folder."""

import os

import pytest
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    begin,
    choose,
    confirm,
    drop,
    fill_dialog,
    open_folder,
    press,
    store,
    stored,
    upload,
)

CONFLICT = "Another file of this name was stored meanwhile"


def is_last_request(request):
    """Whether this request stores the file: a plain PUT, or the completion of an upload in parts."""
    return (request.method, "uploadId=" in request.url) in [("PUT", False), ("POST", True)]


def before_last_request(page, act):
    """Calls `act` with the route of the first request that would store a file."""
    seen = []

    def handle(route):
        if seen or not is_last_request(route.request):
            return route.continue_()
        seen.append(route)
        return act(route)

    page.route("**/s3/**", handle)


@pytest.mark.parametrize(
    ("size", "old", "decision"),
    [
        (10, None, "Keep both"),
        pytest.param(10, b"seen", "Replace it", marks=pytest.mark.full),
        pytest.param(17 << 20, None, "Replace it", marks=pytest.mark.full),
        pytest.param(17 << 20, b"seen", "Keep both", marks=pytest.mark.full),
    ],
)
def test_an_upload_asks_about_a_file_that_was_stored_while_it_ran(ada, folder, size, old, decision):
    page, mine = ada.page, os.urandom(size)
    (folder / "fit.txt").write_bytes(mine)
    store(ada, {"fit.txt": old} if old else {})
    before_last_request(page, lambda route: (store(ada, {"fit.txt": b"theirs"}), route.continue_()))
    upload(page, folder / "fit.txt")
    if old:
        fill_dialog(page, {"Files that exist already": "Replace them"})
        confirm(page, "Upload")
    expect(page.get_by_text(CONFLICT)).to_be_visible()
    assert (stored(ada), accessibility_violations(page)) == ({"fit.txt": b"theirs"}, [])

    press(page, decision)
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    kept = {"fit.txt": b"theirs", "fit (2).txt": mine} if decision == "Keep both" else {"fit.txt": mine}
    assert stored(ada) == kept
    assert "Uploads" not in ada.client.list_multipart_uploads(Bucket=ada.bucket)


@pytest.mark.full
def test_a_new_version_replaces_only_the_version_that_was_shown(ada, folder):
    page = ada.page
    (folder / "new").write_bytes(b"mine")
    store(ada, {"fit.txt": b"seen"})
    open_folder(ada, "?file=fit.txt")
    expect(page.frame_locator("iframe").get_by_text("seen")).to_be_visible()
    before_last_request(page, lambda route: (store(ada, {"fit.txt": b"theirs"}), route.continue_()))
    choose(page, lambda: begin(page, "Upload a new version", on="fit.txt"), folder / "new")
    expect(page.get_by_text(CONFLICT)).to_be_visible()
    assert stored(ada) == {"fit.txt": b"theirs"}


@pytest.mark.full
def test_an_upload_whose_response_was_lost_does_not_conflict_with_itself(ada, folder):
    (folder / "fit.txt").write_bytes(b"mine")
    before_last_request(ada.page, lambda route: (route.fetch(), route.abort()))
    upload(ada.page, folder / "fit.txt")
    expect(ada.page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada) == {"fit.txt": b"mine"}


@pytest.mark.parametrize(
    ("choice", "changed"),
    [
        pytest.param("Keep them, and upload only the others", [], marks=pytest.mark.full),
        ("Keep both", ["fit (2)/result", "data/plots (2)", "data/a (3).txt"]),
        pytest.param(
            "Replace them", ["fit (2)/result", "data/plots (2)", "data/a.txt"], marks=pytest.mark.full
        ),
    ],
)
def test_no_choice_makes_a_file_and_a_folder_of_one_name(ada, folder, choice, changed):
    page, old = ada.page, dict.fromkeys(["fit", "data/plots/mass.png", "data/a.txt"], b"old")
    store(ada, old)
    for path in ("fit/result", "data/plots", "data/a.txt", "data/a (2).txt"):
        (folder / path).parent.mkdir(exist_ok=True)
        (folder / path).write_bytes(b"new")
    drop(page, folder / "fit", folder / "data")
    expect(page.get_by_role("dialog")).to_contain_text("A file and a folder cannot both be named “fit”")
    fill_dialog(page, {"Files that exist already": choice})
    confirm(page, "Upload")
    expect(page.get_by_role("region", name="Uploads")).to_contain_text("arrived")
    assert stored(ada) == old | dict.fromkeys([*changed, "data/a (2).txt"], b"new")


@pytest.mark.full
def test_a_new_folder_cannot_have_the_name_of_a_file(ada):
    store(ada, {"results": b"a file"})
    press(ada.page, "New folder")
    fill_dialog(ada.page, {"Name": "results"})
    press(ada.page.get_by_role("dialog"), "New folder")
    expect(ada.page.get_by_role("alert")).to_contain_text("“results” exists already")
    assert list(stored(ada)) == ["results"]
