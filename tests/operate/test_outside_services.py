"""Checks and alerts for what expires or lies outside the site."""

import json
import shutil

import pytest

from harness.alerts import assert_firing
from harness.clients import boto3_client
from harness.fleet import Fleet
from harness.grid_pki import Pki
from harness.grid_site import GridSite
from harness.identity_provider import IdentityProvider
from harness.mail import MailServer
from harness.metrics import metric
from harness.site_log import Provoked
from harness.waiting import wait_for
from harness.wire import get


def complaints(ctl):
    (node,) = json.loads(ctl.attempt("doctor", "--json").stdout)["nodes"]
    return {
        finding["subject"]: finding["text"] for finding in node["findings"] if finding["severity"] != "fine"
    }


def test_doctor_and_the_metrics_show_a_dead_provider_and_mail_server(new_demo):
    with MailServer() as mail:
        demo = new_demo(nodes=1, environment=mail.environment())
        with IdentityProvider(demo) as provider:
            provider.register(demo)
            assert not {"issuer iam", "mail server", "addresses"} & complaints(demo.ctl()).keys()
            assert metric(demo.health[0], "mucura_issuer_up", issuer="iam") == 1
            assert metric(demo.health[0], "mucura_mail_server_up") == 1 and not mail.mails
    demo.log.announce(Provoked("the provider and the mail server have stopped"))
    demo.ctl().run("jobs", "run", "outside-services")
    wait_for(lambda: metric(demo.health[0], "mucura_issuer_up") == 0, 30, "the job has run")
    assert metric(demo.health[0], "mucura_mail_server_up") == 0
    assert {"issuer iam", "mail server"} <= complaints(demo.ctl()).keys()
    assert "Warning: the mail has not been sent" in demo.ctl().run(
        "user", "invite", "ada", "--email", "a@example.org"
    )


def test_a_service_that_one_node_cannot_use_is_refused(new_demo, folder):
    source = new_demo(nodes=1, options=["--tls"])
    boto3_client(source.site()).create_bucket(Bucket="runs")
    (folder / "keys").write_text(f"access_key={source.keys.access_key}\nsecret_key={source.keys.secret_key}")
    (folder / "fleet").mkdir()
    with IdentityProvider(source) as provider, Fleet(folder / "fleet", 2, 1) as fleet:
        fleet.machines[0].environment["MUCURA_NODE_EXTRA_CA_FILE"] = provider.ca_certificate
        fleet.found(2)
        (folder / "site.toml").write_text(f'[issuers.iam]\nurl = "{provider.url}"\nclient_id = "mucura"')
        for command in (
            f"issuer set iam --url {provider.url} --client-id mucura",
            f"vo set juno --area group-juno --issuer {provider.url}",
            f"import start runs --from {source.endpoints[0]} --keys-file {folder}/keys",
            f"apply {folder}/site.toml",
        ):
            done = fleet.ctl().attempt(*command.split())
            assert done.returncode == 1 and "node2: " in done.stderr and "node1" not in done.stderr, (
                done.stderr
            )
        assert fleet.ctl().json("export") == {}


def test_doctor_names_a_private_address_that_users_would_get(new_demo):
    demo = new_demo(nodes=1, environment={"MUCURA_CONSOLE_URL": "https://console.example.org/"})
    assert "set s3.url" in complaints(demo.ctl())["addresses"]


@pytest.mark.full
@pytest.mark.needs("promtool")
def test_the_alerts_fire_on_the_metrics_of_a_real_node(folder, shared_demo):
    pki = Pki(folder / "pki")
    pki.ca.revoke(next_update_s=30 * 86_400)
    with (
        MailServer() as mail,
        GridSite(folder, pki, MUCURA_NODE_EXTRA_CA_FILE=str(pki.ca.file("0")), **mail.environment()) as site,
    ):
        health = site.demo.health[0]

        def series():
            site.ctl.attempt("doctor")
            lines = get(f"{health}/metrics", timeout_s=10).body.decode().splitlines()
            wanted = (
                "mucura_certificate",
                "mucura_grid",
                "mucura_issuer",
                "mucura_mail",
                "mucura_metadata_b",
            )
            return {
                name: f"{value}+0"
                for name, value in (line.rsplit(" ", 1) for line in lines if line.startswith(wanted))
            }

        with IdentityProvider(shared_demo) as provider:
            provider.register(site.demo)
            assert_firing(folder, series(), [])
        site.demo.log.announce(Provoked("a certificate is about to expire"))
        mail.__exit__()
        pki.ca.revoke(next_update_s=3600)
        shutil.copy(pki.save(pki.ca.issue("/C=FR/O=Grid/CN=localhost", host=True, end_s=86_400)), pki.host)
        wait_for(lambda: metric(health, "mucura_grid_outdated_crls", state="expiring"), 30, "the CRL is read")
        wait_for(
            lambda: metric(health, "mucura_certificate_left_seconds", certificate="grid") <= 86_400,
            30,
            "a reload",
        )
        assert_firing(
            folder, series(), ["CertificateExpires", "CrlsOutdated", "IssuerDown", "MailServerDown"]
        )
        for kind in ("node", "site-ca", "grid-ca", "extra-ca"):
            assert metric(health, "mucura_certificate_left_seconds", certificate=kind) > 0
        age = metric(health, "mucura_metadata_backup_age_seconds")
        site.ctl.run("metadata", "backup", str(folder / "backup"))
        assert metric(health, "mucura_metadata_backup_age_seconds") < age
