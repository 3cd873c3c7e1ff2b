"""The history of a file, the folders of the trash, and the page that frees space."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    begin,
    open_folder,
    perform,
    press,
    show_plan,
    store,
    stored,
    submit,
)


def keep_versions(person):
    person.client.put_bucket_versioning(Bucket=person.bucket, VersioningConfiguration={"Status": "Enabled"})


def delete(person, key):
    return person.client.delete_object(Bucket=person.bucket, Key=key)


def test_versions_and_the_trash_are_one_history_and_a_folder_is_restored_from_both(ada):
    page = ada.page
    store(ada, {"fit": b"1", "fit2": b"other", "run/a": b"a", "run/ab": b"ab", "run/sub/b": b"b"})
    store(ada, {"fit": b"22", "fit2": b"other"})
    delete(ada, "run/a")
    keep_versions(ada)
    store(ada, {"fit": b"333"})
    delete(ada, "run/sub/b")
    open_folder(ada, "?file=fit&tab=versions")
    history = page.get_by_role("list", name="Versions").get_by_role("listitem")
    expect(history.locator("small")).to_have_text(["3 B · Current", "2 B", "1 B · In the trash"])
    perform(history.nth(1), "Delete")
    expect(history.nth(1)).to_contain_text("In the trash")
    perform(history.nth(2), "Restore")
    assert stored(ada)["fit"] == b"1"

    page.get_by_role("link", name="Deleted files").click()
    expect(page.locator("tbody tr")).to_contain_text(["run · 2 files"])
    press(page, "Restore")
    expect(page.get_by_text("The trash is empty")).to_be_visible()
    assert list(stored(ada)) == ["fit", "fit2", "run/a", "run/ab", "run/sub/b"]

    delete(ada, "run/a")
    delete(ada, "run/ab")
    page.reload()
    page.get_by_role("link", name="run").click()
    press(page.get_by_role("row", name="1\xa0B"), "Restore")
    expect(page.get_by_text("Restored 1 file")).to_be_visible()
    assert list(stored(ada)) == ["fit", "fit2", "run/a", "run/sub/b"]


def test_a_full_quota_is_freed_and_versions_are_thinned_without_xml(ada):
    page, bucket = ada.page, {"Bucket": ada.bucket}
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "1MB")
    keep_versions(ada)
    store(ada, {"big + é": bytes(900_000), "wanted": b"back", "plots/a": b"a"})
    delete(ada, "big + é")
    marker = delete(ada, "wanted")["VersionId"]
    ada.client.create_multipart_upload(**bucket, Key="half + é")
    page.reload()
    page.get_by_role("link", name="of 1\xa0MB used").click()
    expect(page.get_by_role("listitem", name="Old versions")).to_contain_text("900\xa0kB")
    expect(page.get_by_role("row", name="plots")).to_contain_text("1\xa0B")
    assert accessibility_violations(page) == []

    begin(page, "Delete old versions")
    show_plan(page)
    expect(page.get_by_role("region", name="Plan")).to_contain_text("2 old versions")
    ada.client.delete_object(**bucket, Key="wanted", VersionId=marker)
    submit(page)
    assert stored(ada) == {"plots/a": b"a", "wanted": b"back"}
    store(ada, {"next": bytes(900_000)})
    for kept, left in (("1 day", 1), ("Keep none", 0)):
        perform(page, "Discard", {"Keep those": kept})
        assert len(ada.client.list_multipart_uploads(**bucket).get("Uploads", [])) == left

    before = ada.client.get_bucket_lifecycle_configuration(**bucket)["Rules"]
    perform(page, "Clean up automatically", {"after": "7 days", "keep anyway": "3"})
    expect(page.get_by_text("deleted after 7 days, except for the newest 3")).to_be_visible()
    *others, rule = ada.client.get_bucket_lifecycle_configuration(**bucket)["Rules"]
    assert rule["NoncurrentVersionExpiration"] == {"NoncurrentDays": 7, "NewerNoncurrentVersions": 3}
    perform(page, "Clean up automatically", {"after": "Never"})
    assert ada.client.get_bucket_lifecycle_configuration(**bucket)["Rules"] == others == before


@pytest.mark.full
def test_more_files_and_versions_than_one_listing_holds_are_restored_and_freed(ada):
    page, keys = ada.page, [f"run/{number:04} é+" for number in range(1100)]
    keep_versions(ada)
    with ThreadPoolExecutor(8) as pool:
        for body in (b"old", b"newer"):
            list(pool.map(store, [ada] * len(keys), [{key: body} for key in keys]))
        list(pool.map(delete, [ada] * len(keys), keys))
    page.get_by_role("link", name="Deleted files").click()
    press(page.get_by_role("row", name="run · 1,100 files"), "Restore")
    expect(page.get_by_text("The trash is empty")).to_be_visible(timeout=300_000)

    page.get_by_role("link", name="Storage").click()
    begin(page, "Delete old versions")
    show_plan(page)
    press(page.get_by_role("dialog"), "Delete old versions")
    expect(page.get_by_role("dialog")).to_have_count(0, timeout=300_000)
    listings = ada.client.get_paginator("list_object_versions").paginate(Bucket=ada.bucket)
    assert list(listings.search("Versions[].[Key, Size]")) == [[key, 5] for key in keys]


def test_a_restore_spares_a_file_that_is_written_meanwhile(ada):
    def write_first(route):
        store(ada, {"fit": b"new"})
        route.continue_()

    store(ada, {"fit": b"old"})
    delete(ada, "fit")
    ada.page.route("**/StartOperation", write_first)
    ada.page.get_by_role("link", name="Deleted files").click()
    press(ada.page, "Restore")
    expect(ada.page.get_by_text("Restored no files")).to_be_visible()
    assert stored(ada) == {"fit": b"new"}


def test_the_history_follows_a_rename_and_names_the_colleague_who_overwrote_the_file(ada, new_user):
    bob, page = new_user("bob"), ada.page
    store(ada, {"code/fit": b"good"})
    ada.run("share", "add", f"{ada.bucket}/code/", "--with", bob.name, "--write")
    bob.client.put_object(Bucket=ada.bucket, Key="code/fit", Body=b"broken")
    ada.run("files", "move", f"{ada.bucket}/code/fit", f"{ada.bucket}/final", "--yes")
    open_folder(ada, "?file=final&tab=versions")
    history = page.get_by_role("list", name="Versions").get_by_role("listitem")
    earlier = f"4 B · In the trash · replaced or deleted by {bob.name} · as code/fit"
    expect(history.locator("small")).to_have_text([f"6 B · Current · by {bob.name}", earlier])
    perform(history.nth(1), "Restore")
    assert stored(ada)["final"] == b"good"


def test_restoring_a_folder_offers_the_files_of_earlier_deletions_separately(ada):
    def date_back(route):
        listing = route.fetch().json()
        for file in listing["files"]:
            file["removed"] = (
                "2020-01-01T00:00:00.000Z" if file["key"] == "review/referees" else file["removed"]
            )
        route.fulfill(json=listing)

    store(ada, {"review/referees": b"secret", "review/reply": b"text"})
    delete(ada, "review/referees")
    ada.run("files", "delete", f"{ada.bucket}/review", "--yes")
    ada.page.route("**/ListOwnDeletedFiles", date_back)
    ada.page.get_by_role("link", name="Deleted files").click()
    press(ada.page, "Restore")
    expect(ada.page.get_by_label("Also restore 1 file that was deleted earlier")).not_to_be_checked()
    submit(ada.page)
    assert stored(ada) == {"review/reply": b"text"}
