"""What a rebuild from an old backup does with the newer data on the drives."""

import os
import shutil
import subprocess

import pytest
from botocore.exceptions import ClientError

from harness.clients import boto3_client
from harness.rebuilds import FragileSite, contents
from harness.sync_client import Client, Computer
from harness.waiting import wait_for

MIB = 1 << 20


@pytest.fixture
def site(folder):
    with FragileSite(folder, drives=4) as made:
        yield made


class Upload:
    def __init__(self, s3, key, **options):
        self.s3, self.parts = s3, {}
        self.target = {"Bucket": "data", "Key": key}
        self.target["UploadId"] = s3.create_multipart_upload(**self.target, **options)["UploadId"]

    def send(self, number, size):
        body = os.urandom(size)
        self.parts[number] = self.s3.upload_part(**self.target, PartNumber=number, Body=body)["ETag"], body
        return self

    def body(self):
        return b"".join(body for _, (_, body) in sorted(self.parts.items()))

    def complete(self):
        parts = [{"PartNumber": number, "ETag": etag} for number, (etag, _) in sorted(self.parts.items())]
        self.s3.complete_multipart_upload(**self.target, MultipartUpload={"Parts": parts})
        return self.body()


def lost_and_found(s3):
    (bucket,) = (it["Name"] for it in s3.list_buckets()["Buckets"] if it["Name"].startswith("lost-found-"))
    return contents(s3, bucket)


def outcomes(findings):
    return {it["key"]: (it["outcome"], it["code"]) for it in findings}


def test_uploads_are_assembled_and_only_complete_ones_get_their_names(site):
    s3 = site.s3
    straddling, aborted = (Upload(s3, key).send(1, 5 * MIB) for key in ("straddling", "aborted"))
    site.back_up()
    count = len(site.shards())
    s3.abort_multipart_upload(**aborted.target)
    wait_for(lambda: len(site.shards()) == count // 2, 60, "the aborted part is removed")
    site.run("jobs", "pause", "garbage")
    encrypted = {"ServerSideEncryption": "AES256", "Metadata": {"run": "7"}}
    complete = {
        "straddling": straddling.send(2, MIB).complete(),
        "tiny-end": Upload(s3, "tiny-end", **encrypted).send(2, 3).send(1, 5 * MIB).complete(),
    }
    unverified = {
        "unfinished": Upload(s3, "unfinished", **encrypted).send(1, 5 * MIB).body(),
        "gap": Upload(s3, "gap").send(1, 5 * MIB).send(3, MIB).body(),
        "resent": Upload(s3, "resent").send(1, MIB).send(1, MIB).complete(),
    }
    head = s3.head_object(Bucket="data", Key="tiny-end")

    findings = site.rebuild_from()
    assert site.search_again() == findings
    assert outcomes(findings) == {
        "aborted": ("not-stored", "multipart"),
        **dict.fromkeys(complete, ("recovered", "current")),
        **dict.fromkeys(unverified, ("lost-and-found", "unverified")),
    }
    s3.abort_multipart_upload(**aborted.target)
    count = len(site.shards())
    site.run("hold", "end", "--yes")
    wait_for(lambda: len(site.shards()) < count, 60, "the part that was sent twice is removed")
    site.wait_until_healthy()
    assert contents(s3, "data") == complete
    assert lost_and_found(s3) == {f"unverified/data/{key}": body for key, body in unverified.items()}
    now = s3.head_object(Bucket="data", Key="tiny-end")
    assert all(now[name] == head[name] for name in ("ETag", *encrypted))
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="data")


def test_a_truncated_file_never_gets_its_name(site):
    site.back_up()
    body = os.urandom(70 * MIB)
    site.put("run", body)
    site.restore()
    last_chunk = max((it.stem for it in site.shards()), key=lambda name: int(name.rpartition("-")[2], 16))
    for shard in site.shards():
        if shard.stem == last_chunk:
            shard.unlink()
    site.node.start()
    assert outcomes(site.findings()) == {"run": ("lost-and-found", "incomplete")}
    assert contents(site.s3, "data") == {}
    beginning = lost_and_found(site.s3)["truncated/data/run"]
    assert 0 < len(beginning) < len(body) and body.startswith(beginning)


def test_a_found_file_displaces_only_what_it_had_overwritten_and_stays_private(site):
    ada, bo = (boto3_client(site.site(), keys=site.researcher(name)) for name in ("ada", "bo"))
    old, new, newest = (os.urandom(size) for size in (20_000, 30_000, 40_000))
    for key in ("renamed", "overwritten"):
        ada.put_object(Bucket="user-ada", Key=key, Body=old)
    site.back_up()
    ada.rename_object(Bucket="user-ada", Key="archive", RenameSource="user-ada/renamed")
    ada.put_object(Bucket="user-ada", Key="renamed", Body=new)
    for body in (new, newest):
        ada.put_object(Bucket="user-ada", Key="overwritten", Body=body)
        ada.put_object(Bucket="user-ada", Key="created", Body=body)
    ada.create_bucket(Bucket="newer")
    ada.put_object(Bucket="newer", Key="homeless", Body=newest)
    boto3_client(site.site(), keys=site.researcher("cy")).put_object(Bucket="user-cy", Key="thesis", Body=old)

    site.restore()
    # While the search waits for this disk, another user gets the number that cy had.
    away = site.node.drives[0].rename(site.root / "away")
    site.node.start()
    eve = boto3_client(site.site(), keys=site.researcher("eve"))
    away.rename(site.node.drives[0])
    aside = [it for it in site.findings() if it["outcome"] != "recovered"]
    assert contents(ada, "user-ada") == {"renamed": old, "overwritten": newest, "created": newest}
    assert sorted(lost_and_found(ada).values(), key=len) == [old, new, new, new, newest]
    assert sorted((it["key"], it["owner"], it["size"], it["code"]) for it in aside) == [
        ("created", "ada", 30_000, "overwritten"),
        ("homeless", "ada", 40_000, "no-bucket"),
        ("overwritten", "ada", 20_000, "overwritten"),
        ("overwritten", "ada", 30_000, "overwritten"),
        ("renamed", "ada", 30_000, "name-taken"),
        ("thesis", "root", 20_000, "no-bucket"),
    ]
    for finding in aside:
        bucket, key = finding["location"].split("/", 1)
        assert site.s3.head_object(Bucket=bucket, Key=key)["ContentLength"] == finding["size"]
        for stranger in (bo, eve):
            with pytest.raises(ClientError, match="AccessDenied"):
                stranger.get_object(Bucket=bucket, Key=key)


def test_a_file_that_was_renamed_during_an_upload_to_its_name_outlasts_the_trash(site):
    s3 = site.s3
    earlier = {"small": b"the earlier run", "encrypted": os.urandom(MIB)}
    site.put("small", earlier["small"])
    s3.put_object(Bucket="data", Key="encrypted", Body=earlier["encrypted"], ServerSideEncryption="AES256")
    earlier["parts"] = Upload(s3, "parts").send(1, MIB).complete()
    site.back_up()
    uploads = {key: Upload(s3, key).send(1, MIB) for key in earlier}
    for key in earlier:
        s3.rename_object(Bucket="data", Key=f"archive/{key}", RenameSource=f"data/{key}")
    later = {key: upload.complete() for key, upload in uploads.items()}

    findings = site.rebuild_from()
    assert site.search_again() == findings
    reported = {it["key"]: it["size"] for it in findings if it["code"] == "overwritten"}
    assert reported == {key: len(body) for key, body in earlier.items()}
    site.run("hold", "end", "--yes")
    put_and_collect(site, "scratch", lambda: s3.delete_object(Bucket="data", Key="scratch"))
    assert contents(s3, "data") == later
    assert lost_and_found(s3) == {f"overwritten/data/{key}": body for key, body in earlier.items()}


def put_and_collect(site, key, remove):
    """Stores a file, lets `remove` put it into the trash, and waits until its shards are deleted."""
    before = set(site.shards())
    site.put(key, os.urandom(MIB))
    shards = set(site.shards()) - before
    site.run("config", "set", "storage.gc_grace_s", 0)
    remove()
    wait_for(
        lambda: site.run("jobs", "run", "trash") and shards.isdisjoint(site.shards()),
        90,
        "the trash is emptied",
        0.5,
    )


def test_an_overwritten_file_without_shards_is_not_put_aside(site):
    body = os.urandom(MIB)
    put_and_collect(site, "run", lambda: (site.back_up(), site.put("run", body)))
    assert [it["outcome"] for it in site.rebuild_from()] == ["recovered"]
    assert contents(site.s3, "data") == {"run": body}
    assert [it["Name"] for it in site.s3.list_buckets()["Buckets"]] == ["data"]


def test_replaced_disks_and_reencoded_shards_are_adopted_without_a_second_copy(site):
    def chunks():
        return {it.stem for it in site.shards()}

    files = {"old": os.urandom(MIB)}
    site.put("old", files["old"])
    site.put("deleted", files["old"])
    site.back_up()
    site.run("config", "set", "storage.gc_grace_s", 0)
    site.s3.delete_object(Bucket="data", Key="deleted")
    files["new"] = Upload(site.s3, "new").send(1, 5 * MIB).send(2, 5 * MIB).complete()
    first = chunks()
    site.run("class", "set", "STANDARD", "--code", "1+2")
    wait_for(lambda: site.run("jobs", "run", "trash") and not chunks() & first, 90, "all is re-encoded", 0.5)
    for drive in site.node.drives[:3]:
        site.replace_drive(drive)
    moved = chunks()

    assert outcomes(site.rebuild_from()) == {"new": ("recovered", "current")}
    assert {"what": "lost", "bucket": "data", "key": "deleted"} in site.ctl().json("metadata")["rebuilt"][
        "objects"
    ]
    assert [it["key"] for it in site.ctl().verdict("unreadable")["objects"]] == ["deleted"]
    site.assert_holds(files)
    assert chunks() == moved


def test_a_disk_whose_number_is_taken_is_adopted_by_drive_add(site):
    site.back_up()
    drive, new = site.node.drives[0], site.root / "new-disk"
    site.run("drive", "replace", site.drive(drive)["id"], new)
    site.wait_until_healthy()
    bodies = site.fill(20)
    site.node.kill()
    shutil.rmtree(site.node.drives[1] / "shards")
    shutil.rmtree(site.node.drives[2] / "shards")
    assert "not-stored" in {it["outcome"] for it in site.rebuild_from()}
    before = len(contents(site.s3, "data"))
    site.run("drive", "add", new)
    site.search_again()
    after = contents(site.s3, "data")
    assert len(after) > before and after.items() <= bodies.items()


@pytest.mark.needs("nextcloudcmd")
def test_the_sync_endpoint_waits_for_the_search(site):
    keys, newer = site.researcher("ada"), os.urandom(30_000)
    s3 = boto3_client(site.site(), keys=keys)
    laptop = Computer(
        site.root / "laptop", f"http://{site.console}", keys.access_key, keys.secret_key, Client.STABLE
    )
    laptop.write("untouched", b"stays")
    wait_for(lambda: laptop.sync()[0] == 0, 60, "the laptop is connected")
    site.back_up()
    laptop.write("fit", os.urandom(20_000))
    laptop.sync()
    s3.put_object(Bucket="user-ada", Key="fit", Body=newer)
    site.restore()
    away = site.node.drives[0].rename(site.root / "away")
    site.node.start()
    assert laptop.sync()[0] != 0
    away.rename(site.node.drives[0])
    site.findings()
    laptop.sync()
    assert contents(s3, "user-ada")["fit"] == laptop.files()["fit"] == newer


@pytest.mark.full
@pytest.mark.needs("aws", "rclone", "nextcloudcmd")
@pytest.mark.parametrize("client", ["aws", "rclone", *Client])
def test_every_file_of_a_real_client_comes_back(site, client):
    keys = site.researcher("ada")
    files = {str(size): os.urandom(size) for size in (8193, 8 * MIB + 1, 23 * MIB, 211 * MIB)}
    is_sync = isinstance(client, Client)
    laptop = Computer(
        site.root / "laptop",
        f"http://{site.console}",
        keys.access_key,
        keys.secret_key,
        client if is_sync else Client.STABLE,
    )
    for name, body in files.items():
        laptop.write(name, body)
    site.back_up()
    if is_sync:
        wait_for(lambda: laptop.sync()[0] == 0, 120, "the files are uploaded")
    else:
        url = site.site().endpoints[0]
        command = {
            "aws": ["--endpoint-url", url, "--region", "us-east-1", "s3", "sync", ".", "s3://user-ada"],
            "rclone": [
                "--s3-endpoint",
                url,
                "--s3-env-auth",
                "--s3-provider",
                "Other",
                "copy",
                ".",
                ":s3:user-ada",
            ],
        }
        secrets = {"AWS_ACCESS_KEY_ID": keys.access_key, "AWS_SECRET_ACCESS_KEY": keys.secret_key}
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(site.root),
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        subprocess.run(
            [client, *command[client]], cwd=laptop.folder, env=environment | secrets, check=True, timeout=120
        )

    s3, findings = boto3_client(site.site(), keys=keys), site.rebuild_from()
    # The last part of aws-cli is too large to show that it is the last.
    # The stable client names a file only at its end.
    aside = {"aws": [23 * MIB], Client.STABLE: [23 * MIB, 211 * MIB]}.get(client, [])
    assert sorted(it["size"] for it in findings if it["outcome"] != "recovered") == aside
    found = contents(s3, "user-ada") | {
        str(len(it)): it for it in (lost_and_found(s3).values() if aside else ())
    }
    assert [name for name in files if found.get(name) != files[name]] == []
