"""A researcher whose space is used by sync clients, an S3 job and the console."""

from pathlib import Path
from urllib.parse import quote

from .researcher import Researcher, client, unique
from .sync_client import STABLE, Computer

# The stable client hangs if a run removes a file and leaves none unchanged.
UNTOUCHED = {"untouched": b"stays as it is"}


class Desk(Researcher):
    @classmethod
    def new(cls, demo, folder: Path, name="ada", *options):
        desk = cls(demo, folder, unique(name))
        desk.accept(demo.ctl().json("user", "invite", desk.name, *options)["url"])
        desk.keys = desk.call("CreateOwnKey", name="laptop")
        desk.login = desk.keys["access_key"], desk.keys["secret_key"]
        desk.job = client("s3", demo, desk.keys)
        desk.put(UNTOUCHED)
        return desk

    @property
    def drive_url(self):
        return f"{self.console}/remote.php/webdav/"

    def computer(self, version=STABLE, url=None):
        url, options = url or self.demo.described["sync_url"], ["--trust"] if self.ca_certificate else []
        return Computer(self.home / unique("computer"), url, *self.login, version, options)

    def own_computer(self, version):
        """A computer with a key of its own, as after the browser login."""
        url, here = self.console, {"Origin": self.console}
        begun = self.browser.session.post(f"{url}/index.php/login/v2", timeout=60).json()
        request = {"request": begun["login"].partition("request=")[2]}
        assert self.browser.session.post(f"{url}/sync-login", request, headers=here, timeout=60).ok
        issued = self.browser.session.post(
            begun["poll"]["endpoint"], {"token": begun["poll"]["token"]}, timeout=60
        ).json()
        return Computer(
            self.home / unique("computer"), url, issued["loginName"], issued["appPassword"], version
        )

    def put(self, files):
        for key, data in files.items():
            self.job.put_object(Bucket=self.bucket, Key=key, Body=data)

    def get(self, key, s3=None):
        return (s3 or self.job).get_object(Bucket=self.bucket, Key=key)["Body"].read()

    def listing(self, s3=None):
        """The ETag of each key."""
        pages = (s3 or self.job).get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return {found["Key"]: found["ETag"] for page in pages for found in page.get("Contents", [])}

    def files(self, s3=None):
        return {key: self.get(key, s3) for key in self.listing(s3) if not key.endswith("/")}

    def in_console(self, method, path, headers=(), **options):
        """A request of the web application."""
        headers = {"Origin": self.console, "x-mucura-request": "1", **dict(headers)}
        return self.browser.session.request(
            method, self.console + path, headers=headers, timeout=60, **options
        )

    def call(self, operation, **request):
        response = self.in_console("POST", f"/api/v1/{operation}", json=request)
        assert response.ok, response.text
        return response.json()

    def share(self, folder, recipient, *, write=False):
        return self.call(
            "CreateShare", bucket=self.bucket, folder=folder, recipient=recipient.name, write=write
        )

    def rename(self, old, new):
        """Renames a file in the console, or a folder if the names end with a slash."""
        headers = {"x-amz-rename-source": f"/{self.bucket}/{quote(old)}"}
        return self.in_console("PUT", f"/s3/{self.bucket}/{quote(new)}?renameObject", headers)


def synchronise(*computers, **options):
    """Runs the clients in turn. Each must succeed."""
    for computer in computers:
        status, output = computer.sync(**options)
        problems = [line for line in output.splitlines() if " warning " in line or " critical " in line]
        assert status == 0, "\n".join(problems[-20:]) or output[-3000:]
