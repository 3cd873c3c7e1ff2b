"""`mucuractl export` and `mucuractl apply`, with the example of the manual."""

import json
import tomllib

import pytest

from harness.clients import boto3_client
from harness.identity_provider import CLIENT_SECRET, IdentityProvider
from harness.manual import Terminal, code_blocks
from harness.researcher import Researcher, unique
from harness.waiting import wait_for
from harness.webhook import Receiver

PAGE = "docs/reference/settings-file.md"


def apply(demo, folder, text, *options, status=0, typed=""):
    (folder / "site.toml").write_bytes(text if isinstance(text, bytes) else text.encode())
    done = demo.ctl().attempt("apply", str(folder / "site.toml"), *options, typed=typed)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture
def site(new_demo):
    return new_demo(nodes=1, drives=6)


@pytest.fixture
def provider(site):
    with IdentityProvider(site) as running:
        yield running


@pytest.fixture
def example(folder, provider, shared_demo):
    """The text of the example, whose files and servers exist."""
    bucket, keys = unique("archive"), shared_demo.keys
    boto3_client(shared_demo.site()).create_bucket(Bucket=bucket)
    (folder / "lustre").mkdir()
    (folder / "secrets").mkdir()
    (folder / "secrets/issuer-iam").write_text(CLIENT_SECRET + "\n")
    (folder / "secrets/webhook-catalogue").write_text("hook-secret\n")
    (folder / "secrets/backend-archive").write_text(
        f"access_key = {keys.access_key}\nsecret_key = {keys.secret_key}"
    )
    (text,) = code_blocks(PAGE, "toml")
    for shown, real in {
        "https://iam.example.org/": provider.url,
        "https://s3.example.org/mucura": f"{shared_demo.endpoints[0]}/{bucket}",
        "https://catalogue.example.org": "http://127.0.0.1:1",
        "/lustre/mucura": str(folder / "lustre"),
    }.items():
        text = text.replace(shown, real)
    assert "example.org" not in text
    return text


def test_an_export_gives_an_empty_site_the_same_export(
    site, new_demo, folder, example, provider, shared_demo
):
    empty = site.ctl().run("export")
    printed = apply(site, folder, example, "--dry-run", "--json", status=3)
    assert json.loads(printed)["applied"] == 0 and site.ctl().run("export") == empty
    printed += apply(site, folder, example)
    assert "+ issuers.iam\n" in printed and "~ settings.storage.scrub_days: 30 -> 60\n" in printed
    roles = site.ctl().json("role", "list")
    for saved in (example, "\ufeff" + example.replace("\n", "\r\n"), example.encode("utf-16")):
        assert apply(site, folder, saved, "--prune") == "The site matches the file.\n"
    assert site.ctl().json("role", "list") == roles

    exported, other = site.ctl().run("export"), new_demo(nodes=1, drives=6)
    assert tomllib.loads(exported).keys() == tomllib.loads(example).keys()
    apply(other, folder, exported)
    assert other.ctl().run("export") == exported

    provider.describe("marie", preferred_username="marie", groups=["/juno"])
    Researcher(site, folder, "marie").sign_in_through(provider)
    assert "marie" in site.ctl().run("user", "list")
    audit = (site.path(0) / "audit/operators.jsonl").read_text()
    assert "SetIssuer" in audit and "127.0.0.1:1/" not in site.ctl().run("audit", "--json")
    for secret in (CLIENT_SECRET, "hook-secret", shared_demo.keys.secret_key):
        assert secret not in printed + exported + audit

    (folder / "secrets/issuer-iam").write_text("another")
    assert "~ issuers.iam: new contents" in apply(site, folder, example)
    (folder / "secrets").rename(folder / "elsewhere")
    terminal = Terminal("docs/reference/settings-file.md", folder).connect(site)
    assert terminal.run_all().count("The site matches the file.") == 2
    assert apply(site, folder, example).count("does not exist, so the site keeps") == 3
    assert "does not exist" in apply(site, folder, example.replace("/events", "/new"), status=1)


def test_a_faulty_file_is_refused_whole_with_its_line(site, folder, example, provider):
    empty = site.ctl().run("export")
    # The text to replace, its replacement, the cause, and the table that is blamed if the line is not.
    for old, new, cause, *table in [
        ("scrub_days = 60", "scrub_days = 0", "from 1 to 3650"),
        ("scrub_days = 60", "scrub_day = 60", "no setting"),
        ("storage.encrypt = true", 'storage.profile = "4+2"', "4+2"),
        ('"500GB"', "500GB", "quoted"),
        ('"500GB"', '"500 Go"', "not a size"),
        ("objects = 1_000_000", "object = 5", "not one of"),
        ("objects = 1_000_000", "requests_per_s = 0", "at least 1 request"),
        ('alice = "operator"', 'alise = "operator"', "no user alise"),
        ('"operator"', '"root"', "auditor, operator"),
        ('["juno-scratch"]', '["Juno"]', "bucket name"),
        ('issuer = "iam"', 'issuer = "aim"', "no issuer aim"),
        ('"/juno/Role', '"juno/Role', "begin with a slash"),
        ('client_id = "mucura"', 'client_secret = "hunter2"', "unknown field"),
        ('client_id = "mucura"', 'client_id = "mucura "', "has a space", "[issuers.iam]"),
        ('group = "/juno"', 'group = "/juno,/lhcb"', "looks like a list", "[issuers.iam]"),
        (f'url = "{provider.url}', 'url = "http://127.0.0.1:1', "cannot be used", "[issuers.iam]"),
        ("secrets/issuer-iam", "missing", "does not exist", "[issuers.iam]"),
        ('path = "juno-scratch"', 'path = "other"', "no bucket other", "[vos.juno.areas"),
        ("[4, 5, 6]", "[4, 5, 7]", "number of a drive"),
        ('/lustre"', '/unmounted"', "does not exist", "[backends.lustre]"),
        ('pool = "ssd"', 'pool = "ssd", code = "8+3"', "8+3"),
        ('backend = "archive"', 'backend = "tape"', "tape"),
        ('users = ["alice"]', 'users = ["bob"]', "no user bob"),
    ]:
        line = example[: example.index([*table, old][0])].count("\n") + 1
        said = apply(site, folder, example.replace(old, new), status=1)
        assert f"site.toml, line {line}: " in said and cause in said and "hunter2" not in said, said
    assert "is empty" in apply(site, folder, "", "--prune", "--yes", status=1)
    assert site.ctl().run("export") == empty and not list((folder / "lustre").iterdir())


def test_nothing_is_removed_without_the_option_and_a_confirmation(site, folder, example):
    apply(site, folder, example)
    s3, body = boto3_client(site.site()), bytes(200_000)
    s3.create_bucket(Bucket="runs")
    s3.put_object(Bucket="runs", Key="cold", Body=body, StorageClass="GLACIER")
    wait_for(lambda: any(it["blobs"] for it in site.ctl().json("backend", "list")["backends"]), 60, "a move")
    before, little = site.ctl().run("export"), "[settings]\nstorage.encrypt = true\n"
    assert "? issuers.iam" in apply(site, folder, little, "--dry-run", status=3)
    assert "Applied 0 changes" in apply(site, folder, little, "--yes")
    asked = apply(site, folder, little, "--prune", typed="yes\n", status=1)
    assert "--prune" in apply(site, folder, example.replace("client_secret_file", "#"), status=1)
    assert "- issuers.iam" in asked and site.ctl().run("export") == before

    apply(site, folder, little, "--prune", typed=asked.partition("type: ")[2])
    left = {table: list(items) for table, items in site.ctl().json("export").items()}
    assert left == {"settings": ["storage.encrypt"], "groups": ["juno"], "backends": ["archive"]}
    assert s3.get_object(Bucket="runs", Key="cold")["Body"].read() == body


def test_a_changed_webhook_gets_the_events_that_waited(site, folder):
    text = '[webhooks.hook]\nurl = "{}"\nsecret_file = "secret"\n'
    (folder / "secret").write_text("old")
    apply(site, folder, text.format("http://127.0.0.1:1/"))
    s3, receiver = boto3_client(site.site()), Receiver("new")
    s3.create_bucket(Bucket="runs")
    rule = {"TopicArn": "arn:mucura:sns:us-east-1::hook", "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="runs", NotificationConfiguration={"TopicConfigurations": [rule]}
    )
    s3.put_object(Bucket="runs", Key="waited", Body=b"")
    try:
        (folder / "secret").write_text("new")
        apply(site, folder, text.format(receiver.url))
        wait_for(lambda: "waited" in str(receiver.records()), 60, "the event arrives")
    finally:
        receiver.stop()


def test_two_linked_sites_take_the_same_file(linked_demos, folder):
    home, other = linked_demos
    mapping = '{ issuer = "vo:juno", asserted = "/juno/Role=NULL", role = "reader" }'
    text = f'[groups.juno]\nreplicate = true\nmappings = [{mapping}]\n[vos.juno]\narea = "s3://group-juno/"\n'
    apply(home, folder, text)
    wait_for(
        lambda: (
            (group := other.ctl().json("group", "list")["groups"])
            and group[0]["buckets"]
            and group[0]["mappings"]
        ),
        60,
        "the group is replicated",
    )
    assert "Applied 1 change." in apply(other, folder, text)
    for demo in linked_demos:
        apply(demo, folder, text, "--dry-run")
    assert "Nothing was changed" in apply(other, folder, text.replace("reader", "writer"), status=1)


def test_no_access_is_widened_unseen(site, folder):
    text = '[groups.juno]\n[vos.juno]\narea = "group-juno"\n[vos.juno.areas.RAW]\npath = "group-juno/raw"\n'
    apply(site, folder, text + 'only_writers_of = "juno"')
    assert "--prune" in apply(site, folder, text, status=1)
    assert "- vos.juno.areas.RAW.only_writers_of" in apply(site, folder, text, "--prune", "--yes")

    site.ctl().run("group", "map", "juno", "--issuer", "vo:juno", "--asserted", "/juno", "--role", "writer")
    site.ctl().run("vo", "remove", "juno", "--yes")
    assert "lose the role writer" in apply(site, folder, text, "--prune", "--yes")
    apply(site, folder, text, "--dry-run")


def test_the_trash_is_shortened_only_after_a_confirmation_and_shares_stay(site, folder):
    text = "[settings]\ntrash.max_days = {}\nstorage.gc_grace_s = {}\n"
    apply(site, folder, text.format(30, 200_000))
    ada, bo = (Researcher.invited(site, folder, name) for name in ("ada", "bo"))
    share = ada.json("share", "add", f"{ada.bucket}/runs/", "--with", bo.name)
    s3 = ada.s3()
    s3.put_object(Bucket=ada.bucket, Key="thesis", Body=b"text")
    s3.delete_object(Bucket=ada.bucket, Key="thesis")

    apply(site, folder, text.format(60, 200_000))
    for shorter in (text.format(0, 200_000), text.format(60, 0)):
        assert "needs --prune" in apply(site, folder, shorter, "--yes", status=1)
    for shorter in (text.format(0, 0), "[settings]\ntrash.max_days = 60\n"):
        assert "permanently deleted" in apply(site, folder, shorter, "--prune", status=1)
    for kind, limit in (("user", "bytes = 3"), ("bucket", "objects = 0")):
        lower = f"{text.format(60, 200_000)}[default_quotas.{kind}]\n{limit}\n"
        assert "needs --prune" in apply(site, folder, lower, "--yes", status=1)
        assert "permanently deleted" in apply(site, folder, lower, "--prune", status=1)
    apply(site, folder, f"{text.format(60, 200_000)}[default_quotas.user]\nbytes = 4\n")
    assert ada.json("trash", "list", ada.bucket)["versions"]

    apply(site, folder, text.format(0, 0), "--prune", "--yes")
    wait_for(lambda: not ada.json("trash", "list", ada.bucket)["versions"], 60, "the trash is empty")
    assert bo.json("share", "list")["received"] == [share]


def test_the_role_of_a_deleted_operator_goes_to_nobody_else(new_demo, folder):
    ctl, file = new_demo(nodes=1).ctl(), folder / "site.toml"
    file.write_text('[users.ada]\n[roles]\nada = "operator"\n')
    ctl.run("apply", str(file), "--yes")
    ctl.run("user", "delete", "ada")
    assert "was deleted or renamed" in ctl.attempt("apply", str(file), "--yes").stderr
    ctl.run("user", "create", "ada")
    assert "was deleted or renamed" in ctl.attempt("apply", str(file), "--yes").stderr
    ctl.run("role", "grant", "ada", "operator")
    ctl.run("apply", str(file), "--yes")
