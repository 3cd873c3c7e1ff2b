"""How nodes talk to mail servers: encrypted, slow and failing ones."""

import base64
import socket

import pytest

from harness import fake_clock
from harness.grid_pki import Pki
from harness.identity_provider import IdentityProvider
from harness.mail import MailServer
from harness.provoked import Provoked
from harness.researcher import Researcher, client
from harness.waiting import wait_for

MAIL_FAILS = Provoked("the mail server fails")


def invite(demo, name):
    return demo.ctl().json("user", "invite", name, "--email", f"{name}@example.org")


@pytest.mark.parametrize("security", ["starttls", "tls"])
def test_a_password_is_sent_only_over_tls_to_a_server_of_a_trusted_ca(new_demo, folder, security):
    pki = Pki(folder / "pki")
    (folder / "password").write_text("secret\n")
    settings = {
        "SECURITY": security,
        "USER": "node",
        "PASSWORD_FILE": folder / "password",
        "HOST_NAME": "n1.example",
    }
    environment = {f"MUCURA_MAIL_{name}": str(value) for name, value in settings.items()}
    with MailServer(security, pki.host) as server:
        environment |= {"MUCURA_NODE_EXTRA_CA_FILE": str(pki.ca.file("0"))}
        demo = new_demo(nodes=1, environment=server.environment() | environment)
        assert invite(demo, "ada")["url"] in server.take("ada@example.org")
        assert {b"EHLO n1.example", b"AUTH PLAIN " + base64.b64encode(b"\0node\0secret")} <= set(
            server.commands
        )

        demo.log.announce(MAIL_FAILS)
        server.commands.clear()
        server.certificate = Pki(folder / "other").host
        assert not invite(demo, "bob")["mailed"]
        server.security = "none"
        assert not invite(demo, "eva")["mailed"]
        assert not any(command.startswith((b"AUTH", b"MAIL")) for command in server.commands)


def test_a_slow_server_gets_the_mail_after_the_command_has_returned(new_demo):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        server.may_greet.clear()
        assert not invite(demo, "ada")["mailed"]
        server.may_greet.set()
        (mail,) = wait_for(lambda: server.mails, 30, "the mail arrives")
        name = socket.gethostname() + ("" if "." in socket.gethostname() else ".example.org")
        assert server.commands[0].decode() == f"EHLO {name}" and mail["Message-ID"].endswith(f"@{name}>")


def test_a_quota_warning_is_repeated_after_a_refusal_but_not_after_a_missing_confirmation(new_demo):
    def fill_quota(name):
        keys = ctl.json("user", "create", name, "--email", f"{name}@example.org")
        ctl.run("quota", "set", "--user", name, "--bytes", "100")
        (s3 := client("s3", demo, keys)).create_bucket(Bucket=name)
        s3.put_object(Bucket=name, Key="a", Body=bytes(95))

    def recipients():
        ctl.run("jobs", "run", "quota-warnings")
        return [mail["To"].split("@")[0] for mail in server.mails]

    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        demo.log.announce(MAIL_FAILS)
        ctl, server.confirmations = demo.ctl(), [b"451 later", None]
        fill_quota("ada")
        wait_for(lambda: len(recipients()) >= 2, 60, "the warning is repeated", 0.5)
        for name in ("bob", "eva"):
            fill_quota(name)
            wait_for(lambda name=name: name in recipients(), 60, "the job has run again", 0.5)
        assert recipients() == ["ada", "ada", "bob", "eva"]


@pytest.mark.full
@pytest.mark.needs("faketime")
def test_a_member_is_mailed_a_week_before_her_groups_lapse(new_demo, folder):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment() | fake_clock.ahead(0))
        with IdentityProvider(demo) as provider:
            provider.register(demo, "--admit", "/juno")
            demo.ctl().run("group", "create", "juno")
            demo.ctl().run(
                "group", "map", "juno", "--issuer", "iam", "--asserted", "/juno", "--role", "writer"
            )
            provider.describe("marie", groups=["/juno"], email="marie@example.org", email_verified=True)
            (marie := Researcher(demo, folder, "marie")).sign_in_through(provider)
            marie.log_in().run("account", "create-key", "laptop")
            demo.stop()
            demo.environment |= fake_clock.ahead(24)
            demo.start()
            wait_for(lambda: server.mails, 60, "a mail arrives")
        assert "ends in 5 days:\n\n- juno\n" in server.take("marie@example.org").replace("\r", "")


def test_a_server_that_refuses_to_relay_fails_the_test_until_it_relays_again(new_demo):
    def findings():
        return demo.ctl().attempt("doctor").stdout

    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        demo.log.announce(MAIL_FAILS, Provoked("an outside service cannot be used"))
        server.recipient_reply = b"550 5.1.1 no such user"
        assert not invite(demo, "ada")["mailed"] and "no such user" not in findings()
        server.recipient_reply = b"554 5.7.1 Relay access denied"
        assert not invite(demo, "bob")["mailed"] and "Relay access denied" in findings()
        server.recipient_reply = b"250 ok"
        assert "Relay access denied" not in findings() and not server.mails
