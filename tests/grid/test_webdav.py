"""WebDAV with an access key as the password, as file managers use it."""

import json
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, unquote
from xml.etree import ElementTree

import pytest

from harness import programs
from harness.grid_site import fresh_name

ODD_NAME = "a b+c&<d>%é#?.txt"


class Drive:
    """A user's bucket, reached through the S3 port."""

    def __init__(self, site):
        self.site, self.bucket = site, f"dav-{fresh_name()}"
        self.user = site.ctl.create_user(self.bucket)
        self.s3, self.basic = site.s3(self.user), (self.user["access_key"], self.user["secret_key"])
        self.s3.create_bucket(Bucket=self.bucket)

    def url(self, path):
        return f"{self.site.s3_url}/{self.bucket}/{quote(path)}"

    def request(self, method, path, to=None, data=None, **headers):
        headers |= {"Destination": self.url(to)} if to is not None else {}
        return self.site.request(method, self.url(path), auth=self.basic, data=data, headers=headers)

    def status(self, *arguments, **options):
        return self.request(*arguments, **options).status_code

    def fill(self, *keys):
        with ThreadPoolExecutor(8) as pool:
            list(
                pool.map(lambda key: self.s3.put_object(Bucket=self.bucket, Key=key, Body=key.encode()), keys)
            )

    def keys(self):
        return [entry["Key"] for entry in self.s3.list_objects(Bucket=self.bucket).get("Contents", [])]

    def entries(self, path, depth="1"):
        """The size of each file, and None for each folder, by path."""
        response = self.request("PROPFIND", path, Depth=depth)
        assert response.status_code == 207, response.text
        found = {}
        for entry in ElementTree.fromstring(response.content):
            size = entry.findtext(".//{DAV:}getcontentlength")
            assert (size is None) == (entry.find(".//{DAV:}collection") is not None)
            found[unquote(entry.findtext("{DAV:}href")).removeprefix(f"/{self.bucket}/")] = size and int(size)
        return found

    def deny(self, action, pattern):
        resource = f"arn:aws:s3:::{self.bucket}{pattern}"
        statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resource}
        self.s3.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps({"Statement": [statement]}))


@pytest.fixture
def drive(site):
    return Drive(site)


def test_propfind_lists_buckets_folders_and_files(site, drive):
    drive.fill("d/", f"d/{ODD_NAME}", "d/sub/deep", "d//empty-name", "d/x\x01", "dx")
    assert drive.entries("") == {"": None, "d/": None, "dx": 2}
    odd = f"d/{ODD_NAME}"
    assert drive.entries("d") == {"d/": None, "d/sub/": None, odd: len(odd.encode()), "d/x\x01": 4}
    assert drive.entries("d/sub/", "0") == {"d/sub/": None}
    assert drive.entries("dx") == {"dx": 2}
    assert drive.status("PROPFIND", "missing") == drive.status("PROPFIND", "dx/") == 404
    assert drive.status("PROPFIND", "d", Depth="infinity") == 403
    assert [drive.status("HEAD", path) for path in ("", "d", "d/sub", "d/sub/", "d/su")] == [200] * 4 + [404]
    root = site.request("PROPFIND", "/", auth=drive.basic)
    assert [href.text for href in ElementTree.fromstring(root.content).iter("{DAV:}href")] == [
        "/",
        f"/{drive.bucket}/",
    ]
    # For S3 clients a prefix is still no object.
    link = drive.s3.generate_presigned_url("head_object", {"Bucket": drive.bucket, "Key": "d/sub"})
    assert site.status("HEAD", link) == 404


def test_propfind_returns_the_requested_properties_and_refuses_bad_bodies(drive):
    drive.fill("a")
    body = '<propfind xmlns="DAV:"><prop><getetag/><o:getcontentlength xmlns:o="urn:o"/></prop></propfind>'
    found, missing = ElementTree.fromstring(drive.request("PROPFIND", "a", data=body).content).iter(
        "{DAV:}propstat"
    )
    assert [(tag.tag, tag.text) for tag in found[0]] == [
        ("{DAV:}getetag", drive.request("HEAD", "a").headers["ETag"])
    ]
    assert [tag.tag for tag in missing[0]] == ["{urn:o}getcontentlength"] and "404" in missing[1].text
    many = f'<propfind xmlns="DAV:"><prop>{"<a/>" * 65}</prop></propfind>'
    for bad in ("<propfind", "<other/>", f'<!DOCTYPE a [<!ENTITY e "e">]>{body}', many, " " * 20_000):
        assert drive.status("PROPFIND", "a", data=bad) == 400, bad[:50]


def test_a_folder_of_several_pages_is_listed_moved_and_deleted_whole(drive):
    names = [f"{number:03}{'/x' * (number % 2)}" for number in range(270)]
    drive.fill(*(f"big/{name}" for name in names))
    assert len(drive.entries("big")) == 1 + len(names)
    assert drive.status("MOVE", "big/", "moved/") == 201
    assert drive.keys() == [f"moved/{name}" for name in names]
    assert drive.status("DELETE", "moved") == 204 and not drive.keys()


def test_mkcol_and_delete(site, drive):
    assert [drive.status("MKCOL", path) for path in ("a/b", "a/b/", "a", "")] == [201, 405, 405, 405]
    assert drive.keys() == ["a/b/"]
    assert drive.status("PUT", "a/file", data=b"x") == 201 and drive.status("MKCOL", "a/file") == 405
    assert site.status("MKCOL", "/no-such-bucket", auth=drive.basic) == 403
    drive.fill("ab")
    assert [drive.status("DELETE", path) for path in ("a/file", "a/file", "", "a", "a")] == [
        204,
        404,
        409,
        204,
        404,
    ]
    assert drive.keys() == ["ab"]


def test_a_folder_stays_when_its_last_file_is_deleted_or_moved(drive):
    drive.fill("a/b/file", "c/file")
    assert drive.status("MOVE", "c/file", "file") == 201
    assert [drive.status("DELETE", path) for path in ("a/b/file", "a/b")] == [204, 204]
    assert drive.keys() == ["a/", "c/", "file"]


def test_move_and_copy_keep_the_object_and_replace_only_files(drive):
    drive.s3.put_object(Bucket=drive.bucket, Key="a", Body=b"a", Metadata={"run": "7"}, Tagging="t=1")
    drive.fill("b", "d/1")
    assert drive.status("MOVE", "a", ODD_NAME) == 201 and drive.status("COPY", ODD_NAME, "c") == 201
    moved = drive.s3.get_object(Bucket=drive.bucket, Key=ODD_NAME)
    assert (moved["Body"].read(), moved["Metadata"], moved["TagCount"]) == (b"a", {"run": "7"}, 1)
    before = drive.keys()
    assert drive.status("MOVE", "c", "b", Overwrite="F") == 412
    assert drive.status("MOVE", "c", "d") == drive.status("MOVE", "d", "b") == 412
    assert (
        drive.status("MOVE", "c", "c")
        == drive.status("MOVE", "d", "d/e")
        == drive.status("MOVE", "c", "")
        == 403
    )
    assert drive.status("MOVE", "missing", "e") == 404
    assert drive.status("MOVE", "c") == drive.status("MOVE", "c", Destination="https://127.0.0.1:9/a") == 400
    assert drive.keys() == before
    assert drive.status("MOVE", "c", "b") == 204 and drive.request("GET", "b").content == b"a"
    assert drive.status("COPY", "d", Destination=f"/{drive.bucket}/e") == 201
    assert drive.keys() == [ODD_NAME, "b", "d/1", "e/1"]


def test_a_move_keeps_the_storage_class_and_the_encryption(drive):
    settings = {"StorageClass": "STANDARD_IA", "ServerSideEncryption": "AES256"}
    drive.s3.put_object(Bucket=drive.bucket, Key="a", Body=b"a", **settings)
    assert drive.status("MOVE", "a", "b") == 201
    assert settings.items() <= drive.s3.head_object(Bucket=drive.bucket, Key="b").items()
    assert drive.status("MOVE", "b", Destination=drive.url("") + "%2E%2E/out") == 400


def test_a_key_with_a_scope_is_confined_to_it(site, drive):
    drive.fill("in/a", "out/a")
    key = site.ctl.json(
        "key", "create", drive.bucket, "--write", f"{drive.bucket}/in/", "--read", f"{drive.bucket}/in/"
    )
    drive.basic = (key["access_key"], key["secret_key"])
    assert drive.entries("in") == {"in/": None, "in/a": 4} and drive.status("MOVE", "in/a", "in/b") == 201
    for request in [
        ("PROPFIND", "out"),
        ("MOVE", "in/b", "out/b"),
        ("COPY", "out/a", "in/c"),
        ("DELETE", "out"),
    ]:
        assert drive.status(*request) == 403, request


def test_webdav_is_authorised_like_s3_and_changes_nothing_if_a_part_is_denied(site, drive):
    drive.fill("d/free", "d/kept")
    drive.deny("s3:DeleteObject", "/d/kept")
    assert drive.status("DELETE", "d") == drive.status("MOVE", "d", "e") == 403
    drive.deny("s3:PutObject", "/e/kept")
    assert drive.status("MOVE", "d", "e") == drive.status("COPY", "d/free", "e/kept") == 403
    drive.deny("s3:GetObject", "/d/kept")
    assert drive.status("MOVE", "d", "e") == drive.status("PROPFIND", "d/kept") == 403
    drive.deny("s3:ListBucket", "")
    assert drive.status("PROPFIND", "d") == 403
    stranger = Drive(site)
    stranger.fill("own")
    assert stranger.status("MOVE", "own", Destination=drive.url("new")) == 403
    stranger.bucket = drive.bucket
    for method, path in [
        ("PROPFIND", "d"),
        ("PROPFIND", "no"),
        ("MKCOL", "d"),
        ("DELETE", "d"),
        ("HEAD", "d"),
    ]:
        assert stranger.status(method, path) == 403, method
    link = drive.s3.generate_presigned_url(
        "get_object", {"Bucket": drive.bucket, "Key": "d/free"}, HttpMethod="COPY"
    )
    assert site.status("COPY", link, headers={"Destination": drive.url("d/kept")}) == 403
    drive.s3.delete_bucket_policy(Bucket=drive.bucket)
    assert drive.keys() == ["d/free", "d/kept"]


def test_clients_are_asked_for_a_password_and_web_pages_cannot_use_it(site, drive):
    drive.fill("a")
    url, (key, secret) = drive.url("a"), drive.basic
    for credential in (None, (key, "wrong"), (secret, key)):
        response = site.request("PROPFIND", url, auth=credential)
        assert response.status_code == 401 and response.headers["WWW-Authenticate"].startswith("Basic")
    assert site.status("GET", url) == 403 and site.status("GET", url, auth=(f"{key} ", f"{secret} ")) == 200
    options = site.request("OPTIONS", url, headers={"User-Agent": "gvfs/1.50"})
    assert options.headers["DAV"] == "1, 2" and "COPY" in options.headers["Allow"]
    assert drive.status("OPTIONS", "") == 200 and site.status("OPTIONS", url) == 400

    script = {"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors"}
    for headers in (script, {"Origin": site.s3_url}):
        assert drive.status("GET", "a", **headers) == drive.status("PROPFIND", "a", **headers) == 403
    # Under the host name of the console, every response has a sandbox.
    link = drive.request("GET", "a", **script | {"Sec-Fetch-Mode": "navigate", "Host": "s3.example.org"})
    assert link.content == b"a" and link.headers["Content-Security-Policy"] == "sandbox"
    written = [*site.demo.log.files(), *site.demo.path(0).glob("audit/*")]
    assert not any(secret in path.read_text() for path in written)


@pytest.mark.needs("rclone")
def test_rclone_synchronises_moves_and_purges(site, drive, folder):
    (folder / "tree/sub/empty").mkdir(parents=True)
    for name in ("top", f"sub/{ODD_NAME}"):
        (folder / "tree" / name).write_text(name * 10_000)
    password = programs.run("rclone", "obscure", "--", drive.basic[1], environment={}).strip()
    remote = {
        "TYPE": "webdav",
        "URL": site.s3_url,
        "VENDOR": "other",
        "USER": drive.basic[0],
        "PASS": password,
    }
    environment = {f"RCLONE_CONFIG_DAV_{name}": value for name, value in remote.items()}
    environment |= {"RCLONE_CONFIG": "/dev/null", "RCLONE_CA_CERT": site.ca_file, "RCLONE_RETRIES": "1"}

    def rclone(*arguments):
        return programs.run("rclone", *arguments, environment=environment)

    there = f"dav:{drive.bucket}"
    rclone("sync", "--create-empty-src-dirs", str(folder / "tree"), f"{there}/first")
    rclone("moveto", f"{there}/first", f"{there}/between")
    rclone("move", f"{there}/between", f"{there}/second")
    rclone("check", "--download", str(folder / "tree"), f"{there}/second")
    rclone("copyto", f"{there}/second/top", f"{there}/copy")
    assert rclone("lsf", f"{there}/second/sub").splitlines() == [ODD_NAME, "empty/"]
    rclone("purge", f"{there}/second")
    assert drive.keys() == ["copy"]
