"""Keys with a scope, groups, and the life of an account, as S3 clients see them."""

import json
import plistlib
import random

import pytest
from botocore.exceptions import ClientError

from harness import programs
from harness.errors import refused
from harness.people import may
from harness.researcher import ROLE, Researcher, client, unique
from harness.waiting import wait_for


def bucket_names(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_users_manage_their_own_keys(demo, invite):
    ada, bob = invite("ada"), invite("bob")
    key = ada.json(
        "account", "create-key", "jobs 作业", "--lifetime", "30d", "--read", f"s3://{ada.bucket}/in/"
    )

    def listed():
        return next(found for found in ada.json("account", "keys")["keys"] if not found["login"])

    scope = [{"bucket": ada.bucket, "prefix": "in/", "read": True, "write": False}]
    assert [listed()[field] for field in ("name", "expires", "scope", "last_used")] == [
        "jobs 作业",
        key["expires"],
        scope,
        None,
    ]
    client("s3", demo, key, node=2).list_buckets()
    wait_for(lambda: listed()["last_used"], 30, "the last use is stored", 0.5)
    assert "no access key" in bob.attempt("account", "delete-key", key["access_key"]).stderr
    for command, works in (("disable", False), ("enable", True)):
        demo.ctl().run("key", command, key["access_key"])
        assert listed()["enabled"] == works
    ada.run("account", "delete-key", key["access_key"])
    with refused("InvalidAccessKeyId"):
        client("s3", demo, key).list_buckets()

    for options, reason in (
        (["\x1b[2J"], "control characters"),
        (["k", "--read", "no-such-bucket"], "there is no bucket"),
        (["k", "--read", f"{ada.bucket}/in/*"], "no wildcards"),
        (["k", "--lifetime", "0s"], "a lifetime must be"),
    ):
        assert reason in ada.attempt("account", "create-key", *options).stderr
    profile = plistlib.loads(ada.run("client-config", "cyberduck").encode())
    assert "{Scheme}://{Default Hostname}:{Default Port}".format_map(profile) == demo.endpoints[0]
    for _ in range(19):
        ada.run("account", "create-key", "more")
    assert "which is the limit" in ada.attempt("account", "create-key", "one too many").stderr
    demo.ctl().run("key", "create", ada.name, "--lifetime", "1d")


def test_a_scope_cannot_be_left_by_any_operation_or_token(demo, invite):
    ada = invite("ada")
    own, bucket, other = ada.s3(), ada.bucket, unique("other")
    own.create_bucket(Bucket=other)
    for key in ("in/a", "out/a", "private"):
        own.put_object(Bucket=bucket, Key=key, Body=b"x")
    key = ada.json("account", "create-key", "job", "--read", f"{bucket}/in/", "--write", f"{bucket}/out/")
    session = client("sts", demo, key).assume_role(RoleArn=ROLE, RoleSessionName="job")["Credentials"]
    for s3 in (client("s3", demo, key), client("s3", demo, session)):
        assert bucket_names(s3) == [bucket]
        assert [found["Key"] for found in s3.list_objects_v2(Bucket=bucket, Prefix="in/")["Contents"]] == [
            "in/a"
        ]
        s3.put_object(Bucket=bucket, Key="out/b", Body=b"", ACL="private")
        s3.copy_object(Bucket=bucket, Key="out/c", CopySource=f"{bucket}/in/a")
        deleted = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "out/b"}, {"Key": "private"}]})
        assert [error["Key"] for error in deleted["Errors"]] == ["private"]
        for call, names in (
            (s3.list_objects_v2, {}),
            (s3.list_objects, {"Prefix": "in"}),
            (s3.list_object_versions, {"Prefix": "out/"}),
            (s3.list_multipart_uploads, {}),
            (s3.get_object, {"Key": "out/a"}),
            (s3.head_object, {"Key": "missing"}),
            (s3.put_object, {"Key": "in/b"}),
            (s3.put_object, {"Key": "out/d", "ACL": "public-read"}),
            (s3.put_object, {"Key": "out/a", "IfMatch": "guess"}),
            (s3.put_object_acl, {"Key": "out/a", "ACL": "public-read"}),
            (s3.copy_object, {"Key": "out/e", "CopySource": f"{bucket}/private"}),
            (s3.put_bucket_acl, {"ACL": "public-read"}),
            (s3.delete_bucket_policy, {}),
            (s3.delete_bucket, {}),
        ):
            assert not may(call, Bucket=bucket, **names), (call, names)
        assert not may(s3.list_objects_v2, Bucket=other) and not may(s3.create_bucket, Bucket=unique("new"))


def test_a_scope_does_not_pass_to_a_new_bucket_of_the_same_name(demo, invite):
    ada, bucket = invite("ada"), unique("runs")
    ada.s3().create_bucket(Bucket=bucket)
    scoped = client("s3", demo, ada.json("account", "create-key", "k", "--read", bucket))
    assert may(scoped.list_objects_v2, Bucket=bucket)
    ada.s3().delete_bucket(Bucket=bucket)
    ada.s3().create_bucket(Bucket=bucket)
    assert not may(scoped.list_objects_v2, Bucket=bucket)


@pytest.mark.needs("rclone")
def test_a_manager_runs_a_group_without_an_operator(demo, folder, invite):
    manager, writer, reader = invite("manager"), invite("writer"), invite("reader")
    group = demo.ctl().json("group", "create", unique("juno"), "--manager", manager.name)
    name, (bucket,) = group["name"], group["buckets"]
    manager.run("account", "add-member", name, writer.name, "--role", "writer")
    manager.run("account", "add-member", name, reader.name)
    manager.run("account", "create-bucket", name, f"{name}-raw")
    assert (
        "not a manager"
        in writer.attempt("account", "add-member", name, writer.name, "--role", "manager").stderr
    )
    assert (
        name not in demo.ctl().run("user", "list")
        and "is a group" in demo.ctl().attempt("key", "create", name).stderr
    )

    (folder / "rclone.conf").write_text(writer.run("client-config", "rclone"))
    rclone = ["rclone", "--config", str(folder / "rclone.conf")]
    programs.pipe(*rclone, "rcat", f"mucura:{bucket}/a", given=b"data", environment=writer.environment)
    clients = [person.s3() for person in (reader, writer, manager)]
    assert bucket_names(clients[0]) == [bucket, f"{name}-raw", reader.bucket]
    assert [may(s3.get_object, Bucket=bucket, Key="a") for s3 in clients] == [True, True, True]
    assert [may(s3.put_object, Bucket=bucket, Key="b", ACL="private") for s3 in clients] == [
        False,
        True,
        True,
    ]
    versioning = {"Bucket": bucket, "VersioningConfiguration": {"Status": "Enabled"}}
    assert [may(s3.put_bucket_versioning, **versioning) for s3 in clients] == [False, False, True]

    manager.run("account", "remove-member", name, writer.name)
    assert not may(clients[1].get_object, Bucket=bucket, Key="a") and bucket_names(clients[1]) == [
        writer.bucket
    ]
    assert "owns buckets" in demo.ctl().attempt("group", "delete", name, "--yes").stderr


def test_policies_and_acls_name_a_group(demo, invite):
    owner, member, stranger = invite("owner"), invite("member"), invite("stranger")
    group = demo.ctl().json("group", "create", unique("juno"))
    demo.ctl().run("group", "add", group["name"], member.name)
    assert member.json("account", "show")["user"]["groups"][0]["id"] == group["id"]
    s3, bucket, others = owner.s3(), owner.bucket, [member.s3(), stranger.s3()]
    s3.put_object(
        Bucket=bucket,
        Key="by-acl",
        GrantRead=f'id="{group["id"]}"',
        GrantFullControl=f'id="{s3.list_buckets()["Owner"]["ID"]}"',
    )
    s3.put_object(Bucket=bucket, Key="by-policy")
    statement = {
        "Effect": "Allow",
        "Principal": {"AWS": f"arn:aws:iam:::group/{group['name']}"},
        "Action": "s3:GetObject",
    }
    policy = {"Statement": [statement | {"Resource": f"arn:aws:s3:::{bucket}/by-policy"}]}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]) == policy
    for key in ("by-acl", "by-policy"):
        assert [may(other.get_object, Bucket=bucket, Key=key) for other in others] == [True, False]
    demo.ctl().run("group", "create-bucket", group["name"], f"{group['name']}-raw")
    assert f"{group['name']}-raw" in bucket_names(others[0])
    demo.ctl().run("group", "remove", group["name"], member.name)
    assert not may(others[0].get_object, Bucket=bucket, Key="by-acl")
    demo.ctl().run("group", "add", group["name"], member.name)
    for name in demo.ctl().json("group", "show", group["name"])["buckets"]:
        client("s3", demo, vars(demo.keys)).delete_bucket(Bucket=name)
    demo.ctl().run("group", "delete", group["name"], "--yes")
    assert not may(others[0].get_object, Bucket=bucket, Key="by-policy")


def test_membership_comes_from_the_identity_provider(demo, folder, provider):
    group = demo.ctl().json("group", "create", unique("analysis"))
    mapping = [group["name"], "--issuer", "iam", "--asserted", "/juno/analysis"]
    demo.ctl().run("group", "map", *mapping, "--role", "writer")
    marie = Researcher(demo, folder, unique("marie"))

    def may_write(s3):
        return may(s3.put_object, Bucket=group["buckets"][0], Key="a")

    ada = Researcher.invited(demo, folder, "ada")
    demo.ctl().run("group", "add", group["name"], ada.name)

    def is_suggested():
        url, headers = (
            f"{ada.console}/api/v1/FindColleagues",
            {"origin": ada.console, "x-mucura-request": "1"},
        )
        return ada.browser.session.post(url, json={"text": marie.name}, headers=headers).json()["colleagues"]

    def job(*groups):
        token = provider.token(marie.name, groups=groups)
        assumed = client("sts", demo).assume_role_with_web_identity(
            RoleArn=ROLE, RoleSessionName="job", WebIdentityToken=token
        )
        return client("s3", demo, assumed["Credentials"])

    provider.describe(marie.name, groups=["/juno", "/juno/analysis"])
    marie.sign_in_through(provider)
    with_key = client("s3", demo, marie.log_in().json("account", "create-key", "k"))
    assert may_write(with_key) and not may_write(job("/juno")) and is_suggested()
    provider.describe(marie.name, groups=["/juno"])
    marie.sign_in_through(provider)
    with_token = job("/juno/analysis")
    assert not may_write(with_key) and may_write(with_token) and not is_suggested()
    demo.ctl().run("group", "unmap", *mapping)
    assert not may_write(with_token)


def test_policy_explain_agrees_with_every_response(demo, folder, invite, seed):
    choose, ada, root = random.Random(seed).choice, invite("ada"), client("s3", demo, vars(demo.keys))
    group = demo.ctl().json("group", "create", unique("juno"))
    buckets, outcomes = [ada.bucket, *group["buckets"]], set()
    for s3, bucket in zip((ada.s3(), root), buckets, strict=True):
        for key in ("a/1", "b/1"):
            s3.put_object(Bucket=bucket, Key=key)
    for _ in range(12):
        demo.ctl().run("group", "add", group["name"], ada.name, "--role", choose(["reader", "writer"]))
        scope = choose(
            [[], ["--read", "*"], ["--read", f"{choose(buckets)}/a/", "--write", f"{choose(buckets)}/b/"]]
        )
        keys = key = demo.ctl().json("key", "create", ada.name, *scope)
        options = ["--access-key", key["access_key"]]
        if limit := choose([None, ("s3:Get*", "*"), ("s3:*", "arn:aws:s3:::*/a/*")]):
            policy = json.dumps({"Statement": {"Effect": "Allow", "Action": limit[0], "Resource": limit[1]}})
            keys = client("sts", demo, key).assume_role(RoleArn=ROLE, RoleSessionName="job", Policy=policy)[
                "Credentials"
            ]
            (folder / "policy.json").write_text(policy)
            options += ["--session-policy", str(folder / "policy.json")]
        s3 = client("s3", demo, keys)
        for _ in range(10):
            bucket, path = choose(buckets), choose(["a/1", "b/1"])
            action, call, names, asked = choose(
                [
                    ("s3:GetObject", s3.get_object, {"Key": path}, [f"{bucket}/{path}"]),
                    ("s3:PutObject", s3.put_object, {"Key": path}, [f"{bucket}/{path}"]),
                    ("s3:ListBucket", s3.list_objects_v2, {"Prefix": path}, [bucket, "--prefix", path]),
                ]
            )
            explained = demo.ctl().explain(ada.name, action, *asked, *options)
            assert explained["allowed"] == may(call, Bucket=bucket, **names), explained
            assert [found["group"] for found in explained["groups"]] == [group["name"]]
            outcomes.add(explained["reason"])
    assert len(outcomes) >= 5 or seed != 1, outcomes


def test_suspension_expiry_and_a_ban_stop_every_credential_until_they_are_lifted(demo, invite):
    ada, ctl = invite("ada"), demo.ctl()
    own_key, plain_key = ada.json("account", "create-key", "k"), ctl.json("key", "create", ada.name)
    clients = [
        client("s3", demo, keys, node) for node, keys in enumerate((own_key, plain_key, ada.credentials()))
    ]
    for stop, state, lift in (
        (["suspend", "--reason", "left"], "suspended", ["resume"]),
        (["ban"], "banned", ["unban"]),
        (["expire", "--after", "1s"], "expired", ["expire", "--never"]),
    ):
        ctl.run("user", stop[0], ada.name, *stop[1:])
        wait_for(lambda state=state: ctl.json("user", "show", ada.name)["state"] == state, 10, state)
        assert {user["name"]: user["state"] for user in ctl.json("user", "list")["users"]}[ada.name] == state
        for s3 in clients:
            with pytest.raises(ClientError, match=f"AccessDenied.*{state}"):
                s3.list_buckets()
        assert (
            ada.sign_in().status_code == 403
            and state in ada.attempt("credentials", "--lifetime", "1h").stderr
        )
        assert state in ctl.explain(ada.name, "s3:ListBucket", ada.bucket)["reason"]
        with refused("InvalidAccessKeyId"):
            client("s3", demo, own_key | {"secret_key": "wrong"}).list_buckets()
        ctl.run("user", lift[0], ada.name, *lift[1:])
        assert all(may(s3.list_buckets) for s3 in clients)


def test_revoking_everything_asks_first_and_leaves_the_sign_in(demo, invite):
    ada = invite("ada")
    keys = [
        ada.json("account", "create-key", "k"),
        demo.ctl().json("key", "create", ada.name),
        ada.credentials(),
    ]
    assert ada.attempt("account", "revoke-all", typed="no\n").returncode == 1
    assert all(may(client("s3", demo, key).list_buckets) for key in keys)
    assert ada.attempt("account", "revoke-all", typed="revoke all\n").returncode == 0
    for key, code in zip(keys, ("InvalidAccessKeyId", "InvalidAccessKeyId", "InvalidToken"), strict=True):
        with refused(code):
            client("s3", demo, key).list_buckets()
    assert ada.browser.open(ada.console).url.endswith("/sign-in")
    ada.sign_in()
    assert may(ada.log_in().s3().list_buckets)
    assert may(client("s3", demo, demo.ctl().json("key", "create", ada.name)).list_buckets)


def test_the_buckets_of_a_leaver_are_handed_over(demo, invite):
    leaver, heir, ctl = invite("leaver"), invite("heir"), demo.ctl()
    before = leaver.s3()
    before.put_object(Bucket=leaver.bucket, Key="thesis", Body=b"text")
    command = ["user", "hand-over", leaver.name, "--to", heir.name]
    plan = {"buckets": [leaver.bucket], "elsewhere": [], "identities": 1, "keys": 1}
    plan |= {"bytes": 4, "quota_percent": None, "shares": 0}
    assert ctl.json(*command, "--dry-run") == plan
    declined = ctl.attempt(*command, typed="yes\n")
    assert "They hold 4 B.\n  Shares and links that end for good: 0" in declined.stderr
    assert leaver.bucket in declined.stderr and declined.returncode == 1 and may(before.list_buckets)
    assert ctl.attempt(*command, typed=f"hand over {leaver.name}\n").returncode == 0
    assert bucket_names(heir.s3()) == [heir.bucket, leaver.bucket]
    assert heir.s3().get_object(Bucket=leaver.bucket, Key="thesis")["Body"].read() == b"text"
    assert not may(before.list_buckets) and leaver.sign_in().status_code == 403
    ctl.run("user", "delete", leaver.name)
