"""Starts MinIO, Garage and OpenStack Swift, each as a single process on loopback."""

import contextlib
import json
import secrets
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import requests

from .clients import boto3_client
from .ports import PortBlock
from .programs import run
from .proxies import running
from .site import Keys, Site
from .waiting import wait_for

START_S = 60
SWIFT_KEYS = Keys("physics:ada", "swift-password")
# Swift's own servers would need a configuration in /etc/swift, and a process each.
SWIFT_PROGRAM = """
import sys
import eventlet
eventlet.monkey_patch()
import eventlet.wsgi
from swift.common import utils
utils.HASH_PATH_SUFFIX = b"tests"
utils.set_swift_dir(sys.argv[1])
from swift.account.server import AccountController
from swift.common.middleware import listing_formats, tempauth
from swift.common.ring import RingBuilder
from swift.common.storage_policy import reload_storage_policies
from swift.common.wsgi import SwiftHttpProtocol
from swift.container.server import ContainerController
from swift.obj.server import ObjectController
from swift.proxy.server import Application

folder, port, user, password = sys.argv[1], int(sys.argv[2]), sys.argv[3], sys.argv[4]
reload_storage_policies()
conf = {"swift_dir": folder, "devices": folder, "mount_check": "false", "account_autocreate": "true"}
conf |= {"fallocate_reserve": "0", "log_requests": "false"}

def serve(app, port):
    listener = eventlet.listen(("127.0.0.1", port))
    options = {"protocol": SwiftHttpProtocol, "log_output": False, "capitalize_response_headers": False}
    return eventlet.spawn(eventlet.wsgi.server, listener, app, **options)

servers = {"account": AccountController, "container": ContainerController, "object": ObjectController}
for own_port, (kind, server) in enumerate(servers.items(), port + 1):
    ring = RingBuilder(2, 1, 1)
    place = {"ip": "127.0.0.1", "port": own_port, "device": "disk"}
    ring.add_dev({"id": 0, "region": 1, "zone": 1, "weight": 1, **place})
    ring.rebalance()
    ring.get_ring().save(f"{folder}/{kind}.ring.gz")
    serve(server(conf), own_port)

class Cache(dict):
    def get(self, key, **_): return super().get(key)
    def set(self, key, value, **_): self[key] = value
    def delete(self, key, **_): self.pop(key, None)
    def incr(self, key, **_): return 0

accounts = {"user_" + user.replace(":", "_"): password + " .admin"}
app = tempauth.TempAuth(listing_formats.ListingFilter(Application(conf), {}), accounts)
# Swift takes an empty cache for a missing one.
cache = Cache(in_use=True)
serve(lambda env, start: app(env | {"swift.cache": cache}, start), port).wait()
"""


def _wait_for_http(url):
    wait_for(lambda: requests.get(url, timeout=5).status_code < 500, START_S, url)


@contextlib.contextmanager
def minio(folder):
    """MinIO with a key management key, so that it can encrypt."""
    folder.mkdir()
    ports, keys = PortBlock(), Keys("minio-root", secrets.token_hex(20))
    settings = {
        "MINIO_ROOT_USER": keys.access_key,
        "MINIO_ROOT_PASSWORD": keys.secret_key,
        "MINIO_KMS_SECRET_KEY": "tests:" + "A" * 43 + "=",
        "MINIO_CI_CD": "1",
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
    }
    address = f"127.0.0.1:{ports.first}"
    command = ("minio", "server", "--quiet", "--certs-dir", "certs", "--address", address, "data")
    with running(folder, "env", *(f"{name}={value}" for name, value in settings.items()), *command):
        site = Site((f"http://{address}",), keys, "us-east-1")
        wait_for(boto3_client(site).list_buckets, START_S, "MinIO serves")
        yield site


@contextlib.contextmanager
def garage(folder):
    """Garage with one key, which may create buckets. Its configuration is `garage.toml` in the folder."""
    folder.mkdir()
    ports, keys = PortBlock(), Keys(f"GK{secrets.token_hex(12)}", secrets.token_hex(32))
    rpc, address = (f"127.0.0.1:{ports.first + number}" for number in range(2))
    (folder / "garage.toml").write_text(
        f'metadata_dir = "{folder}/meta"\ndata_dir = "{folder}/data"\nreplication_factor = 1\n'
        f'rpc_secret = "{secrets.token_hex(32)}"\nrpc_bind_addr = "{rpc}"\nrpc_public_addr = "{rpc}"\n'
        f'[s3_api]\ns3_region = "garage"\napi_bind_addr = "{address}"\n'
    )
    program = ("garage", "--config", str(folder / "garage.toml"))

    def admin(*words):
        return run(*program, *words, environment={})

    with running(folder, *program, "server"):
        _wait_for_http(f"http://{address}")
        admin("layout", "assign", "--zone", "a", "--capacity", "1T", admin("node", "id", "--quiet")[:16])
        admin("layout", "apply", "--version", "1")
        key = ("key", "import", "--yes", "-n", "ada", keys.access_key, keys.secret_key)
        wait_for(lambda: admin(*key), START_S, "Garage has applied its layout")
        admin("key", "allow", "--create-bucket", keys.access_key)
        yield Site((f"http://{address}",), keys, "garage")


class Swift:
    """A running Swift, with a token of its only user."""

    def __init__(self, url):
        self.auth_url = f"{url}/auth/v1.0"
        login = {"x-auth-user": SWIFT_KEYS.access_key, "x-auth-key": SWIFT_KEYS.secret_key}
        headers = requests.get(self.auth_url, headers=login, timeout=30).headers
        self.token, self.storage_url = headers["x-auth-token"], headers["x-storage-url"]

    def request(self, method, path):
        headers = {"x-auth-token": self.token}
        response = requests.request(method, f"{self.storage_url}/{path}", headers=headers, timeout=60)
        response.raise_for_status()
        return response


@contextlib.contextmanager
def swift(folder):
    """The folder must be on a file system with extended attributes."""
    (folder / "disk").mkdir(parents=True)
    (folder / "swift.conf").write_text("[swift-hash]\nswift_hash_path_suffix = tests\n")
    ports = PortBlock()
    arguments = (str(folder), str(ports.first), SWIFT_KEYS.access_key, SWIFT_KEYS.secret_key)
    with running(folder, sys.executable, "-c", SWIFT_PROGRAM, *arguments):
        yield wait_for(lambda: Swift(f"http://127.0.0.1:{ports.first}"), START_S, "Swift serves")


@contextlib.contextmanager
def serving(handler):
    """Runs an HTTP server with this class of request handlers, and yields its URL."""
    quiet = type("Quiet", (handler,), {"log_message": lambda *_: None})
    with ThreadingHTTPServer(("127.0.0.1", 0), quiet) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def keystone(store):
    """A stand-in for Keystone, which gives the user of the project `physics` a token of this Swift."""

    class Keystone(BaseHTTPRequestHandler):
        def do_POST(self):
            auth = json.loads(self.rfile.read(int(self.headers["content-length"])))["auth"]
            user, project = auth["identity"]["password"]["user"], auth["scope"]["project"]
            is_valid = Keys(user["name"], user["password"]) == SWIFT_KEYS and project["name"] == "physics"
            endpoints = [
                {"interface": "internal", "region": "one", "url": f"{store.storage_url}-internal"},
                {"interface": "public", "region": "one", "url": store.storage_url},
            ]
            catalogue = [
                {"type": "identity", "endpoints": []},
                {"type": "object-store", "endpoints": endpoints},
            ]
            self.send_response(201 if is_valid and self.path == "/v3/auth/tokens" else 401)
            self.send_header("x-subject-token", store.token if is_valid else "")
            self.end_headers()
            self.wfile.write(json.dumps({"token": {"catalog": catalogue}}).encode())

    return serving(Keystone)
