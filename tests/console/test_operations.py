"""Moves, copies and deletions run at the site, and the activity page says who did what."""

import re

import pytest
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    confirm,
    fill_dialog,
    from_menu,
    open_folder,
    press,
    store,
    stored,
)
from harness.processes import rss_bytes
from harness.researcher import PASSWORD, Researcher, client, unique
from harness.waiting import wait_for


@pytest.fixture(scope="module")
def demo(demo_of_module):
    return demo_of_module


def new_group(demo, manager, *writers):
    name = unique("juno")
    demo.ctl().run("group", "create", name, "--manager", manager.name)
    for writer in writers:
        demo.ctl().run("group", "add", name, writer.name, "--role", "writer")
    return f"group-{name}"


def latest(person):
    return person.json("files", "operations")["operations"][0]


def states_of_job(demo):
    return {job["state"] for job in demo.ctl().json("jobs")["works"] if job["name"] == "operations"}


def begin_move(person, name, bucket):
    open_folder(person)
    from_menu(person.page, name, "Move")
    fill_dialog(person.page, {"Space": bucket})
    dialog = person.page.get_by_role("dialog")
    press(dialog, "Move")
    expect(dialog).to_contain_text("These people will get access:Group")
    press(dialog, "Move")
    return dialog


def test_a_move_outlasts_its_dialog_and_its_page_and_can_be_stopped_and_resumed(demo, ada):
    page, group = ada.page, new_group(demo, ada)
    store(ada, {f"runs/{number}": b"x" for number in range(12)})
    demo.ctl().run("jobs", "pause", "operations")
    wait_for(lambda: states_of_job(demo) == {"paused"}, 30, "the job is paused")
    try:
        expect(begin_move(ada, "runs", group)).to_contain_text("of 12")
        confirm(page, "Continue in the background")
        page.reload()
        notice = page.get_by_role("status").filter(has_text="Move · runs")
        press(notice, "Stop")
        expect(notice).to_contain_text("It was stopped.")
        assert accessibility_violations(page) == [] and len(stored(ada)) == 12
    finally:
        demo.ctl().run("jobs", "resume", "operations")
    press(notice, "Resume")
    confirm(page, "Resume")
    expect(page.get_by_text(f"Moved to {group}")).to_be_visible()
    assert stored(ada) == {}


def test_a_manager_sees_who_deleted_a_folder_and_undoes_that(demo, ada, new_user):
    bob, page = new_user("bob"), ada.page
    group = new_group(demo, ada, bob)
    for key in ("calibration/gain", "calibration/pedestal"):
        ada.client.put_object(Bucket=group, Key=key, Body=b"1.02")
    assert "not confirmed" in bob.attempt("files", "delete", f"{group}/calibration").stderr
    deleted = bob.attempt("files", "delete", f"{group}/calibration", typed="delete\n")
    assert "Plan: delete 2 files" in deleted.stderr and deleted.stdout.startswith("2 files deleted.")
    bob.client.put_object(Bucket=group, Key="calibration/gain", Body=b"new")
    assert re.search(rf"{bob.name} +deleted +2 .* {group}/calibration/", ada.run("files", "activity", group))

    page.goto(f"{ada.console}/trash/{group}")
    expect(page.get_by_role("row", name="calibration")).to_contain_text(f"deleted by {bob.name}")
    page.goto(f"{ada.console}/activity/{group}")
    changes = page.get_by_role("list", name="Activity").get_by_role("listitem")
    expect(changes).to_contain_text([f"Uploaded 1 file · calibration/gain{bob.name}", "Deleted 2 files"])
    assert accessibility_violations(page) == []
    page.set_viewport_size({"width": 375, "height": 700})
    expect(page.get_by_role("button", name="Undo")).to_be_in_viewport(ratio=1)
    press(page, "Undo")
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("This restores 1 file.")
    expect(dialog).to_contain_text("calibration/gainA file of this name exists there.")
    press(dialog, "Undo")
    confirm(page, "Close")
    expect(changes).to_contain_text(["Restored 1 file", "Uploaded", "undone"])
    assert ada.client.get_object(Bucket=group, Key="calibration/gain")["Body"].read() == b"new"


def test_the_command_line_asks_before_access_changes_and_undoes_a_move(demo, folder):
    ada = Researcher.invited(demo, folder, "ada")
    ada.client, group = ada.s3(), new_group(demo, ada)
    store(ada, files := {"plots/mass": b"91", "draft": b"text"})
    assert "1 file moved" in ada.run("files", "move", f"{ada.bucket}/draft", f"{ada.bucket}/tex/thesis")
    assert list(stored(ada)) == ["plots/mass", "tex/thesis"]
    ada.run("files", "undo", latest(ada)["id"])

    move = ("files", "move", f"{ada.bucket}/plots", f"s3://{group}/2027/")
    assert "These get access:\n  the group" in ada.run(*move, "--dry-run")
    assert ada.attempt(*move).returncode == 1 and stored(ada) == files
    moved = ada.json(*move, "--yes")
    assert (moved["to"], list(stored(ada))) == ({"bucket": group, "key": "2027/plots/"}, ["draft"])
    ada.run("files", "undo", moved["id"], "--yes")
    ada.run("files", "copy", f"{ada.bucket}/draft", ada.bucket)
    assert stored(ada) == files | {"draft (2)": b"text"}


def fill(person, count, size):
    """Fills the folder `runs` by copying its first ten files."""
    store(person, {f"runs/{number}": bytes(size) for number in range(10)})
    files = 10
    while files < count:
        factor = next(it for it in (5, 3, 2) if count // files % it == 0)
        person.run("files", "move", f"{person.bucket}/runs", f"{person.bucket}/seed")
        for number in range(factor):
            target = f"{person.bucket}/runs/{number}"
            action = "move" if number == factor - 1 else "copy"
            person.run("files", action, f"{person.bucket}/seed", target, "--no-wait")
            wait_for(lambda: latest(person)["state"] == "done", 600, "the copy is done")
        files *= factor


@pytest.mark.full
@pytest.mark.parametrize(
    ("count", "size"),
    [
        (2000, 1),
        pytest.param(20_000, 1, marks=pytest.mark.long),
        pytest.param(60, 100_000_000, marks=pytest.mark.long),
    ],
)
def test_another_node_completes_a_move_after_the_tab_is_closed_and_its_node_has_died(
    new_demo, new_page, folder, count, size
):
    site = new_demo(nodes=3)
    ada = Researcher.invited(site, folder, "ada")
    ada.client, ada.page, group = ada.s3(), new_page(), new_group(site, ada)
    survivor = client("s3", site, ada.credentials(), node=1)
    fill(ada, count, size)
    ada.page.goto(f"{ada.console}/sign-in")
    ada.page.get_by_label("User name").fill(ada.name)
    ada.page.get_by_label("Password").fill(PASSWORD)
    press(ada.page, "Sign in")
    expect(ada.page.get_by_role("link", name="runs")).to_be_visible()
    site.ctl().run("quota", "set", "--user", ada.name, "--requests", str(max(count // 10, 20)))
    expect(begin_move(ada, "runs", group).get_by_role("progressbar")).to_be_visible()
    ada.page.close()
    wait_for(lambda: latest(ada)["files"] > 0, 60, "the move has begun")
    assert latest(ada)["state"] == "running"
    site.kill(0)

    wait_for(
        lambda: not survivor.list_objects_v2(Bucket=ada.bucket, MaxKeys=1)["KeyCount"],
        900,
        "all files have left",
    )
    site.start_node(0)
    wait_for(lambda: latest(ada)["state"] == "done", 60, "the move is recorded as done")
    assert (latest(ada)["files"], latest(ada)["skipped"]) == (count, 0)
    listings = survivor.get_paginator("list_objects_v2").paginate(Bucket=group)
    assert list(listings.search("Contents[].Size")) == [size] * count


@pytest.mark.alone
@pytest.mark.long
def test_the_memory_of_a_move_does_not_grow_with_the_folder(new_demo, folder):
    # sled, a larger cache and huge pages would fill with the new metadata, as they do after any writes.
    settings = {"MUCURA_METADATA_ENGINE": "redb", "MUCURA_METADATA_CACHE_MIB": "8"}
    site, counts, peaks = new_demo(nodes=1, environment=settings), (20_000, 200_000), []
    people = [Researcher.invited(site, folder, "ada") for _ in counts]
    for ada, count in zip(people, counts, strict=True):
        ada.client = ada.s3()
        fill(ada, count, 1)
    for ada, count in zip(people, counts, strict=True):
        site.terminate(0)
        site.start_node(0)
        samples = [rss_bytes(site.pid(0))]
        ada.run("files", "move", f"{ada.bucket}/runs", new_group(site, ada), "--yes", "--no-wait")

        def is_done(ada=ada, samples=samples):
            samples.append(rss_bytes(site.pid(0)))
            return latest(ada)["state"] == "done"

        wait_for(is_done, 900, "the move is done")
        assert latest(ada)["files"] == count
        print(f"{count} files: {[it >> 20 for it in samples[:: len(samples) // 12 + 1]]} MiB")
        peaks.append(max(samples))
    print(f"peak memory: {[peak >> 20 for peak in peaks]} MiB")
    assert peaks[1] < peaks[0] + (64 << 20)
