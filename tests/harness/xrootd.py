"""Runs Debian's XRootD server on loopback, as the other end of third-party copies or as a proxy."""

import base64
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import requests

from . import manual
from .ports import PortBlock
from .waiting import Final, wait_for

CONFIGURATION = """
all.role server
all.sitename TEST
all.adminpath {folder}/admin
all.pidpath {folder}/admin
all.export /data
oss.localroot {folder}
xrd.port {port}
xrd.allow host localhost
xrd.protocol http:{port} libXrdHttp.so
xrd.tls {folder}/host.pem {folder}/host.pem
xrd.tlsca certdir {folder}/certificates
xrootd.chksum max 2 adler32
http.exthandler xrdtpc libXrdHttpTPC.so
http.exthandler xrdmacaroons libXrdMacaroons.so
http.header2cgi Authorization authz
macaroons.secretkey {folder}/macaroon.key
ofs.authorize 1
ofs.authlib ++ libXrdMacaroons.so
acc.authdb {folder}/authdb
"""


class Xrootd:
    """Every client may do everything below /data."""

    def __init__(self, pki):
        self._pki, self._ports = pki, PortBlock()
        self.url = f"https://localhost:{self._ports.first}/data"

    def __enter__(self):
        # XRootD refuses to run as root, and another user cannot enter the test's folder.
        self._folder = folder = Path(tempfile.mkdtemp(prefix="mucura-xrootd-"))
        self.data, self.log = folder / "data", self._pki.folder / f"xrootd-{self._ports.first}.txt"
        self.data.mkdir()
        shutil.copytree(self._pki.ca_dir, folder / "certificates")
        self._configure(folder)
        user = {"user": "xrootd", "group": "xrootd"} if os.geteuid() == 0 else {}
        for path in [folder, *folder.rglob("*")] if user else []:
            shutil.chown(path, **user)
        with self.log.open("wb") as log:
            command = ["xrootd", "-c", folder / "xrootd.cfg"]
            self._process = subprocess.Popen(command, stdout=log, stderr=log, cwd=folder, **user)
        try:
            wait_for(self._is_listening, 60, "XRootD listens")
        except BaseException:
            self.__exit__()
            raise
        return self

    def _configure(self, folder):
        shutil.copy(self._pki.host, folder / "host.pem")
        (folder / "macaroon.key").write_bytes(base64.b64encode(os.urandom(48)) + b"\n")
        (folder / "authdb").write_text("u * /data a\n")
        (folder / "xrootd.cfg").write_text(CONFIGURATION.format(folder=folder, port=self._ports.first))

    def _is_listening(self):
        if self._process.poll() is not None:
            raise Final(self.log.read_text())
        return self._responds()

    def _responds(self):
        return requests.options(self.url, verify=str(self._pki.ca.file("0")), timeout=5).ok

    def bytes_sent(self):
        return int(re.search(r"wchar: (\d+)", Path(f"/proc/{self._process.pid}/io").read_text())[1])

    def kill(self):
        self._process.kill()
        self._process.wait(30)

    def __exit__(self, *_):
        self.kill()
        # pytest shows this if the test fails.
        print(self.log.read_text(errors="replace")[-5000:])
        shutil.rmtree(self._folder)


class XrootdProxy(Xrootd):
    """Has the configuration that a page of the manual shows."""

    def __init__(self, site, page, certificate):
        super().__init__(site.pki)
        self._origin, self._page, self._certificate = site.url, page, certificate
        self.url = f"root://localhost:{self._ports.first}"

    def _configure(self, folder):
        (text,), (permissions,) = (manual.code_blocks(self._page, kind) for kind in ("xrootd", "authdb"))
        text = text.replace("1094", str(self._ports.first)).replace(
            "https://grid.example.org:8443", self._origin
        )
        text = re.sub("/etc/(grid-security(/xrd)?|xrootd)", str(folder), text)
        text += f"all.adminpath {folder}/admin\nall.pidpath {folder}/admin\nxrd.allow host localhost\n"
        (folder / "xrootd.cfg").write_text(text)
        (folder / "authdb").write_text(permissions)
        shutil.copytree(self._pki.voms_dir, folder / "vomsdir")
        shutil.copy(self._certificate, folder / "host.pem").chmod(0o400)

    def _responds(self):
        return f":{self._ports.first} initialization completed" in self.log.read_text()
