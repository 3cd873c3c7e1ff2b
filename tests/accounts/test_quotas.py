"""Usage counters, quotas, warnings and usage reports."""

import csv
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness.errors import refused
from harness.mail import MailServer
from harness.programs import environment_for, rclone_environment
from harness.raw import RawS3
from harness.rclone_computer import use_recent_rclone
from harness.researcher import Researcher, client, unique
from harness.site import Keys, Site
from harness.waiting import wait_for
from harness.wire import get

MIB = 1 << 20


def new_user(demo, *limits):
    """Returns the name of a new user and of her bucket, and her keys."""
    name = unique("ada")
    keys = demo.ctl().create_user(name)
    client("s3", demo, keys).create_bucket(Bucket=name)
    if limits:
        demo.ctl().run("quota", "set", "--user", name, *limits)
    return name, keys


def status_of(demo, kind, name):
    return demo.ctl().json("quota", "show", f"--{kind}", name)["quotas"][0]


def amounts(demo, kind, name):
    usage = status_of(demo, kind, name)["usage"]
    return {part: (amount["bytes"], amount["objects"]) for part, amount in usage.items()}


def test_sixteen_clients_that_race_through_three_nodes_store_exactly_ten_objects(demo):
    name, keys = new_user(demo, "--bytes", "10MiB")
    keys, start = Keys(keys["access_key"], keys["secret_key"]), threading.Barrier(16)

    def upload(number):
        s3, body = RawS3(demo.endpoints[number % 3], keys, "us-east-1"), os.urandom(MIB)
        start.wait(60)
        response = s3.put(name, str(number), body)
        return response.status, response.code

    with ThreadPoolExecutor(16) as pool:
        outcomes = list(pool.map(upload, range(16)))
    assert sorted(status for status, _ in outcomes) == [200] * 10 + [403] * 6
    assert {code for status, code in outcomes if status == 403} == {"QuotaExceeded"}
    assert amounts(demo, "user", name)["total"] == (10 * MIB, 10)
    assert client("s3", demo, vars(keys)).list_objects_v2(Bucket=name)["KeyCount"] == 10


def test_the_counters_split_the_usage_and_the_error_says_what_uses_the_space(demo):
    name, keys = new_user(demo, "--bytes", "100kB")
    s3 = client("s3", demo, keys)
    for size in (7000, 20_000):
        s3.put_object(Bucket=name, Key="a", Body=bytes(size))
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=name, Key="a", Body=bytes(30_000))
    upload = {"Bucket": name, "Key": "b"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=bytes(40_000))["ETag"]
    expected = {"current": (30_000, 1), "old": (20_000, 1), "uploads": (40_000, 1), "trash": (7000, 1)}
    assert amounts(demo, "bucket", name) == amounts(demo, "user", name) == expected | {"total": (90_000, 3)}

    with pytest.raises(ClientError) as rejected:
        s3.put_object(Bucket=name, Key="c", Body=bytes(10_001))
    for text in (
        f"100 kB of the user {name}",
        "30.0 kB in current",
        "20.0 kB in old",
        "40.0 kB in unfinished",
    ):
        assert text in str(rejected.value)
    with refused("QuotaExceeded", 403):
        s3.copy_object(Bucket=name, Key="c", CopySource=f"{name}/a")
    with refused("QuotaExceeded", 403):
        s3.upload_part(**upload, PartNumber=2, Body=bytes(10_001))

    # Far above a limit, the owner can still complete an upload and delete.
    demo.ctl().run("quota", "set", "--user", name, "--bytes", "1kB", "--objects", "1")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    s3.delete_object(Bucket=name, Key="a")
    versions = s3.list_object_versions(Bucket=name)
    for version in versions["Versions"] + versions["DeleteMarkers"]:
        s3.delete_object(Bucket=name, Key=version["Key"], VersionId=version["VersionId"])
    assert amounts(demo, "user", name)["total"] == (0, 0)
    checked = demo.ctl().json("quota", "check", name)
    assert checked["counter"] == checked["recount"] and checked["recount"]["trash"]["bytes"] == 97_000


def test_a_large_upload_is_rejected_before_its_body(demo):
    name, keys = new_user(demo, "--bytes", "1MB")
    keys = Keys(keys["access_key"], keys["secret_key"])
    response = RawS3(demo.endpoints[0], keys, "us-east-1").put_and_hang_up(name, "big", 4 << 30, b"")
    assert (response.status, response.code) == (403, "QuotaExceeded")


@pytest.mark.needs("rclone")
@pytest.mark.parametrize("version", ["installed", pytest.param("recent", marks=pytest.mark.full)])
def test_rclone_shows_why_a_large_upload_is_rejected(demo, folder, monkeypatch, version):
    if version == "recent":
        use_recent_rclone(monkeypatch)
    name, keys = new_user(demo, "--bytes", "1MB")
    keys = Keys(keys["access_key"], keys["secret_key"])
    (folder / "big").write_bytes(bytes(30 * MIB))
    environment = environment_for(rclone_environment(Site(tuple(demo.endpoints), keys, "us-east-1", None)))
    command = ["rclone", "copy", folder / "big", f"node0:{name}"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0 and "quota of 1.00 MB" in done.stderr, done.stderr


def test_defaults_and_the_limits_of_groups_and_buckets(new_demo, folder):
    demo = new_demo(nodes=1)
    ctl = demo.ctl()
    ctl.run("quota", "set", "--default", "user", "--objects", "1", "--buckets", "2")
    ctl.run("quota", "set", "--default", "group", "--bytes", "10")
    ada = Researcher.invited(demo, folder, "ada")
    ctl.run("group", "create", "juno", "--manager", ada.name)
    s3 = ada.s3()
    s3.create_bucket(Bucket="second")
    with refused("QuotaExceeded", 403):
        s3.create_bucket(Bucket="third")
    s3.put_object(Bucket=ada.bucket, Key="a", Body=bytes(100))
    with refused("QuotaExceeded"):
        s3.put_object(Bucket="second", Key="a")

    # The owner of the bucket is charged, and not the writer.
    s3.put_object(Bucket="group-juno", Key="a", Body=bytes(10))
    with pytest.raises(ClientError, match="the group juno"):
        s3.put_object(Bucket="group-juno", Key="b", Body=b"x")

    ctl.run("quota", "set", "--user", ada.name, "--objects", "none")
    ctl.run("quota", "set", "--bucket", "second", "--bytes", "5")
    s3.put_object(Bucket="second", Key="a", Body=bytes(5))
    with pytest.raises(ClientError, match="the bucket second"):
        s3.put_object(Bucket="second", Key="b", Body=b"x")
    ctl.run("quota", "set", "--user", ada.name, "--objects", "default")
    assert status_of(demo, "user", ada.name)["limits"]["objects"] == 1

    listed = ctl.json("bucket", "list")
    assert listed["buckets"] == [], "this field lists only replicated buckets"
    sizes = {it["name"]: (it["owner"], it["usage"]["total"]["bytes"]) for it in listed["all_buckets"]}
    assert sizes == {"group-juno": ("juno", 10), "second": (ada.name, 5), ada.bucket: (ada.name, 100)}
    assert all(word in ctl.run("bucket", "list") for word in ("group-juno", ada.name, "100 B"))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--user nobody --bytes 1GB", "there is no user nobody"),
        ("--user root --bytes 1GB", "root"),
        ("--bucket missing --bytes 1GB", "there is no bucket missing"),
        ("--default user --bytes lots", "is not a size"),
        ("--default user", "at least one limit"),
        ("--default bucket --buckets 3", "only users and groups"),
        ("--default user --requests 0", "at least 1 request"),
    ],
)
def test_a_bad_limit_is_rejected_with_its_cause(demo, arguments, message):
    done = demo.ctl().attempt("quota", "set", *arguments.split())
    assert done.returncode != 0 and message in done.stderr, done.stderr


def test_at_ninety_percent_the_owner_gets_one_mail_and_operators_a_metric(new_demo, folder):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        ctl, ada = demo.ctl(), Researcher.invited(demo, folder, "ada", "--email", "ada@example.org")
        server.take("ada@example.org")
        ctl.run("quota", "set", "--user", ada.name, "--bytes", "100kB")
        ada.s3().put_object(Bucket=ada.bucket, Key="a", Body=bytes(89_999))
        assert ctl.json("quota", "list", "--nearly-full")["quotas"] == []
        assert "90 %" not in ada.run("account", "show")

        ada.s3().put_object(Bucket=ada.bucket, Key="b", Body=b"x")
        assert [status["name"] for status in ctl.json("quota", "list", "--nearly-full")["quotas"]] == [
            ada.name
        ]
        shown = ada.attempt("account", "show")
        assert "90 %" in shown.stdout + shown.stderr
        wait_for(lambda: ctl.run("work", "run", "quota-warnings") and server.mails, 30, "a mail arrives", 0.5)
        assert "90.0 kB of 100 kB" in server.take("ada@example.org")

        def metric():
            return b"\nmucura_site_nearly_full_quotas 1\n" in get(f"{demo.health[0]}/metrics", 10).body

        wait_for(lambda: ctl.run("work", "run", "quota-warnings") and metric(), 90, "the metric is 1", 1)
        assert server.mails == []


def test_reports_add_up_the_traffic_of_all_nodes_and_users_see_only_their_own(demo, invite):
    ada, bo, group = invite("ada"), invite("bo"), unique("juno")
    demo.ctl().run("group", "create", group, "--manager", ada.name)
    keys = ada.credentials()
    for node in range(3):
        s3 = client("s3", demo, keys, node)
        s3.put_object(Bucket=ada.bucket, Key=str(node), Body=bytes(10_000))
        s3.get_object(Bucket=ada.bucket, Key="0", Range="bytes=0-99")["Body"].read()
    s3.put_object(Bucket=f"group-{group}", Key="a", Body=bytes(500))
    bo.s3().put_object(Bucket=bo.bucket, Key="a", Body=b"x")

    def figures(*whose):
        lines = demo.ctl().json("usage", *whose)["lines"]
        # A test that runs at midnight has two days.
        traffic = [
            sum(line[name] for line in lines) for name in ("uploaded_bytes", "downloaded_bytes", "requests")
        ]
        return [lines[-1]["stored_bytes"], *traffic]

    def has_arrived():
        demo.ctl().run("work", "run", "traffic")
        return figures("--bucket", ada.bucket) == [30_000, 30_000, 300, 6] and figures("--user", bo.name)

    wait_for(has_arrived, 30, "all nodes have stored their traffic", 0.5)
    assert figures("--group", group) == [500, 500, 0, 1]
    assert figures("--user", ada.name)[:3] == [30_000, 30_500, 300]
    own = ada.json("account", "report", "--by", "bucket")["lines"]
    assert {line["name"] for line in own} == {ada.bucket, f"group-{group}"}
    assert {status["name"] for status in bo.json("account", "usage")["quotas"]} == {bo.name, bo.bucket}

    table = list(csv.DictReader(demo.ctl().run("usage", "--by", "bucket", "--csv").splitlines()))
    assert {line["owner"] for line in table if line["name"] == ada.bucket} == {ada.name}
    assert "29.3 KiB" in demo.ctl().run("usage", "--bucket", ada.bucket)
    assert demo.ctl().json("usage", "--from", "2020-01-01", "--to", "2020-12-31")["lines"] == []
    assert "is not a day" in demo.ctl().attempt("usage", "--from", "1.3.2027").stderr
