"""A site that has lost data serves it from its peer, and gets it back without an operator."""

import os
import shutil

import pytest

from harness import layout
from harness.clients import boto3_client
from harness.provoked import CHANGES_HELD, DRIVE_LOST, NODE_DOWN, SHARDS_DAMAGED
from harness.waiting import wait_for

pytestmark = pytest.mark.full

PARTS = [os.urandom(6 << 20) for _ in range(3)]
REPAIR_S = 60


@pytest.fixture
def sites(new_demo):
    lyon, beijing = (new_demo(nodes=1, drives=4, options=["--name", name]) for name in ("lyon", "beijing"))
    beijing.ctl().run("site", "accept", "--yes", lyon.ctl().json("site", "invite")["invitation"])
    boto3_client(lyon.site()).create_bucket(Bucket="runs")
    lyon.ctl().run("bucket", "replicate", "runs", "--to", "beijing")
    lyon.log.announce(SHARDS_DAMAGED)
    return lyon, beijing


def shards(demo):
    return {path for drive in layout.drives(demo.path(0)) for path in layout.shards(drive)}


def is_safe(demo):
    return demo.ctl().attempt("where", "runs", "--check").returncode == 0


def read(demo):
    return boto3_client(demo.site()).get_object(Bucket="runs", Key="events")["Body"].read()


def check_repair(lyon, beijing):
    lyon.ctl().run("jobs", "resume", "move")
    wait_for(lambda: is_safe(lyon) and is_safe(beijing), REPAIR_S, "the file is repaired")
    lyon.log.announce(NODE_DOWN)
    beijing.kill(0)
    assert read(lyon) == b"".join(PARTS)
    assert lyon.ctl().verdict("unreadable")["objects"] == []


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
def test_a_lost_part_in_the_middle_of_a_file_comes_from_the_other_site(sites, encryption):
    lyon, beijing = sites
    s3, file = boto3_client(lyon.site()), {"Bucket": "runs", "Key": "events"}
    file["UploadId"] = s3.create_multipart_upload(**file, **encryption)["UploadId"]
    parts, stored = [], []
    for number, data in enumerate(PARTS, 1):
        parts.append(
            {"PartNumber": number, "ETag": s3.upload_part(**file, PartNumber=number, Body=data)["ETag"]}
        )
        stored.append(shards(lyon))
    s3.complete_multipart_upload(**file, MultipartUpload={"Parts": parts})
    wait_for(lambda: is_safe(lyon), REPAIR_S, "the file is replicated")
    lyon.ctl().run("jobs", "pause", "move")

    for shard in stored[1] - stored[0]:
        shard.unlink()

    assert read(lyon) == b"".join(PARTS)
    lyon.ctl().run("scrub")
    expected = "Only at beijing. Damaged at lyon"
    wait_for(lambda: expected in beijing.ctl().run("where", "runs/events"), REPAIR_S, "beijing knows")
    check_repair(lyon, beijing)
    said = "beijing is unreachable. Its last confirmation is from 20"
    wait_for(lambda: said in lyon.ctl().run("where", "runs/events"), REPAIR_S, "lyon dates its answer")


def test_a_remaining_shard_leads_to_the_damaged_file_without_a_scan(sites):
    lyon, beijing = sites
    boto3_client(lyon.site()).put_object(Bucket="runs", Key="events", Body=b"".join(PARTS))
    wait_for(lambda: is_safe(lyon), REPAIR_S, "the file is replicated")
    lyon.ctl().run("jobs", "pause", "move")

    for drive in layout.drives(lyon.path(0))[1:]:
        for shard in layout.shards(drive):
            shard.unlink()

    lyon.ctl().run("scrub")
    wait_for(lambda: "shard header" in lyon.log_tail(1000), REPAIR_S, "the shard names the file")
    check_repair(lyon, beijing)


def test_the_files_of_failed_drives_come_back_when_the_drives_are_replaced(sites):
    lyon, beijing = sites
    boto3_client(lyon.site()).put_object(Bucket="runs", Key="events", Body=b"".join(PARTS))
    wait_for(lambda: is_safe(lyon), REPAIR_S, "the file is replicated")
    lyon.ctl().run("jobs", "pause", "move")
    lyon.log.announce(DRIVE_LOST)
    drives = layout.drives(lyon.path(0))

    for drive in drives:
        shutil.rmtree(drive)

    wait_for(lambda: "Damaged at lyon" in beijing.ctl().run("where", "runs"), REPAIR_S, "beijing knows")
    assert read(lyon) == b"".join(PARTS)
    for number, drive in enumerate(drives, 1):
        drive.mkdir()
        lyon.ctl().run("drive", "replace", str(number))
    check_repair(lyon, beijing)


def test_a_site_that_has_paused_a_bucket_gets_its_lost_data_from_the_trash_of_the_other_site(sites):
    lyon, beijing = sites
    bodies = {"a": b"x", "b": b"x", "c": b"x", "events": b"".join(PARTS)}
    lyon.ctl().run("bucket", "replicate", "runs", "--deletions-max", "2")
    lyon.ctl().run("config", "set", "replication.young_content_s", "0")
    for key, body in bodies.items():
        boto3_client(lyon.site()).put_object(Bucket="runs", Key=key, Body=body)
    wait_for(lambda: is_safe(lyon) and is_safe(beijing), REPAIR_S, "the files are replicated")
    lyon.log.announce(CHANGES_HELD)
    for key in bodies:
        boto3_client(beijing.site()).delete_object(Bucket="runs", Key=key)
    wait_for(lambda: lyon.ctl().json("bucket", "list")["buckets"][0]["held"], REPAIR_S, "lyon pauses")
    lyon.ctl().run("jobs", "pause", "move")

    for shard in shards(lyon):
        shard.unlink()

    lyon.ctl().run("scrub")
    wait_for(lambda: lyon.ctl().verdict("unreadable")["objects"], REPAIR_S, "lyon finds the loss")
    assert read(lyon) == b"".join(PARTS)
    lyon.ctl().run("jobs", "resume", "move")
    wait_for(lambda: "lost data was fetched" in lyon.log_tail(1000), REPAIR_S, "the file is repaired")
    lyon.log.announce(NODE_DOWN)
    beijing.kill(0)
    assert read(lyon) == b"".join(PARTS)
