"""People enrol, and operators manage accounts, groups, quotas and settings in Chromium."""

import re
from functools import partial

import pytest
from playwright.sync_api import expect

from harness.console import accept_invitation, copied, forget_session, key_in, perform, press, store
from harness.console_operator import Operator
from harness.identity_provider import IdentityProvider
from harness.researcher import client, unique, works
from harness.waiting import wait_for


@pytest.fixture(scope="module")
def demo(demo_of_module):
    return demo_of_module


@pytest.fixture
def root(demo, new_page):
    return Operator(new_page(), demo)


def sign_in_at_provider(page, demo, name):
    forget_session(page)
    page.goto(demo.described["console"][0])
    page.get_by_role("link", name="Sign in with iam").click()
    page.locator("[name=login]").fill(name)
    page.locator("[name=password]").fill("any")
    page.locator("[type=submit]").click()
    press(page, "Continue")


def test_newcomers_enrol_through_their_institute_and_an_operator_decides(root, new_page):
    demo, page, marie, stranger = root.demo, new_page(), unique("marie"), unique("stranger")
    with IdentityProvider(demo) as provider:
        provider.register(demo, "--approve-all")
        for name in (marie, stranger):
            provider.describe(name, preferred_username=name)
            sign_in_at_provider(page, demo, name)
            expect(page.get_by_text("waiting for approval")).to_be_visible()
        expect(root.card("Needs your attention")).to_contain_text("2 people wait for approval")
        root.open("Accounts").do("Reject", within=root.line(stranger))
        root.do("Approve", {"User name": f"{marie}-c"}, within=root.line(marie))
        expect(root.card("Requests for an account")).to_contain_text("Nobody is waiting")
        sign_in_at_provider(page, demo, marie)
        expect(page).to_have_url(f"{demo.described['console'][0]}/files/user-{marie}-c/")
    assert stranger not in demo.ctl().run("user", "list")


def test_an_account_from_its_invitation_to_its_deletion(root, new_page):
    demo, name, heir = root.demo, unique("eve"), unique("heir")
    show = partial(demo.ctl().json, "user", "show", name)
    root.open("Accounts").do("Invite a user", {"User name": name, "Valid for": "30 days"})
    accept_invitation(new_page(), copied(root.do("Reset the password", on=name), "Link"))
    assert show()["expires"]
    root.do("Set the end of the account", {"Valid for": "No limit"}, on=name)
    assert not show()["expires"]
    key = key_in(root.do("New key", {"What it is for": "it's a test"}, on=name))
    for block, lift in (
        ("Suspend at all sites", "Lift the suspension"),
        ("Ban at this site", "Lift the ban"),
    ):
        root.do(block, {"Reason": "a stolen laptop"}, on=name)
        assert not works(demo, key) and show()["reason"] == "a stolen laptop"
        root.do(lift, on=name)
        assert works(demo, key)

    root.page.get_by_role("link", name=name, exact=True).click()
    for action, is_valid in (("Disable", False), ("Enable", True), ("Delete", False)):
        root.do(action, on=key["access_key"])
        assert works(demo, key) == is_valid
    key = key_in(root.do("New key", on=name))
    root.do("Revoke everything", on=name)
    assert "1 key" in root.plan and not works(demo, key)

    demo.ctl().run("user", "create", heir)
    demo.ctl().run("quota", "set", "--user", heir, "--bytes", "0")
    root.open("Accounts").do("Hand the buckets over", {"New owner": heir}, on=name)
    assert "of the quota. Uploads will fail" in root.plan and "Shares and links that end" in root.plan
    assert f"user-{name}" in root.plan and demo.ctl().json("user", "show", heir)["buckets"] == [
        f"user-{name}"
    ]
    root.do("Delete", on=name)
    assert name not in demo.ctl().run("user", "list")


def test_an_operator_gets_a_role_manages_a_group_and_is_not_offered_the_actions_of_root(root, new_page):
    demo, name, group = root.demo, unique("olga"), unique("juno")
    demo.ctl().run("user", "create", name)
    key = key_in(root.open("Accounts").do("Grant a role", {"Role": "Operator"}, on=name))
    olga = Operator(new_page(), demo, key).open("Accounts")
    root.do("New group", {"Name": group})
    root.do("Add a member", {"User name": name, "Role": "Reader"}, on=group)
    assert [member["role"] for member in demo.ctl().json("group", "show", group)["members"]] == ["reader"]
    root.do("Remove a member", on=group)
    client("s3", demo, demo.described).delete_bucket(Bucket=f"group-{group}")
    expect(root.card("Groups")).not_to_contain_text(f"group-{group}")
    root.do("Delete", on=group)
    olga.do("New group", {"Name": f"{group}-2", "Manager": name})
    olga.do("New bucket", {"Name": f"{group}-raw"}, on=f"{group}-2")
    (left,) = demo.ctl().json("group", "list")["groups"]
    assert left["name"] == f"{group}-2" and f"{group}-raw" in left["buckets"]
    press(olga.page, f"Actions for {name}")
    offered = olga.page.get_by_role("menuitem").all_inner_texts()
    assert "Suspend at all sites" in offered and "Grant a role" not in offered
    olga.page.keyboard.press("Escape")
    expect(olga.open("Keys and certificates").card("Nodes")).to_contain_text("Valid")
    expect(olga.page.get_by_role("button", name="Replace the root key")).to_have_count(0)
    root.do("Revoke", within=root.card("Operators and auditors"))
    expect(olga.page.get_by_text("You are signed out")).to_be_visible()


def test_quotas_are_set_usage_is_shown_and_access_is_explained(root, ada):
    page = root.page
    store(ada, {"a": bytes(950_000)})
    root.open("Usage and quotas").do(
        "Set limits", {"Quota": "1 MB", "Objects": "2 000"}, within=root.line(ada.name)
    )
    expect(root.line(ada.name)).to_contain_text("95 %")
    limits = ada.json("account", "usage")["quotas"][0]["limits"]
    assert (limits["bytes"], limits["objects"]) == (1_000_000, 2000)
    root.do(
        "Set limits", {"Quota": "1,5 To"}, within=root.card("Default limits").get_by_role("row", name="Guest")
    )
    expect(root.card("Default limits")).to_contain_text("1.5\xa0TB")
    ada.client.get_object(Bucket=ada.bucket, Key="a", Range="bytes=1-200000")["Body"].read()

    def is_recorded():
        root.demo.ctl().run("jobs", "run", "traffic")
        lines = ada.json("account", "report")["lines"]
        return sum(line["downloaded_bytes"] for line in lines) >= 200_000 and lines[-1]["stored_bytes"]

    wait_for(is_recorded, 60, "the usage is recorded")
    page.get_by_role("link", name="Last 30 days").click()
    cells = root.card("Last 30 days").get_by_role("row", name=ada.name).get_by_role("cell")
    expect(cells).to_have_text([ada.name, "950\xa0kB", re.compile(r"^[1-9]\d*$"), "950\xa0kB", "200\xa0kB"])
    root.check_command(root.card("Last 30 days").locator("code").inner_text())
    page.get_by_role("link", name="Busiest now").click()

    def is_shown_as_busy():
        ada.client.get_object(Bucket=ada.bucket, Key="a")["Body"].read()
        cells = (
            root.card("Busiest now").get_by_role("row", name=ada.name).get_by_role("cell").all_inner_texts()
        )
        return cells and float(cells[1]) > 0 and re.search("[kM]B", cells[2])

    wait_for(is_shown_as_busy, 60, "her downloads are shown")
    root.open("Buckets").do("Set limits", {"Requests per second": "50"}, on=ada.bucket)

    root.open("Explain access")
    for user, verdict in ((ada.name, "Allowed"), ("anonymous", "Denied")):
        page.get_by_label("User name").fill(user)
        page.get_by_label("Bucket, or").fill(f"{ada.bucket}/a")
        press(page, "Explain")
        expect(root.card("Result")).to_contain_text(verdict)
    root.check_command(root.card("Result").locator("code").inner_text())


def test_an_operator_revokes_the_link_of_a_user(root, ada):
    perform(ada.page, "Share folder", {"Share with": "Anyone with the link"})
    root.open("Accounts").page.get_by_role("link", name=ada.name).click()
    root.do("Revoke", within=root.card("Shares and links"))
    assert ada.json("share", "list")["given"] == []
