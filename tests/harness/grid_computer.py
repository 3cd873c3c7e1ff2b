"""Runs the command-line tools of the grid."""

import os
import signal
import subprocess

from . import programs
from .grid_site import WRITER

DATA = os.urandom(20 << 20)


class Computer:
    """A machine with the grid's tools, and a person's certificate."""

    def __init__(self, site, folder):
        self.site, self.folder, self.file = site, folder, folder / "file"
        self.file.write_bytes(DATA)
        self.certificate = site.pki.save(site.pki.person())
        self.environment = site.environment(folder) | {"GFAL_PYTHONBIN": "/usr/bin/python3"}
        self.environment["X509_USER_PROXY"] = self.proxy = str(folder / "proxy")

    def make_proxy(self, *options, fqan=WRITER, server="juno"):
        signer = self.site.pki.save(self.site.pki.voms[server])
        files = ["-cert", self.certificate, "-key", self.certificate, "-hostcert", signer, "-hostkey", signer]
        attributes = ["-voms", "juno", "-uri", "localhost:15000", "-fqan", fqan, "-rfc", "-bits", "2048"]
        command = ["voms-proxy-fake", *files, *attributes, "-certdir", str(self.site.ca_dir), *options]
        # With -target, the tool of voms-clients 2.1 crashes in about one run of five.
        for _ in range(20):
            done = self.attempt(*command)
            if done.returncode != -signal.SIGSEGV:
                break
        assert done.returncode == 0, done
        return self

    def run(self, *command):
        return programs.run(*map(str, command), environment=self.environment, timeout_s=300)

    def attempt(self, *command):
        environment = programs.environment_for(self.environment)
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300)

    def fails(self, *command):
        done = self.attempt(*command)
        assert done.returncode != 0, done.stdout
        return done.stdout + done.stderr

    def third_party(self, mode):
        """gfal-copy, with no way out to another mode or to streaming through this machine."""
        options = ["-DHTTP PLUGIN:ENABLE_FALLBACK_TPC_COPY=false", "-DHTTP PLUGIN:ENABLE_STREAM_COPY=false"]
        return ["gfal-copy", *options, "--copy-mode", mode, "--checksum", "ADLER32"]


def davs(url):
    return url.replace("https://", "davs://")
