"""A researcher uploads, finds, moves, restores, previews and shares files in Chromium."""

import io
import os
import zipfile

import numpy
import pyarrow.parquet
import uproot
from playwright.sync_api import expect

from harness.console import accessibility_violations, choose, confirm, press, store, stored, upload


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
    press(page.get_by_role("row", name="run 8/"), "Restore")
    confirm(page, "Restore")
    assert stored(ada) == {"run 8/logs/Été+100%.txt": b"summer"}


def test_an_upload_continues_after_a_reload_and_sends_only_what_is_missing(ada, folder):
    page, path, parts = ada.page, folder / "big.bin", []
    path.write_bytes(os.urandom(33 << 20))
    page.route("**/s3/**partNumber=3*", lambda route: route.abort())
    with page.expect_response("**partNumber=1*"), page.expect_response("**partNumber=2*"):
        upload(page, path)
    page.reload()
    page.unroute_all()
    expect(page.get_by_text("are stored already")).to_contain_text("34")
    page.on("request", lambda request: "partNumber" in request.url and parts.append(request.url))
    choose(page, lambda: press(page, "Choose the file to continue"), path)
    expect(page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada)["big.bin"] == path.read_bytes()
    assert len(parts) == 1 and "partNumber=3" in parts[0]


def test_keys_with_dots_stay_inside_a_zip_and_are_not_resolved_by_the_browser(ada):
    page = ada.page
    store(ada, {"a/../b": b"inner", "b": b"outer", "a/空/": b""})
    page.reload()
    with page.expect_download() as download:
        page.get_by_role("link", name="Download as zip").click()
    with zipfile.ZipFile(download.value.path()) as archive:
        contents = {name: archive.read(name) for name in archive.namelist()}
    assert contents == {"a/_../b": b"inner", "a/空/": b"", "b": b"outer"}
    page.get_by_role("grid").press("Delete")
    confirm(page, "Delete")
    assert stored(ada) == {"b": b"outer"}


def test_previews_show_what_is_in_the_files(ada, folder):
    values = numpy.random.default_rng(1).normal(91, 3, 10_000)
    with uproot.recreate(folder / "z.root") as file:
        file["mass"] = numpy.histogram(values, bins=40)
    table = io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.table({"run": [4711]}), table)
    notebook = b'{"cells":[{"cell_type":"code","source":["fit()"],"outputs":[{"text":["chi2 = 1.1"]}]}]}'
    files = {
        "z.root": ((folder / "z.root").read_bytes(), ".canvas svg path"),
        "t.parquet": (table.getvalue(), "td:text-is('4711')"),
        "t.csv": ("nom;valeur\r\nété;1,5\r\n".encode("cp1252"), "td:text-is('été')"),
        "job.log": (b"event\n" * 100_000 + b"segfault\n", "pre:has-text('segfault')"),
        "a.md": (b"# Title", "h1:text-is('Title')"),
        "fit.ipynb": (notebook, "pre:text-is('chi2 = 1.1')"),
    }
    store(ada, {key: body for key, (body, _) in files.items()})
    for key, (_, selector) in files.items():
        ada.page.goto(f"{ada.console}/files/{ada.bucket}/?file={key}")
        expect(ada.page.frame_locator("iframe").locator(selector).first).to_be_attached()


def test_a_folder_is_shared_with_a_colleague_and_a_visitor_sends_a_file(ada, new_user, new_page, folder):
    page, bob, visitor = ada.page, new_user("bob"), new_page()
    store(ada, {"plots/mass.txt": b"91"})
    page.goto(f"{ada.console}/files/{ada.bucket}/plots/")
    press(page, "Share folder")
    page.get_by_label("User name, group name").fill(bob.name)
    press(page.get_by_role("dialog"), "Share folder")
    confirm(page, "Close")
    bob.page.goto(f"{ada.console}/sharing/received")
    bob.page.get_by_role("link", name=f"{ada.bucket}/plots/").click()
    expect(bob.page.get_by_role("link", name="mass.txt")).to_be_visible()
    bob.page.goto(f"{ada.console}/files/{ada.bucket}/other/")
    expect(bob.page.get_by_text("Access denied")).to_be_visible()

    page.get_by_role("link", name="Shared by me").click()
    press(page, "New drop box")
    press(page.get_by_role("dialog"), "New drop box")
    visitor.goto(page.get_by_role("dialog").locator("code").inner_text())
    (folder / "result.txt").write_text("done")
    choose(visitor, lambda: press(visitor, "Choose files"), folder / "result.txt")
    expect(visitor.get_by_text("1 file has arrived")).to_be_visible()
    (sent,) = ada.client.list_objects_v2(Bucket=f"{ada.name}-inbox")["Contents"]
    assert sent["Key"].endswith("/result.txt")


def test_the_first_page_is_under_300_kb_and_speaks_french_and_chinese(ada, new_page, demo_of_module):
    page = new_page(locale="fr-FR")
    page.goto(demo_of_module.described["console_url"])
    expect(page.get_by_role("heading", name="Tous les espaces")).to_be_visible()
    expect(page.get_by_role("main").get_by_role("link", name=ada.bucket)).to_be_visible()
    sizes = page.evaluate("performance.getEntries().map(entry => entry.encodedBodySize ?? 0)")
    assert 100_000 < sum(sizes) < 300_000
    page.get_by_label("Langue").select_option("zh")
    expect(page.get_by_role("heading", name="所有空间")).to_be_visible()


def test_a_dropped_folder_asks_before_it_replaces_a_file(ada, folder):
    page = ada.page
    (folder / "data" / "empty").mkdir(parents=True)
    for name in ("old", "new"):
        (folder / "data" / name).write_text("dropped")
    store(ada, {"data/old": b"kept"})
    browser = page.context.new_cdp_session(page)
    data = {"items": [], "files": [str(folder / "data")], "dragOperationsMask": 1}
    for event in ("dragEnter", "dragOver", "drop"):
        browser.send("Input.dispatchDragEvent", {"type": event, "x": 700, "y": 500, "data": data})
    expect(page.get_by_role("dialog")).to_contain_text("1 file exists already: data/old")
    assert accessibility_violations(page) == []
    confirm(page, "Upload")
    expect(page.get_by_text("2 files have arrived")).to_be_visible()
    assert stored(ada) == {"data/empty/": b"", "data/new": b"dropped", "data/old": b"kept"}


def test_every_screen_of_a_user_fits_a_phone_and_is_accessible(ada):
    page = ada.page
    store(ada, {"notes.txt": b"text"})
    page.set_viewport_size({"width": 375, "height": 700})
    views = [
        "files",
        "trash",
        "sharing/given",
        "sharing/received",
        "account",
        "account/keys",
        "account/connect",
    ]
    for view in [*views, f"files/{ada.bucket}/", f"files/{ada.bucket}/?file=notes.txt"]:
        page.goto(f"{ada.console}/{view}")
        expect(page.locator(".card, .split").first).to_be_visible()
        expect(page.locator(".loading")).to_have_count(0)
        assert page.get_by_role("alert").all_inner_texts() == [], view
        assert page.evaluate("document.documentElement.scrollWidth") <= 375, view
        assert accessibility_violations(page) == [], view
