"""Nodes and mucuractl behind a forward proxy, with servers whose CA is private."""

import os
import socket
import subprocess

import pytest

from harness.demo import binary
from harness.forward_proxy import ForwardProxy, behind_proxy
from harness.grid_servers import TokenIssuer
from harness.grid_site import BUCKET, READER, GridSite
from harness.programs import environment_for
from harness.tiering import keys_file
from harness.waiting import wait_for


@pytest.fixture(scope="module")
def proxy():
    with ForwardProxy() as running:
        yield running


@pytest.fixture(scope="module")
def inside(site, proxy, module_folder):
    """A site that has the proxy. Its file of CAs was saved on Windows."""
    ca_file = module_folder / "extra.pem"
    ca_file.write_text(f"Our CA\n{site.pki.ca.file('0').read_text()}", encoding="utf-8-sig", newline="\r\n")
    settings = proxy.environment() | {"MUCURA_NODE_EXTRA_CA_FILE": str(ca_file)}
    with GridSite(module_folder, site.pki, "inside", **settings) as running:
        yield running


def test_imports_and_back_ends_use_the_proxy(site, inside, folder):
    url, keys = behind_proxy(site.s3_url), ("--keys-file", keys_file(folder, site.demo.keys))
    site.store(f"/{BUCKET}/events", body := os.urandom(300_000))
    inside.ctl.verdict(
        "import", "start", "runs", "--from", f"{url}/{BUCKET}", *keys, "--owner", "root", "--wait"
    )
    assert inside.read("/runs/events") == body
    site.root.create_bucket(Bucket="blobs")
    inside.ctl.run("backend", "add", "archive", "--s3", f"{url}/blobs", *keys)
    assert site.root.list_objects_v2(Bucket="blobs")["KeyCount"]


def test_webhooks_use_the_proxy_and_third_party_copies_do_not(inside, proxy, other):
    inside.root.create_bucket(Bucket="data")
    copied = inside.request("COPY", "/data/a", auth=inside.basic, headers={"Source": behind_proxy(other.url)})
    assert "private or local address" in copied.text and other.port not in proxy.tunnels

    other.routes["/events"] = lambda request: request.read_body() and request.respond(200)
    inside.ctl.run("webhook", "add", "hook", f"{behind_proxy(other.url)}/events")
    target = {"TopicArn": "arn:mucura:sns:us-east-1::hook", "Events": ["s3:ObjectCreated:*"]}
    inside.root.put_bucket_notification_configuration(
        Bucket="data", NotificationConfiguration={"TopicConfigurations": [target]}
    )
    inside.store("/data/a")
    wait_for(lambda: other.requests, 60, "the event arrives")


@pytest.mark.parametrize(
    ("listens_on", "named", "asks_proxy"),
    [("127.0.0.1", "127.0.0.2", True), ("127.0.0.2", "127.0.0.2", True), ("127.0.0.1", "localhost", False)],
    ids=["behind the proxy", "refused by the proxy", "on this machine"],
)
def test_a_provider_is_reached(inside, proxy, pki, listens_on, named, asks_proxy):
    with TokenIssuer(listens_on, pki.host) as issuer:
        issuer.url = issuer.url.replace(listens_on, named)
        inside.ctl.run("issuer", "set", "iam", "--url", issuer.url, "--client-id", "mucura")
        inside.ctl.run("issuer", "remove", "iam", "--yes")
        assert (issuer.port in proxy.tunnels) == asks_proxy


@pytest.mark.parametrize(("address", "other"), [("127.0.0.1", "127.0.0.2"), ("127.0.0.2", "127.0.0.1")])
def test_no_other_server_can_answer_at_a_providers_port(address, other):
    with TokenIssuer(address) as issuer:
        with pytest.raises(OSError, match="in use"):
            socket.create_server((other, issuer.port)).close()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((other, issuer.port)).close()


def test_mucuractl_reads_the_variables_as_curl_does(site, proxy, pki, folder):
    member = pki.voms_proxy(pki.person(), READER)

    def error(*arguments, **variables):
        arguments = arguments or ("credentials", "--proxy", member, "--grid-url", behind_proxy(site.url))
        environment = environment_for(site.environment(folder)) | proxy.environment() | variables
        done = subprocess.run(
            [binary("mucuractl"), *arguments], env=environment, capture_output=True, text=True, timeout=60
        )
        return done.stderr if done.returncode else None

    for exceptions in ("*", "example.org, 127.0.0.2", "example.org 127.0.0.0/8"):
        message = error(NO_PROXY=exceptions)
        assert "refused" in message and "through the proxy" not in message
    message = error(https_proxy=proxy.url.replace("cret", "wrong"))
    assert "proxy authorization required; directly: " in message and "wrong" not in message
    assert "must be an http:// URL" in error(HTTPS_PROXY=proxy.url.replace("http", "socks5"))
    assert error(HTTPS_PROXY=proxy.url.removeprefix("http://"), NO_PROXY="example.org") is None
    admin = {
        "ADMIN": behind_proxy(site.demo.admin[0]),
        "ACCESS_KEY": site.basic[0],
        "SECRET_KEY": site.basic[1],
    }
    assert error("user", "list", **{f"MUCURA_{name}": value for name, value in admin.items()}) is None


def test_the_check_of_the_configuration_refuses_a_faulty_file_of_cas(inside, pki, folder):
    pem = pki.ca.file("0").read_text()
    for text in ("", "no certificate", pem + pem[:500]):
        (folder / "ca.pem").write_text(text)
        command = [
            binary("mucura"),
            "serve",
            "--config",
            inside.demo.path(0) / "mucura.toml",
            "--check-config",
        ]
        environment = environment_for({"MUCURA_NODE_EXTRA_CA_FILE": str(folder / "ca.pem")})
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)
        assert done.returncode and "complete certificates in PEM" in done.stderr, done.stderr
