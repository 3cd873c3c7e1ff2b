"""What a person does in the web console, for tests with Playwright."""

from playwright.sync_api import expect

from .demo import REPOSITORY

WEB = REPOSITORY / "node" / "console" / "web"


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


def confirm(page, name):
    """Presses the button of the dialog, and waits until the dialog has closed."""
    press(page.get_by_role("dialog"), name)
    expect(page.get_by_role("dialog")).to_have_count(0)


def choose(page, act, files):
    with page.expect_file_chooser() as chooser:
        act()
    chooser.value.set_files(files)


def upload(page, files, item="Choose files"):
    press(page, "Upload")
    choose(page, page.get_by_role("menuitem", name=item).click, files)


def store(person, objects, **options):
    for key, body in objects.items():
        person.client.put_object(Bucket=person.bucket, Key=key, Body=body, **options)


def stored(person):
    bucket = {"Bucket": person.bucket}
    keys = [entry["Key"] for entry in person.client.list_objects_v2(**bucket).get("Contents", [])]
    return {key: person.client.get_object(**bucket, Key=key)["Body"].read() for key in keys}


def accessibility_violations(page):
    """What axe finds against WCAG A and AA in the page as it is now."""
    page.evaluate((WEB / "node_modules" / "axe-core" / "axe.min.js").read_text())
    options = {"runOnly": ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"], "iframes": False}
    found = page.evaluate("options => axe.run(options)", options)["violations"]
    return [(rule["id"], rule["nodes"][0]["html"]) for rule in found]
