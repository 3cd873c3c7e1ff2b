"""Auditors and operators, the roles that the APIs declare, and mail."""

import json

import pytest
from openapi_spec_validator import OpenAPIV31SpecValidator

from harness import admin_api, surface
from harness.browser import Browser
from harness.ctl import Ctl
from harness.demo import binary
from harness.errors import refused
from harness.identity_provider import IdentityProvider
from harness.mail import MailServer
from harness.researcher import Researcher, client, unique
from harness.site import Keys
from harness.site_log import Provoked
from harness.waiting import wait_for

# No role below root includes that of backup keys.
ROLES = ["auditor", "help-desk", "operator", "backup", "root"]
# These reach other people's data, directly or through a key, a machine or a site.
ROOT_ONLY = """AcceptSite AdmitNode CreateJoinToken CreateKey CreateUser GrantRole HandOverUser InviteSite
LinkIdentity ReadEvents CreateBackupKey ReplicateBucket ResetPassword RotateAuthority RotateRootKey
SetGroupMapping SetGroupMember SetIssuer SetKeyEnabled AddWebhook UpdateWebhook ExportSettings PlanSettings
TestService SetUserEmail Undelete ListTrash"""


def holder(demo, role):
    name = demo.ctl().create_user(unique(role))["name"]
    key = demo.ctl().json("role", "grant", name, role)
    return name, Keys(key["access_key"], key["secret_key"])


@pytest.mark.parametrize("role", ["auditor", "help-desk", "operator"])
def test_every_admin_call_enforces_the_role_that_it_declares(demo, role):
    (_, keys), admin = holder(demo, role), demo.admin[0]
    calls = [item for methods in surface.openapi_document()["paths"].values() for item in methods.items()]
    declared = {call["operationId"]: call["x-mucura-role"] for _, call in calls}
    assert {declared[name] for name in ROOT_ONLY.split()} == {"root"}
    for method, call in calls:
        name = call["operationId"]
        if method == "get":
            request = admin_api.get(admin, keys, name)
        else:
            # No call accepts this field, so none that is allowed changes anything.
            request = admin_api.post(admin, keys, name, {"unknown": 1}, admin_api.get_nonce(admin, keys))
        status, text = request.send(admin)
        is_allowed = ROLES.index(role) >= ROLES.index(declared[name])
        assert status == ({"get": 200, "post": 400}[method] if is_allowed else 403), (name, text)


def test_the_audit_log_names_the_person_and_a_role_ends_at_every_node(demo):
    (name, keys), ada = holder(demo, "operator"), demo.ctl().create_user(unique("ada"))
    operator = Ctl(binary("mucuractl"), demo.admin[1], keys)
    operator.run("user", "suspend", ada["name"])
    assert "needs the role root" in operator.attempt("key", "create", ada["name"]).stderr

    def noted():
        lines = map(json.loads, (demo.path(1) / "audit" / "operators.jsonl").read_text().splitlines())
        return [(line["role"], line["call"], bool(line["error"])) for line in lines if line["user"] == name]

    wait_for(
        lambda: noted() == [("operator", "SuspendUser", False), ("operator", "CreateKey", True)],
        10,
        "both are noted",
    )
    with refused("InvalidAccessKeyId"):
        client("s3", demo, vars(keys)).list_buckets()
    of_user = Ctl(binary("mucuractl"), demo.admin[1], Keys(ada["access_key"], ada["secret_key"]))
    assert "nor an admin key" in of_user.attempt("status").stderr
    for command, works in (
        (["user", "suspend"], False),
        (["user", "resume"], True),
        (["role", "revoke"], False),
    ):
        demo.ctl(0).run(*command, name)
        assert (operator.attempt("user", "list").returncode == 0) == works


def test_an_auditor_watches_a_site_that_has_lost_its_quorum(new_demo):
    demo = new_demo()
    auditor = Ctl(binary("mucuractl"), demo.admin[0], holder(demo, "auditor")[1])
    for command in (
        ["status", "--all"],
        ["jobs"],
        ["drive", "list"],
        ["upgrade", "check"],
        ["metadata"],
        ["doctor"],
    ):
        assert "needs the role" not in auditor.attempt(*command).stderr
    demo.kill(1)
    demo.kill(2)
    wait_for(lambda: auditor.run("status").startswith("unavailable"), 60, "the auditor sees the outage")


def test_the_self_service_api_has_a_valid_document_and_no_open_call(demo):
    http, console = Browser().session, demo.described["console"][0]
    document = http.get(f"{console}/api/v1/openapi.json").json()
    OpenAPIV31SpecValidator(document).validate()
    assert len(document["paths"]) > 10
    for path, methods in document["paths"].items():
        for method in methods:
            for headers in (
                {"Origin": console},
                {"Authorization": f"Bearer {demo.keys.access_key}.{demo.keys.secret_key}"},
            ):
                assert http.request(method, console + path, headers=headers).status_code == 401


def test_invitations_and_approvals_are_mailed_and_work_without_the_mail_server(new_demo, folder):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        invited = demo.ctl().json("user", "invite", "host", "--email", "host@example.org")
        assert invited["mailed"]
        (mailed,) = (word for word in server.take("host@example.org").split() if word.startswith("http"))
        Researcher(demo, folder, "host").accept(mailed)
        assert Browser().open(invited["url"]).status_code == 404
        demo.ctl().run("group", "create", "hosts", "--manager", "host")
        with IdentityProvider(demo) as provider:
            provider.register(demo, "--approve-all", "--approvers", "hosts")
            Researcher(demo, folder, "marie").sign_in_through(provider)
        demo.ctl().run("enrolment", "approve", server.take("host@example.org").split()[-1])
        assert "user-marie" in server.take("marie@example.org")
    demo.log.announce(Provoked("the mail server is down"))
    assert "Send this link to the user" in demo.ctl().run(
        "user", "invite", "bob", "--email", "bob@example.org"
    )
