"""Uploads in Chromium: dropped, paused, interrupted and refused."""

import os
import re

import pytest
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    choose,
    confirm,
    copied,
    drop,
    perform,
    press,
    store,
    stored,
    upload,
)
from harness.waiting import wait_for


@pytest.fixture
def three_parts(folder):
    (folder / "big.bin").write_bytes(os.urandom(33 << 20))
    return folder / "big.bin"


def upload_two_parts(page, path, begin=upload):
    """Begins an upload whose third part does not get through until the routes of the page are removed."""
    page.route("**/s3/**partNumber=3*", lambda route: route.abort())
    with page.expect_response("**partNumber=1*"), page.expect_response("**partNumber=2*"):
        begin(page, path)


def parts_sent_from_now(page):
    numbers = []
    page.on("request", lambda request: numbers.extend(re.findall(r"partNumber=(\d+)", request.url)))
    return numbers


def test_a_dropped_folder_asks_before_it_replaces_a_file(ada, folder):
    page = ada.page
    (folder / "data" / "empty").mkdir(parents=True)
    for name in ("old", "new"):
        (folder / "data" / name).write_text("dropped")
    store(ada, {"data/old": b"kept"})
    drop(page, folder / "data")
    expect(page.get_by_role("dialog")).to_contain_text("1 file exists already: data/old")
    assert accessibility_violations(page) == []
    confirm(page, "Upload")
    expect(page.get_by_text("2 files have arrived")).to_be_visible()
    assert stored(ada) == {"data/empty/": b"", "data/new": b"dropped", "data/old": b"kept"}


def test_after_a_reload_only_the_missing_and_the_changed_parts_are_sent(ada, three_parts):
    page = ada.page
    upload_two_parts(page, three_parts)
    page.reload()
    page.unroute_all()
    expect(page.get_by_text("are stored already")).to_contain_text("34\xa0MB of 35\xa0MB")
    three_parts.write_bytes(b"changed" + three_parts.read_bytes()[7:])
    sent = parts_sent_from_now(page)
    choose(page, lambda: press(page, "Choose the file to continue"), three_parts)
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada)["big.bin"] == three_parts.read_bytes()
    assert sorted(sent) == ["1", "3"]


@pytest.mark.full
def test_an_interrupted_upload_continues_only_with_its_file_and_only_once_its_tab_is_gone(ada, three_parts):
    first = ada.page
    upload_two_parts(first, three_parts)
    page = first.context.new_page()
    page.goto(first.url)
    expect(page.get_by_text("This folder is empty")).to_be_visible()
    wait_for(lambda: page.evaluate("navigator.locks.query()")["pending"], 30, "the second tab waits")
    expect(page.get_by_role("region", name="Uploads")).to_have_count(0)
    first.close()

    content = three_parts.read_bytes()
    (three_parts.parent / "other").mkdir()
    for name, other in (("other/big.bin", content + b"more"), ("run2.bin", content)):
        page.reload()
        (three_parts.parent / name).write_bytes(other)
        choose(page, lambda: press(page, "Choose the file to continue"), three_parts.parent / name)
        expect(page.get_by_text("This is another file. Choose “big.bin” of 35\xa0MB")).to_be_visible()
    assert stored(ada) == {}
    choose(page, lambda: press(page, "Choose the file to continue"), three_parts)
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada) == {"big.bin": content}


def test_a_folder_is_reported_as_incomplete_until_it_is_dropped_again(ada, folder):
    page, thesis, questions = ada.page, folder / "thesis", []
    thesis.mkdir()
    for name in ("early", "late1", "late2"):
        (thesis / name).write_text(name)
    page.get_by_role("searchbox").click()
    page.on("dialog", lambda dialog: questions.append(dialog.type))
    page.route(re.compile(r"late\d$"), lambda route: route.fulfill(status=401))
    drop(page, thesis)
    expect(page.get_by_role("region", name="Uploads")).to_contain_text("1 of 3 files 2 failed")
    page.unroute_all()

    notice = page.get_by_text("The upload to “My files / thesis” is incomplete. 2 files were not sent")
    for _ in range(2):
        page.reload()
        expect(notice).to_be_visible()
    assert (questions, accessibility_violations(page)) == (["beforeunload"], [])
    expect(page.get_by_role("link", name="thesis")).to_be_visible()
    drop(page, thesis)
    confirm(page, "Upload")
    expect(page.get_by_text("2 files have arrived")).to_be_visible()
    expect(notice).to_have_count(0)
    assert (len(stored(ada)), page.evaluate("localStorage.length")) == (3, 0)


@pytest.mark.full
def test_a_paused_upload_continues_and_survives_the_loss_of_its_last_response(ada, three_parts):
    page = ada.page
    upload_two_parts(page, three_parts)
    press(page, "Pause")
    expect(page.get_by_text("are stored already")).to_be_visible()
    page.unroute_all()
    lost = []

    def lose_the_first_completion(route):
        if route.request.method != "POST" or lost:
            return route.continue_()
        lost.append(route.fetch().status)
        return route.abort()

    page.route("**?uploadId=*", lose_the_first_completion)
    sent = parts_sent_from_now(page)
    press(page, "Resume")
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert (sent, lost) == (["3"], [200])
    assert stored(ada)["big.bin"] == three_parts.read_bytes()


@pytest.mark.full
def test_an_upload_waits_while_the_computer_is_offline(ada, three_parts):
    page = ada.page
    upload_two_parts(page, three_parts)
    page.context.set_offline(True)
    page.unroute_all()
    expect(page.get_by_text("You are offline")).to_be_visible()
    expect(page.get_by_text("The connection is lost")).to_be_visible()
    page.context.set_offline(False)
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada)["big.bin"] == three_parts.read_bytes()


def test_a_cancelled_upload_leaves_nothing(ada, three_parts):
    page = ada.page
    upload_two_parts(page, three_parts)
    assert len(ada.client.list_multipart_uploads(Bucket=ada.bucket)["Uploads"]) == 1
    press(page, "Cancel the upload of big.bin")
    expect(page.get_by_role("region", name="Uploads")).to_have_count(0)
    assert "Uploads" not in ada.client.list_multipart_uploads(Bucket=ada.bucket)
    assert page.evaluate("localStorage.length") == 0


@pytest.mark.full
def test_an_upload_beyond_the_quota_says_so_and_continues_when_there_is_space(ada, three_parts):
    page, ctl = ada.page, ada.demo.ctl()
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "10MB")
    upload(page, three_parts)
    expect(page.get_by_role("listitem", name="big.bin")).to_contain_text("quota")
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "100MB")
    press(page, "Retry")
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    expect(page.get_by_role("navigation")).to_contain_text("35\xa0MB of 100\xa0MB used")


@pytest.mark.full
def test_the_visitor_of_a_drop_box_can_pause_a_large_upload(ada, new_page, three_parts):
    visitor, inbox = new_page(), f"{ada.name}-inbox"
    ada.page.get_by_role("link", name="Shared by me").click()
    visitor.goto(copied(perform(ada.page, "New drop box"), "Link"))
    upload_two_parts(
        visitor, three_parts, lambda page, path: choose(page, lambda: press(page, "Choose files"), path)
    )
    press(visitor, "Pause")
    visitor.unroute_all()
    press(visitor, "Resume")
    expect(visitor.get_by_text("1 file has arrived")).to_be_visible()
    (sent,) = ada.client.list_objects_v2(Bucket=inbox)["Contents"]
    assert ada.client.get_object(Bucket=inbox, Key=sent["Key"])["Body"].read() == three_parts.read_bytes()
