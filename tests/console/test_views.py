"""What holds for every view: its states, its languages, the keyboard, phones and accessibility."""

import re

import pytest
from playwright.sync_api import expect

from harness.console import (
    WEB,
    accessibility_violations,
    press,
    sign_in_with_key,
    store,
    stored,
    wait_until_loaded,
)
from harness.researcher import PASSWORD

DATA = re.compile(r"/(s3|api/v1|api/admin)/")
OF_OPERATORS = [
    "",
    "/nodes",
    "/jobs",
    "/sites",
    "/buckets",
    "/accounts",
    "/usage",
    "/audit",
    "/drills",
    "/keys",
    "/settings",
]


@pytest.fixture(params=["two", pytest.param("all", marks=pytest.mark.full)])
def views(request, ada):
    """The URLs of the views that show data, or of the two most used. Ada has signed in as root too."""
    store(ada, {"notes.txt": b"text"})
    sign_in_with_key(ada.page, ada.demo)
    expect(ada.page.get_by_role("region", name="Health")).to_be_visible()
    if request.param == "two":
        return [f"{ada.console}/files/{ada.bucket}/", f"{ada.console}/operate"]
    of_users = ["files", f"files/{ada.bucket}/", f"files/{ada.bucket}/?file=notes.txt", f"trash/{ada.bucket}"]
    of_users += ["sharing/given", "sharing/received", "account", "account/keys", "account/storage"]
    of_users += ["account/computers"]
    explain = f"operate/explain?user={ada.name}&action=s3:GetObject&resource={ada.bucket}/a"
    return [
        f"{ada.console}/{path}" for path in [*of_users, explain, *(f"operate{path}" for path in OF_OPERATORS)]
    ]


def test_every_view_is_accessible_in_the_light_theme_on_a_phone_and_in_the_dark_one_on_a_desk(ada, views):
    page = ada.page
    for url in [
        *views,
        f"{ada.console}/account/connect",
        f"{ada.console}/identities",
        f"{ada.console}/sign-in",
    ]:
        page.goto(url)
        wait_until_loaded(page)
        assert page.get_by_role("alert").all_inner_texts() == [], url
        for width, theme in ((375, "light"), (1440, "dark")):
            page.set_viewport_size({"width": width, "height": 800})
            page.emulate_media(color_scheme=theme)
            assert page.evaluate("document.documentElement.scrollWidth") <= width, url
            assert accessibility_violations(page) == [], (url, theme)


def test_every_view_says_that_it_is_loading_refused_or_offline_and_recovers(ada, views):
    page, held, mode = ada.page, [], {}
    denial = {"code": "AccessDenied", "message": "Access Denied"}
    page.route(DATA, lambda route: mode["handle"](route))
    main = page.get_by_role("main")
    for url in views:
        mode["handle"] = lambda route: held.append(route)
        page.goto(url)
        expect(main.get_by_role("status", name="Loading").first, url).to_be_visible()
        mode["handle"] = lambda route: route.abort()
        while held:
            held.pop().abort()
        expect(main.get_by_role("alert").filter(has_text="No connection").first, url).to_be_visible()
        mode["handle"] = lambda route: route.fulfill(status=403, json=denial)
        main.get_by_role("button", name="Try again").first.click()
        expect(main.get_by_role("alert").filter(has_text="Access denied").first, url).to_be_visible()
        mode["handle"] = lambda route: route.continue_()
        page.context.set_offline(True)
        expect(main.get_by_text("You are offline")).to_be_visible()
        page.context.set_offline(False)
        expect(main.get_by_role("alert"), url).to_have_count(0)


@pytest.mark.parametrize(
    ("view", "request_part"),
    [
        ("trash", "ListOwnDeletedFiles"),
        pytest.param("trash", "list=conflicts", marks=pytest.mark.full),
        ("operate", "ListEnrolments"),
        pytest.param("operate", "GetTrafficHistory", marks=pytest.mark.full),
        pytest.param("operate/sites", "ListCopies", marks=pytest.mark.full),
        pytest.param("operate/keys", "GetRewrap", marks=pytest.mark.full),
        pytest.param("operate/buckets", "ListSharedBuckets", marks=pytest.mark.full),
    ],
)
def test_a_view_says_when_a_part_of_it_is_missing(demo, new_page, view, request_part):
    page = new_page()
    page.goto(demo.described["console_url"])
    page.route(re.compile(request_part), lambda route: route.abort())
    page.goto(f"{demo.described['console'][0]}/{view.replace('trash', 'trash/any')}")
    expect(page.get_by_text("The site cannot be reached").first).to_be_visible()


def test_a_session_that_has_ended_leads_to_the_sign_in_and_back(ada):
    page = ada.page
    page.context.clear_cookies()
    page.get_by_role("link", name="Access keys").click()
    press(page.get_by_role("alert"), "Sign in")
    page.get_by_label("User name").fill(ada.name)
    page.get_by_label("Password").fill(PASSWORD)
    page.keyboard.press("Enter")
    expect(page).to_have_url(f"{ada.console}/account/keys")


def test_a_folder_is_created_opened_and_deleted_with_the_keyboard_alone(ada):
    page, keys = ada.page, ada.page.keyboard

    def tab_to(element):
        for _ in range(40):
            keys.press("Tab")
            if element.evaluate("element => element === document.activeElement"):
                return
        raise AssertionError(f"the keyboard does not reach {element}")

    tab_to(page.get_by_role("button", name="New folder"))
    keys.press("Enter")
    expect(page.get_by_role("dialog").get_by_label("Name")).to_be_focused()
    keys.type("plots\n")
    expect(page.get_by_role("dialog")).to_have_count(0)
    expect(page.get_by_role("button", name="New folder")).to_be_focused()
    tab_to(page.get_by_role("grid"))
    store(ada, {"plots/mass": b"91", "plots/width": b"2"})
    keys.press("Enter")
    expect(page.get_by_role("link", name="width")).to_be_visible()
    expect(page.get_by_role("grid")).to_be_focused()
    keys.press("ArrowDown")
    keys.press("Delete")
    expect(page.get_by_text("This deletes 1 file")).to_be_visible()
    tab_to(page.get_by_role("dialog").get_by_role("button", name="Delete"))
    keys.press("Enter")
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert stored(ada) == {"plots/": b"", "plots/mass": b"91"}


def test_a_phone_shows_the_date_of_a_file_below_its_name(ada):
    store(ada, {"notes.txt": b"text"})
    ada.page.set_viewport_size({"width": 375, "height": 700})
    ada.page.reload()
    name, date = (
        ada.page.get_by_role("link", name="notes.txt"),
        ada.page.get_by_role("gridcell", name=re.compile(r"\d:\d\d")),
    )
    expect(date).to_be_in_viewport(ratio=1)
    assert date.bounding_box()["y"] > name.bounding_box()["y"] + 10


def test_the_menu_of_a_phone_opens_and_the_theme_is_remembered(ada):
    page = ada.page
    page.set_viewport_size({"width": 375, "height": 700})
    press(page, "Menu")
    page.get_by_label("Theme").select_option("dark")
    page.get_by_role("link", name="Deleted files").click()
    expect(page.get_by_text("The trash is empty")).to_be_visible()
    page.reload()
    expect(page.locator("body")).to_have_css("background-color", "rgb(23, 25, 28)")


def test_the_first_page_is_under_300_kb_and_speaks_french_and_chinese(ada, new_page):
    page = new_page(locale="fr-FR")
    page.context.add_cookies(ada.page.context.cookies())
    store(ada, {"plots/a": b"a"})
    page.goto(ada.console)
    expect(page.get_by_role("heading", name="Mes fichiers")).to_be_visible()
    expect(page.get_by_role("main").get_by_role("link", name="plots")).to_be_visible()
    sizes = page.evaluate("performance.getEntries().map(entry => entry.encodedBodySize ?? 0)")
    assert 100_000 < sum(sizes) < 300_000
    page.get_by_label("Langue").select_option("zh")
    expect(page.get_by_role("heading", name="我的文件")).to_be_visible()


def test_every_translation_has_the_placeholders_of_its_message():
    sources = "".join(path.read_text() for path in WEB.glob("src/text/for-*.ts"))
    text = r'"((?:[^"\\]|\\.)*)"'
    entries = re.findall(rf"{text}:\s*\[\s*{text},\s*{text},?\s*\]", sources)
    assert len(entries) > 300
    for entry in entries:
        english, french, chinese = (
            set(re.findall(r"(?<!one )(?<!other )\{(\w+)[,}]", text)) for text in entry
        )
        assert english == french == chinese, entry
