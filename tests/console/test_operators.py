"""Root, operators and auditors use their screens in Chromium."""

import re
import subprocess

from playwright.sync_api import expect

from harness.console import WEB, accessibility_violations, confirm, press
from harness.demo import binary
from harness.researcher import unique


def sign_in(page, demo, key):
    page.goto(f"{demo.described['console'][0]}/operate")
    page.get_by_label("Access key").fill(key["access_key"])
    page.get_by_label("Secret key").fill(key["secret_key"])
    press(page, "Sign in")


def test_every_screen_loads_and_is_accessible(demo_of_module, new_page):
    page = new_page(color_scheme="dark")
    sign_in(page, demo_of_module, demo_of_module.described)
    expect(page.get_by_role("region", name="Health")).to_contain_text("All data can be read")
    links = page.locator("nav .item").all()
    assert len(links) == 12
    for link in links:
        link.click()
        expect(link).to_have_attribute("aria-current", "page")
        expect(page.locator(".card").first).to_be_visible()
        expect(page.locator(".loading")).to_have_count(0)
        assert page.get_by_role("alert").all_inner_texts() == []
        assert accessibility_violations(page) == [], page.url


def test_a_change_shows_its_plan_and_command_and_is_in_the_audit_log(demo_of_module, new_page):
    page, name, ctl = new_page(), unique("carol"), demo_of_module.ctl(2)
    ctl.run("user", "create", name)
    sign_in(page, demo_of_module, demo_of_module.described)
    page.get_by_role("link", name="Accounts").click()
    press(page, f"Actions for {name}")
    page.get_by_role("menuitem", name="Suspend at all sites").click()
    press(page, "Show the plan")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("No data is deleted")
    expect(page.get_by_role("dialog").locator("code")).to_have_text(f"mucuractl user suspend {name}")
    assert ctl.json("user", "show", name)["state"] == "active"
    confirm(page, "Suspend at all sites")
    assert ctl.json("user", "show", name)["state"] == "suspended"
    page.get_by_role("link", name="Audit log").click()
    expect(page.get_by_role("row", name="SuspendUser")).to_contain_text(name)
    expect(page.get_by_role("row", name=re.compile(f"CreateUser.*{name}"))).to_contain_text("node3")
    assert "root SuspendUser" in ctl.run("audit", "--contains", name)


def test_an_auditor_can_only_read_and_the_session_ends_with_the_role(demo_of_module, new_page):
    page, name, ctl = new_page(), unique("dora"), demo_of_module.ctl()
    console, own_key = demo_of_module.described["console"][0], ctl.json("user", "create", name)
    for key in (own_key, demo_of_module.described | {"secret_key": "wrong"}):
        sign_in(page, demo_of_module, key)
        expect(page.get_by_role("alert")).to_contain_text("not the root key or an active admin key")
    sign_in(page, demo_of_module, ctl.json("role", "grant", name, "auditor"))
    page.get_by_role("link", name="Accounts").click()
    expect(page.get_by_role("link", name=name)).to_be_visible()
    expect(page.get_by_role("main").get_by_role("button")).to_have_count(0)
    headers = {"origin": console, "x-mucura-request": "1"}
    for path in ("RotateRootKey", "ReadRequestLog?node=2"):
        assert page.request.post(f"{console}/api/admin/{path}", headers=headers).status == 403
    assert page.request.get(f"{console}/s3/").status == 401
    ctl.run("role", "revoke", name)
    assert page.request.get(f"{console}/api/admin/GetStatus", headers=headers).status == 401


def test_links_that_are_forged_or_come_from_other_networks_do_not_sign_in(demo_of_module, new_demo, new_page):
    page = new_page()
    link = demo_of_module.described["console_url"]
    assert page.goto(re.sub(r"\.[0-9a-f]{64}\.", f".{'0' * 64}.", link)).status == 403
    closed = new_demo(nodes=1, environment={"MUCURA_CONSOLE_OPERATOR_NETWORKS": "192.0.2.0/24"})
    assert page.goto(closed.described["console_url"]).status == 403
    expect(page.get_by_role("alert")).to_contain_text("console.operator_networks")


def test_every_command_that_the_console_shows_exists():
    sources = "".join(path.read_text() for path in WEB.glob("src/**/*.tsx"))
    commands = set(re.findall(r'\bctl\(\s*"([a-z -]+)"', sources))
    assert len(commands) > 50
    for command in commands:
        subprocess.run([binary("mucuractl"), *command.split(), "--help"], check=True, capture_output=True)


def test_an_operator_can_sign_in_and_see_why_when_the_site_has_no_quorum(new_demo, new_page):
    demo, page = new_demo(), new_page()
    page.goto(demo.described["console_url"])
    page.context.clear_cookies()
    demo.kill(2)
    demo.kill(1)
    sign_in(page, demo, demo.described)
    expect(page.get_by_role("region", name="Health")).to_have_class(re.compile("is-bad"), timeout=90_000)
    expect(page.get_by_role("region", name="Needs your attention")).to_contain_text("node2 is down")
