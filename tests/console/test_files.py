"""A researcher finds, moves, downloads, deletes and restores files in Chromium."""

import os
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    begin,
    confirm,
    download,
    download_zip,
    fill_dialog,
    open_folder,
    perform,
    press,
    show_plan,
    store,
    stored,
    submit,
    upload,
)

LIFECYCLE = (
    "<LifecycleConfiguration><Rule><ID>old</ID><Filter><Prefix>tmp/</Prefix></Filter><Status>Enabled</Status>"
    "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
)


def test_a_folder_is_uploaded_found_renamed_deleted_and_restored(ada, folder):
    page = ada.page
    (folder / "run 7" / "logs").mkdir(parents=True)
    (folder / "run 7" / "logs" / "Été+100%.txt").write_text("summer")
    upload(page, folder / "run 7", "Choose a folder")
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    page.get_by_role("searchbox").fill("été")
    expect(page.get_by_role("link", name="run 7/logs/Été+100%.txt")).to_be_visible()
    assert accessibility_violations(page) == []

    page.get_by_role("searchbox").fill("")
    expect(page.get_by_role("link", name="run 7", exact=True)).to_be_visible()
    page.get_by_role("grid").press("F2")
    page.get_by_label("New name").fill("run 8")
    confirm(page, "Rename")
    assert stored(ada) == {"run 8/logs/Été+100%.txt": b"summer"}

    expect(page.get_by_role("link", name="run 8", exact=True)).to_be_visible()
    page.get_by_role("grid").press("Delete")
    expect(page.get_by_text("This deletes 1 file")).to_be_visible()
    confirm(page, "Delete")
    assert stored(ada) == {}
    page.get_by_role("link", name="Deleted files").click()
    press(page.get_by_role("row", name="run 8"), "Restore")
    expect(page.get_by_text("Restored 1 file")).to_be_visible()
    assert stored(ada) == {"run 8/logs/Été+100%.txt": b"summer"}


def test_keys_with_dots_stay_inside_a_zip_and_are_not_resolved_by_the_browser(ada):
    page = ada.page
    store(ada, {"a/../b": b"inner", "b": b"outer", "a/空/": b""})
    page.reload()
    assert download_zip(page) == {"a/_._/b": b"inner", "a/空/": b"", "b": b"outer"}
    page.get_by_role("grid").press("Delete")
    confirm(page, "Delete")
    assert stored(ada) == {"b": b"outer"}


def test_a_selection_is_downloaded_and_moved_to_another_space_without_replacing_a_file(ada):
    page, archive = ada.page, f"{ada.name}-archive"
    store(ada, {"logs/1": b"one", "plot": b"new", "rest": b"stays"}, Metadata={"run": "7"}, Tagging="a=b")
    page.get_by_role("link", name="All spaces").click()
    perform(page, "New space", {"Name": archive})
    ada.client.put_object(Bucket=archive, Key="2026/plot", Body=b"old")
    open_folder(ada)
    for name in ("logs", "plot"):
        page.get_by_label(f"Select {name}").click()
    assert download_zip(page) == {"logs/1": b"one", "plot": b"new"}
    begin(page, "Move")
    fill_dialog(page, {"Space": archive, "new folder": "2026"})
    press(page.get_by_role("dialog"), "Move")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("A file of this name exists there")
    assert "1 file is skipped" in submit(page)
    assert stored(ada) == {"plot": b"new", "rest": b"stays"}
    assert ada.client.get_object(Bucket=archive, Key="2026/plot")["Body"].read() == b"old"
    moved = ada.client.get_object(Bucket=archive, Key="2026/logs/1")
    assert (moved["Body"].read(), moved["Metadata"], moved["TagCount"]) == (b"one", {"run": "7"}, 1)


def test_a_file_that_changes_after_the_plan_is_not_deleted(ada):
    page = ada.page
    store(ada, {"result": b"first"})
    page.reload()
    page.get_by_role("grid").press("Delete")
    show_plan(page)
    store(ada, {"result": b"second"})
    assert "It was changed meanwhile" in submit(page)
    assert stored(ada) == {"result": b"second"}


def test_a_zip_has_distinct_names_that_windows_accepts(ada):
    changed = {"run 12:30?.log": "run 12_30_.log", "aux.tex": "_aux.tex", "v1./COM1": "v1_/_COM1"}
    changed |= {"数" * 100 + ".root": "数" * 83 + ".root", "auxiliary é.tex": "auxiliary é.tex"}
    alike = ["a\\b.c", "a_b.c", "Plot.png", "plot.png", "d", "d/1", "d/2", "D/1"]
    store(ada, {key: key.encode() for key in [*changed, *alike]})
    ada.page.reload()
    names = {body.decode(): name for name, body in download_zip(ada.page).items()}
    assert changed.items() <= names.items()
    assert names["d/2"] == names["d/1"].replace("/1", "/2") and names["plot.png"].endswith(".png")
    assert len({names[key].split("/")[0].lower() for key in alike}) == len(alike) - 1


def test_a_zip_with_a_file_that_cannot_be_read_fails_and_does_not_look_whole(ada):
    store(ada, {"a": os.urandom(4 << 20)})
    key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
    store(ada, {"b": b"only for whoever has the key"}, **key)
    ada.page.reload()
    assert download(ada.page, "Download as zip").failure() is not None


def test_a_long_folder_is_shown_before_its_end_is_read_and_only_visible_lines_are_drawn(ada):
    page, held = ada.page, []
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda number: store(ada, {f"jobs/{number:04}.log": b"x"}), range(1050)))
    page.route("**marker=jobs*", lambda route: held.append(route))
    with page.expect_request("**marker=jobs*"):
        open_folder(ada, "jobs/")
    expect(page.get_by_role("link", name="0000.log")).to_be_visible()
    held.pop().continue_()
    expect(page.get_by_text("1,050 items")).to_be_visible()
    page.get_by_role("grid").press("End")
    expect(page.get_by_role("link", name="1049.log")).to_be_in_viewport()
    assert page.get_by_role("row").count() < 60
    page.get_by_role("grid").press("Backspace")
    expect(page.get_by_role("row", name="jobs")).to_contain_text("1.1\xa0kB")


def test_versions_are_kept_downloaded_and_restored_also_after_a_deletion(ada):
    page = ada.page
    perform(page, "Keep versions", on="My files")
    for body in (b"old", b"newer"):
        store(ada, {"fit": body})
    open_folder(ada, "?file=fit&tab=versions")
    old = page.get_by_role("listitem").filter(has_text="3\xa0B")
    with page.expect_download() as started:
        old.get_by_role("link", name="Download").click()
    assert (started.value.suggested_filename, started.value.path().read_bytes()) == ("fit", b"old")
    perform(old, "Restore")
    assert stored(ada) == {"fit": b"old"}
    expect(page.get_by_role("row", name="fit")).to_contain_text("3\xa0B")
    perform(page, "Delete", on="fit")
    assert stored(ada) == {}
    page.get_by_role("link", name="Deleted files").click()
    press(page.get_by_role("row", name="fit"), "Restore")
    expect(page.get_by_text("Restored 1 file")).to_be_visible()
    assert stored(ada) == {"fit": b"old"}


def test_a_deleted_tree_is_restored_at_once_after_a_plan(ada):
    page, files = ada.page, {"run/a": b"a", "run/sub/b": b"b", "other": b"c"}
    store(ada, files)
    for key in files:
        ada.client.delete_object(Bucket=ada.bucket, Key=key)
    page.get_by_role("link", name="Deleted files").click()
    begin(page, "Restore many files")
    fill_dialog(page, {"Path begins with": "run/"})
    show_plan(page)
    expect(page.get_by_role("region", name="Plan")).to_have_text("This restores 2 files.")
    assert stored(ada) == {}
    submit(page)
    assert stored(ada) == {"run/a": b"a", "run/sub/b": b"b"}


def test_the_owner_changes_the_settings_of_a_space_and_deletes_it(ada):
    page, name = ada.page, f"{ada.name}-scratch"
    page.get_by_role("link", name="All spaces").click()
    perform(page, "New space", {"Name": name})
    perform(page, "New folder", {"Name": "tmp"})
    expect(page.get_by_role("link", name="tmp")).to_be_visible()
    begin(page, "Advanced settings", on=name)
    press(page, "Advanced settings")
    expect(page.get_by_role("textbox")).to_contain_text("abort-unfinished-uploads")
    page.get_by_role("textbox").fill(LIFECYCLE)
    show_plan(page)
    submit(page)
    (rule,) = ada.client.get_bucket_lifecycle_configuration(Bucket=name)["Rules"]
    assert rule["Expiration"] == {"Days": 9}

    begin(page, "Advanced settings", on=name)
    fill_dialog(page, {"Setting": "Access policy"})
    press(page, "Advanced settings")
    page.get_by_role("textbox").fill("{not JSON")
    show_plan(page)
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("JSON")
    expect(page.get_by_role("textbox")).to_have_value("{not JSON")
    confirm(page, "Cancel")

    perform(page, "Set the trash period", {"Days": "0"}, on=name)
    ada.client.delete_object(Bucket=name, Key="tmp/")
    perform(page, "Delete the space", on=name)
    expect(page.get_by_role("heading", name="All spaces")).to_be_visible()
    assert [bucket["Name"] for bucket in ada.client.list_buckets()["Buckets"]] == [ada.bucket]
