"""A real Chromium, and people who are signed in in it."""

import os
import re
import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

from harness import exercised
from harness.researcher import PASSWORD, Researcher

expect.set_options(timeout=30_000)


@pytest.fixture(scope="module")
def chromium():
    names = ["chromium", "chromium-browser"]
    # The headless shell is Chromium without its windows, and needs a third of the CPU time.
    if not os.environ.get("MUCURA_WHOLE_BROWSER"):
        names.insert(0, "chromium-headless-shell")
    program = next(filter(None, map(shutil.which, names)), None)
    if not program or not shutil.which("npm"):
        pytest.skip("the tests of the web console need chromium and npm")
    with sync_playwright() as playwright:
        # The browser can reach nothing but loopback.
        options = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu"]
        yield playwright.chromium.launch(executable_path=program, args=options)


def note_admin_call(response):
    if response.ok and (call := re.search(r"/api/admin/(\w+)", response.url)):
        exercised.note(exercised.ADMIN_CALL, call[1])


@pytest.fixture
def new_page(chromium):
    """Opens browsers that share no cookies. An uncaught error in a page fails the test."""
    contexts, errors = [], []

    def make(**options):
        contexts.append(chromium.new_context(**{"viewport": {"width": 1440, "height": 900}, **options}))
        page = contexts[-1].new_page()
        page.on("pageerror", lambda error: errors.append(error))
        page.on("response", note_admin_call)
        page.on("dialog", lambda dialog: dialog.accept())
        return page

    yield make
    for context in contexts:
        context.close()
    assert errors == []


@pytest.fixture(scope="module")
def demo(shared_demo):
    """A file whose tests change the site, or look at all its users, overrides this with `demo_of_module`."""
    return shared_demo


@pytest.fixture
def new_user(demo, folder, new_page):
    """Invites a user, who signs in. The person has the attributes `page` and `client` of S3."""

    def make(name):
        person = Researcher.invited(demo, folder, name)
        person.page, person.client = new_page(), person.s3()
        person.page.goto(f"{person.console}/files/{person.bucket}/")
        person.page.get_by_label("User name").fill(person.name)
        person.page.get_by_label("Password").fill(PASSWORD)
        person.page.get_by_role("button", name="Sign in").click()
        expect(person.page.get_by_text("This folder is empty")).to_be_visible()
        return person

    return make


@pytest.fixture
def ada(new_user):
    return new_user("ada")
