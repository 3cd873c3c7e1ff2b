"""WLCG tokens and macaroons, as bearer tokens and through STS."""

import http.client
import ssl
import time

import pytest
from botocore.exceptions import ClientError

from harness.grid_servers import ANY_AUDIENCE, TokenIssuer
from harness.grid_site import AREA, BUCKET, READER, WRITER, fresh_name
from harness.researcher import ROLE, client
from harness.site import host_and_port
from harness.waiting import wait_for

EXISTING = ["/foo", "/foo/x", "/foobar", "/bar", "/d/old", "/d/other"]
DEPTH_0 = {"Depth": "0"}

# The scope, and the requests with their statuses. A third word is the destination of a MOVE.
SCOPES = {
    "openid": {"GET /foo": 403, "PUT /new": 403, "HEAD /foo": 403, "PROPFIND /": 403},
    "storage.read:/": {"GET /foo": 200, "GET /missing": 404, "PUT /new": 403, "DELETE /foo": 403},
    "storage.read:/foo": {
        "GET /foo": 200,
        "GET /foo/x": 200,
        "GET /foo/missing": 404,
        "GET /foobar": 403,
        "GET /foo/../bar": 403,
        "HEAD /bar": 403,
        "PROPFIND /foobar": 403,
    },
    "storage.read:/foo/": {"GET /foo/x": 200, "GET /foo": 403},
    "storage.create:/d": {
        "PUT /d/x": 201,
        "HEAD /d/x": 200,
        "HEAD /d/missing": 404,
        "MKCOL /d/sub": 201,
        "MOVE /d/x /d/free": 201,
        "PUT /d/old": 403,
        "DELETE /d/old": 403,
        "DELETE /d": 403,
        "GET /d/old": 403,
        "MOVE /d/old /d/other": 403,
        "MOVE /d/old /outside": 403,
        "MOVE /bar /d/bar": 403,
        "COPY /d/old /d/copy": 403,
        "PUT /dx": 403,
    },
    "storage.create:/a/b/c": {
        "PROPFIND /a": 404,
        "MKCOL /a": 201,
        "MKCOL /a/b": 201,
        "MKCOL /a/b/c": 201,
        "PROPFIND /a/b": 207,
        "MKCOL /a/x": 403,
        "PUT /a/file": 403,
    },
    "storage.create:/d storage.modify:/foo": {"MOVE /d/old /foo/new": 403, "MOVE /foo/x /d/new": 201},
    "storage.modify:/d": {
        "PUT /d/x": 201,
        "PUT /d/old": 201,
        "HEAD /d/old": 200,
        "GET /d/old": 403,
        "MOVE /d/x /d/old": 204,
        "DELETE /d/old": 204,
        "MOVE /d /d2": 403,
        "DELETE /d": 204,
    },
    "storage.stage:/": {"GET /foo": 403, "PUT /new": 403},
    "storage.poll:/": {"GET /foo": 403},
    "storage.future:/": {"GET /foo": 403, "HEAD /foo": 403},
}


def in_folder(scope, name):
    return scope.replace(":/", f":/{name}/")


@pytest.fixture
def name(site):
    """A folder of the area with the files of EXISTING."""
    name = fresh_name()
    for path in EXISTING:
        site.store(f"{AREA}/{name}{path}", b"old")
    return name


@pytest.mark.parametrize("scope", SCOPES)
def test_a_scope_allows_exactly_its_operations(site, issuer, name, scope):
    token, base = issuer.token(in_folder(scope, name)), f"{site.s3_url}{AREA}/{name}"
    for request, expected in SCOPES[scope].items():
        method, path, *destination = request.split()
        headers = DEPTH_0 | ({"Destination": base + destination[0]} if destination else {})
        assert site.status(method, base + path, token=token, headers=headers) == expected, request


@pytest.mark.parametrize("scope", ["read", "create", "modify", "stage"])
def test_every_scope_shows_size_and_checksum_but_only_read_lists(site, issuer, name, scope):
    token, folder = issuer.token(f"storage.{scope}:/{name}/d"), f"{AREA}/{name}/d"
    head = site.request("HEAD", f"{folder}/old", token=token, headers={"Want-Digest": "ADLER32"})
    assert (head.headers["Content-Length"], head.headers["Digest"]) == ("3", "adler32=028c0140")
    assert (
        "getcontentlength>3<" in site.request("PROPFIND", f"{folder}/old", token=token, headers=DEPTH_0).text
    )
    assert site.status("PROPFIND", folder, token=token, headers={"Depth": "1"}) == (
        207 if scope == "read" else 403
    )
    assert site.status("PROPFIND", f"{AREA}/{name}", token=token, headers={"Depth": "1"}) == 403
    assert site.status("GET", f"/{BUCKET}?prefix=area/{name}/d", token=token) == 403


def test_the_root_of_the_scopes_is_the_area(site, issuer, place):
    token = issuer.token("storage.read:/ storage.modify:/")
    assert site.status("PUT", f"{place}/a", token=token) == 201
    assert site.status("HEAD", AREA, token=token) == site.status("HEAD", f"{AREA}/", token=token) == 200
    site.root.create_bucket(Bucket="elsewhere")
    for path in (site.store(f"/{BUCKET}/beside"), site.store("/elsewhere/area/a"), f"/{BUCKET}?acl"):
        assert site.status("GET", path, token=token) == site.status("PUT", path, token=token) == 403
    spaced = site.store(f"{place}/a b")
    assert site.status("GET", spaced, token=issuer.token(f"storage.read:{place[len(AREA) :]}/a%20b")) == 200


def test_groups_count_only_without_scopes_and_imply_no_parent(site, issuer, place):
    path = site.store(f"{place}/a")

    def statuses(*arguments, **claims):
        token = issuer.token(*arguments, **claims)
        return site.status("GET", path, token=token), site.status("PUT", path, token=token)

    assert statuses(groups=["/juno"]) == (200, 403)
    assert statuses("openid wlcg.groups", groups=["/juno/Role=production"]) == (200, 201)
    assert statuses(groups=["/juno/sub"]) == (403, 403)
    assert statuses("storage.read:/", groups=["/juno/Role=production"]) == (200, 403)
    assert statuses("compute.create", groups=["/juno/Role=production"]) == (403, 403)


def test_accepted_audiences_versions_and_claims(site, issuer, place):
    path = site.store(f"{place}/a")
    for claims in [
        {},
        {"aud": site.url},
        {"aud": ["https://other.test", site.s3_url]},
        {"wlcg.ver": "1.9", "unknown": {"a": 1}},
        {"nbf": int(time.time()) + 30},
    ]:
        assert site.status("GET", path, token=issuer.token("storage.read:/", **claims)) == 200, claims


def test_invalid_tokens_get_401_with_a_challenge(site, issuer, pki, place):
    path, now, valid = site.store(f"{place}/a"), int(time.time()), issuer.token("storage.read:/")
    changes = [
        {"aud": "https://other.test"},
        {"aud": f"{site.url}/"},
        {"aud": None},
        {"exp": now - 1},
        {"exp": None},
        {"nbf": now + 300},
        {"iss": f"{issuer.url}/other"},
        {"wlcg.ver": "2.0"},
        {"header": {"kid": "unknown"}},
        {"header": {"alg": "HS256"}},
        {"header": {"alg": "none"}},
    ]
    tokens = [issuer.token("storage.read:/", **change) for change in changes]
    tokens += [issuer.token(scope) for scope in ("storage.read", "storage.read:foo", "storage.read:/a/../..")]
    tokens += [valid.rsplit(".", 1)[0] + "." + tokens[0].rsplit(".", 1)[1], "garbage", "a~b"]
    # A token counts before the certificate that gfal2 sends with it.
    member = pki.voms_proxy(pki.person(), READER)
    for index, token in enumerate(tokens):
        response = site.request("GET", path, token=token, cert=member)
        assert response.status_code == 401, (index, response.text)
        assert response.headers["WWW-Authenticate"].startswith("Bearer")
    assert not any(valid[-40:] in log.read_text() for log in site.demo.log.files())


def test_a_new_key_of_the_issuer_is_fetched_on_demand(site, issuer, place):
    issuer.add_key("second")
    path, token = site.store(f"{place}/a"), issuer.token("storage.read:/", header={"kid": "second"})
    wait_for(lambda: site.status("GET", path, token=token) == 200, 60, "the new key is fetched")


def test_secrets_are_refused_over_plain_http(shared_demo):
    for credential in ("Bearer token", "Basic YTpi"):
        connection = http.client.HTTPConnection(*host_and_port(shared_demo.endpoints[0]), timeout=60)
        connection.request("GET", "/", headers={"Authorization": credential})
        response = connection.getresponse()
        assert response.status == 400 and b"only over HTTPS" in response.read()


def session_of(site, token):
    sts = client("sts", site.demo)
    found = sts.assume_role_with_web_identity(RoleArn=ROLE, RoleSessionName="job", WebIdentityToken=token)
    return found["Credentials"]


def test_a_session_from_a_token_has_its_scopes_and_ends_with_it(site, issuer, name):
    expires, key = int(time.time()) + 300, f"area/{name}/d"
    keys = session_of(site, issuer.token(in_folder("storage.create:/d storage.read:/foo", name), exp=expires))
    assert keys["Expiration"].timestamp() == expires
    chained = client("sts", site.demo, keys).assume_role(RoleArn=ROLE, RoleSessionName="job")["Credentials"]
    assert chained["Expiration"].timestamp() == expires
    for number, s3 in enumerate([site.s3(keys), site.s3(chained)]):
        s3.put_object(Bucket=BUCKET, Key=f"{key}/{number}", Body=b"new", ACL="private")
        assert s3.list_objects_v2(Bucket=BUCKET, Prefix=f"area/{name}/foo/")["KeyCount"] == 1
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.get_object(Bucket=BUCKET, Key=f"{key}/{number}")
    with pytest.raises(ClientError, match="InvalidIdentityToken"):
        session_of(site, issuer.token("storage.read:/", aud="https://other.test"))


def test_a_scope_never_becomes_the_full_account_of_its_subject(site, issuer, place):
    """People sign in through both issuers, and only the first belongs to a VO."""
    path = site.store(f"{place}/a")
    with TokenIssuer() as second:
        for name, provider in (("of-vo", issuer), ("other", second)):
            client_options = ["--client-id", "mucura", "--audience", ANY_AUDIENCE, "--admit-all"]
            site.ctl.run("issuer", "set", name, "--url", provider.url, *client_options)
        person = {"sub": "lise", "preferred_username": "lise"}
        site.s3(session_of(site, issuer.token(**person))).head_bucket(Bucket="user-lise")
        scoped = issuer.token("storage.read:/", **person)
        s3 = site.s3(session_of(site, scoped))
        assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == [BUCKET]
        assert site.status("GET", "/user-lise", token=scoped) == 403
        for scope in ("storage.read:/", ["storage.read:/"]):
            with pytest.raises(ClientError, match="not that of a VO"):
                session_of(site, second.token(scope, **person))
        assert site.status("GET", path, token=second.token(**person)) == 401
    assert site.status("GET", path, token=scoped) == 200
    site.ctl.run("user", "ban", "lise", "--reason", "incident")
    assert site.status("GET", path, token=scoped) == 403
    with pytest.raises(ClientError, match="banned"):
        s3.list_buckets()
    for name in ("of-vo", "other"):
        site.ctl.run("issuer", "remove", name, "--yes")


def test_create_never_overwrites_by_any_operation_or_race(site, issuer, name):
    token, key = issuer.token(in_folder("storage.create:/d storage.read:/foo", name)), f"area/{name}/d"
    s3, old = site.s3(session_of(site, token)), {"Bucket": BUCKET, "Key": f"{key}/old"}
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.copy_object(**old, CopySource=f"{BUCKET}/area/{name}/foo")
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.put_object_tagging(**old, Tagging={"TagSet": []})
    form = s3.generate_presigned_post(**old)
    assert site.status("POST", form["url"], data=form["fields"], files={"file": b"new"}) == 403

    raced = {"Bucket": BUCKET, "Key": f"{key}/raced"}
    raced["UploadId"] = s3.create_multipart_upload(**raced)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**raced, PartNumber=1, Body=b"new")["ETag"]}
    # This PUT passes the early check, as the server asks for its body, and then loses the race.
    context = ssl.create_default_context(cafile=site.ca_file)
    put = http.client.HTTPSConnection(*host_and_port(site.url), context=context, timeout=60)
    headers = {"Authorization": f"Bearer {token}", "Content-Length": "3", "Expect": "100-continue"}
    put.request("PUT", f"/{BUCKET}/{key}/raced", headers=headers)
    assert put.sock.recv(100).startswith(b"HTTP/1.1 100")
    site.store(f"/{BUCKET}/{key}/raced", b"old")
    put.send(b"new")
    assert put.getresponse().status == 403
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.complete_multipart_upload(**raced, MultipartUpload={"Parts": [part]})
    assert site.read(f"/{BUCKET}/{key}/raced") == site.read(f"/{BUCKET}/{key}/old") == b"old"


def ask_macaroon(site, path, activities, validity="PT180M", **credential):
    body = {"caveats": [f"activity:{activities}"], "validity": validity}
    headers = {"Content-Type": "application/macaroon-request"}
    return site.request("POST", path, json=body, headers=headers, **credential)


def test_a_macaroon_covers_one_path_and_never_more_than_its_parent(site, pki, place):
    path, beside = site.store(f"{place}/a"), site.store(f"{place}/ab")
    reader, writer = (pki.voms_proxy(pki.person(), fqan, end_s=3600) for fqan in (READER, WRITER))
    issued = ask_macaroon(site, path, "LIST,DOWNLOAD", cert=writer).json()
    download = issued["macaroon"]
    assert 3000 < issued["expires_in"] <= 3600
    assert site.status("GET", site.s3_url + path, token=download) == 200
    assert site.status("GET", beside, token=download) == site.status("PUT", path, token=download) == 403
    for parent in ({"cert": reader}, {"token": download}):
        widened = ask_macaroon(site, path, "UPLOAD,DELETE", **parent).json()["macaroon"]
        assert site.status("PUT", path, token=widened) == 403
    assert (
        site.status("PUT", path, token=ask_macaroon(site, path, "UPLOAD", cert=writer).json()["macaroon"])
        == 403
    )
    replace = ask_macaroon(site, path, "UPLOAD,DELETE", cert=writer).json()["macaroon"]
    assert site.status("PUT", path, token=replace) == 201
    assert ask_macaroon(site, path, "STAGE", cert=writer).status_code == 400
    assert ask_macaroon(site, path, "LIST", validity="soon", cert=writer).status_code == 400
    assert ask_macaroon(site, path, "LIST").status_code == 401
    # Presigned URLs show session tokens, so these must not work as bearer tokens.
    token = site.credentials(writer)["SessionToken"]
    for bearer in (token, f"{token}~", f"{token}~{download.split('~')[1]}"):
        assert site.status("GET", path, token=bearer) == 401


def test_a_macaroon_ends_with_its_key_and_no_signature_yields_one(site):
    user = site.ctl.create_user("holder")
    s3 = site.s3(user)
    s3.create_bucket(Bucket="holder")
    basic = (user["access_key"], user["secret_key"])
    token = ask_macaroon(site, "/holder/a", "UPLOAD", auth=basic).json()["macaroon"]
    assert site.status("PUT", "/holder/a", token=token) == 201
    link = s3.generate_presigned_url("get_object", {"Bucket": "holder", "Key": "a"}, HttpMethod="POST")
    assert ask_macaroon(site, link, "DOWNLOAD").status_code == 405
    site.ctl.run("key", "disable", user["access_key"])
    assert site.status("HEAD", "/holder/a", token=token) == 401
