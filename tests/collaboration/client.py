"""The HTTP interfaces of a node. An SDK would spend more CPU time on a request than the node does."""

import base64
import http.client
import json
import re
import select
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import quote, unquote, urlencode, urljoin, urlsplit
from xml.etree import ElementTree

from harness import admin_api
from harness.fleet import KEYS
from harness.signing import UNSIGNED, Signer, query_string
from harness.wire import Response

TIMEOUT_S = 45
NO_RESPONSE = 599
SYNC_ROOT = "/remote.php/webdav/"
PROXY = {"X-Forwarded-Proto": "https", "X-Forwarded-For": "127.0.0.1"}
PASSWORD = "twelve monkeys & one cat"


class Refused(Exception):
    """A step did not succeed."""


class Inapplicable(Refused):
    """A step makes no sense in the present state, and has changed nothing."""


class Unavailable(Refused):
    """The outcome of a request is unknown."""


def require(condition, reason):
    if not condition:
        raise Inapplicable(reason)
    return condition


def ensure(condition, reason):
    if not condition:
        raise Refused(reason)
    return condition


def describe(response):
    text = response.body.decode(errors="replace")
    for tag in ("Message>", "s:message>"):
        text = text.split(f"<{tag}")[-1].split(f"</{tag}")[0]
    return " ".join(f"{response.status} {response.code} {text[:200]}".split())


def checked(response):
    if response.status >= 300:
        raise (Unavailable if response.status >= 500 else Refused)(describe(response))
    return response


def parse_xml(response):
    try:
        return ElementTree.fromstring(checked(response).body)
    except ElementTree.ParseError as error:
        raise Unavailable(f"unfinished XML: {error}") from error


class Version(NamedTuple):
    """A line of a listing. The size identifies the content."""

    key: str
    size: int
    id: str
    is_current: bool

    def __str__(self):
        return f"{self.key} ({self.size} bytes{'' if self.is_current else ', old'})"


class Client:
    """Keeps a connection to each of a node's addresses."""

    def __init__(self, s3, console, admin):
        self.s3_url, self.console_url, self.admin_url = (
            f"http://{s3}",
            f"http://{console}",
            f"https://{admin}",
        )
        self._connections = {
            self.s3_url: http.client.HTTPConnection(s3, timeout=TIMEOUT_S),
            self.console_url: http.client.HTTPConnection(console, timeout=TIMEOUT_S),
            self.admin_url: http.client.HTTPSConnection(
                admin, timeout=TIMEOUT_S, context=admin_api.any_certificate()
            ),
        }

    def close(self):
        for connection in self._connections.values():
            connection.close()

    def send(self, origin, method, target, headers=(), body=None):
        connection = self._connections[origin]
        if connection.sock:
            poll = select.poll()
            poll.register(connection.sock, select.POLLIN)
            if poll.poll(0):
                connection.close()
        try:
            # A node may refuse a request before it has read the body.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, target, body, dict(headers))
            raw = connection.getresponse()
            received = {name.lower(): "\n".join(raw.headers.get_all(name)) for name in raw.headers}
            response = Response(raw.status, received, raw.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Response(NO_RESPONSE, {}, repr(error).encode())
        if body and response.status >= 300:
            connection.close()
        return response

    def s3(self, keys, method, path, headers=(), body=None, **query):
        """Without keys, the request is anonymous."""
        path, query, headers = quote(f"/{path}"), list(query.items()), dict(headers)
        if keys:
            headers["host"] = urlsplit(self.s3_url).netloc
            headers = Signer.at_now(keys, "us-east-1").headers(method, path, query, headers, UNSIGNED)
        return self.send(self.s3_url, method, f"{path}?{query_string(query)}".rstrip("?"), headers, body)

    def webdav(self, keys, method, url, headers=(), body=None):
        """A request to the S3 endpoint or the sync endpoint, with a key as the password."""
        secret = base64.b64encode(f"{keys.access_key}:{keys.secret_key}".encode()).decode()
        return self._send_to(
            url, method, {"Authorization": f"Basic {secret}", **PROXY, **dict(headers)}, body
        )

    def webdav_url(self, path):
        return self.s3_url + quote(f"/{path}")

    def sync_url(self, path):
        return self.console_url + quote(SYNC_ROOT + path)

    def sync_folder(self, keys, path):
        """The paths in a folder of the sync endpoint. Those of subfolders end with a slash."""
        listing = parse_xml(self.webdav(keys, "PROPFIND", self.sync_url(path), {"Depth": "1"}))
        paths = (unquote(it.text).removeprefix(SYNC_ROOT) for it in listing.iterfind("*/{DAV:}href"))
        return [it for it in paths if it != path]

    def browser(self, cookie, method, target, headers=(), body=None):
        headers = {"Cookie": cookie, "Origin": self.console_url, "x-mucura-request": "1", **dict(headers)}
        return self.send(self.console_url, method, target, headers, body)

    def submit_password(self, path, **fields):
        """Signs in or accepts an invitation, and returns the session cookie."""
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        response = self.browser("", "POST", path, form, urlencode(fields | {"password": PASSWORD}))
        cookie = re.search(r"\S*session[^;]*", response.headers.get("set-cookie", ""))
        return ensure(cookie, f"the sign-in gives {response.status}")[0]

    def self_service(self, cookie, call, /, **fields):
        is_get = not fields and call.startswith(("Get", "List"))
        method, body = ("GET", None) if is_get else ("POST", json.dumps(fields))
        return json.loads(checked(self.browser(cookie, method, f"/api/v1/{call}", body=body)).body)

    def visit(self, path, headers):
        """Downloads through a link."""
        url = self.console_url + quote(path)
        for _ in range(4):
            response = self._send_to(url, "GET", headers)
            if response.status not in (302, 303, 307):
                break
            url = urljoin(url, response.headers["location"])
        return response

    def admin(self, call, /, **fields):
        """A call with the root key. It is a GET unless it has fields."""
        if not fields:
            return self._send_admin(admin_api.get(self.admin_url, KEYS, call))
        nonce = self._send_admin(admin_api.post(self.admin_url, KEYS, "GetNonce", {}))["nonce"]
        return self._send_admin(admin_api.post(self.admin_url, KEYS, call, fields, nonce))

    def versions(self, bucket):
        """What root finds in a bucket, without delete markers and empty folders."""
        listing = parse_xml(self.s3(KEYS, "GET", bucket, versions=""))
        assert listing.findtext("{*}IsTruncated") == "false", f"{bucket} has outgrown one page"
        rows = ({it.tag.split("}")[1]: it.text for it in row} for row in listing.iterfind("{*}Version"))
        return [
            Version(row["Key"], int(row["Size"]), row["VersionId"], row["IsLatest"] == "true")
            for row in rows
            if row["Size"] != "0"
        ]

    def trash(self, bucket):
        return [it for it in self.admin("ListTrash", bucket=bucket)["versions"] if it["size"]]

    def _send_admin(self, request):
        response = self.send(self.admin_url, request.method, request.target, request.headers, request.body)
        return json.loads(checked(response).body)

    def _send_to(self, url, method, headers, body=None):
        origin = "{}://{}".format(*urlsplit(url))
        return self.send(origin, method, url.removeprefix(origin), headers, body)
