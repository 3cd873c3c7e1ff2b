"""The claims of identity providers, in the forms that their documentation gives."""

import json
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest

from harness.grid_servers import TokenIssuer
from harness.researcher import Researcher, operator_of, unique

MANY_GROUPS = [f"/mailing-lists/list-{number}" for number in range(2000)]


class ScriptedProvider(TokenIssuer):
    """Signs everybody in at once, with the claims that the test has set."""

    def serve(self, request):
        url = urlsplit(request.path)
        query = {name: value for name, (value,) in parse_qs(url.query).items()}
        if url.path == "/authorization":
            self.id_token = self.sign(
                {"iss": self.url, "aud": "mucura", "nonce": query["nonce"], "exp": 2**32} | self.claims
            )
            response = urlencode({"code": "1", "state": query["state"]})
            request.respond(302, Location=f"{query['redirect_uri']}?{response}")
        elif url.path == "/token":
            request.read_body()
            request.respond(200, json.dumps({"id_token": self.id_token, "access_token": "1"}).encode())
        elif url.path == "/userinfo":
            request.respond(200, self.userinfo(self.claims["sub"]).encode())
        elif url.path == "/keys":
            super().serve(request)
        else:
            endpoints = {
                f"{name}_endpoint": f"{self.url}/{name}" for name in ("authorization", "token", "userinfo")
            }
            request.respond(
                200, json.dumps({"issuer": self.url, "jwks_uri": f"{self.url}/keys"} | endpoints).encode()
            )

    def userinfo(self, subject):
        return json.dumps({"sub": subject})


@pytest.fixture
def provider():
    with ScriptedProvider() as running:
        yield running


@pytest.fixture
def sign_in(demo, folder, provider):
    """Returns the text of the page on which a new person's sign-in ends."""

    def run(claims, *options):
        demo.ctl().run("issuer", "set", "iam", "--url", provider.url, "--client-id", "mucura", *options)
        provider.claims, person = {"sub": unique("subject")} | claims, Researcher(demo, folder, "person")
        person.sign_in_through(provider)
        return person.browser.text

    yield run
    demo.ctl().run("issuer", "remove", "iam", "--yes")


def test_a_request_is_named_after_the_person_and_has_no_unverified_address(demo, sign_in):
    people = {
        "ada.lovelace": {"email": "Ada.Lovelace@example.org", "name": "Ada Lovelace"},
        "lise-meitner": {"name": "Lise Meitner"},
        "wangf": {"name": "王芳", "eppn": "wangf@example.org"},
    }
    for claims in people.values():
        sign_in(claims, "--approve-all")
    requests = demo.ctl().json("enrolment", "list")["enrolments"]
    assert [request["name"] for request in requests] == list(people)
    assert not any(request["email"] for request in requests)
    described = ["Ada Lovelace <Ada.Lovelace@example.org>", "Lise Meitner", "王芳"]
    assert [request["person"] for request in requests] == described
    assert described[0] in demo.ctl().run("enrolment", "list")


def test_an_address_counts_if_its_issuer_is_trusted_and_does_not_call_it_unverified(demo, sign_in):
    for options, verified, is_kept in [
        (["--trust-email"], None, True),
        (["--trust-email"], False, False),
        (["--trust-email"], "false", False),
        ([], None, False),
    ]:
        name = unique("person")
        sign_in({"email": f"{name}@example.org", "email_verified": verified}, "--admit-all", *options)
        assert demo.ctl().json("user", "show", name)["email"] == (f"{name}@example.org" if is_kept else "")


def test_only_root_changes_an_address_and_never_to_that_of_another_user(demo):
    ctl, anna, bert = demo.ctl(), unique("anna"), unique("bert")
    ctl.run("user", "create", anna, "--email", "anna@example.org")
    ctl.run("user", "create", bert)
    assert anna in ctl.attempt("user", "set-email", bert, "Anna@example.org").stderr
    for text in ("bert", "Bert <b@example.org>", "a@example.org,b@example.org", "mailto:b@example.org"):
        assert "not one mail address" in ctl.attempt("user", "set-email", bert, text).stderr
    assert "root" in operator_of(demo).attempt("user", "set-email", bert, "b@example.org").stderr
    ctl.run("user", "set-email", anna, "")
    ctl.run("user", "set-email", bert, " anna@example.org ")
    assert [ctl.json("user", "show", name)["email"] for name in (anna, bert)] == ["", "anna@example.org"]


def test_groups_are_found_in_long_lists_and_nested_claims(sign_in):
    for name, claims in {
        "groups": {"groups": [*MANY_GROUPS, "juno"]},
        "wlcg.groups": {"wlcg.groups": ["juno"]},
        "realm_access.roles": {"realm_access": {"roles": ["juno"]}},
        "resource_access.s3.example.roles": {"resource_access": {"s3.example": {"roles": "juno"}}},
    }.items():
        assert "Signed in as" in sign_in(claims, "--admit", "juno", "--groups-claim", name), name


def test_a_refused_person_is_told_which_groups_the_provider_has_sent(sign_in):
    for expected, claims in {
        "has juno, <b>cms": {"groups": ["juno", "<b>cms"]},
        "list-9 and 1990 more": {"groups": MANY_GROUPS},
        "has no groups": {},
        "you have too many groups": {"_claim_names": {"groups": "src1"}},
    }.items():
        assert expected in sign_in(claims, "--admit", "/juno")


def test_a_signed_userinfo_response_counts_only_if_it_is_genuine(sign_in, provider):
    def page(signer, **changes):
        claims = {"iss": provider.url, "aud": "mucura", "preferred_username": "signed"} | changes
        provider.userinfo = lambda subject: signer.sign({"sub": subject} | claims)
        return sign_in({}, "--admit-all")

    with TokenIssuer() as stranger:
        assert "signature" in page(stranger)
    assert "not trusted" in page(provider, iss="https://other.example")
    assert "another audience" in page(provider, aud="other")
    assert "another subject" in page(provider, sub="other")
    assert "Signed in as signed" in page(provider)
