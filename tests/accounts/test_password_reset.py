"""Mails that users cause: a new password, the confirmation of an address, and a share."""

import re

import pytest

from harness.browser import Browser
from harness.ctl import Ctl
from harness.demo import binary
from harness.mail import MailServer
from harness.researcher import PASSWORD, Researcher
from harness.site import Keys

NEW_PASSWORD = "another long password"


@pytest.fixture
def server():
    with MailServer() as server:
        yield server


@pytest.fixture
def people(new_demo, folder, server):
    """Ada has used the mailed invitation, and Bob the one that the operator saw."""
    demo = new_demo(nodes=1, environment=server.environment())
    ada, bob = (Researcher(demo, folder, name) for name in ("ada", "bob"))
    for person in (ada, bob):
        printed = demo.ctl().json("user", "invite", person.name, "--email", f"{person.name}@example.org")
        mailed = link_for(server, person)
        person.accept(mailed if person is ada else printed["url"])
    return ada, bob


def link_for(server, person):
    return re.search(r"http\S+", server.take(f"{person.name}@example.org"))[0]


def ask(person, name):
    (browser := Browser()).open(f"{person.console}/sign-in")
    browser.click("Forgot your password?")
    return browser.submit(name=name)


def test_a_confirmed_address_resets_the_password_once_and_signs_in(people, server):
    (ada, bob), browser = people, Browser()
    assert len({ask(ada, name).text for name in ("nobody", "bob", " Ada@Example.org")}) == 1
    link = link_for(server, ada)
    assert Browser().open(link).ok and "Signed in as ada" in ada.sign_in().text
    browser.open(link)
    assert browser.submit(password="short", again="short").status_code == 400
    assert "Signed in as ada" in browser.submit(password=NEW_PASSWORD, again=NEW_PASSWORD).text
    assert "已过期" in Browser().open(f"{link}?lang=zh").text
    assert ada.browser.open(ada.console).url.endswith("/sign-in")
    assert ada.browser.submit(name="ada", password=PASSWORD).status_code == 403
    assert "Signed in as ada" in ada.browser.submit(name="ADA@example.org", password=NEW_PASSWORD).text

    bob.browser.click("Confirm your mail address")
    bob.browser.submit()
    link = link_for(server, bob)
    assert Browser().open(link).status_code == 403
    assert ada.browser.session.post(link, headers={"Origin": ada.console}).status_code == 404
    bob.browser.open(link)
    assert "is confirmed, and" in bob.browser.submit().text
    ask(bob, "bob")
    link = link_for(server, bob)
    bob.demo.ctl().run("user", "set-email", "bob", "other@example.org")
    assert Browser().open(link).status_code == 404
    assert [ask(bob, "other@example.org").status_code for _ in range(11)][-2:] == [200, 429]
    assert server.mails == []


def test_a_help_desk_mails_a_link_only_to_a_confirmed_address_and_never_sees_it(people, server):
    ada, demo = people[0], people[0].demo
    demo.ctl().run("user", "create", "desk", "--email", "desk@example.org")
    key = demo.ctl().json("role", "grant", "desk", "help-desk")
    desk = Ctl(binary("mucuractl"), demo.admin[0], Keys(key["access_key"], key["secret_key"]))
    for user, reason in (
        ("bob", "no confirmed mail address"),
        ("desk", "no password"),
        ("nobody", "no user"),
    ):
        assert reason in desk.attempt("user", "send-reset", user).stderr
    assert server.mails == []

    assert desk.json("user", "send-reset", "ada") == {"email": "ada@example.org"}
    (browser := Browser()).open(link_for(server, ada))
    assert "Signed in as ada" in browser.submit(password=NEW_PASSWORD, again=NEW_PASSWORD).text
    assert [desk.attempt("user", "send-reset", "ada").returncode for _ in range(3)] == [0, 0, 1]


def test_the_recipient_of_a_share_gets_a_mail_also_as_a_member_of_a_group(people, server):
    ada, ctl = people[0].log_in(), people[0].demo.ctl()
    ctl.run("group", "create", "juno", "--manager", "bob")
    for recipient in ("bob@example.org", "juno"):
        share = ada.json("share", "add", "user-ada/private/été", "--with", recipient)
        text = server.take("bob@example.org")
        assert "ada has shared “été”" in text and f"{ada.console}/sharing/received?open={share['id']}" in text
