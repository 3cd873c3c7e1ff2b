"""Checksums that WebDAV clients and other servers state or ask for."""

import base64
import hashlib
import os
import zlib

import pytest

from harness.grid_site import BUCKET
from harness.histories import put_parts

DATA = os.urandom(100_000)
SUCCESS = "success: Created"


def encoded(algorithm, data=DATA):
    value = zlib.adler32(data).to_bytes(4) if algorithm == "adler" else hashlib.new(algorithm, data).digest()
    return base64.b64encode(value).decode()


def statements(data):
    """Headers in which one checksum is that of `data`, and any others are those of DATA."""
    return [
        {"Digest": f"ADLER32={zlib.adler32(data):x}"},
        {"Digest": f"md5={encoded('md5', data)}"},
        {"Digest": f"MD5={hashlib.md5(data).hexdigest()}"},
        {"Repr-Digest": f"adler=:{encoded('adler', data)}:"},
        {"Repr-Digest": f"md5=:{encoded('md5')}:, sha-256=:{encoded('sha256', data)}:"},
        {"Digest": f"SHA={encoded('sha1')}", "Repr-Digest": f"sha-256=:{encoded('sha256', data)}:"},
        {"Digest": f"sha-256={encoded('sha256')},sha={encoded('sha1', data)}"},
    ]


def send(site, method, path, headers, data=None):
    return site.request(method, path, auth=site.basic, headers=headers, data=data)


@pytest.mark.parametrize("stated_by", ["upload", "encrypted upload", "copy request", "source"])
def test_a_file_is_stored_only_if_every_stated_checksum_matches(site, other, place, stated_by):
    def store(path, headers):
        if "upload" in stated_by:
            encryption = {"x-amz-server-side-encryption": "AES256"} if "encrypted" in stated_by else {}
            return send(site, "PUT", path, headers | encryption, DATA).text
        of_source, of_request = (headers, {}) if stated_by == "source" else ({}, headers)
        other.routes["/a"] = lambda request: request.respond(200, DATA, **of_source)
        return send(site, "COPY", path, {"Source": f"{other.url}/a"} | of_request).text

    path = f"{place}/a"
    for wrong, right in zip(statements(b"other"), statements(DATA), strict=True):
        assert "checksum mismatch" in store(site.store(path, b"old"), wrong), wrong
        assert site.read(path) == b"old"
        store(path, right)
        assert site.read(path) == DATA, right
    for unusable in (
        f"sha-512={encoded('sha512')}",
        "md5=AAAA",
        "adler32",
        f"crc32c=1,sha={encoded('sha1')}",
    ):
        assert "checksum" in store(f"{place}/b", {"Digest": unusable})
        assert site.read(f"{place}/b") is None


def test_content_digest_and_crc32c_are_verified(site, place):
    for header in ({"Digest": "crc32c=e3069283"}, {"Content-Digest": "crc32c=:4waSgw==:"}):
        responses = [send(site, "PUT", f"{place}/a", header, body) for body in (b"12345678", b"123456789")]
        assert [response.status_code for response in responses] == [400, 201]


def test_a_copy_of_a_stored_file_is_refused_before_it_begins(site, other, place):
    path = site.store(f"{place}/a", DATA)
    for destination in (f"{place}/b", f"{other.url}/b"):
        for headers in statements(b"other"):
            assert send(site, "COPY", path, {"Destination": destination} | headers).status_code == 400
    assert other.connections == 0 and site.read(f"{place}/b") is None
    for destination in (f"{place}/b", f"{other.url}/b"):
        send(site, "COPY", path, {"Destination": destination} | statements(DATA)[1])
    assert site.read(f"{place}/b") == other.files["/b"] == DATA


def test_a_push_compares_the_md5_of_the_destination(site, other, place):
    def serve(request):
        if request.command == "PUT":
            request.read_body()
        request.respond(200, Digest=f"md5={encoded('md5')}")

    other.routes["/a"] = serve
    for body, outcome in ((DATA, SUCCESS), (b"other", "checksum mismatch")):
        assert (
            outcome
            in send(site, "COPY", site.store(f"{place}/a", body), {"Destination": f"{other.url}/a"}).text
        )


def test_a_wanted_checksum_is_sent_if_the_site_has_it_for_the_whole_file(site, place):
    adler32, md5, sha256 = f"adler32={zlib.adler32(DATA):08x}", encoded("md5"), encoded("sha256")
    assert send(site, "PUT", f"{place}/a", {"Digest": f"sha-256={sha256}"}, DATA).ok
    put_parts(site.root, BUCKET, f"{place}/parts".removeprefix(f"/{BUCKET}/"), {1: 1000})
    for name, header, wanted, expected in [
        ("a", "Digest", "md5;q=1, ADLER32;q=0.5", adler32),
        ("a", "Digest", "adler32; q=0.0, MD5", f"md5={md5}"),
        ("a", "Digest", "md5;q=0.3, sha, sha-256;q=0.5", f"sha-256={sha256}"),
        ("a", "Digest", "adler32;q=0, sha-512", None),
        ("a", "Repr-Digest", "adler=9", f"adler=:{encoded('adler')}:"),
        ("a", "Repr-Digest", "adler=0, md5=3, sha-256=10", f"sha-256=:{sha256}:"),
        ("parts", "Digest", "md5", None),
    ]:
        for method in ("HEAD", "GET"):
            response = send(site, method, f"{place}/{name}", {f"Want-{header}": wanted})
            assert response.ok and response.headers.get(header) == expected, wanted
