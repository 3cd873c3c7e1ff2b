"""Each action of STS and each of its errors, with boto3, and the ways in which tokens are used."""

import json
import re
from datetime import UTC, datetime

import pytest
import requests
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from minio import Minio
from minio.credentials import AssumeRoleProvider, WebIdentityProvider

from harness.browser import Browser
from harness.errors import refused
from harness.people import may
from harness.researcher import ROLE, client, unique
from harness.waiting import wait_for


@pytest.fixture
def user(demo):
    """A user with a bucket of the same name."""
    made = demo.ctl().create_user(unique("ada"))
    client("s3", demo, made).create_bucket(Bucket=made["name"])
    return made


def policy(action, resource, effect="Allow"):
    return json.dumps(
        {"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, "Resource": resource}]}
    )


def assume(demo, keys, **options):
    return client("sts", demo, keys).assume_role(**{"RoleArn": ROLE, "RoleSessionName": "job", **options})[
        "Credentials"
    ]


def assume_with(demo, token, **options):
    options = {"RoleArn": ROLE, "RoleSessionName": "job", "WebIdentityToken": token, **options}
    return client("sts", demo).assume_role_with_web_identity(**options)


def seconds_left(credentials):
    return (credentials["Expiration"] - datetime.now(UTC)).total_seconds()


def test_get_caller_identity_names_the_user_and_the_session(demo, user):
    identity = client("sts", demo, user).get_caller_identity()
    assert (identity["Account"], identity["Arn"]) == (
        user["id"],
        f"arn:aws:iam::{user['id']}:user/{user['name']}",
    )
    in_role = client("sts", demo, assume(demo, user), node=1).get_caller_identity()
    assert in_role["Arn"] == f"arn:aws:sts::{user['id']}:assumed-role/self/job"


def test_a_token_works_in_headers_links_and_forms_at_every_node(demo, user):
    session, bucket = client("sts", demo, user).get_session_token()["Credentials"], user["name"]
    assert 3500 < seconds_left(session) <= 3600
    client("s3", demo, session, node=1).put_object(Bucket=bucket, Key="header", Body=b"1")
    s3, http = client("s3", demo, session, node=2), Browser().session
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "header"})
    form = s3.generate_presigned_post(bucket, "form")

    def statuses():
        return http.get(link).status_code, http.post(
            form["url"], form["fields"], files={"file": b"2"}
        ).status_code

    assert statuses() == (200, 204)
    demo.ctl().run("key", "disable", user["access_key"])
    assert statuses() == (400, 400)
    for node in range(3):
        with refused("InvalidToken", 400):
            client("s3", demo, session, node).list_buckets()


def test_an_upload_of_one_session_goes_on_in_the_next(demo, user):
    first, second = (client("s3", demo, assume(demo, user)) for _ in range(2))
    named = {"Bucket": user["name"], "Key": "parts"}
    named["UploadId"] = first.create_multipart_upload(**named)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": second.upload_part(**named, PartNumber=1, Body=b"x")["ETag"]}]
    assert second.complete_multipart_upload(**named, MultipartUpload={"Parts": parts})["ETag"].endswith('-1"')


def test_issuing_tokens_writes_nothing_to_the_log(demo, provider):
    def written():
        return max(node["log"]["last_log"] for node in demo.status()["nodes"])

    token, root = provider.token(unique("job"), groups=["/juno"]), vars(demo.keys)
    assume_with(demo, token)
    before = written()
    for _ in range(50):
        assume(demo, root)
        assume_with(demo, token)
    # Background jobs write now and then.
    assert written() - before < 25


def test_session_policies_only_narrow_also_along_a_chain(demo, user):
    bucket, own = user["name"], client("s3", demo, user)
    for key in ("in/a", "in/b", "out"):
        own.put_object(Bucket=bucket, Key=key, Body=b"")
    first = assume(
        demo, user, Policy=policy("s3:GetObject", f"arn:aws:s3:::{bucket}/in/*"), DurationSeconds=900
    )
    wider = assume(demo, first, Policy=policy("s3:*", "*"), DurationSeconds=43200)
    narrower = assume(demo, wider, Policy=policy("s3:*", f"arn:aws:s3:::{bucket}/*a"))
    assert wider["Expiration"] == first["Expiration"]
    for session, readable in ((first, ["in/a", "in/b"]), (wider, ["in/a", "in/b"]), (narrower, ["in/a"])):
        s3 = client("s3", demo, session)
        assert [
            key for key in ("in/a", "in/b", "in/none", "out") if may(s3.get_object, Bucket=bucket, Key=key)
        ] == readable
        assert not may(s3.put_object, Bucket=bucket, Key="in/a", Body=b"")
        assert not may(s3.list_buckets) and not may(s3.create_bucket, Bucket=unique("new"))
    stranger = assume(demo, demo.ctl().create_user(unique("eve")), Policy=policy("s3:*", "*"))
    assert not may(client("s3", demo, stranger).get_object, Bucket=bucket, Key="out")
    limited_root = client("s3", demo, assume(demo, vars(demo.keys), Policy=policy("s3:GetObject", "*")))
    assert may(limited_root.get_object, Bucket=bucket, Key="out") and not may(
        limited_root.delete_object, Bucket=bucket, Key="out"
    )


def test_a_token_expires_with_its_key(demo, user):
    key = demo.ctl().json("key", "create", user["name"], "--lifetime", "8s")
    session = assume(demo, key)
    assert seconds_left(session) <= 8

    def has_expired():
        with refused("ExpiredToken", 400):
            client("s3", demo, session).list_buckets()
        return True

    wait_for(has_expired, 30, "the token expires", 0.5)
    with refused("ExpiredToken", 403):
        client("sts", demo, session).get_caller_identity()
    with refused("InvalidAccessKeyId", 403):
        client("s3", demo, key).list_buckets()


def test_a_revocation_holds_for_the_next_request_at_every_node(demo, user):
    for node in range(3):
        key = demo.ctl().json("key", "create", user["name"], "--read", "*")
        session = assume(demo, key)
        clients = [client("s3", demo, keys, node=at) for at in range(3) for keys in (session, key)]
        for s3 in clients:
            s3.list_buckets()
        demo.ctl(node).run("key", "delete", key["access_key"])
        for s3, code in zip(clients, ["InvalidToken", "InvalidAccessKeyId"] * 3, strict=True):
            with refused(code):
                s3.list_buckets()


def test_a_changed_swapped_or_missing_token_is_refused(demo, user):
    session, other = assume(demo, user), assume(demo, user)
    token = session["SessionToken"]
    for keys, s3_code, sts_code in (
        (
            session | {"SessionToken": token[:20] + token[20:40].swapcase() + token[40:]},
            "InvalidToken",
            "InvalidClientTokenId",
        ),
        (session | {"SessionToken": other["SessionToken"]}, "InvalidToken", "InvalidClientTokenId"),
        (user | {"SessionToken": token}, "InvalidToken", "InvalidClientTokenId"),
        (session | {"SessionToken": None}, "InvalidAccessKeyId", "InvalidClientTokenId"),
        (
            session | {"SecretAccessKey": other["SecretAccessKey"]},
            "SignatureDoesNotMatch",
            "SignatureDoesNotMatch",
        ),
    ):
        with refused(s3_code):
            client("s3", demo, keys).list_buckets()
        with refused(sts_code, 403):
            client("sts", demo, keys).get_caller_identity()


@pytest.mark.parametrize(
    ("options", "code", "status"),
    [
        ({"RoleArn": "arn:aws:iam::123456789012:role/admin"}, "AccessDenied", 403),
        ({"RoleArn": "self"}, "ValidationError", 400),
        ({"RoleSessionName": "two words"}, "ValidationError", 400),
        ({"DurationSeconds": 899}, "ValidationError", 400),
        ({"DurationSeconds": 43201}, "ValidationError", 400),
        ({"PolicyArns": [{"arn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}]}, "ValidationError", 400),
        ({"Policy": "{"}, "MalformedPolicyDocument", 400),
        ({"Policy": policy("s3:Fly", "*")}, "MalformedPolicyDocument", 400),
        ({"Policy": policy("s3:*", "arn:aws:s3:::" + "a" * 2000)}, "PackedPolicyTooLarge", 400),
        ({"Policy": "x" * 70_000}, "ValidationError", 400),
    ],
)
def test_both_ways_to_assume_the_role_refuse_bad_parameters(demo, provider, options, code, status):
    with refused(code, status):
        assume(demo, vars(demo.keys), **options)
    name = unique("job")
    with refused(code, status):
        assume_with(demo, provider.token(name, groups=["/juno"]), **options)
    assert "there is no user" in demo.ctl().attempt("user", "show", name).stderr


def test_the_errors_of_signed_actions(demo, user):
    unsigned, in_session = client("sts", demo), client("sts", demo, assume(demo, user))
    for call in (unsigned.get_caller_identity, unsigned.get_session_token, lambda: assume(demo, None)):
        with refused("MissingAuthenticationToken", 403):
            call()
    with refused("AccessDenied", 403):
        in_session.get_session_token()
    for options in ({"DurationSeconds": 129600}, {"SerialNumber": "GAHT12345678", "TokenCode": "123456"}):
        with refused("ValidationError", 400):
            client("sts", demo, user).get_session_token(**options)
    with refused("InvalidAction", 400):
        client("sts", demo, user).get_federation_token(Name="bob")
    demo.ctl().run("user", "suspend", user["name"])
    for keys in (user, {"access_key": "MUCUNKNOWN", "secret_key": "x"}):
        with refused("AccessDenied" if keys is user else "InvalidClientTokenId", 403):
            assume(demo, keys)


def test_requests_that_boto3_cannot_send(demo, user):
    def code(body, *, service="sts", sent=None):
        request = AWSRequest(
            "POST", demo.endpoints[0], {"Content-Type": "application/x-www-form-urlencoded"}, body
        )
        SigV4Auth(Credentials(user["access_key"], user["secret_key"]), service, "us-east-1").add_auth(request)
        response = requests.post(
            request.url, sent or body, headers=dict(request.headers), timeout=30, proxies={"http": ""}
        )
        return re.search("<Code>(.*)</Code>", response.text)[1]

    asked = "Action=GetSessionToken&Version=2011-06-15"
    assert code("Version=2011-06-15") == "MissingAction"
    assert code("Action=%ff") == "MalformedQueryString"
    assert code(asked, service="s3") == "IncompleteSignature"
    assert code(asked, sent=f"{asked}&DurationSeconds=43200") == "SignatureDoesNotMatch"


def test_a_site_without_a_quorum_is_unavailable(new_demo):
    demo = new_demo()
    demo.kill(1)
    demo.kill(2)
    with refused("ServiceUnavailable", 503):
        client("sts", demo, vars(demo.keys)).get_session_token()


@pytest.mark.parametrize("alg", ["RS256", "ES256"])
def test_a_web_identity_enrols_outlives_its_token_and_dies_with_the_identity(demo, provider, alg):
    name = unique("job")
    response = assume_with(demo, provider.token(name, alg=alg, groups=["/juno"]))
    assert (response["SubjectFromWebIdentityToken"], response["Provider"]) == (name, provider.url)
    assert seconds_left(response["Credentials"]) > 3500
    s3 = client("s3", demo, response["Credentials"], node=1)
    s3.put_object(Bucket=f"user-{name}", Key="a", Body=b"a")
    demo.ctl().run("user", "unlink", name, f"oidc {provider.url} {name}")
    demo.ctl().run("user", "link", name, "--issuer", "iam", "--subject", name)
    with refused("InvalidToken", 400):
        s3.list_buckets()
    demo.ctl().run("user", "suspend", name)
    with refused("AccessDenied", 403):
        assume_with(demo, provider.token(name, alg=alg))


def test_bad_web_identity_tokens_leave_nothing_behind(demo, provider):
    def token(**changes):
        return provider.token(unique("job"), **{"groups": ["/juno"], **changes})

    before = demo.ctl().json("user", "list"), demo.ctl().json("enrolment", "list")
    for bad, code in (
        ("not a token", "InvalidIdentityToken"),
        (token().rpartition(".")[0] + "." + token().rpartition(".")[2], "InvalidIdentityToken"),
        (token(header={"alg": "none"}).rpartition(".")[0] + ".", "InvalidIdentityToken"),
        (token(header={"kid": "unpublished"}), "InvalidIdentityToken"),
        (token(iss="https://unknown.invalid"), "InvalidIdentityToken"),
        (token(aud="another service"), "InvalidIdentityToken"),
        (token(scope="storage.read:/"), "InvalidIdentityToken"),
        (token(exp=1_000_000), "ExpiredTokenException"),
        (token(groups=[]), "AccessDenied"),
        (token(groups=["/guests"]), "AccessDenied"),
        ("", "ValidationError"),
    ):
        with refused(code):
            assume_with(demo, bad)
    assert (demo.ctl().json("user", "list"), demo.ctl().json("enrolment", "list")) == before


def test_the_providers_of_the_minio_sdk(demo, user, provider):
    name, endpoint = unique("job"), demo.endpoints[0]
    jwt = {"id_token": provider.token(name, groups=["/juno"]), "expires_in": 3600}
    for credentials, bucket in (
        (
            AssumeRoleProvider(
                sts_endpoint=endpoint,
                access_key=user["access_key"],
                secret_key=user["secret_key"],
                region="us-east-1",
            ),
            user["name"],
        ),
        (WebIdentityProvider(jwt_provider_func=lambda: jwt, sts_endpoint=endpoint), f"user-{name}"),
    ):
        minio = Minio(endpoint=endpoint.removeprefix("http://"), credentials=credentials, secure=False)
        assert [found.name for found in minio.list_buckets()] == [bucket]
