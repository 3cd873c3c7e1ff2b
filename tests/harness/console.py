"""What a person does in the web console, for tests with Playwright."""

import io
import zipfile

from playwright.sync_api import expect

from .demo import REPOSITORY
from .researcher import PASSWORD

WEB = REPOSITORY / "node" / "console" / "web"


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


def confirm(page, name):
    """Presses the button of the dialog, and waits until the dialog has closed."""
    press(page.get_by_role("dialog"), name)
    expect(page.get_by_role("dialog")).to_have_count(0)


def fill_dialog(page, fields):
    """Types, selects or ticks the fields that have these labels."""
    for label, value in fields.items():
        field = page.get_by_role("dialog").get_by_label(label).first
        if isinstance(value, bool):
            field.set_checked(value)
        elif field.evaluate("field => field.localName") == "select":
            field.select_option(label=value)
        else:
            field.fill(value)


def _assert_no_error(page):
    errors = page.get_by_role("dialog").get_by_role("alert").all_inner_texts()
    assert not errors, errors


def show_plan(page):
    """Makes the dialog show its plan, if it has one. A dialog without fields does that by itself."""
    button = page.get_by_role("dialog").locator("[type=submit]")
    if button.evaluate("button => button.innerText === 'Next' && !!button.form.querySelector('.field')"):
        button.click()
    expect(
        button.filter(has_not_text="Next").or_(page.get_by_role("dialog").get_by_role("alert")).first
    ).to_be_visible()
    _assert_no_error(page)


def submit(page):
    """Confirms the dialog, typing a name if it asks for one. Returns its result, and closes it."""
    dialog = page.get_by_role("dialog")
    for label in dialog.locator("label", has_text="to confirm").all_inner_texts():
        dialog.get_by_label("to confirm").fill(label.split()[1])
    dialog.locator("[type=submit]").click()
    expect(page.locator("[role=dialog] form:not(:has([role=alert]))")).to_have_count(0)
    _assert_no_error(page)
    results = dialog.locator(".result > [role=status]").all_inner_texts()
    if results:
        confirm(page, "Close")
    return "".join(results)


def begin(scope, action, on=None):
    """Presses a button, or chooses from the menu of the item with the name `on`."""
    if on is None:
        press(scope, action)
        return
    press(scope, f"Actions for {on}")
    getattr(scope, "page", scope).get_by_role("menuitem", name=action, exact=True).click()


def perform(scope, action, fields=None, on=None):
    """Carries out an action from its button to its end, and returns the text of its result."""
    page = getattr(scope, "page", scope)
    begin(scope, action, on)
    fill_dialog(page, fields or {})
    show_plan(page)
    return submit(page)


def line_of(page, name):
    return page.get_by_role("row").filter(has=page.get_by_role("link", name=name, exact=True))


def from_menu(page, name, action):
    """Chooses from the menu at the end of a line in the list of files."""
    press(page, f"Menu of {name}")
    page.get_by_role("menuitem", name=action, exact=True).click()


def expect_names(page, names):
    expect(page.get_by_role("grid").get_by_role("link")).to_have_text(names)


def copied(result, label):
    """The text that a result offers for copying under this label."""
    lines = result.splitlines()
    return lines[lines.index(label) + 1]


def key_in(result):
    return {"access_key": copied(result, "Access key"), "secret_key": copied(result, "Secret key")}


def accept_invitation(page, url):
    page.goto(url)
    for field in page.locator("[type=password]").all():
        field.fill(PASSWORD)
    page.get_by_role("button").click()
    expect(page.get_by_role("heading", name="My files")).to_be_visible()


def sign_in_with_key(page, demo, key=None):
    """Signs in as an operator, by default with the root key."""
    key = key or demo.described
    page.goto(f"{demo.described['console'][0]}/sign-in?next=operate")
    page.get_by_label("Access key").fill(key["access_key"])
    page.get_by_label("Secret key").fill(key["secret_key"])
    press(page, "Sign in")


def forget_session(page):
    """Leaves the console first: a view that is still loading would begin a sign-in of its own."""
    page.goto("about:blank")
    page.context.clear_cookies()


def open_folder(person, path=""):
    person.page.goto(f"{person.console}/files/{person.bucket}/{path}")


def download(page, link):
    with page.expect_download() as started:
        page.get_by_role("link", name=link, exact=True).first.click()
    return started.value


def download_zip(page):
    with zipfile.ZipFile(io.BytesIO(download(page, "Download as zip").path().read_bytes())) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def choose(page, act, files):
    with page.expect_file_chooser() as chooser:
        act()
    chooser.value.set_files(files)


def upload(page, files, item="Choose files"):
    press(page, "Upload")
    choose(page, page.get_by_role("menuitem", name=item).click, files)


def drop(page, *paths):
    """Drags files or folders from the desktop onto the page."""
    browser = page.context.new_cdp_session(page)
    data = {"items": [], "files": [str(path) for path in paths], "dragOperationsMask": 1}
    for event in ("dragEnter", "dragOver", "drop"):
        browser.send("Input.dispatchDragEvent", {"type": event, "x": 700, "y": 500, "data": data})


def store(person, objects, **options):
    for key, body in objects.items():
        person.client.put_object(Bucket=person.bucket, Key=key, Body=body, **options)


def stored(person):
    bucket = {"Bucket": person.bucket}
    keys = [entry["Key"] for entry in person.client.list_objects_v2(**bucket).get("Contents", [])]
    return {key: person.client.get_object(**bucket, Key=key)["Body"].read() for key in keys}


def wait_until_loaded(page):
    expect(page.locator(".card, .split, .empty, main > h1").first).to_be_visible()
    expect(page.locator(".loading")).to_have_count(0)


def accessibility_violations(page):
    """What axe finds against WCAG A and AA in the page as it is now."""
    page.evaluate((WEB / "node_modules" / "axe-core" / "axe.min.js").read_text())
    options = {"runOnly": ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"], "iframes": False}
    found = page.evaluate("options => axe.run(options)", options)["violations"]
    return [(rule["id"], rule["nodes"][0]["html"]) for rule in found]
