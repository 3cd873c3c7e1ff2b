"""A home directory in which the rclone recipes of the manual are run."""

import os
import re
import subprocess
import time

import pytest

from . import manual
from .manual import Terminal

PAGE = "docs/users/mount.md"
OLDEST_RCLONE = (1, 66)


def terminal_in(home):
    home.mkdir(exist_ok=True)
    terminal = Terminal(PAGE, home)
    # Without an endpoint from the recipe, a client must fail on this machine and not reach AWS.
    proxy = "http://127.0.0.1:9"
    terminal.environment = {
        "PATH": terminal.environment["PATH"],
        "HOME": str(home),
        "XDG_CONFIG_HOME": "",
        "XDG_CACHE_HOME": "",
        "HTTPS_PROXY": proxy,
        "https_proxy": proxy,
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    return terminal


def use_recent_rclone(monkeypatch):
    """Puts an rclone that can run the recipes on the PATH, or skips the test."""
    if recent := os.environ.get("MUCURA_RECENT_RCLONE"):
        monkeypatch.setenv("PATH", recent, prepend=os.pathsep)
    version = re.search(r"v(\d+)\.(\d+)", subprocess.check_output(["rclone", "version"], text=True))
    if (int(version[1]), int(version[2])) < OLDEST_RCLONE:
        pytest.skip("the recipes need rclone {}.{} or later".format(*OLDEST_RCLONE))


def files_in(folder):
    """The content of each file below a folder, by its relative path."""
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Computer:
    """Its rclone uses a new key and the bucket of a person."""

    def __init__(self, person, home):
        self.home, self.terminal = home, terminal_in(home)
        key = person.demo.ctl().json("key", "create", person.name)
        self.terminal.values = {
            "https://s3.example.org": person.demo.endpoints[0],
            "user-alice": person.bucket,
            "ACCESS_KEY": key["access_key"],
            "SECRET_KEY": key["secret_key"],
        }
        self.paste("rclone config create")

    def paste(self, beginning):
        """Runs the code block that begins so, whose commands must all succeed. Returns their output."""
        (block,) = (code for code in manual.code_blocks(PAGE, "") if code.startswith(beginning))
        return "".join(map(self.terminal.run, re.sub(r"\\\n\s*", "", block).splitlines()))

    def write(self, files, age_s=0):
        for name, content in files.items():
            path = self.home / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            os.utime(path, (time.time() - age_s,) * 2)
