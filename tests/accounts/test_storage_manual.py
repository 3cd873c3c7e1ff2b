"""Runs the commands of the pages about quotas, the trash, shares and links, as their readers type them."""

import re
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from harness.browser import Browser
from harness.clients import boto3_client
from harness.manual import Terminal, signed_in
from harness.researcher import PASSWORD, Researcher
from harness.waiting import wait_for

pytestmark = pytest.mark.full

EXAMPLE_TIME = "2027-03-01 14:30"
EXAMPLE_LINK = "https://console.example.org/link/SECRET/"


@pytest.fixture
def alice(invite):
    return invite("alice")


def a_minute_ago():
    return f"{datetime.now(UTC) - timedelta(minutes=1):%Y-%m-%d %H:%M}"


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def folder_of_link(printed):
    return re.search(r"http\S+/link/[^/]+/", printed)[0]


def test_a_user_sees_the_quota_and_the_report(demo, alice):
    demo.ctl().run("quota", "set", "--user", alice.name, "--bytes", "10kB")
    alice.s3().put_object(Bucket=alice.bucket, Key="a", Body=bytes(9500))
    with pytest.raises(ClientError, match="QuotaExceeded"):
        alice.s3().put_object(Bucket=alice.bucket, Key="b", Body=bytes(501))
    demo.ctl().run("jobs", "run", "usage-history")
    wait_for(lambda: alice.json("account", "report")["lines"], 30, "the usage is recorded")

    printed = signed_in(Terminal("docs/users/quota.md", alice.home), alice).run_all()
    assert "9.50 kB of 10.0 kB" in printed and "uses 95 % of its quota" in printed
    assert f'"{alice.bucket}","{alice.name}",9500,1,' in (alice.home / "usage.csv").read_text()


def test_a_user_restores_files(alice):
    s3, terminal = alice.s3(), signed_in(Terminal("docs/users/trash.md", alice.home), alice)
    terminal.values[EXAMPLE_TIME] = a_minute_ago()
    for key, body in (("fit.py", b"good"), ("fit.py", b"bad"), ("main.tex", b"text")):
        s3.put_object(Bucket=alice.bucket, Key=f"thesis/{key}", Body=body)
    s3.delete_object(Bucket=alice.bucket, Key="thesis/main.tex")

    listed = terminal.run("mucuractl trash list user-alice/thesis/")
    assert "Restored 1 object" in terminal.run("mucuractl trash restore user-alice/thesis/ --within 2h")
    assert read(s3, alice.bucket, "thesis/main.tex") == b"text"

    terminal.values["5f0c19ab42"] = re.search(r"(\w+) +replaced +thesis/fit.py", listed)[1]
    terminal.run("mucuractl trash restore user-alice/thesis/fit.py --id")
    assert read(s3, alice.bucket, "thesis/fit.py") == b"good"

    s3.put_object(Bucket=alice.bucket, Key="thesis/main.tex", Body=b"overwritten")
    terminal.run("mucuractl trash restore user-alice/thesis/ --since", typed=f"restore {alice.bucket}\n")
    assert read(s3, alice.bucket, "thesis/main.tex") == b"text"
    assert "30 days" in terminal.run("mucuractl trash keep user-alice 30d")


def test_a_user_shares_folders(demo, alice, invite):
    bob = invite("bob")
    demo.ctl().run("group", "create", "juno")
    for key in ("plots/mass.pdf", "private/diary"):
        alice.s3().put_object(Bucket=alice.bucket, Key=key, Body=b"data")
    terminal = signed_in(Terminal("docs/users/sharing.md", alice.home, {"bob": bob.name}), alice)

    terminal.values["7be35a689f2c"] = terminal.run("mucuractl share add user-alice/plots --with").split()[-1]
    terminal.run("mucuractl share add user-alice/paper --with")
    assert "juno" in terminal.run("mucuractl share list")
    assert alice.bucket in [bucket["Name"] for bucket in bob.s3().list_buckets()["Buckets"]]
    assert [found["Key"] for found in bob.s3().list_objects_v2(Bucket=alice.bucket)["Contents"]] == [
        "plots/mass.pdf"
    ]

    terminal.run("mucuractl share revoke 7be35a689f2c")
    with pytest.raises(ClientError, match="AccessDenied"):
        read(bob.s3(), alice.bucket, "plots/mass.pdf")


@pytest.mark.needs("curl")
def test_a_user_makes_links_and_a_drop_box(alice):
    s3, terminal = alice.s3(), signed_in(Terminal("docs/users/links.md", alice.home), alice)
    terminal.environment["no_proxy"] = "*"
    s3.put_object(Bucket=alice.bucket, Key="plots/mass.pdf", Body=b"plot")
    printed = terminal.run("mucuractl share link user-alice/plots/mass.pdf")
    terminal.values[EXAMPLE_LINK] = folder_of_link(printed)
    terminal.run("curl --fail --location --remote-name")
    assert (alice.home / "mass.pdf").read_bytes() == b"plot"

    (alice.home / "password.txt").write_text(f"{PASSWORD}\n")
    visitor = Browser()
    visitor.open(folder_of_link(terminal.run("mucuractl share link user-alice/plots --password")))
    visitor.submit(password=PASSWORD)
    assert "mass.pdf" in visitor.text and "opened 1 of 3 times" in alice.run("share", "list")

    (alice.home / "results.tar").write_bytes(b"results")
    terminal.values[EXAMPLE_LINK] = folder_of_link(terminal.run("mucuractl share drop-box alice-inbox"))
    terminal.run("curl --fail --location --upload-file")
    (received,) = s3.list_objects_v2(Bucket="alice-inbox")["Contents"]
    assert received["Key"].endswith("/results.tar")
    assert read(s3, "alice-inbox", received["Key"]) == b"results"


def test_an_operator_sets_quotas_and_reports_usage(new_demo, folder):
    demo = new_demo(nodes=1)
    alice = Researcher.invited(demo, folder, "alice")
    alice.s3().put_object(Bucket=alice.bucket, Key="a", Body=b"data")
    demo.ctl().run("group", "create", "juno")
    boto3_client(demo.site()).create_bucket(Bucket="public-data")
    demo.ctl().run("jobs", "run", "usage-history")
    wait_for(lambda: demo.ctl().json("usage")["lines"], 30, "the usage is recorded")

    values = {"alice": alice.name, "2027-03-01": "2020-01-01", "2027-03-31": "2099-12-31"}
    printed = Terminal("docs/operators/quotas.md", folder, values).connect(demo).run_all()
    assert "The counter equals the recount" in printed and "at most 2000/s" in printed
    assert alice.bucket in (folder / "march.csv").read_text()
    assert "of 500 GB" in alice.run("account", "usage")


def test_an_operator_restores_objects_and_traces_requests(demo, folder):
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="runs")
    terminal = Terminal("docs/users/trash.md", folder, {EXAMPLE_TIME: a_minute_ago()}).connect(demo)
    for key, body in (("deleted", b"1"), ("overwritten", b"2"), ("overwritten", b"3")):
        s3.put_object(Bucket="runs", Key=f"2026/{key}", Body=body)
    s3.delete_object(Bucket="runs", Key="2026/deleted")

    printed = terminal.run_all(but="mucuractl trash |mucuractl undelete runs --since")
    assert "2026/overwritten" in printed and "Restored 1 object" in printed
    terminal.run("mucuractl undelete runs --since", typed="restore runs\n")
    assert [read(s3, "runs", f"2026/{key}") for key in ("deleted", "overwritten")] == [b"1", b"2"]

    with pytest.raises(ClientError):
        s3.delete_bucket(Bucket="runs")
    watch = Terminal("docs/operators/watch.md", folder).connect(demo)
    wait_for(lambda: "BucketNotEmpty" in watch.run("mucuractl trace --failed --recent"), 30, "it is traced")
    with watch.running("mucuractl trace --user alice", "Waiting for slow or failed requests"):
        pass
