"""Root, operators and auditors use their screens in Chromium."""

import re

from playwright.sync_api import expect

from harness.clients import boto3_client
from harness.console import WEB, accessibility_violations, confirm, forget_session, press, sign_in_with_key
from harness.console_calls import admin_calls, calls_without_screen
from harness.researcher import unique
from harness.tiering import BACKEND_FAILS, DirectoryBackend, settle


def test_a_change_shows_its_plan_and_command_and_is_in_the_audit_log(demo_of_module, new_page):
    page, name, ctl = new_page(), unique("carol"), demo_of_module.ctl(2)
    ctl.run("user", "create", name)
    sign_in_with_key(page, demo_of_module)
    page.get_by_role("link", name="Accounts").click()
    press(page, f"Actions for {name}")
    page.get_by_role("menuitem", name="Suspend at all sites").click()
    press(page, "Next")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("No data is deleted")
    expect(page.get_by_role("dialog").locator("code")).to_have_text(f"mucuractl user suspend {name}")
    assert ctl.json("user", "show", name)["state"] == "active"
    confirm(page, "Suspend at all sites")
    assert ctl.json("user", "show", name)["state"] == "suspended"
    page.get_by_role("link", name="Audit log").click()
    expect(page.get_by_role("row", name="SuspendUser")).to_contain_text(name)
    expect(page.get_by_role("row", name=re.compile(f"CreateUser.*{name}"))).to_contain_text("node3")
    page.reload()
    expect(page.get_by_role("row", name="SuspendUser")).to_be_visible()
    expect(page.get_by_role("row", name="ReadOperatorLog")).to_have_count(0)
    page.get_by_role("link", name="All admin calls").click()
    expect(page.get_by_role("row", name="ReadOperatorLog").first).to_be_visible()
    page.get_by_role("link", name="Requests and sign-ins").click()
    expect(page.get_by_role("row", name="OperatorSignIn").first).to_contain_text("root")
    assert "root SuspendUser" in ctl.run("audit", "--contains", name)


def test_an_auditor_can_only_read_and_the_session_ends_with_the_role(demo_of_module, new_page):
    page, name, ctl = new_page(), unique("dora"), demo_of_module.ctl()
    console, own_key = demo_of_module.described["console"][0], ctl.json("user", "create", name)
    for key in (own_key, demo_of_module.described | {"secret_key": "wrong"}):
        sign_in_with_key(page, demo_of_module, key)
        expect(page.get_by_role("alert")).to_contain_text("not the root key or an active admin key")
    sign_in_with_key(page, demo_of_module, ctl.json("role", "grant", name, "auditor"))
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


def test_an_operator_can_sign_in_and_see_why_when_the_site_has_no_quorum(new_demo, new_page):
    demo, page = new_demo(), new_page()
    page.goto(demo.described["console_url"])
    forget_session(page)
    demo.kill(2)
    demo.kill(1)
    sign_in_with_key(page, demo)
    expect(page.get_by_role("region", name="Health")).to_have_class(re.compile("is-bad"), timeout=90_000)
    expect(page.get_by_role("region", name="Needs your attention")).to_contain_text("node2 is down")
    page.get_by_role("listitem").filter(has_text="node2 is down").get_by_role("link", name="Runbook").click()
    expect(page.get_by_role("article").get_by_role("heading", name="Symptom")).to_be_visible()
    assert accessibility_violations(page) == []


def test_a_class_is_placed_on_a_back_end_whose_outage_needs_attention(new_demo, new_page, folder):
    demo, page, backend = new_demo(nodes=1), new_page(), DirectoryBackend(folder / "lustre")
    demo.ctl().run("backend", "add", "lustre", *backend.options)
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="runs")
    s3.put_object(Bucket="runs", Key="a", Body=bytes(300_000), StorageClass="GLACIER")
    sign_in_with_key(page, demo)
    page.get_by_role("link", name="Storage classes").click()
    press(page, "Place a class")
    page.get_by_label("Stored in").select_option("backend lustre")
    press(page, "Next")
    expect(page.get_by_role("region", name="Plan")).to_contain_text("300 kB")
    command = "mucuractl class set GLACIER --backend lustre"
    expect(page.get_by_role("dialog").locator("code")).to_have_text(command)
    confirm(page, "Place a class")
    settle(demo)
    assert len(backend.files()) == 1
    demo.log.announce(BACKEND_FAILS)
    backend.path.rename(folder / "away")
    expect(page.get_by_role("table", name="Back ends")).to_contain_text("does not exist", timeout=60_000)
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("region", name="Needs your attention")).to_contain_text("back end lustre")


def test_every_admin_call_is_named_by_a_screen_or_has_a_reason():
    """An early warning. The suite `coverage` checks that the screens really make these calls."""
    sources = "".join(path.read_text() for path in WEB.glob("src/*/*.tsx"))
    assert {call for call in admin_calls() if f'"{call}"' not in sources} == calls_without_screen()
