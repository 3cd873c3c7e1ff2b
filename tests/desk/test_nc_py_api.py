"""Nextcloud's Python library, which reads responses by their literal names as the iOS app does."""

import json
import subprocess

import pytest

from harness.sync_client import UNPACKED, require_loopback

pytestmark = pytest.mark.full

# `install_nc_py_api` in tests/runner/tools.sh makes this environment.
PYTHON = UNPACKED.with_name("nc-py-api") / "bin/python"
PROGRAM = """
import io, json, sys
from nc_py_api import Nextcloud

url, user, password = sys.argv[1:]
server = Nextcloud(nextcloud_url=url, nc_auth_user=user, nc_auth_pass=password)
server.files.makedirs("photos/2027")
server.files.upload("photos/2027/é a.jpg", b"photo")
server.files.upload_stream("photos/film", io.BytesIO(b"film" * 75_000), chunk_size=100_000)
sizes = {it.user_path: it.info.size for it in server.files.listdir("photos")}
print(json.dumps([server.srv_version["major"], sizes, server.files.download("photos/2027/é a.jpg").decode()]))
"""


def test_the_library_lists_uploads_and_downloads(ada):
    if not PYTHON.exists():
        pytest.skip("needs nc-py-api, which the full tier installs")
    require_loopback(ada.console)
    command, environment = [PYTHON, "-c", PROGRAM, ada.console, *ada.login], {"LANG": "C.UTF-8"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == [33, {"photos/2027/": 5, "photos/film": 300_000}, "photo"]
    assert ada.get("photos/film") == b"film" * 75_000
