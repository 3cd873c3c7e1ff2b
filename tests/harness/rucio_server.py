"""Runs a Rucio server with SQLite on loopback, and Rucio's programs against it."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import requests

from . import programs
from .ports import PortBlock
from .waiting import Final, wait_for

PROGRAMS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "mucura/rucio/bin"
CONFIGURATION = """
[common]
loglevel = INFO
[policy]
permission = generic
[database]
default = sqlite:///{folder}/rucio.db
[cache]
url = 127.0.0.1:{unused_port}
[bootstrap]
userpass_identity = tester
userpass_pwd = secret
[client]
rucio_host = {url}
auth_host = {url}
auth_type = userpass
username = tester
password = secret
account = root
auth_token_file_path = {folder}/token
[oidc]
idpsecrets = {folder}/issuers.json
admin_issuer = vo
"""
SERVE = """
import sys
from rucio.db.sqla import models, session, util

models.register_models(session.get_engine())
util.create_base_vo()
util.create_root_account()
from rucio.web.rest.flaskapi.v1.main import application

application.run("127.0.0.1", int(sys.argv[1]), threaded=False)
"""
# A sign-in with OpenID Connect ends with such a record.
STORE_TOKEN = """
import sys
from rucio.common.types import InternalAccount
from rucio.db.sqla import models, session

with session.get_session()() as opened, opened.begin():
    opened.add(models.Token(token=sys.argv[1], account=InternalAccount("root")))
"""


class RucioServer:
    def __init__(self, folder, issuer, environment):
        self.folder, self._ports = folder, PortBlock()
        self.url = f"http://127.0.0.1:{self._ports.first}"
        (folder / "modules").mkdir(parents=True)
        for binding in Path("/usr/lib/python3/dist-packages").glob("gfal2.*.so"):
            (folder / "modules" / binding.name).symlink_to(binding)
        settings = CONFIGURATION.format(folder=folder, url=self.url, unused_port=self._ports.first + 1)
        (folder / "rucio.cfg").write_text(settings)
        client = {"issuer": issuer.url, "client_id": "rucio", "client_secret": "secret"}
        (folder / "issuers.json").write_text(json.dumps({"vo": client}))
        self.environment = environment | {
            "RUCIO_CONFIG": str(folder / "rucio.cfg"),
            "PYTHONPATH": str(folder / "modules"),
            "PATH": f"{PROGRAMS}:{os.environ['PATH']}",
            "SITE_NAME": "TEST",
        }

    def __enter__(self):
        command = [PROGRAMS / "python", "-c", SERVE, str(self._ports.first)]
        with (self.folder / "server.txt").open("wb") as log:
            environment = programs.environment_for(self.environment)
            self._process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        try:
            wait_for(self._is_listening, 120, "Rucio listens")
        except BaseException:
            self.__exit__()
            raise
        return self

    def _is_listening(self):
        if self._process.poll() is not None:
            raise Final((self.folder / "server.txt").read_text())
        return requests.get(f"{self.url}/ping", timeout=10).ok

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait(30)

    def shell(self, script):
        done = programs.finished(
            "sh", "-ec", script, environment=self.environment, within=self.folder, timeout_s=300
        )
        output = (done.stdout + done.stderr).decode()
        # Rucio's programs exit with 0 after most errors.
        assert "ERROR" not in output, output + (self.folder / "server.txt").read_text()[-3000:]
        return output

    def sign_in_with(self, token):
        """Rucio's client presents the token of its session to the storage too."""
        self.shell(shlex.join(["python", "-c", STORE_TOKEN, token]))
        (self.folder / "token").write_text(token)
