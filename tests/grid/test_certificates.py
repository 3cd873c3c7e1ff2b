"""Certificates, proxies and VOMS attributes on the grid port."""

import codecs
import datetime
import http.client
import json
import socket
import ssl
import subprocess
import time

import pytest
from botocore.exceptions import ClientError
from cryptography import x509

from harness import grid_pki
from harness.demo import binary
from harness.grid_pki import INDEPENDENT, LIMITED, Authority, Credential, oid, proxy, rewritten, unknown
from harness.grid_site import AREA, BUCKET, READER, WRITER, grid_settings
from harness.researcher import Researcher, works
from harness.site import host_and_port
from harness.site_log import Provoked
from harness.waiting import wait_for

RELOAD_S = 60
USER = "/juno/users"
CA_BIT = [(x509.BasicConstraints(True, None), True)]


def refusal(site, credential):
    """Why the site refuses a chain. mucuractl sends it, because OpenSSL refuses to load some of these."""
    done = site.try_credentials(site.pki.save(credential))
    assert done.returncode != 0 and not done.stdout, done.stdout
    return done.stderr


def with_signer(made, signer):
    return Credential(made.key, made.chain + signer.chain)


def long_chain(credential, proxies):
    return long_chain(proxy(credential), proxies - 1) if proxies else credential


def with_repeated_extension(ada):
    made = proxy(ada, extensions=[(unknown("1.2.3.1"), False), (unknown("1.2.3.2"), False)])
    return rewritten(made, ada, oid("1.2.3.2"), oid("1.2.3.1"))


def signed_by_another_key(ada, eve):
    return proxy(Credential(eve.key, ada.chain))


# Each function gets the PKI, the victim and another person. The text is a part of the error.
FORGED_CHAINS = {
    "expired": (lambda _, ada, eve: proxy(ada, end_s=-60), "has expired"),
    "below an expired proxy": (lambda _, ada, eve: proxy(proxy(ada, end_s=-60)), "has expired"),
    "not yet valid": (lambda _, ada, eve: proxy(ada, start_s=3600), "not valid yet"),
    "info not critical": (lambda _, ada, eve: proxy(ada, critical=False), "not critical"),
    "path length": (lambda _, ada, eve: proxy(proxy(ada, below_max=0)), "path length"),
    "subject of another": (lambda _, ada, eve: proxy(eve, base=ada), "one CN added"),
    "two names added": (lambda _, ada, eve: proxy(ada, added=["CN=1", "CN=2"]), "one CN added"),
    "no name added": (lambda _, ada, eve: proxy(ada, added=[]), "one CN added"),
    "not a CN added": (lambda _, ada, eve: proxy(ada, added=["O=1"]), "one CN added"),
    "another issuer": (lambda _, ada, eve: proxy(ada, issuer=eve.certificate.subject), "its issuer"),
    "another key": (lambda _, ada, eve: signed_by_another_key(ada, eve), "signature is wrong"),
    "signed by a CA": (lambda pki, ada, eve: proxy(pki.ca.credential), "signed by a CA"),
    "old proxy": (lambda _, ada, eve: proxy(ada, language=None, added=["CN=proxy"]), "RFC 3820"),
    "certificate from a person": (
        lambda _, ada, eve: with_signer(grid_pki.certify(eve, ada.certificate.subject, []), eve),
        "not a CA that this site trusts",
    ),
    "CA bit": (lambda _, ada, eve: proxy(ada, extensions=CA_BIT), "claims to be a CA"),
    "below a CA-like proxy": (lambda _, ada, eve: proxy(proxy(ada, extensions=CA_BIT)), "signed by a CA"),
    "independent": (lambda _, ada, eve: proxy(ada, language=INDEPENDENT), "its policy"),
    "other names": (
        lambda _, ada, eve: proxy(
            ada, extensions=[(x509.SubjectAlternativeName([x509.DNSName("a")]), False)]
        ),
        "alternative names",
    ),
    "signer may not sign": (lambda _, ada, eve: proxy(proxy(ada, signs=False)), "key usage"),
    "unknown extension": (lambda _, ada, eve: proxy(ada, extensions=[(unknown("1.2.3"), True)]), "critical"),
    "repeated extension": (lambda _, ada, eve: with_repeated_extension(ada), "repeats"),
    "eleven proxies": (lambda _, ada, eve: long_chain(ada, 11), "more than 10"),
    "signer missing": (lambda _, ada, eve: Credential((made := proxy(ada)).key, made.chain[:1]), "lacks"),
    "expired person": (lambda pki, ada, eve: proxy(pki.ca.issue(ada.subject, end_s=-60)), "has expired"),
    "server certificate": (lambda pki, ada, eve: pki.ca.issue_host(ada.subject), "is invalid"),
    "outside the signing policy": (
        lambda pki, ada, eve: pki.ca.issue("/C=CN/O=IHEP/CN=Ada"),
        "signing policy",
    ),
    "unknown CA": (lambda _, ada, eve: Authority("/CN=Own CA", "").issue(ada.subject), "not a CA that"),
    "imitated CA": (
        lambda pki, ada, eve: Authority(pki.ca.credential.subject, "").issue(ada.subject),
        "invalid",
    ),
    "key of another": (lambda _, ada, eve: Credential(eve.key, ada.chain), "private key of the first"),
}


@pytest.fixture(scope="module")
def ada(site):
    """A person with an account, so that a forgery which got through would get credentials."""
    person = site.pki.person("Ada")
    site.credentials(site.pki.voms_proxy(person, USER))
    return person


@pytest.fixture(scope="module")
def eve(site):
    return site.pki.person("Eve")


@pytest.mark.parametrize("kind", FORGED_CHAINS)
def test_a_forged_chain_is_refused(site, pki, ada, eve, kind):
    forge, reason = FORGED_CHAINS[kind]
    assert reason in refusal(site, forge(pki, ada, eve))


def connect(site, context, session=None):
    connection = http.client.HTTPConnection(*host_and_port(site.url), timeout=60)
    plain = socket.create_connection(host_and_port(site.url), timeout=60)
    connection.sock = context.wrap_socket(plain, server_hostname="127.0.0.1", session=session)
    return connection


def context_for(site, certificate, version):
    context = ssl.create_default_context(cafile=site.ca_file)
    context.load_cert_chain(certificate)
    context.minimum_version = context.maximum_version = version
    return context


def list_buckets(connection):
    connection.request("GET", "/")
    response = connection.getresponse()
    return response.status, response.read().decode()


VERSIONS = pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])


@VERSIONS
def test_certificates_and_proxies_of_every_kind_identify_their_owner(site, pki, ada, version):
    rsa_proxy, limited = proxy(ada, elliptic=False, below_max=1), proxy(ada, language=LIMITED)
    for credential in (ada, rsa_proxy, proxy(rsa_proxy), proxy(limited), long_chain(ada, 10)):
        status, text = list_buckets(connect(site, context_for(site, pki.save(credential), version)))
        assert status == 200 and "user-ada-" in text, text


@VERSIONS
def test_a_revocation_reaches_open_connections_and_resumed_sessions(site, pki, version):
    person = pki.person()
    context = context_for(site, pki.voms_proxy(person, READER), version)
    first = connect(site, context)
    assert list_buckets(first)[0] == 200
    session = first.sock.session
    pki.ca.revoke(person)
    wait_for(lambda: list_buckets(first)[0] == 403, RELOAD_S, "the CRL is loaded")
    resumed = connect(site, context, session)
    assert resumed.sock.session_reused
    status, text = list_buckets(resumed)
    assert status == 403 and "has been revoked" in text
    assert "has been revoked" in refusal(site, person)


def test_a_proxy_that_expires_stops_working_on_its_open_connection(site, pki, ada):
    connection = connect(site, context_for(site, pki.save(proxy(ada, end_s=8)), ssl.TLSVersion.TLSv1_3))
    assert list_buckets(connection)[0] == 200
    wait_for(lambda: "has expired" in list_buckets(connection)[1], 60, "the proxy expires")


def test_fqans_give_roles_in_the_area_and_nowhere_else(site, pki, place):
    reader, writer = (pki.voms_proxy(pki.person(), *fqans) for fqans in ([READER], [READER, WRITER]))
    assert site.status("PUT", f"{place}/a", cert=writer, data=b"a") == 201
    assert site.request("GET", f"{place}/a", cert=reader).content == b"a"
    assert site.status("PUT", f"{place}/b", cert=reader, data=b"b") == 403
    assert site.status("DELETE", f"{place}/a", cert=reader) == 403
    outside = site.store(f"/{BUCKET}/area-beside")
    for method, path in [("GET", outside), ("PUT", outside), ("PUT", "/new-bucket"), ("GET", f"/{BUCKET}")]:
        assert site.status(method, path, cert=writer) == 403, (method, path)
    assert site.status("DELETE", f"/{BUCKET}?policy", cert=writer) == 403
    subgroup = site.request("GET", f"{place}/a", cert=pki.voms_proxy(pki.person(), "/juno/other"))
    assert subgroup.status_code == 403 and "have no role at this site" in subgroup.text
    # The newest proxy with attributes counts, also below one without any.
    person = pki.person()
    dropped = proxy(proxy(person, pki.attributes(person, WRITER)), pki.attributes(person, READER))
    assert site.status("PUT", f"{place}/b", cert=pki.save(proxy(dropped))) == 403
    assert site.status("GET", f"{place}/a", cert=pki.save(proxy(dropped))) == 200
    aimed = proxy(person, pki.attributes(person, READER, target="127.0.0.1"))
    assert site.status("GET", f"{place}/a", cert=pki.save(aimed)) == 200


def by_server(server):
    return lambda pki, ada, eve: grid_pki.attribute_certificate(server(pki), ada, "juno", [WRITER])


FORGED_ATTRIBUTES = {
    "of another person": (lambda pki, ada, eve: pki.attributes(eve, WRITER), "another certificate"),
    "expired": (lambda pki, ada, eve: pki.attributes(ada, WRITER, end_s=-10), "expired"),
    "not yet valid": (lambda pki, ada, eve: pki.attributes(ada, WRITER, start_s=3600), "not valid yet"),
    "for another host": (
        lambda pki, ada, eve: pki.attributes(ada, WRITER, target="127.0.0.11"),
        "another host",
    ),
    "one VO for another": (lambda pki, ada, eve: pki.attributes(ada, WRITER, vo="lhcb"), "outside their VO"),
    "a longer name": (lambda pki, ada, eve: pki.attributes(ada, WRITER, "/junox"), "outside their VO"),
    "wrong signature": (lambda pki, ada, eve: pki.attributes(ada, WRITER, signer=eve), "signature"),
    "unknown extension": (lambda pki, ada, eve: pki.attributes(ada, WRITER, extension="1.2.3"), "extension"),
    "malformed": (lambda pki, ada, eve: grid_pki.sequence(b"\x02\x01\x01"), "malformed"),
    "server of another VO": (by_server(lambda pki: pki.voms["lhcb"]), "no .lsc file"),
    "imitated server": (
        by_server(lambda pki: Authority(pki.ca.credential.subject, "").issue_host(pki.voms["juno"].subject)),
        "signer is not trusted",
    ),
}


@pytest.mark.parametrize("kind", FORGED_ATTRIBUTES)
def test_forged_attributes_give_no_membership_but_the_person_stays_known(site, pki, ada, eve, place, kind):
    forge, reason = FORGED_ATTRIBUTES[kind]
    of_stranger = site.request("PUT", f"{place}/a", cert=pki.save(proxy(eve, forge(pki, eve, ada))))
    assert of_stranger.status_code == 403 and reason in of_stranger.text, of_stranger.text
    of_user = pki.save(proxy(ada, forge(pki, ada, eve)))
    assert site.status("PUT", f"{place}/a", cert=of_user) == 403
    assert "user-ada-" in site.request("GET", "/", cert=of_user).text
    assert site.status("PUT", f"{place}/a", cert=pki.voms_proxy(ada, WRITER)) == 201


def test_a_subject_cannot_imitate_another_with_slashes(site, pki):
    site.ctl.create_user("victim")
    site.ctl.run("user", "link", "victim", "--issuer", "x509", "--subject", " /C=FR/O=Grid/O=Lab/CN=Victim ")
    real, imitation = (["C=FR", "O=Grid", *rest] for rest in (["O=Lab", "CN=Victim"], ["O=Lab/CN=Victim"]))
    assert site.credentials(pki.save(pki.ca.issue(real)))
    assert "has no account here" in refusal(site, pki.ca.issue(imitation))


def test_the_trust_directory_is_followed_while_the_node_runs(site, pki):
    site.demo.log.announce(Provoked("files of the trust directory were damaged", ("cannot be used",)))
    root = Authority("/C=CN/CN=Root", "/C=CN").install(pki.ca_dir)
    issuing = Authority("/C=CN/CN=Issuing", "/C=CN/O=IHEP", root).install(pki.ca_dir)
    wang = pki.voms_proxy(issuing.issue("/C=CN/O=IHEP/CN=Wang"), READER)
    bystander = pki.voms_proxy(pki.person(), READER)

    def becomes(text):
        wait_for(lambda: text in site.request("GET", "/", cert=wang).text, RELOAD_S, text)
        assert site.status("GET", "/", cert=bystander) == 200

    def findings():
        return site.ctl.attempt("doctor", "--json").stdout

    becomes(BUCKET)
    issuing.file("r0").write_text("half a CRL")
    becomes("not a CA that this site trusts")
    assert "its CRL is corrupt" in findings()
    issuing.revoke(next_update_s=-60)
    becomes(BUCKET)
    assert "the CRL of /C=CN/CN=Issuing has expired" in findings()
    policy = issuing.file("signing_policy").read_text()
    issuing.file("signing_policy").unlink()
    becomes("not a CA that this site trusts")
    # The files as an editor on Windows saves them, and behind a link as in the IGTF packages.
    (pki.ca_dir / "Issuing.policy").write_bytes(codecs.BOM_UTF8 + policy.replace("\n", "\r\n").encode())
    issuing.file("signing_policy").symlink_to("Issuing.policy")
    issuing.file("r0").unlink()
    becomes(BUCKET)
    assert "the CRL of /C=CN/CN=Issuing is missing" in findings()
    root.revoke(issuing.credential)
    becomes("/C=CN/CN=Issuing has been revoked")


def test_an_lsc_file_can_name_several_servers(site, pki):
    server, person = pki.ca.issue_host(["C=FR", "O=Grid", "CN=host/voms2.test"]), pki.person()
    member = pki.save(proxy(person, grid_pki.attribute_certificate(server, person, "juno", [READER])))
    assert site.status("GET", "/", cert=member) == 403
    second = f"------ NEXT CHAIN ------\n /C=FR/O=Grid/CN=host\\/voms2.test \n\n{pki.ca.credential.subject}"
    pki.lsc("juno").write_text(pki.lsc("juno").read_text() + second, encoding="utf-16", newline="\r\n")
    wait_for(lambda: site.status("GET", "/", cert=member) == 200, RELOAD_S, "the second server counts")
    assert site.status("GET", "/", cert=pki.voms_proxy(person, READER)) == 200


def seconds_left(credentials):
    return datetime.datetime.fromisoformat(credentials["Expiration"]).timestamp() - time.time()


def test_temporary_credentials_never_outlive_the_proxy_or_its_attributes(site, pki, ada):
    for person in (ada, pki.person()):
        assert 3000 < seconds_left(site.credentials(pki.voms_proxy(person, READER))) <= 3600
        short_proxy = pki.voms_proxy(person, READER, end_s=600)
        short_attributes = pki.save(proxy(person, pki.attributes(person, READER, end_s=600)))
        for short in (short_proxy, short_attributes):
            assert 0 < seconds_left(site.credentials(short, "--lifetime", "12h")) <= 600
    keys = site.credentials(pki.save(proxy(ada, end_s=8)))
    link = site.s3(keys).generate_presigned_url("list_buckets")
    wait_for(lambda: "ExpiredToken" in site.request("GET", link).text, 60, "the credentials expire")


def test_sts_responds_in_the_xml_of_minio_and_only_on_the_grid_port(site, pki, ada):
    query, own = "/?Action=AssumeRoleWithCertificate&Version=2011-06-15", pki.save(ada)
    assert "<AssumeRoleWithCertificateResult><Credentials>" in site.request("POST", query, cert=own).text
    assert "only the grid port" in site.request("POST", site.s3_url + query, cert=own).text
    assert site.status("POST", query, cert=own, headers={"Origin": "https://other.test"}) == 403
    policy = {"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::*"}]}
    form = {"Policy": json.dumps(policy)}
    keys = site.request("POST", query, cert=own, data=form, headers={"Accept": "application/json"}).json()
    assert not works(site.demo, keys)


def test_credentials_are_cached_for_one_proxy_and_bad_input_is_explained(site, pki, ada, folder):
    def fetch(proxy_file, *url):
        return site.mucuractl(
            folder, "credentials", "--proxy", proxy_file, *(url or ["--grid-url", site.url])
        )

    first, second = pki.save(proxy(ada)), pki.save(proxy(ada))
    assert fetch(first).stdout == fetch(first).stdout != fetch(second).stdout
    assert (folder / ".config/mucura/proxy.cache").stat().st_mode & 0o077 == 0
    assert "voms-proxy-init" in fetch(str(folder / "missing")).stderr
    assert "private key" in fetch(site.ca_file).stderr
    assert "--grid-url" in fetch(first, "--env").stderr
    assert "only the grid port" in fetch(first, "--grid-url", site.s3_url).stderr
    assert f"AWS_ENDPOINT_URL='{site.s3_url}'" in fetch(first, "--env", "--grid-url", site.url).stdout


def test_sessions_of_a_member_follow_the_mapping_the_ban_and_the_vo(site, pki):
    site.ctl.run("vo", "set", "lhcb", "--area", f"{BUCKET}/lhcb")
    mapping = ["juno", "--issuer", "vo:lhcb", "--asserted", "/lhcb"]
    site.ctl.run("group", "map", *mapping, "--role", "writer")
    person = pki.person()
    member = pki.save(proxy(person, pki.attributes(person, "/lhcb", vo="lhcb")))
    s3 = site.s3(site.credentials(member))

    def outcome(key="lhcb/a"):
        try:
            return s3.put_object(Bucket=BUCKET, Key=key, Body=b"") and "stored"
        except ClientError as error:
            return error.response["Error"]["Code"]

    assert (outcome(), outcome("area/a")) == ("stored", "AccessDenied")
    site.ctl.run("group", "unmap", *mapping)
    assert outcome() == "AccessDenied"
    site.ctl.run("group", "map", *mapping, "--role", "writer")
    site.ctl.run("vo", "set", "lhcb", "--area", f"{BUCKET}/lhcb", "--approve", "/lhcb/new")
    assert outcome() == "stored"
    site.ctl.create_user("intruder")
    site.ctl.run("user", "link", "intruder", "--issuer", "x509", "--subject", person.subject)
    site.ctl.run("user", "ban", "intruder", "--reason", "incident")
    assert outcome() == "AccessDenied" and "banned" in site.request("GET", "/", cert=member).text
    site.ctl.run("user", "unban", "intruder")
    assert outcome() == "stored"
    site.ctl.run("vo", "remove", "lhcb", "--yes")
    assert outcome() == "InvalidToken"
    log = "".join(path.read_text() for path in site.demo.path(0).glob("audit/*"))
    assert f'"identity":"x509 {person.subject}"' in log


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (["a b", "--area", BUCKET], "the name of a VO"),
        (["cms", "--area", "no-such-bucket"], "no bucket"),
        (["cms", "--area", "of-root"], "does not belong to a group"),
        (["cms", "--area", f"{AREA}/../x"], "must not contain"),
        (["cms", "--area", BUCKET, "--admit", "/cmsx"], "does not begin with /cms"),
        (["cms", "--area", BUCKET, "--issuer", "ftp://127.0.0.1"], "https://"),
        (["cms", "--area", BUCKET, "--issuer", "ISSUER"], "already has this issuer"),
    ],
)
def test_wrong_settings_of_a_vo_are_explained(site, issuer, options, reason):
    site.root.create_bucket(Bucket="of-root")
    done = site.ctl.attempt("vo", "set", *(option.replace("ISSUER", issuer.url) for option in options))
    assert done.returncode != 0 and reason in done.stderr, done.stderr
    assert "cms" not in site.ctl.run("vo", "list")


def log_in(site, home, proxy_file):
    console = site.demo.described["console"][0]
    return site.mucuractl(home, "login", console, "--ca-file", site.ca_file, "--proxy", proxy_file)


def test_a_proxy_enrols_and_signs_in_unless_it_is_limited(site, pki, folder):
    person = pki.person("Grace")
    limited = pki.save(proxy(proxy(person, pki.attributes(person, USER, READER), language=LIMITED)))
    assert "limited proxy" in log_in(site, folder, limited).stderr
    assert site.credentials(limited) and "grace" not in site.ctl.run("user", "list")
    assert "Signed in as grace-" in log_in(site, folder, pki.voms_proxy(person, USER, READER)).stdout
    # A later sign-in without attributes, as in a browser, keeps the groups.
    assert "Signed in as grace-" in log_in(site, folder, pki.save(person)).stdout
    account = json.loads(site.mucuractl(folder, "account", "show", "--json").stdout)["user"]
    assert account["identities"] == [f"x509 {person.subject}"]
    assert [group["role"] for group in account["groups"]] == ["reader"]
    assert site.status("PUT", f"/user-{account['name']}/from-job", cert=limited) == 201
    assert "limited proxy" in log_in(site, folder, limited).stderr
    # With a login, the command finds the grid port by itself.
    assert site.mucuractl(folder, "credentials", "--proxy", limited).returncode == 0

    guest = pki.voms_proxy(pki.person("Guest"), "/juno/guests")
    assert "waiting for approval" in log_in(site, folder, guest).stderr
    (request,) = site.ctl.json("enrolment", "list")["enrolments"]
    site.ctl.run("enrolment", "approve", request["id"])
    assert "Signed in as guest-" in log_in(site, folder, guest).stdout
    assert "no rule of this site" in log_in(site, folder, pki.voms_proxy(pki.person(), READER)).stderr


def browser_of(site, folder, certificate=None):
    person = Researcher(site.demo, folder, "browser")
    person.browser.session.verify, person.browser.session.cert = site.ca_file, certificate
    person.browser.open(f"{person.console}/sign-in")
    return person.browser


def test_a_browser_signs_in_links_and_enrols_with_a_certificate(site, pki, ada, folder):
    sign_in = "Sign in with a certificate"
    browser = browser_of(site, folder)
    assert browser.click(sign_in).status_code == 403 and "No certificate was presented" in browser.text

    browser = browser_of(site, folder, pki.save(ada))
    ticket = browser.click(sign_in, until="ticket=")
    thief = browser_of(site, folder)
    thief.click(sign_in)
    assert "began in another browser" in thief.open(ticket).text
    assert "Signed in as ada-" in browser.open(ticket).text and ada.subject in browser.text

    renewed = pki.person("Ada Renamed")
    browser.session.cert = pki.save(renewed)
    browser.click("Add a certificate")
    assert "Signed in as ada-" in browser.text and renewed.subject in browser.text

    newcomer = pki.save(pki.person("Newcomer"))
    assert "no rule of this site" in browser_of(site, folder, newcomer).click(sign_in).text
    site.ctl.run("vo", "set", "visitors", "--area", BUCKET, "--approve-all")
    assert "waiting for approval" in browser_of(site, folder, newcomer).click(sign_in).text
    (request,) = site.ctl.json("enrolment", "list")["enrolments"]
    site.ctl.run("enrolment", "approve", request["id"])
    site.ctl.run("vo", "remove", "visitors", "--yes")
    assert "Signed in as newcomer-" in browser_of(site, folder, newcomer).click(sign_in).text


def test_a_client_behind_a_tcp_balancer_cannot_choose_its_address(site):
    """The site trusts 127.0.0.1 as a proxy, which can add a header only on the S3 port."""
    site.root.create_bucket(Bucket="campus")
    inside = {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Condition": inside}
    policy = {"Statement": [statement | {"Resource": "arn:aws:s3:::campus/*"}]}
    site.root.put_bucket_policy(Bucket="campus", Policy=json.dumps(policy))
    path, claim = site.store("/campus/a"), {"X-Forwarded-For": "192.0.2.1"}
    assert [site.status("GET", url + path, headers=claim) for url in (site.s3_url, site.url)] == [200, 403]


def test_a_holder_without_an_account_or_a_role_can_read_public_objects(site, pki):
    site.root.create_bucket(Bucket="open")
    site.root.put_object(Bucket="open", Key="a", Body=b"a", ACL="public-read")
    assert site.status("GET", "/open/a", cert=pki.save(proxy(pki.person()))) == 200


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"CA_DIR": ""}, "grid.ca_dir"),
        ({"CA_DIR": "/no/such/folder"}, "list /no/such/folder"),
        ({"TLS_KEY": ""}, "grid.tls_key"),
        ({"TLS_KEY": "", "TLS_CERTIFICATE": ""}, "needs a host certificate"),
        ({"TLS_KEY": "/no/such/key"}, "grid.tls_key"),
        ({"LISTEN": "127.0.0.1:9000"}, "same port as s3.listen"),
        ({"URL": "http://127.0.0.1"}, "grid.url"),
        ({"ALLOWED_NETWORKS": "campus"}, "grid.allowed_networks"),
    ],
)
def test_check_config_explains_wrong_grid_settings(pki, folder, settings, reason):
    (folder / "mucura.toml").touch()
    command = [binary("mucura"), "serve", "--check-config", "--config", folder / "mucura.toml"]

    def check(changes):
        environment = grid_settings(pki, 8443) | {
            f"MUCURA_GRID_{name}": value for name, value in changes.items()
        }
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)

    assert check({}).returncode == 0 and reason in check(settings).stderr
