"""Sign-in through Debian's LemonLDAP::NG, with its demonstration accounts."""

import json
import re
import subprocess

import pytest
import requests
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from harness.ports import PortBlock
from harness.programs import environment_for
from harness.researcher import Researcher
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("plackup")]
PORTAL, SECRET = "/usr/share/lemonldap-ng/portal", "a+secret/in=base64"


def configuration(folder, url, redirect_uri):
    key, pem = rsa.generate_private_key(65537, 2048), serialization.Encoding.PEM
    private = key.private_bytes(
        pem, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    public = key.public_key().public_bytes(pem, serialization.PublicFormat.SubjectPublicKeyInfo)
    client = {"ClientID": "mucura", "ClientSecret": SECRET, "RedirectUris": redirect_uri, "BypassConsent": 1}
    client |= {"IDTokenSignAlg": "RS256", "UserInfoSignAlg": "RS256", "RequirePKCE": 1}
    claims = {"preferred_username": "uid", "name": "cn", "email": "mail", "groups": "groups"}
    sessions = {"Directory": str(folder), "LockDirectory": str(folder)}
    return {
        "cfgNum": 1,
        "cfgDate": 1,
        "locationRules": {},
        "exportedHeaders": {},
        "key": "key",
        "portal": f"{url}/",
        "domain": "127.0.0.1",
        "authentication": "Demo",
        "userDB": "Same",
        "globalStorageOptions": sessions,
        "persistentStorageOptions": sessions,
        "localSessionStorageOptions": {"cache_root": str(folder / "cache")},
        "groups": {"juno": "$uid eq 'dwho'"},
        "issuerDBOpenIDConnectActivation": 1,
        "oidcServiceMetaDataIssuer": url,
        "oidcServicePrivateKeySig": private.decode(),
        "oidcServicePublicKeySig": public.decode(),
        "oidcRPMetaDataOptions": {
            "site": {f"oidcRPMetaDataOptions{name}": it for name, it in client.items()}
        },
        "oidcRPMetaDataExportedVars": {"site": claims},
        "oidcRPMetaDataOptionsExtraClaims": {"site": {"groups": "groups"}},
    }


@pytest.fixture
def portal(demo, folder):
    ports, redirect_uri = PortBlock(), demo.ctl().json("issuer", "list")["redirect_uri"]
    url = f"http://127.0.0.1:{ports.first}"
    (folder / "lmConf-1.json").write_text(json.dumps(configuration(folder, url, redirect_uri)))
    (folder / "portal.ini").write_text(
        "[all]\nlogLevel = warn\nlogger = Lemonldap::NG::Common::Logger::Std\n"
        f"[configuration]\ntype = File\ndirName = {folder}\n"
        f"[portal]\ntemplateDir = {PORTAL}/templates\nstaticPrefix = /static\nlanguages = en\n"
    )
    command = ["plackup", "--listen", url.removeprefix("http://"), f"{PORTAL}/htdocs/index.psgi"]
    environment = environment_for(
        {"LLNG_DEFAULTCONFFILE": str(folder / "portal.ini"), "PLACK_ENV": "deployment"}
    )
    with subprocess.Popen(command, env=environment) as process:
        try:
            wait_for(lambda: requests.get(f"{url}/oauth2/jwks", timeout=10).ok, 60, "the portal listens")
            yield url
        finally:
            process.kill()


def test_a_member_is_admitted_and_a_guest_waits_under_her_name(demo, folder, portal):
    def sign_in(name, *options):
        (folder / "secret").write_text(SECRET)
        client = ["--client-id", "mucura", "--client-secret-file", str(folder / "secret")]
        scopes = [f"--scope={scope}" for scope in ("profile", "email", "groups")]
        demo.ctl().run(
            "issuer",
            "set",
            "iam",
            "--url",
            portal,
            *client,
            *scopes,
            "--admit=juno",
            "--approve-all",
            *options,
        )
        person = Researcher(demo, folder, name)
        person.browser.open(f"{person.console}/sign-in")
        person.browser.click("Sign in with iam")
        token = re.search(r'name="token" value="([^"]+)"', person.browser.page.text)[1]
        person.browser.submit(user=name, password=name, token=token)
        return person.browser.text

    assert "invalid_client" in sign_in("dwho")
    assert "Signed in as dwho" in sign_in("dwho", "--client-secret-post", "--trust-email")
    assert demo.ctl().json("user", "show", "dwho")["email"].startswith("dwho@")
    sign_in("rtyler", "--client-secret-post")
    (request,) = demo.ctl().json("enrolment", "list")["enrolments"]
    assert request["person"].startswith("Rose Tyler <rtyler@") and not request["email"]
