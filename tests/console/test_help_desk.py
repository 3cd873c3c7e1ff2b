"""A help desk supports a user in Chromium and with mucuractl, without the root key."""

import json
import re

import pytest
import requests
from playwright.sync_api import expect

from harness.console import accessibility_violations, store, stored
from harness.console_operator import Operator
from harness.ctl import Ctl
from harness.demo import binary
from harness.mail import MailServer
from harness.researcher import Researcher, client, unique
from harness.site import Keys
from harness.waiting import wait_for


@pytest.fixture
def key(demo):
    return demo.ctl().json("role", "grant", demo.ctl().create_user(unique("desk"))["name"], "help-desk")


@pytest.fixture
def desk(demo, key):
    return Ctl(binary("mucuractl"), demo.admin[0], Keys(key["access_key"], key["secret_key"]))


def test_it_sees_the_quota_and_why_an_upload_has_failed(demo, new_page, key, desk):
    user, other = (demo.ctl().create_user(unique(name)) for name in ("ada", "bob"))
    name, login = user["name"], (user["access_key"], user["secret_key"])
    demo.ctl().run("quota", "set", "--user", name, "--bytes", "10KB")
    client("s3", demo, user).create_bucket(Bucket=f"user-{name}")
    tree = f"{demo.described['console'][-1]}/remote.php/webdav"
    assert requests.request("PROPFIND", f"{tree}/", auth=login, timeout=30).status_code == 207
    assert requests.put(f"{tree}/été.root", b"x" * 20_000, auth=login, timeout=30).status_code == 507

    wait_for(lambda: "QuotaExceeded" in desk.run("user", "refusals", name), 10, "the refusal is listed")
    assert "/été.root" in desk.run("user", "computers", name)
    assert desk.json("user", "refusals", other["name"]) == {"requests": []}
    operator = Operator(new_page(), demo, key).open("Accounts")
    operator.page.get_by_role("link", name=name, exact=True).click()
    expect(operator.card("Quota")).to_contain_text("10 kB")
    expect(operator.card("Computers")).to_contain_text("été.root")
    expect(operator.card("Failed requests")).to_contain_text("été.root")
    assert accessibility_violations(operator.page) == []


def test_it_restores_files_but_not_for_new_readers_nor_in_a_foreign_bucket(demo, new_page, ada, key, desk):
    store(ada, {"paper/referees": b"secret", "paper/text": b"text", "plots/mass": b"91"})
    ada.client.delete_object(Bucket=ada.bucket, Key="paper/referees")
    ada.run(
        "share",
        "add",
        f"{ada.bucket}/paper/",
        "--with",
        stranger := demo.ctl().create_user(unique("bob"))["name"],
    )
    for path in ("paper/text", "plots/mass"):
        ada.client.delete_object(Bucket=ada.bucket, Key=path)

    assert "may not use its trash" in desk.attempt("user", "restore", stranger, ada.bucket).stderr
    counted = desk.attempt("user", "restore", ada.name, ada.bucket, "--dry-run")
    assert counted.stdout == "Would restore 2 objects.\n" and "skipped 1 object" in counted.stderr
    assert stored(ada) == {}
    assert desk.run("user", "restore", ada.name, f"{ada.bucket}/plots/") == "Restored 1 object.\n"
    operator = Operator(new_page(), demo, key).open("Accounts")
    operator.do("Restore deleted files", on=ada.name)
    assert operator.plan == "Files to restore: 1. Skipped, because other people would get access: 1."
    assert stored(ada) == {"paper/text": b"text", "plots/mass": b"91"}

    def audited():
        records = map(json.loads, demo.ctl().run("audit", "--json", "--contains", ada.name).splitlines())
        return [record["role"] for record in records if record["call"] == "RestoreForUser"]

    assert set(wait_for(audited, 10, "the restores are in the audit log")) == {"help-desk"}


def test_it_mails_a_link_for_a_new_password(new_demo, new_page, folder):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        demo.ctl().run("user", "invite", "ada", "--email", "ada@example.org")
        Researcher(demo, folder, "ada").accept(re.search(r"http\S+", server.take("ada@example.org"))[0])
        demo.ctl().create_user("desk")
        operator = Operator(new_page(), demo, demo.ctl().json("role", "grant", "desk", "help-desk"))
        result = operator.open("Accounts").do("Mail a link for a new password", on="ada")
        assert result == "A link was sent to ada@example.org."
        assert "/password-reset/" in server.take("ada@example.org")
