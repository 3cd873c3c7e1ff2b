"""Shares, links, drop boxes, keys and groups in Chromium, also as their visitors see them."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from playwright.sync_api import expect

from harness.console import (
    accessibility_violations,
    begin,
    choose,
    confirm,
    copied,
    download,
    download_zip,
    fill_dialog,
    from_menu,
    key_in,
    line_of,
    open_folder,
    perform,
    press,
    store,
    stored,
    submit,
    upload,
)
from harness.documents import PNG, pdf
from harness.researcher import PASSWORD, client, unique, works
from harness.suspension import suspended_share


def test_a_colleague_works_in_a_shared_folder_until_it_is_revoked(ada, new_user, folder):
    page, bob = ada.page, new_user("bob")
    store(ada, {"plots/mass.txt": b"91"})
    open_folder(ada, "plots/")
    assert bob.name in perform(page, "Share folder", {"User name": bob.name, "Access": "Can edit"})
    bob.page.goto(f"{ada.console}/files/{ada.bucket}/other/")
    expect(bob.page.get_by_text("Access denied", exact=True)).to_be_visible()
    bob.page.get_by_role("link", name="Shared with me").click()
    bob.page.get_by_role("link", name="plots").click()
    expect(bob.page.get_by_role("link", name="mass.txt")).to_be_visible()
    (folder / "width.txt").write_text("2.5")
    upload(bob.page, folder / "width.txt")
    expect(bob.page.get_by_text("1 file has arrived")).to_be_visible()
    assert stored(ada)["plots/width.txt"] == b"2.5"

    page.get_by_role("link", name="Shared by me").click()
    perform(page.get_by_role("row", name=bob.name), "Stop sharing", on="plots")
    bob.page.reload()
    expect(bob.page.get_by_text("Access denied", exact=True)).to_be_visible()


def test_a_visitor_opens_a_link_with_its_password_and_downloads_the_folder(ada, new_page):
    page, visitor = ada.page, new_page()
    store(ada, {"plots/mass.txt": b"91", "plots/old/<b>.txt": b"90", "private": b"no"})
    open_folder(ada, "plots/")
    result = perform(page, "Share folder", {"Share with": "Anyone with the link", "Password": PASSWORD})
    visitor.goto(copied(result, "Link"))
    assert accessibility_violations(visitor) == []
    visitor.get_by_label("Password").fill(PASSWORD)
    press(visitor, "Open")
    assert download(visitor, "Download mass.txt").path().read_bytes() == b"91"
    assert download_zip(visitor) == {"mass.txt": b"91", "old/_b_.txt": b"90"}
    assert accessibility_violations(visitor) == []

    page.get_by_role("link", name="Shared by me").click()
    begin(page, "Copy link", on="plots")
    url = copied(result, "Link")
    expect(page.get_by_role("dialog")).to_contain_text(url)
    confirm(page, "Close")
    assert ada.run("share", "url", ada.json("share", "list")["given"][0]["id"]).strip() == url
    perform(page, "Stop sharing", on="plots")
    assert visitor.reload().status in (403, 404)


def test_a_linked_folder_of_several_pages_is_sorted_as_a_whole(ada, new_page):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: store(ada, {f"runs/é/run{number}": b""}), range(1, 1011)))
    visitor = new_page()
    # The first page that the site sends lacks run99.
    visitor.goto(ada.json("share", "link", f"{ada.bucket}/runs")["url"] + "é/")
    names = visitor.get_by_role("link", name=re.compile("^run"))
    expect(names).to_have_text([f"run{number}" for number in range(1, 101)])
    expect(visitor.get_by_role("button", name="Show more (910 left)")).to_be_visible()
    expect(visitor.get_by_role("link", name="Next page")).to_have_count(0)


def test_the_visitor_of_a_drop_box_sends_a_file_and_can_do_nothing_else(ada, new_page, folder):
    page, visitor, inbox = ada.page, new_page(), f"{ada.name}-inbox"
    page.get_by_role("link", name="Shared by me").click()
    visitor.goto(copied(perform(page, "New drop box"), "Link"))
    (folder / "result.txt").write_text("done")
    expect(visitor.get_by_role("heading")).to_have_text(f"Send files to {ada.name}")
    visitor.get_by_label("Your name").fill("../Li Wei")
    choose(visitor, lambda: press(visitor, "Choose files"), folder / "result.txt")
    expect(visitor.get_by_text("1 file has arrived")).to_be_visible()
    assert accessibility_violations(visitor) == []
    (sent,) = ada.client.list_objects_v2(Bucket=inbox)["Contents"]
    assert sent["Key"].endswith("/Li Wei/result.txt")
    expect(visitor.locator("body > input[type=file]")).to_be_attached()
    ada.demo.ctl().run("quota", "set", "--bucket", inbox, "--bytes", "5")
    choose(
        visitor, lambda: press(visitor, "Choose files"), {"name": "b", "mimeType": "a/b", "buffer": b"long"}
    )
    expect(visitor.get_by_text(f"too full for this file. Tell {ada.name}")).to_be_visible()

    token = json.loads(visitor.locator("#app").get_attribute("data-page"))["token"]
    headers = {"origin": ada.console, "x-mucura-request": "1", "x-mucura-visit": token}
    attempts = [
        ("GET", f"{inbox}/{sent['Key']}"),
        ("GET", inbox),
        ("PUT", f"{inbox}/x"),
        ("PUT", f"{ada.bucket}/x"),
    ]
    for method, path in attempts:
        assert visitor.request.fetch(f"{ada.console}/s3/{path}", method=method, headers=headers).status == 403


def test_a_key_has_the_chosen_scope_and_ends_when_it_is_deleted(ada):
    page = ada.page
    store(ada, {"in/a": b"a"})
    page.get_by_role("link", name="Access keys").click()
    fields = {"What it is for": "jobs", "Space": "My files", "Path begins with": "in/", "Access": "Can read"}
    job = client("s3", ada.demo, key_in(perform(page, "New key", fields)))
    assert job.get_object(Bucket=ada.bucket, Key="in/a")["Body"].read() == b"a"
    with pytest.raises(ClientError, match="AccessDenied"):
        job.put_object(Bucket=ada.bucket, Key="in/b", Body=b"")
    perform(page.get_by_role("row", name="jobs"), "Delete")
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        job.get_object(Bucket=ada.bucket, Key="in/a")


def test_a_manager_gives_a_group_a_space_and_a_member_who_sees_its_links_once_he_can_write(ada, new_user):
    page, bob, group = ada.page, new_user("bob"), unique("juno")
    ada.demo.ctl().run("group", "create", group, "--manager", ada.name)
    page.goto(f"{ada.console}/account")
    perform(page, "New space", {"Name": f"{group}-raw"})
    perform(page, "Add a member", {"User name": bob.name, "Role": "Reader"})
    bob.page.goto(f"{ada.console}/files/{group}-raw/")
    expect(bob.page.get_by_text("This folder is empty")).to_be_visible()
    expect(bob.page.get_by_role("button", name="Upload")).to_have_count(0)

    ada.client.put_object(Bucket=f"{group}-raw", Key="plots/a", Body=b"")
    ada.run("share", "link", f"{group}-raw/plots")
    ada.demo.ctl().run("group", "add", group, bob.name, "--role", "writer")
    bob.page.reload()
    expect(line_of(bob.page, "plots")).to_contain_text("Public link")
    from_menu(bob.page, "plots", "Share")
    expect(bob.page.get_by_role("dialog")).to_contain_text(f"can share its files. Ask {ada.name}.")

    page.goto(f"{ada.console}/files/{group}-raw/")
    page.get_by_role("link", name="Members").click()
    expect(page.get_by_role("region", name=f"Group {group}")).to_contain_text(bob.name)


def test_revoking_everything_ends_the_session_and_all_credentials(ada):
    page, credentials = ada.page, ada.credentials()
    page.get_by_role("link", name="Account", exact=True).click()
    press(page, "Revoke everything")
    page.get_by_label("to confirm").fill(ada.name)
    press(page.get_by_role("dialog"), "Revoke everything")
    expect(page.get_by_label("User name")).to_be_visible()
    assert not works(ada.demo, credentials)


def test_the_list_marks_what_is_shared_and_the_recipient_finds_it_among_his_files(ada, new_user):
    page, bob = ada.page, new_user("bob")
    store(ada, {"plots/a": b"a", "private/a": b"a", "talks/2026/a": b"a", "fit.py": b"one", "fit.py~": b""})
    store(ada, {"poster": b"a"}, ACL="public-read")
    ada.run("share", "link", f"{ada.bucket}/plots")
    talks = ada.json("share", "add", f"{ada.bucket}/talks/2026", "--with", bob.name)
    page.reload()
    from_menu(page, "fit.py", "Share")
    fill_dialog(page, {"User name": bob.name, "Access": "Can edit"})
    submit(page)
    marks = {"plots": "Public link", "poster": "Public", "talks": "Partly shared", "fit.py": bob.name}
    for name, mark in (marks | {"private": "", "fit.py~": ""}).items():
        expect(line_of(page, name).locator(".mark"), name).to_have_text(mark)

    bob.page.reload()
    expect(line_of(bob.page, "2026")).to_contain_text(f"From {ada.name}")
    assert accessibility_violations(bob.page) == []
    news = bob.page.get_by_role("status").filter(has_text=f"{ada.name} has shared “fit.py”")
    news.get_by_role("link", name="Open").click()
    expect(bob.page.frame_locator("iframe").locator("pre")).to_have_text("one")
    press(bob.page, "Actions for fit.py")
    better = {"name": "better.py", "mimeType": "text/plain", "buffer": b"two"}
    choose(bob.page, bob.page.get_by_role("menuitem", name="Upload a new version").click, better)
    expect(bob.page.get_by_text(f"Changed by {bob.name}")).to_be_visible()
    expect(news).to_have_count(0)
    assert stored(ada)["fit.py"] == b"two"
    bob.page.goto(f"{ada.console}/sharing/received?open={talks['id']}")
    expect(bob.page.get_by_role("heading", level=1)).to_have_text("Shared with me / 2026")


def test_a_visitor_sees_the_plot_the_pdf_and_their_sender_until_the_link_gets_a_password(ada, new_page):
    page, visitor = ada.page, new_page(viewport={"width": 375, "height": 700})
    store(ada, {"plots/mass #1.png": PNG, "plots/note.pdf": pdf("Z peak")})
    url, frame = ada.json("share", "link", f"{ada.bucket}/plots")["url"], visitor.frame_locator("iframe")
    visitor.goto(url)
    visitor.get_by_role("link", name="mass #1.png", exact=True).click()
    expect(frame.get_by_role("img")).to_have_js_property("naturalWidth", 1)
    expect(visitor.get_by_text(f"Shared by {ada.name}")).to_be_visible()
    assert download(visitor, "Download").path().read_bytes() == PNG
    assert accessibility_violations(visitor) == []
    visitor.get_by_role("link", name="Up one folder").click()
    visitor.get_by_role("link", name="note.pdf", exact=True).click()
    expect(frame.locator("canvas")).to_have_text("Z peak")

    (before,) = ada.json("share", "list")["given"]
    page.goto(f"{ada.console}/sharing/given")
    fields = {"Valid for": "90 days", "Protection": "Set a password", "New password": PASSWORD}
    perform(page, "Change link", fields, on="plots")
    assert ada.json("share", "list")["given"][0]["expires"] > before["expires"]
    visitor.reload()
    expect(visitor.get_by_label("Password")).to_be_visible()


def test_an_owner_learns_why_a_share_is_suspended_and_resumes_it(ada, new_user):
    page, bob = ada.page, new_user("bob")
    store(ada, {"plots/mass.txt": b"91"})
    suspended_share(ada, "plots/", bob)
    open_folder(ada, "plots/")
    page.get_by_role("status").filter(has_text="1 share is suspended").get_by_role("link").click()
    expect(page.get_by_text("Its folder or file was renamed or deleted.")).to_be_visible()
    assert accessibility_violations(page) == []
    press(page, "Share again")
    fill_dialog(page, {"Its present path": "plots"})
    press(page, "Next")
    expect(page.get_by_role("dialog").get_by_text("mass.txt")).to_be_visible()
    submit(page)
    assert bob.s3().get_object(Bucket=ada.bucket, Key="plots/mass.txt")["Body"].read() == b"91"


@pytest.mark.full
def test_the_last_manager_is_warned_before_she_leaves_or_takes_another_role(ada, new_user):
    page, bob, group = ada.page, new_user("bob"), unique("juno")
    ada.demo.ctl().run("group", "create", group, "--manager", ada.name)
    page.goto(f"{ada.console}/account")
    dialog, warning = page.get_by_role("dialog"), "The group will have no manager"
    leave = page.get_by_role("row").filter(has_text=ada.name).get_by_role("button", name="Remove")
    leave.click()
    expect(dialog).to_contain_text(warning)
    confirm(page, "Cancel")
    press(page, "Add a member")
    fill_dialog(page, {"User name": ada.name, "Role": "Reader"})
    press(dialog, "Add a member")
    expect(dialog).to_contain_text(warning)
    confirm(page, "Cancel")

    perform(page, "Add a member", {"User name": bob.name, "Role": "Manager"})
    expect(page.get_by_role("row").filter(has_text=bob.name)).to_be_visible()
    leave.click()
    expect(dialog).to_contain_text("stop working")
    expect(dialog).not_to_contain_text(warning)


@pytest.mark.full
def test_a_tab_notices_that_somebody_else_has_signed_in(ada, new_user):
    bob = new_user("bob")
    ada.page.context.add_cookies(bob.page.context.cookies())
    ada.page.evaluate("dispatchEvent(new Event('focus'))")
    expect(ada.page).to_have_url(f"{ada.console}/files/{bob.bucket}/")
