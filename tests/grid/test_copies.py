"""Third-party copies against servers on loopback that the tests start, and that misbehave in every way."""

import os
import re
import threading

import pytest

from harness.grid_pki import Authority
from harness.grid_servers import OtherStorage, digest_of
from harness.grid_site import BUCKET, READER, GridSite
from harness.waiting import wait_for

DATA = os.urandom(3 << 20)
SUCCESS = "success: Created"
TOKEN = {"TransferHeaderAuthorization": "Bearer far-secret"}


def start(site, path, **headers):
    return site.request("COPY", path, auth=site.basic, headers=headers, stream=True)


def copy(site, path, **headers):
    """The last line of the response."""
    response = start(site, path, **headers)
    assert response.status_code == 201, response.text
    return response.text.splitlines()[-1]


def test_a_pull_stores_the_file_and_reports_its_progress(site, other, place):
    other.files |= {"/a": DATA, "/empty": b""}
    forbidden = {"TransferHeaderRange": "bytes=0-1", "TransferHeaderHost": "elsewhere"}
    response = start(site, f"{place}/a", Source=f"{other.url}/a", Credential="none", **TOKEN, **forbidden)
    marker = (
        rf"Perf Marker\nTimestamp: \d+\nStripe Index: 0\nStripe Bytes Transferred: {len(DATA)}\n"
        rf"Total Stripe Count: 1\nRemoteConnections: tcp:127.0.0.1:{other.port}\nEnd\n{SUCCESS}\n$"
    )
    assert re.search(marker, response.text) and site.read(f"{place}/a") == DATA
    ((_, _, sent),) = other.requests
    assert (sent["Authorization"], sent["Range"], sent["Host"]) == ("Bearer far-secret", None, other.url[8:])
    assert copy(site, f"{place}/e", Source=f"davs://localhost:{other.port}/empty") == SUCCESS
    assert site.read(f"{place}/e") == b""


def test_a_push_uploads_the_object_and_compares_the_checksum(site, other, place):
    path = site.store(f"{place}/a", DATA)
    assert copy(site, path, Destination=other.redirect("/door", "/pool"), **TOKEN) == SUCCESS
    assert other.files == {"/pool": DATA}
    assert "exists" in copy(site, path, Destination=f"{other.url}/pool", Overwrite="F")
    assert copy(site, site.store(f"{place}/e", b""), Destination=f"{other.url}/e", Overwrite="F") == SUCCESS

    def corrupt(request):
        if request.command == "PUT":
            request.read_body()
        request.respond(200, Digest="adler32=1")

    other.routes |= {"/corrupt": corrupt, "/early": lambda request: request.respond(201)}
    other.routes["/full"] = lambda request: request.respond(507)
    assert "checksum mismatch" in copy(site, path, Destination=f"{other.url}/corrupt")
    assert "before it had the whole file" in copy(site, path, Destination=f"{other.url}/early")
    assert "507" in copy(site, path, Destination=f"{other.url}/full")


def half(request):
    request.respond(200, DATA[: len(DATA) // 2], **{"Content-Length": len(DATA)})


def chunked(end):
    body = b"%x\r\n%s\r\n%s" % (len(DATA), DATA, end)
    return lambda request: request.respond(
        200, body, **{"Content-Length": None, "Transfer-Encoding": "chunked"}
    )


def digest_only_for_head(request):
    request.respond(200, DATA, Digest=digest_of(b"other") if request.command == "HEAD" else None)


BAD_SOURCES = {
    "dies half-way": (half, "broke after"),
    "dies between chunks": (chunked(b""), "broke after"),
    "wrong checksum": (lambda request: request.respond(200, DATA, Digest="md5=x, ADLER32=1"), "mismatch"),
    "wrong checksum in HEAD": (digest_only_for_head, "mismatch"),
    "no length": (lambda request: request.respond(200, DATA, **{"Content-Length": None}), "neither a length"),
    "too large": (lambda request: request.respond(200, **{"Content-Length": 50 << 40}), "50,000 GiB"),
    "a part": (lambda request: request.respond(206, DATA), "206"),
    "wrong token": (lambda request: request.respond(403, b"an internal secret"), "403 Forbidden"),
    "endless redirect": (lambda request: request.respond(302, Location="/bad"), "more than 5 times"),
    "hangs up": (lambda request: None, "failed"),
}


@pytest.mark.parametrize("kind", BAD_SOURCES)
def test_a_bad_source_leaves_nothing_visible(site, other, place, kind):
    other.routes["/bad"], reason = BAD_SOURCES[kind]
    for path, before in ((f"{place}/new", None), (site.store(f"{place}/old", b"old"), b"old")):
        line = copy(site, path, Source=f"{other.url}/bad", **TOKEN)
        assert line.startswith("failure: ") and reason in line and "secret" not in line, line
        assert site.read(path) == before
    assert not any("far-secret" in log.read_text() for log in site.demo.log.files())


def test_a_missing_checksum_fails_only_if_the_client_requires_one(site, other, place):
    other.routes["/a"], source = chunked(b"0\r\n\r\n"), f"{other.url}/a"
    assert "no Adler-32" in copy(site, f"{place}/a", Source=source, RequireChecksumVerification="true")
    assert copy(site, f"{place}/a", Source=source) == SUCCESS and site.read(f"{place}/a") == DATA


def test_markers_come_while_the_source_waits_and_a_client_that_leaves_stops_the_copy(site, other, place):
    was_closed = threading.Event()

    def stall(request):
        request.respond(200, DATA[:-1], **{"Content-Length": len(DATA), "Digest": digest_of(DATA)})
        try:
            request.rfile.read(1)
        finally:
            was_closed.set()

    other.routes["/a"] = stall
    with start(site, f"{place}/a", Source=f"{other.url}/a") as response:
        lines = response.iter_lines(chunk_size=1)
        assert f"Stripe Bytes Transferred: {len(DATA) - 1}".encode() in lines
        assert site.read(f"{place}/a") is None
    assert was_closed.wait(60) and site.read(f"{place}/a") is None


def test_a_copy_is_authorised_and_checked_before_any_connection(site, pki, issuer, other, place):
    source, existing = {"Source": f"{other.url}/a"}, site.store(f"{place}/old")
    reader, creator = pki.voms_proxy(pki.person(), READER), issuer.token("storage.create:/")
    assert site.status("COPY", f"{place}/a", headers=source) == 401
    assert site.status("COPY", f"{place}/a", headers=source, cert=reader) == 403
    assert site.status("COPY", existing, headers=source, token=creator) == 403
    assert site.status("COPY", existing, headers={"Destination": other.url}, token=creator) == 403
    for path, headers, status in [
        (existing, source | {"Overwrite": "F"}, 412),
        (existing, {}, 400),
        (existing, source | {"Destination": other.url}, 400),
        (existing, source | {"Credential": "gridsite"}, 400),
        (existing, {"Source": other.url.replace("https", "http")}, 400),
        (existing, {"Source": other.url.replace("//", "//user:password@")}, 400),
        (existing, {"Source": "file:///etc/hostname"}, 400),
        (f"{place}/", source, 400),
        (f"{place}/missing", {"Destination": other.url}, 404),
    ]:
        assert start(site, path, **headers).status_code == status, headers
    assert other.connections == 0


def test_presigned_urls_copy_between_two_s3_endpoints_in_both_modes(site, place):
    def link(method, name):
        names = {"Bucket": BUCKET, "Key": f"{place}/{name}".removeprefix(f"/{BUCKET}/")}
        return site.root.generate_presigned_url("get_object", names, HttpMethod=method)

    site.store(f"{place}/a", DATA)
    pulled = site.request("COPY", link("COPY", "pulled"), headers={"Source": link("GET", "a")})
    pushed = site.request("COPY", link("COPY", "a"), headers={"Destination": link("PUT", "pushed")})
    assert SUCCESS in pulled.text and SUCCESS in pushed.text, (pulled.text, pushed.text)
    assert site.read(f"{place}/pulled") == site.read(f"{place}/pushed") == DATA
    assert site.status("COPY", link("GET", "a"), headers={"Source": link("GET", "a")}) == 403


def test_redirects_are_checked_like_the_first_url_and_lose_the_token(site, pki, other, place):
    """The site allows 127.0.0.1 alone, so the server on 127.0.0.2 stands for an internal one."""
    path = site.store(f"{place}/a")
    with OtherStorage(pki.host, "127.0.0.2") as internal, OtherStorage(pki.host) as pool:
        mapped = internal.url.replace("127.0.0.2", "[::ffff:127.0.0.2]")
        for url in (internal.url, mapped, other.redirect("/inside", internal.url)):
            for direction in ("Source", "Destination"):
                assert "private or local address" in copy(site, path, **{direction: url}), url
        assert "not https" in copy(
            site, path, Source=other.redirect("/plain", pool.url.replace("https", "http"))
        )
        assert internal.connections == pool.connections == 0
        pool.files["/a"] = b"from the pool"
        assert copy(site, path, Source=other.redirect("/door", f"{pool.url}/a"), **TOKEN) == SUCCESS
        assert "Authorization" in other.requests[-1][2] and "Authorization" not in pool.requests[0][2]


def test_relative_and_unencoded_redirects_are_followed_in_both_modes(site, other, place):
    path = site.store(f"{place}/a")
    for location, target in {
        f"{other.url}/pool/a b?t=x y": "/pool/a%20b?t=x%20y",
        "/pool/é 100%.%41".encode().decode("latin-1"): "/pool/%C3%A9%20100%25.%41",
        "pool/12:30#part": "/door/in/pool/12:30",
        "./../pool?from=https://x/../y": "/door/pool?from=https://x/../y",
        "../../../../pool": "/pool",
        "?ticket=1": "/door/in/a?ticket=1",
        f"//127.0.0.1:{other.port}/signed//../key": "/signed//../key",
    }.items():
        for direction in ("Destination", "Source"):
            assert copy(site, path, **{direction: other.redirect("/door/in/a", location)}, **TOKEN) == SUCCESS
            assert other.requests[-1][1] == target and "Authorization" in other.requests[-1][2]
    for location, reason in {
        f"//127.0.0.2:{other.port}/a b": "private or local",
        f"//user@127.0.0.1:{other.port}/": "invalid",
    }.items():
        assert reason in copy(site, path, Source=other.redirect("/door", location))


def test_a_server_with_an_untrusted_certificate_gets_no_request(site, pki, place):
    with OtherStorage(pki.save(Authority("/CN=Own CA", "").issue_host("/CN=localhost"))) as impostor:
        assert "UnknownIssuer" in copy(site, f"{place}/a", Source=f"{impostor.url}/a", **TOKEN)
        assert not impostor.requests


def test_by_default_no_local_address_is_reached_under_any_name(pki, other, folder):
    with GridSite(folder, pki, allowed_networks="") as strict:
        strict.root.create_bucket(Bucket="data")
        urls = [
            f"https://{host}:{other.port}/a" for host in ("127.0.0.1", "localhost", "2130706433", "127.1")
        ]
        for url in [*urls, strict.demo.admin[0]]:
            assert "private or local address" in copy(strict, "/data/a", Source=url), url
        assert other.connections == 0

        def failures():
            metrics = strict.request("GET", f"{strict.demo.health[0]}/metrics").text
            return re.search(r"requests_total{.*ThirdPartyPull.*4xx.*} 5\n", metrics)

        wait_for(failures, 30, "the failed copies are counted")
