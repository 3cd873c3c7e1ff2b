"""A site with a grid port and the VO juno, whose area is group-juno/area."""

import json
import shutil
import subprocess
import uuid

import requests

from .demo import STEADY_LEADER, Demo, binary
from .grid_pki import Pki
from .ports import PortBlock
from .programs import environment_for
from .researcher import client

BUCKET, AREA = "group-juno", "/group-juno/area"
READER, WRITER = "/juno/Role=NULL/Capability=NULL", "/juno/Role=production/Capability=NULL"


def grid_settings(pki, port=None, allowed_networks="127.0.0.1"):
    """The environment of nodes that trust this PKI. Without a port, they use it only for copies."""
    settings = {"CA_DIR": pki.ca_dir, "VOMS_DIR": pki.voms_dir, "ALLOWED_NETWORKS": allowed_networks}
    if port:
        settings |= {"LISTEN": f"127.0.0.1:{port}", "URL": f"https://127.0.0.1:{port}"}
        settings |= {"TLS_CERTIFICATE": pki.host, "TLS_KEY": pki.host}
    return {f"MUCURA_GRID_{name}": str(value) for name, value in settings.items() if value}


def fresh_name():
    return uuid.uuid4().hex[:10]


class GridSite:
    def __init__(self, folder, pki=None, name="lyon", allowed_networks="127.0.0.1", **settings):
        self.folder, self.pki, self._ports = folder, pki or Pki(folder / "pki"), PortBlock()
        self.url = f"https://127.0.0.1:{self._ports.first}"
        environment = grid_settings(self.pki, self._ports.first, allowed_networks) | STEADY_LEADER | settings
        # The S3 port gets a certificate of the grid CA too, as XRootD trusts only CAs that have a CRL.
        of_s3 = self.pki.save(self.pki.ca.issue_host("/C=FR/O=Grid/CN=s3"))
        environment |= {"MUCURA_S3_TLS_CERTIFICATE": of_s3, "MUCURA_S3_TLS_KEY": of_s3}
        self.ca_dir, self.ca_file = self.pki.ca_dir, str(self.pki.ca.file("0"))
        self.demo = Demo(folder / name, nodes=1, environment=environment, options=["--tls", "--name", name])

    def __enter__(self):
        try:
            self.demo.start()
        except BaseException:
            self.demo.kill_all()
            raise
        shutil.copy(self.ca_file, self.demo.described["ca_certificate"])
        self.ctl, self.s3_url = self.demo.ctl(), self.demo.endpoints[0]
        self.root = client("s3", self.demo, vars(self.demo.keys))
        self.basic = (self.demo.keys.access_key, self.demo.keys.secret_key)
        return self

    def __exit__(self, *_):
        self.demo.kill_all()

    def support_juno(self, *options):
        """Members of /juno may read in the area, and those with the production role may write."""
        self.ctl.run("group", "create", "juno")
        self.set_juno(*options)
        for fqan, role in ((READER, "reader"), (WRITER, "writer")):
            self.ctl.run("group", "map", "juno", "--issuer", "vo:juno", "--asserted", fqan, "--role", role)
        return self

    def set_juno(self, *options):
        self.ctl.run("vo", "set", "juno", "--area", AREA, *options)

    def request(self, method, path, *, token=None, headers=None, **options):
        """Sends a request to the grid port, or to a whole URL. The path is sent exactly as it is given."""
        url = path if "://" in path else self.url + path
        headers = (headers or {}) | ({"Authorization": f"Bearer {token}"} if token else {})
        sending = {name: options.pop(name) for name in ("cert", "stream") if name in options}
        prepared = requests.Request(method, url, headers=headers, **options).prepare()
        if "/.." in url:
            prepared.url = url.replace("/..", "/%2E%2E")
        session = requests.Session()
        session.trust_env = False
        return session.send(prepared, verify=self.ca_file, timeout=120, allow_redirects=False, **sending)

    def status(self, method, path, **options):
        return self.request(method, path, **options).status_code

    def store(self, path, body=b"data"):
        bucket, key = path[1:].split("/", 1)
        self.root.put_object(Bucket=bucket, Key=key, Body=body)
        return path

    def read(self, path):
        """The contents of an object, or None if there is none."""
        response = self.request("GET", path, auth=self.basic)
        assert response.status_code in (200, 404), response.text
        return response.content if response.ok else None

    def environment(self, home):
        """The variables of a computer that has the CAs, and no credential."""
        return {
            "HOME": str(home),
            "XDG_CONFIG_HOME": "",
            "X509_CERT_DIR": str(self.ca_dir),
            "AWS_CA_BUNDLE": self.ca_file,
            "AWS_EC2_METADATA_DISABLED": "true",
        }

    def mucuractl(self, home, *arguments):
        command, environment = [binary("mucuractl"), *arguments], environment_for(self.environment(home))
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)

    def try_credentials(self, proxy, *options):
        home = self.folder / f"home-{fresh_name()}"
        return self.mucuractl(home, "credentials", "--proxy", proxy, "--grid-url", self.url, *options)

    def credentials(self, proxy, *options):
        done = self.try_credentials(proxy, *options)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def s3(self, keys):
        return client("s3", self.demo, keys)
