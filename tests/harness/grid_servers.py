"""The issuer of WLCG tokens and the other end of third-party copies, as small servers on loopback."""

import base64
import json
import socket
import ssl
import threading
import time
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from .site_log import announce_stopped_service

ANY_AUDIENCE = "https://wlcg.cern.ch/jwt/v1/any"


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def serve(self):
        self.close_connection = True
        self.server.owner.serve(self)

    do_GET = do_HEAD = do_POST = do_PUT = serve

    def handle_expect_100(self):
        """`read_body` sends the 100, so that a redirect can come instead."""
        return True

    def read_body(self):
        if "Expect" in self.headers:
            super().handle_expect_100()
        return self.rfile.read(int(self.headers["Content-Length"]))

    def respond(self, status, body=b"", **headers):
        self.send_response(status)
        self.send_header("Connection", "close")
        for name, value in ({"Content-Length": len(body)} | headers).items():
            if value is not None:
                self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *_):
        pass


def _listen_exclusively(address):
    """Returns a server, and a socket that keeps its port closed on the other loopback address that tests use.

    The kernel chooses ports for each address by itself, so another test could get the same port there.
    """
    other = "127.0.0.2" if address == "127.0.0.1" else "127.0.0.1"
    for _ in range(100):
        server, reservation = ThreadingHTTPServer((address, 0), _Handler), socket.socket()
        try:
            reservation.bind((other, server.server_port))
            return server, reservation
        except OSError:
            server.server_close()
            reservation.close()
    raise RuntimeError("no port is free on both addresses")


class _Server:
    def __init__(self, address="127.0.0.1", certificate=None):
        self.connections = 0
        self._context = None
        if certificate:
            self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self._context.load_cert_chain(certificate)
        self._server, self._reservation = _listen_exclusively(address)
        self._server.owner, self._server.finish_request = self, self._welcome
        self.port = self._server.server_port
        self.url = f"{'https' if certificate else 'http'}://{address}:{self.port}"

    def _welcome(self, connection, address):
        self.connections += 1
        try:
            if self._context:
                connection = self._context.wrap_socket(connection, server_side=True)
            with connection:
                _Handler(connection, address, self._server)
        except OSError:
            pass  # Many tests make the node hang up.

    def __enter__(self):
        threading.Thread(target=self._server.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_):
        announce_stopped_service(self.url)
        self._server.shutdown()
        self._server.server_close()
        self._reservation.close()


def _base64(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class TokenIssuer(_Server):
    """Publishes its keys as an OpenID Connect provider does, and signs any claims."""

    def __init__(self, address="127.0.0.1", certificate=None):
        super().__init__(address, certificate)
        self.keys = {}
        self.add_key("first")

    def add_key(self, kid):
        self.keys[kid] = rsa.generate_private_key(65537, 2048)

    def serve(self, request):
        if request.path == "/token":
            form = dict(parse_qsl(request.read_body().decode()))
            token = self.token(form["scope"], aud=form["audience"])
            request.respond(200, json.dumps({"access_token": token}).encode())
            return
        moduli = {kid: key.public_key().public_numbers().n.to_bytes(256) for kid, key in self.keys.items()}
        keys = [{"kty": "RSA", "kid": kid, "e": "AQAB", "n": _base64(n)} for kid, n in moduli.items()]
        discovery = {
            "issuer": self.url,
            "jwks_uri": f"{self.url}/keys",
            "token_endpoint": f"{self.url}/token",
        }
        request.respond(200, json.dumps({"keys": keys} if request.path == "/keys" else discovery).encode())

    def token(self, scope=None, *, groups=None, header=None, **changes):
        """A valid token, except for the changes. A claim that is None is left out."""
        now = int(time.time())
        claims = {"iss": self.url, "sub": "job", "aud": ANY_AUDIENCE, "nbf": now, "exp": now + 1200}
        claims |= {"wlcg.ver": "1.0", "scope": scope, "wlcg.groups": groups} | changes
        return self.sign(claims, header)

    def sign(self, claims, header=None):
        header = {"alg": "RS256", "kid": "first"} | (header or {})
        parts = [header, {name: value for name, value in claims.items() if value is not None}]
        message = ".".join(_base64(json.dumps(part).encode()) for part in parts)
        key = self.keys.get(header["kid"], self.keys["first"])
        return f"{message}.{_base64(key.sign(message.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


def digest_of(body):
    return f"adler32={zlib.adler32(body):08x}"


class OtherStorage(_Server):
    """An HTTPS storage element. A function in `routes` replaces the usual behaviour for its path."""

    def __init__(self, certificate, address="127.0.0.1"):
        super().__init__(address, certificate)
        self.files, self.routes, self.requests = {}, {}, []

    def serve(self, request):
        self.requests.append((request.command, request.path, request.headers))
        self.routes.get(request.path, self.usual)(request)

    def usual(self, request):
        if request.command == "PUT":
            self.files[request.path] = request.read_body()
            request.respond(201)
        elif (body := self.files.get(request.path)) is None:
            request.respond(404, b"an internal secret")
        else:
            request.respond(200, body, Digest=digest_of(body))

    def redirect(self, path, location):
        self.routes[path] = lambda request: request.respond(307, Location=location)
        return self.url + path
