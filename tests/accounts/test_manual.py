"""Runs the commands of the pages about accounts, as an operator and a newcomer would type them."""

import json
import re
import shlex

import pytest

from harness import manual
from harness.identity_provider import CLIENT_SECRET, IdentityProvider
from harness.manual import Terminal
from harness.researcher import Researcher, client, works


def terminal_of(person, page, values=None):
    terminal = Terminal(page, person.home, values)
    terminal.environment |= person.environment
    # Without an endpoint from the page, a client must fail on this machine and not reach AWS.
    terminal.environment |= {"HTTPS_PROXY": "http://127.0.0.1:9", "https_proxy": "http://127.0.0.1:9"}
    del terminal.environment["AWS_CONFIG_FILE"], terminal.environment["RCLONE_CONFIG"]
    return terminal


@pytest.mark.needs("rclone")
def test_from_an_empty_site_to_a_first_upload_a_job_and_a_group(new_demo, folder):
    demo = new_demo(nodes=1)
    alice = Researcher(demo, folder, "alice")
    with IdentityProvider(demo) as provider:
        (folder / "secret.txt").write_text(f"{CLIENT_SECRET}\n")
        values = {"https://iam.example.org/": f"{provider.url} --audience job"}
        operator = Terminal("docs/operators/accounts.md", folder, values).connect(demo)
        operator.values["https://sso.example.org/realms/centre"] = provider.url
        operator.run("mucuractl issuer set sso")
        provider.describe("kim", groups=["/juno"])
        kim = Researcher(demo, folder, "kim")
        kim.browser.open(f"{kim.console}/auth/oidc/sso")
        provider.authenticate(kim.browser, "kim")
        assert "kim" in demo.ctl().run("user", "list")
        demo.ctl().run("issuer", "remove", "sso", "--yes")
        operator.run("mucuractl issuer set iam")
        provider.describe("alice", **{"wlcg.groups": ["/juno"]})
        alice.sign_in_through(provider)
        Researcher(demo, folder, "guest").sign_in_through(provider)
        (request,) = demo.ctl().json("enrolment", "list")["enrolments"]
        operator.values["approve ID"] = f"approve {request['id']}"
        assert "user-guest" in operator.run_all(but="mucuractl (issuer set|user hand-over)")
        (folder / "token").write_text(provider.token("alice", **{"wlcg.groups": ["/juno"]}))

    newcomer = terminal_of(alice, "docs/users/sign-in.md", {"https://console.example.org": alice.console})
    command = shlex.split(newcomer.command("mucuractl login https://console.example.org"))
    alice.log_in([manual.binary(command[0]), *command[1:]])
    assert "signed out" in newcomer.run("mucuractl logout")
    alice.log_in()
    assert "hello.txt" in newcomer.run_all(but="mucuractl log")
    assert (
        alice.s3().get_object(Bucket="user-alice", Key="from-rclone/hello.txt")["Body"].read() == b"hello\n"
    )

    job = terminal_of(alice, "docs/users/credentials.md", {"https://s3.example.org": demo.endpoints[0]})
    job.environment["BEARER_TOKEN_FILE"] = str(folder / "token")
    assert "hello.txt" in job.run_all(but="mucuractl|touch|source")
    printed = job.run_all(but="export|aws|mucuractl account (delete-key|revoke-all)")
    assert "hello.txt" in printed
    key = {f"{kind}_key": value for kind, value in re.findall(r"^(access|secret) key +(\S+)", printed, re.M)}
    assert "production" in printed and works(demo, key)

    (alice.home / "example.py").write_text(manual.code_blocks("docs/reference/sts.md", "python")[0])
    script = "from example import credentials; import json; print(json.dumps(credentials, default=str))"
    session = json.loads(job.shell(f"AWS_PROFILE=mucura python -c '{script}'"))
    alice.s3().put_object(Bucket="user-alice", Key="in/a", Body=b"a")
    assert client("s3", demo, session).get_object(Bucket="user-alice", Key="in/a")["Body"].read() == b"a"
    assert not works(demo, session)

    demo.ctl().run("group", "add", "juno", "alice", "--role", "manager")
    assert "juno-raw" in terminal_of(alice, "docs/users/groups.md").run_all()
    operator.run("mucuractl user hand-over bob --to juno", typed="hand over bob\n")
    assert "user-bob" in demo.ctl().json("group", "show", "juno")["buckets"]

    job.values["ACCESS_KEY"] = key["access_key"]
    job.run("mucuractl account delete-key ACCESS_KEY")
    assert not works(demo, key)
    job.run("mucuractl account revoke-all", typed="revoke all\n")
    assert "mucuractl login" in alice.attempt("account", "show").stderr
