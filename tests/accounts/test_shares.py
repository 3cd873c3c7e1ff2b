"""Folders that are shared with users and groups, at one site and at two."""

from contextlib import closing

import pytest
from botocore.exceptions import ClientError

from harness.errors import refused
from harness.mail import MailServer
from harness.people import may
from harness.programs import rclone
from harness.researcher import Researcher, client, unique
from harness.site import Keys, Site
from harness.stage import Stage
from harness.suspension import suspended_share
from harness.waiting import wait_for

KEYS = ["private", "runs/2026/a", "runs/2026/deep/b", "runs/2026-secret/c", "runs/2027/d", "other/e"]


@pytest.fixture(scope="module")
def demo(shared_demo):
    return shared_demo


@pytest.fixture
def ada(invite):
    person = invite("ada")
    s3 = person.s3()
    for key in KEYS:
        s3.put_object(Bucket=person.bucket, Key=key, Body=key.encode())
    return person


def bucket_names(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


@pytest.mark.needs("rclone")
def test_a_recipient_finds_the_folder_with_rclone_and_sees_nothing_else(demo, ada, invite, folder):
    bo = invite("bo")
    key = bo.json("account", "create-key", "laptop")
    site = Site(tuple(demo.endpoints), Keys(key["access_key"], key["secret_key"]), "us-east-1", None)
    share = ada.json("share", "add", f"{ada.bucket}/runs/2026", "--with", bo.name, "--write")

    assert rclone(site, "lsf", "node1:").split() == [f"{ada.bucket}/", f"{bo.bucket}/"]
    assert rclone(site, "lsf", f"node1:{ada.bucket}").split() == ["runs/"]
    assert rclone(site, "lsf", f"node2:{ada.bucket}/runs").split() == ["2026/"]
    for options in ([], ["--fast-list"]):
        found = rclone(site, "lsf", "-R", "--files-only", *options, f"node0:{ada.bucket}")
        assert sorted(found.split()) == KEYS[1:3]
    rclone(site, "copy", f"node0:{ada.bucket}/runs/2026", str(folder / "copy"))
    (folder / "copy" / "new").write_text("from bo")
    rclone(site, "sync", str(folder / "copy"), f"node0:{ada.bucket}/runs/2026")
    assert ada.s3().get_object(Bucket=ada.bucket, Key="runs/2026/new")["Body"].read() == b"from bo"
    assert bo.json("account", "usage")["quotas"][0]["usage"]["total"]["objects"] == 0

    assert ada.json("share", "list") == {"given": [share], "received": [], "suspended": []}
    assert bo.json("share", "list") == {"given": [], "received": [share], "suspended": []}
    ada.run("share", "revoke", share["id"])
    for node in range(3):
        s3 = client("s3", demo, key, node)
        assert bucket_names(s3) == [bo.bucket]
        with refused("AccessDenied"):
            s3.get_object(Bucket=ada.bucket, Key="runs/2026/a")


def test_policy_explain_agrees_with_every_response_and_absent_keys_are_not_revealed(demo, ada, invite):
    bo, eve, group = invite("bo"), invite("eve"), unique("juno")
    demo.ctl().run("group", "create", group)
    demo.ctl().run("group", "add", group, bo.name, "--role", "reader")
    ada.run("share", "add", f"{ada.bucket}/runs/2026/", "--with", group)
    ada.run("share", "add", f"{ada.bucket}/other", "--with", bo.name, "--write")
    allowed = set()
    for person in (bo, eve):
        s3 = person.s3()
        for action, call in (("GetObject", s3.get_object), ("PutObject", s3.put_object)):
            for key in KEYS:
                is_allowed = may(call, Bucket=ada.bucket, Key=key)
                explained = demo.ctl().explain(person.name, f"s3:{action}", f"{ada.bucket}/{key}")
                assert explained["allowed"] == is_allowed, (action, key, explained)
                allowed |= {(person.name, action, key)} if is_allowed else set()
    reads = {(bo.name, "GetObject", key) for key in (*KEYS[1:3], "other/e")}
    assert allowed == reads | {(bo.name, "PutObject", "other/e")}

    s3 = bo.s3()
    with refused("NoSuchKey"):
        s3.get_object(Bucket=ada.bucket, Key="runs/2026/absent")
    with refused("AccessDenied"):
        s3.get_object(Bucket=ada.bucket, Key="runs/absent")
    assert not may(s3.list_objects_v2, Bucket=ada.bucket, Prefix="runs/2027/")
    assert not may(s3.list_object_versions, Bucket=ada.bucket)
    assert not may(s3.copy_object, Bucket=ada.bucket, Key="other/x", CopySource=f"{ada.bucket}/private")
    assert bo.attempt("share", "add", f"{ada.bucket}/other", "--with", eve.name).returncode != 0
    assert bucket_names(eve.s3()) == [eve.bucket]


def test_a_share_ends_at_its_time_and_a_recipient_or_an_operator_can_end_it(demo, ada, invite):
    bo = invite("bo", "--email", f"{ada.name}-friend@example.org")
    s3 = bo.s3()
    ada.run("share", "add", ada.bucket, "--with", f"{ada.name}-Friend@example.org", "--lifetime", "2s")
    wait_for(lambda: bucket_names(s3) == [bo.bucket], 30, "the share ends")
    declined, revoked = (ada.json("share", "add", f"{ada.bucket}/{name}", "--with", bo.name) for name in "ab")
    bo.run("share", "revoke", declined["id"])
    assert demo.ctl().json("user", "shares", ada.name)["given"] == [revoked]
    demo.ctl().run("user", "revoke-share", ada.name, revoked["id"])
    assert bucket_names(s3) == [bo.bucket]
    assert "no user or group" in ada.attempt("share", "add", ada.bucket, "--with", "nobody").stderr
    assert ada.json("share", "add", f"{ada.bucket}/private", "--with", bo.name)["path"] == "private"


def test_two_sites_fill_a_quota_and_revoke_a_share_during_a_partition_and_converge(folder):
    with closing(Stage(folder)) as stage:
        lyon, beijing = stage.demos
        ada, bo = (
            Researcher.invited(lyon, folder, "ada", "--replicate"),
            Researcher.invited(lyon, folder, "bo"),
        )
        lyon.ctl().run("quota", "set", "--bucket", ada.bucket, "--bytes", "30kB")
        of_ada, of_bo = (person.json("account", "create-key", "k") for person in (ada, bo))
        share = ada.json("share", "add", ada.bucket, "--with", bo.name)
        wait_for(lambda: ada.bucket in bucket_names(client("s3", beijing, of_bo)), 90, "the share arrives")
        writers = [client("s3", demo, of_ada) for demo in stage.demos]

        with stage.cut():
            for number, s3 in enumerate(writers):
                s3.put_object(Bucket=ada.bucket, Key=str(number), Body=bytes(20_000))
                with pytest.raises(ClientError, match="QuotaExceeded"):
                    s3.put_object(Bucket=ada.bucket, Key="more", Body=bytes(20_000))
            there = Researcher(beijing, folder, ada.name)
            there.sign_in()
            there.log_in().run("share", "revoke", share["id"])
            assert bucket_names(client("s3", beijing, of_bo)) == []

        def has_both(demo):
            return demo.ctl().json("quota", "check", ada.bucket)["counter"]["total"]["bytes"] == 40_000

        wait_for(lambda: all(map(has_both, stage.demos)), 90, "replication passes the quota", 1)
        wait_for(lambda: bucket_names(client("s3", lyon, of_bo)) == [bo.bucket], 90, "the revocation arrives")
        with refused("QuotaExceeded"):
            writers[1].put_object(Bucket=ada.bucket, Key="more", Body=b"x")
        writers[1].delete_object(Bucket=ada.bucket, Key="0")
        writers[1].put_object(Bucket=ada.bucket, Key="more", Body=b"x")


def test_the_owner_of_a_suspended_share_gets_a_mail_and_sees_its_files_before_she_resumes_it(
    new_demo, folder
):
    with MailServer() as server:
        demo = new_demo(nodes=1, environment=server.environment())
        ada = Researcher.invited(demo, folder, "ada", "--email", "ada@example.org")
        bo = Researcher.invited(demo, folder, "bo")
        server.take("ada@example.org")
        ada.s3().put_object(Bucket=ada.bucket, Key="plots/mass", Body=b"91")
        share = suspended_share(ada, "plots/", bo)
        wait_for(
            lambda: demo.ctl().run("jobs", "run", "share-notices") and server.mails, 30, "a mail arrives", 0.5
        )
        assert "renamed/: its folder or file was renamed" in server.take("ada@example.org")

        asked = ada.attempt("share", "resume", share, "--path", "plots")
        assert asked.returncode != 0 and "plots/mass" in asked.stderr
        assert "read (departed)" in ada.run("share", "list")
        ada.run("share", "resume", share, "--path", "plots", "--yes")
        assert bo.s3().get_object(Bucket=ada.bucket, Key="plots/mass")["Body"].read() == b"91"
        assert "No share" in ada.run("share", "resume", "--all")
