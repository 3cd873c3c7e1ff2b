"""People enrol and sign in, through a real identity provider or with a password."""

import json
import os
import stat
import sys
from urllib.parse import parse_qs, urlsplit

import pytest

from harness import programs
from harness.browser import Browser
from harness.errors import refused
from harness.identity_provider import CLIENT_SECRET, IdentityProvider
from harness.researcher import PASSWORD, ROLE, Researcher, client, unique, works
from harness.site_log import Provoked
from harness.waiting import wait_for

DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


def newcomer(demo, folder, provider, *groups, **claims):
    person = Researcher(demo, folder, unique("marie"))
    provider.describe(person.name, groups=groups, **claims)
    return person


def user_names(demo):
    return {user["name"] for user in demo.ctl().json("user", "list")["users"]}


def waiting(demo):
    return {request["name"]: request["id"] for request in demo.ctl().json("enrolment", "list")["enrolments"]}


def configure(person, tool, path):
    (person.home / path).parent.mkdir(parents=True, exist_ok=True)
    (person.home / path).write_text(person.run("client-config", tool))


@pytest.mark.needs("rclone")
def test_a_newcomer_enrols_and_uses_real_clients_over_https(new_demo, folder):
    ca_certificate = str(folder / "site-0" / "ca.pem")
    environment = {"SSL_CERT_FILE": ca_certificate, "MUCURA_LOG_FILTER": "debug,openraft=off,sled=off"}
    demo = new_demo(nodes=1, options=["--tls"], environment=environment | {"MUCURA_AUDIT_REQUESTS": "1"})
    with IdentityProvider(demo) as provider:
        provider.register(demo, "--admit", "/juno")
        marie = newcomer(demo, folder, provider, "/juno")
        marie.sign_in_through(provider)
        assert f"Signed in as {marie.name}" in marie.browser.text and marie.bucket in marie.browser.text
        (cookie,) = (cookie for cookie in marie.browser.session.cookies if "mucura" in cookie.name)
        assert cookie.name.startswith("__Host-") and cookie.secure and cookie.has_nonstandard_attr("HttpOnly")
        marie.log_in()
        web_token = provider.id_token(marie.name)

    def run(*command, **variables):
        return programs.run(*command, environment=marie.environment | variables)

    (folder / "a.txt").write_text("hello")
    configure(marie, "aws", ".aws/config")
    target = f"s3://{marie.bucket}/aws.txt"
    run(programs.beside_python("aws"), "--profile", "mucura", "s3", "cp", str(folder / "a.txt"), target)
    put = f"import boto3; boto3.client('s3').put_object(Bucket='{marie.bucket}', Key='%s', Body=b'hello')"
    run(sys.executable, "-c", put % "boto3.txt", AWS_PROFILE="mucura")
    configure(marie, "rclone", ".config/rclone/rclone.conf")
    run(
        "rclone",
        "--ca-cert",
        ca_certificate,
        "copyto",
        str(folder / "a.txt"),
        f"mucura:{marie.bucket}/rclone.txt",
    )
    configure(marie, "s3cmd", ".s3cfg")
    run(programs.beside_python("s3cmd"), "put", str(folder / "a.txt"), f"s3://{marie.bucket}/s3cmd.txt")

    # A job has no login and no configuration, and the provider is down by now.
    (folder / "token").write_text(f"{web_token}\n")
    job = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(folder / "token"), "AWS_ROLE_ARN": ROLE, "HOME": str(folder)}
    job |= {
        "AWS_ENDPOINT_URL": demo.endpoints[0],
        "AWS_CA_BUNDLE": ca_certificate,
        "AWS_DEFAULT_REGION": "us-east-1",
    }
    run(sys.executable, "-c", put % "job.txt", **job)

    stored = [found["Key"] for found in marie.s3().list_objects_v2(Bucket=marie.bucket)["Contents"]]
    assert stored == ["aws.txt", "boto3.txt", "job.txt", "rclone.txt", "s3cmd.txt"]
    files = list((marie.home / ".config" / "mucura").iterdir())
    assert len(files) == 4 and {stat.S_IMODE(file.stat().st_mode) for file in files} == {0o600}

    invitation = demo.ctl().json("user", "invite", "ada")["url"]
    Researcher(demo, folder, "ada").accept(invitation)
    cached = marie.json("credentials")
    link = client("s3", demo, cached).generate_presigned_url(
        "get_object", {"Bucket": marie.bucket, "Key": "none"}
    )
    assert marie.browser.open(link).status_code == 404
    login_key = json.loads((marie.home / ".config/mucura/login.json").read_text())["token"].split(".")[1]
    secrets = [CLIENT_SECRET, PASSWORD, web_token, login_key, cookie.value, invitation.rpartition("/")[2]]
    demo.stop()
    logs = [*demo.log.files(), *(demo.path(0) / "audit").iterdir()]
    text = "".join(log.read_text() for log in logs)
    assert "AssumeRoleWithWebIdentity" in text and "SetIssuer" in text and "ConfirmDevice" in text
    assert not [
        secret for secret in (*secrets, cached["SecretAccessKey"], cached["SessionToken"]) if secret in text
    ]


def test_a_manager_or_an_operator_approves_and_nobody_else(demo, folder, provider, invite):
    host, other = invite("host"), invite("other")
    demo.ctl().run("group", "add", "hosts", host.name, "--role", "manager")
    demo.ctl().run("group", "create", unique("others"), "--manager", other.name)
    first, second, third = (newcomer(demo, folder, provider, "/guests") for _ in range(3))
    for guest in (first, second, third, first):
        guest.sign_in_through(provider)
        assert "waiting for approval" in guest.browser.text
    requests = waiting(demo)
    assert set(requests) == {first.name, second.name, third.name} and first.name not in user_names(demo)

    assert other.json("account", "requests") == {"enrolments": []}
    assert "no waiting request" in other.attempt("account", "approve", requests[first.name]).stderr
    assert host.json("account", "approve", requests[first.name])["bucket"] == first.bucket
    demo.ctl().run("enrolment", "approve", requests[second.name], "--name", "renamed")
    host.run("account", "reject", requests[third.name])
    assert waiting(demo) == {} and third.name not in user_names(demo)
    for guest, name in ((first, first.name), (second, "renamed")):
        guest.sign_in_through(provider)
        assert f"Signed in as {name}" in guest.browser.text


def test_a_person_whom_no_rule_admits_leaves_nothing_behind(demo, folder, provider):
    before = user_names(demo), waiting(demo)
    stranger = newcomer(demo, folder, provider, "/elsewhere")
    assert stranger.sign_in_through(provider).status_code == 403
    assert "no rule of this site admits you" in stranger.browser.text
    assert (user_names(demo), waiting(demo)) == before


def test_a_name_at_the_provider_takes_no_account_and_stays_text(demo, folder, provider, invite):
    ada = invite("ada", "--email", "ada@example.org")
    for wanted, given in ((ada.name, f"{ada.name}-2"), ("root", "root-2"), ("<b>Eve</b>", "b-eve-b")):
        eve = newcomer(demo, folder, provider, "/juno", preferred_username=wanted, email="ada@example.org")
        eve.sign_in_through(provider)
        assert f"Signed in as {given} " in eve.browser.text
    ada.browser.open(f"{ada.console}/sign-in")
    assert "<script>" not in ada.browser.submit(name='"><script>', password="x").text


def test_a_callback_works_once_and_only_in_its_own_browser(demo, folder, provider):
    marie = newcomer(demo, folder, provider, "/juno")
    callback = marie.sign_in_through(provider, until="/auth/callback")
    cookies = marie.browser.session.cookies.copy()
    (state,) = parse_qs(urlsplit(callback).query)["state"]
    assert Browser().open(callback).status_code == 400
    assert marie.browser.open(callback.replace(state, "x" * 43)).status_code == 400
    assert marie.browser.open(callback.replace("iss=http", "iss=other")).status_code == 403
    assert marie.name not in user_names(demo)
    assert marie.browser.open(callback).status_code == 200

    thief = Browser()
    thief.session.cookies = cookies
    assert thief.open(callback).status_code == 400 and "invalid_grant" in thief.text
    assert thief.open(marie.console).url.endswith("/sign-in")


def test_an_unreachable_provider_is_named_and_new_keys_are_fetched_when_it_returns(new_demo, folder):
    demo = new_demo(nodes=1)
    with IdentityProvider(demo) as provider:
        provider.register(demo, "--admit-all")
        marie = Researcher(demo, folder, "marie")
        callback = marie.sign_in_through(provider, until="/auth/callback")
        old_token, unknown_key = provider.token("pierre"), provider.token("pierre", header={"kid": "next"})
        demo.log.announce(outage := Provoked("the provider stops"))
        provider.stop()
        assert marie.browser.open(callback).status_code == 502 and provider.url in marie.browser.text
        assert user_names(demo) == set()
        failed = demo.ctl().attempt("issuer", "set", "other", "--url", provider.url, "--client-id", "x")
        assert "cannot be used" in failed.stderr and len(demo.ctl().json("issuer", "list")["issuers"]) == 1

        # The stored keys outlast a restart.
        demo.terminate(0)
        demo.start_node(0)

        def assume(token):
            return client("sts", demo).assume_role_with_web_identity(
                RoleArn=ROLE, RoleSessionName="job", WebIdentityToken=token
            )

        assume(old_token)
        with refused("IDPCommunicationError", 400):
            assume(unknown_key)
        provider.start()
        wait_for(lambda: assume(provider.token("pierre")), 30, "the new keys are fetched", 0.5)
        demo.log.end(outage)
        with refused("InvalidIdentityToken", 400):
            assume(old_token)

        assert demo.ctl().attempt("issuer", "remove", "iam", typed="no\n").returncode == 1
        assume(provider.token("pierre"))
        demo.ctl().run("issuer", "remove", "iam", "--yes")
        with refused("InvalidIdentityToken", 400):
            assume(provider.token("pierre"))
        assert user_names(demo) == {"pierre"}


def test_a_user_links_a_second_identity_with_a_fresh_proof_of_both(demo, folder, provider, invite):
    ada, bob = invite("ada"), invite("bob")
    subject = unique("ada-at-iam")
    for person, status in ((ada, 200), (bob, 409)):
        person.browser.open(person.console)
        person.browser.click("Add iam")
        assert provider.authenticate(person.browser, subject).status_code == status
    assert ada.browser.open(f"{ada.console}/auth/oidc/iam?link=guessed").status_code == 403

    elsewhere = Researcher(demo, folder, subject)
    elsewhere.sign_in_through(provider)
    assert f"Signed in as {ada.name}" in elsewhere.browser.text
    ada.run("account", "unlink", f"oidc {provider.url} {subject}")
    assert elsewhere.browser.open(ada.console).url.endswith("/sign-in")
    assert "your only identity" in ada.attempt("account", "unlink", "password").stderr


def test_an_invitation_works_once_and_a_new_password_ends_the_old_sessions(demo, folder):
    ada = Researcher(demo, folder, unique("ada"))
    invitation = demo.ctl().json("user", "invite", ada.name)["url"]
    ada.browser.open(invitation)
    assert ada.browser.submit(password="short", again="short").status_code == 400
    assert ada.browser.submit(password=PASSWORD, again="another one here").status_code == 400
    ada.accept(invitation)
    assert Browser().open(invitation).status_code == 404

    other_node = Researcher(demo, folder, ada.name.upper(), node=1)
    assert other_node.sign_in().status_code == 200
    new = "новый пароль 密码 !"
    assert ada.browser.submit(containing="/password", password=new, again=new).status_code == 200
    assert other_node.browser.open(other_node.console).url.endswith("/sign-in")
    assert (other_node.sign_in().status_code, other_node.sign_in(new).status_code) == (403, 200)
    ada.accept(demo.ctl().json("user", "reset-password", ada.name)["url"])


def test_password_attempts_are_limited_and_reveal_no_names(demo, folder, invite):
    ada, nobody = invite("ada"), Researcher(demo, folder, unique("nobody"))
    for person in (ada, nobody):
        assert {person.sign_in("a wrong password").status_code for _ in range(10)} == {403}
        assert "The user name or the password is wrong." in person.browser.text
        assert person.sign_in().status_code == 429


def test_other_origins_cannot_use_a_session_and_signing_out_ends_it_at_every_node(demo, invite):
    ada = invite("ada")
    session, call = ada.browser.session, f"{ada.console}/api/v1/CreateOwnKey"
    own, script = {"Origin": ada.console}, {"x-mucura-request": "1"}
    for headers in ({}, own, script, script | {"Origin": demo.endpoints[0]}, script | {"Origin": "null"}):
        assert session.post(call, json={"name": "k"}, headers=headers).status_code == 403, headers
    assert session.post(f"{ada.console}/sign-out", headers={"Origin": demo.endpoints[0]}).status_code == 403
    created = session.post(call, json={"name": "k"}, headers=own | script)
    assert created.ok and not [name for name in created.headers if name.lower().startswith("access-control")]
    assert "default-src 'none'" in ada.browser.open(ada.console).headers["content-security-policy"]

    cookies = session.cookies.copy()
    ada.browser.submit(containing="/sign-out")
    session.cookies = cookies
    for console in demo.described["console"]:
        assert session.get(f"{console}/api/v1/GetAccount", headers=script).status_code == 401


def test_a_device_code_stores_nothing_until_it_is_typed_and_works_once(demo, invite):
    ada, http = invite("ada"), Browser().session
    codes = http.post(f"{ada.console}/auth/device", data={"client_id": "any"}).json()
    assert "verification_uri_complete" not in codes

    def poll(code=codes["device_code"], grant=DEVICE_GRANT):
        return http.post(
            f"{demo.described['console'][1]}/auth/token", {"grant_type": grant, "device_code": code}
        ).json()

    errors = [poll()["error"], poll("forged")["error"], poll(grant="password")["error"]]
    assert errors == ["authorization_pending", "invalid_grant", "unsupported_grant_type"]
    assert Browser().open(codes["verification_uri"]).url.endswith("/sign-in?next=device")
    ada.browser.open(codes["verification_uri"])
    assert ada.browser.submit(code=codes["user_code"][:-1]).status_code == 400
    assert ada.browser.submit(code=codes["user_code"].replace("-", " ")).status_code == 200
    access_key, secret = poll()["access_token"].split(".")
    assert poll()["error"] == "invalid_grant"
    with refused("InvalidAccessKeyId"):
        client("s3", demo, {"access_key": access_key, "secret_key": secret}).list_buckets()


def test_logging_out_ends_the_credentials_of_that_computer(demo, invite):
    ada = invite("ada")
    cached = ada.json("credentials")
    assert ada.json("credentials") == cached
    ada.run("logout")
    with refused("InvalidToken", 400):
        client("s3", demo, cached).list_buckets()
    assert "mucuractl login" in ada.attempt("credentials").stderr
    assert "https://" in ada.attempt("login", "http://console.invalid").stderr
    assert "Mucura console" in ada.attempt("login", demo.endpoints[0]).stderr


def test_credentials_are_renewed_20_minutes_before_they_expire(invite):
    ada = invite("ada")
    cache = ada.home / ".config" / "mucura" / "login.json.cache"
    first, soon = ada.json("credentials"), ada.json("credentials", "--lifetime", "19m")
    cache.write_text(cache.read_text().replace(first["Expiration"], soon["Expiration"]))
    assert ada.json("credentials")["AccessKeyId"] != first["AccessKeyId"]


def test_cached_credentials_end_with_a_rotation_but_outlast_an_outage(new_demo, folder):
    demo = new_demo(nodes=1)
    ada = Researcher.invited(demo, folder, "ada")
    cache, old = ada.home / ".config" / "mucura" / "login.json.cache", ada.json("credentials")
    demo.ctl().run("rotate", "site-key")
    wait_for(lambda: not works(demo, old), 30, "the rotation ends the credentials")
    os.utime(cache, (0, cache.stat().st_mtime - 21))
    new = ada.json("credentials")
    assert works(demo, new)
    demo.stop()
    os.utime(cache, (0, 0))
    assert ada.json("credentials") == new
