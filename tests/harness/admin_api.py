"""Requests to the admin API that are signed here, to send them otherwise than `mucuractl` does."""

import datetime
import hashlib
import http.client
import json
import ssl
from dataclasses import dataclass
from typing import Any

from .signing import Signer
from .site import Keys, host_and_port

_TIMEOUT_S = 20.0


def any_certificate() -> ssl.SSLContext:
    """For clients that take every certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


@dataclass(frozen=True)
class AdminRequest:
    """A signed request. It can be sent more than once, and to any node."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    def send(self, admin: str) -> tuple[int, str]:
        """The status and the body of the answer."""
        connection = http.client.HTTPSConnection(*host_and_port(admin), timeout=_TIMEOUT_S, context=any_certificate())
        try:
            connection.request(self.method, self.target, self.body, self.headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()


def get(admin: str, keys: Keys, name: str) -> AdminRequest:
    return _signed(admin, keys, "GET", name, b"", [])


def post(admin: str, keys: Keys, name: str, fields: dict[str, Any], nonce: str | None = None) -> AdminRequest:
    return _signed(admin, keys, "POST", name, json.dumps(fields).encode(), [("nonce", nonce)] if nonce else [])


def get_nonce(admin: str, keys: Keys) -> str:
    status, answer = post(admin, keys, "GetNonce", {}).send(admin)
    assert status == 200, answer
    return str(json.loads(answer)["nonce"])


def _signed(admin: str, keys: Keys, method: str, name: str, body: bytes, query: list[tuple[str, str]]) -> AdminRequest:
    signer = Signer(keys, "mucura", datetime.datetime.now(datetime.timezone.utc), "mucura-admin")
    host, port = host_and_port(admin)
    path, digest = f"/admin/v1/{name}", hashlib.sha256(body).hexdigest()
    headers = signer.headers(method, path, query, {"Host": f"{host}:{port}"}, digest)
    target = "?".join([path, *(f"{key}={value}" for key, value in query)])
    return AdminRequest(method, target, headers, body)
