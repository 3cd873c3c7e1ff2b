"""Runs the OpenID Connect provider of accounts/provider, which is npm's oidc-provider, on loopback."""

import json
import os
import subprocess
import time
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest

from .browser import Browser
from .ports import PortBlock
from .requirements import skip_without
from .site_log import announce_stopped_service
from .waiting import Final, Late, wait_for

SCRIPT = Path(__file__).parents[1] / "accounts" / "provider" / "provider.mjs"
CLIENT_SECRET = "client secret: +%&="
JOB_REDIRECT = "http://127.0.0.1/job"


class IdentityProvider:
    """A provider at which the consoles of these demos are clients. It uses HTTPS if the first demo does."""

    def __init__(self, *demos):
        modules = os.environ.get("MUCURA_PROVIDER_MODULES")
        if not modules:
            pytest.skip("needs Node.js 26 or later, and npm's oidc-provider, which tests/run installs")
        self._ports, self._process = PortBlock(), None
        self._log = demos[0].root / "provider.txt"
        self.ca_certificate = demos[0].described.get("ca_certificate")
        self.url = f"{'https' if self.ca_certificate else 'http'}://127.0.0.1:{self._ports.first}"
        redirects = [f"{url}/auth/callback" for demo in demos for url in demo.described["console"]]
        self._settings = {"modules": modules, "port": self._ports.first, "redirects": redirects}
        if self.ca_certificate:
            node = demos[0].path(0)
            self._settings |= {"certificate": str(node / "s3.pem"), "key": str(node / "s3.key")}
        self._http = Browser(self.ca_certificate).session

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        """Starts a second process if the first one hangs before it listens."""
        try:
            self._launch()
        except Late:
            self.stop()
            self._launch()

    def _launch(self):
        skip_without("node")
        with self._log.open("ab") as log:
            command = ["node", SCRIPT, json.dumps(self._settings)]
            self._process = subprocess.Popen(command, stdout=log, stderr=log)

        def is_listening():
            if self._process.poll() is not None:
                raise Final(self._log.read_text())
            return self._http.get(f"{self.url}/jwks", timeout=5).ok

        wait_for(is_listening, 40, "the identity provider listens")

    def stop(self):
        announce_stopped_service(self.url)
        self._process.kill()
        self._process.wait(30)

    def register(self, demo, *rules, name="iam"):
        """Makes the site trust this provider. `rules` are options of `mucuractl issuer set`."""
        client = ["--client-id", "mucura", "--client-secret-file", "/dev/stdin", "--audience", "job"]
        done = demo.ctl().attempt(
            "issuer", "set", name, "--url", self.url, *client, *rules, typed=CLIENT_SECRET
        )
        assert done.returncode == 0, done.stderr

    def describe(self, subject, **claims):
        self._http.post(
            f"{self.url}/test/person", json={"sub": subject, **claims}, timeout=30
        ).raise_for_status()

    def authenticate(self, browser, subject, *, until=None):
        """Fills in the provider's pages, from the one that the browser shows, until it has left them."""
        for _ in range(5):
            result = browser.submit(login=subject, password="any", until=until)
            if isinstance(result, str) or not result.url.startswith(self.url):
                return result
        raise AssertionError(f"the provider does not let go of the browser:\n{browser.text}")

    def id_token(self, subject):
        """The token that a job gets when this person signs in to it."""
        browser = Browser(self.ca_certificate)
        query = {"client_id": "job", "response_type": "code", "scope": "openid", "redirect_uri": JOB_REDIRECT}
        browser.open(f"{self.url}/auth?{urlencode(query)}")
        (code,) = parse_qs(urlsplit(self.authenticate(browser, subject, until=JOB_REDIRECT)).query)["code"]
        form = {"grant_type": "authorization_code", "code": code, "redirect_uri": JOB_REDIRECT}
        return self._http.post(f"{self.url}/token", data=form, auth=("job", "job"), timeout=30).json()[
            "id_token"
        ]

    def token(self, subject, *, alg="RS256", header=None, **changes):
        """A valid token for this subject, except for the changes to its claims."""
        claims = {"iss": self.url, "aud": "job", "sub": subject, "exp": int(time.time()) + 120, **changes}
        request = {"alg": alg, "header": header or {}, "claims": {"preferred_username": subject, **claims}}
        return self._http.post(f"{self.url}/test/token", json=request, timeout=30).text
