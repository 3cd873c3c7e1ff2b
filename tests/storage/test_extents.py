"""On real file systems, each shard lies in one extent, and takes no more space than it needs."""

import os
import re
import subprocess
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from itertools import pairwise
from urllib.parse import urlsplit

import pytest

from harness.clients import boto3_client
from harness.fleet import Fleet
from harness.waiting import wait_for

pytestmark = [pytest.mark.root, pytest.mark.needs("mkfs.ext4", "mkfs.xfs", "filefrag")]

MIB = 1 << 20
UPLOADS = 12
UPLOAD_MIB = 8


@contextmanager
def mounted(kind, folder):
    image = folder.with_suffix(".img")
    folder.mkdir(parents=True)
    for command in (["truncate", "--size=2G"], [f"mkfs.{kind}", "-q"]):
        subprocess.run([*command, image], check=True)
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


@pytest.fixture(params=["xfs", "ext4"])
def fleet(request, folder):
    fleet = Fleet(folder, 1, 1, MUCURA_S3_SIGNATURE_V2="2")
    with mounted(request.param, fleet.machines[0].drives[0]), fleet:
        fleet.found(1)
        boto3_client(fleet.site()).create_bucket(Bucket="runs")
        yield fleet


def shard_files(fleet):
    files = (fleet.drives()[0] / "shards").rglob("*.*")
    return [path for path in files if path.is_file() and path.parent.name != "segments"]


def count_extents(path):
    """Extents that follow each other on the disk count as one."""
    printed = subprocess.check_output(["filefrag", "-v", path], text=True)
    ranges = re.findall(r"(?m)^ *\d+: +\d+\.\. *\d+: +(\d+)\.\. *(\d+):", printed)
    assert ranges, printed
    return 1 + sum(int(start) != int(end) + 1 for (_, end), (start, _) in pairwise(ranges))


def begin_upload(fleet, key):
    s3 = boto3_client(fleet.site())
    url = urlsplit(s3.generate_presigned_url("put_object", {"Bucket": "runs", "Key": key}))
    connection = HTTPConnection(url.netloc, timeout=60)
    connection.request("PUT", f"{url.path}?{url.query}", headers={"Content-Length": UPLOAD_MIB * MIB})
    return closing(connection)


def test_shards_that_are_written_in_turns_are_not_interleaved(fleet):
    with ExitStack() as stack:
        uploads = [stack.enter_context(begin_upload(fleet, f"file{it}")) for it in range(UPLOADS)]
        for sent_mib in range(UPLOAD_MIB):
            for upload in uploads:
                upload.send(os.urandom(MIB))
            # A node may hold back the last two MiB of each upload.
            expected = UPLOADS * (sent_mib - 1) * MIB
            wait_for(
                lambda expected=expected: sum(it.stat().st_size for it in shard_files(fleet)) >= expected,
                60,
                "the drive has this round",
            )
        assert [upload.getresponse().status for upload in uploads] == [200] * UPLOADS
    extents = [count_extents(path) for path in shard_files(fleet)]
    # ext4 splits a file that meets the end of a block group.
    assert len(extents) >= UPLOADS and max(extents) <= 2 and extents.count(1) >= len(extents) - 2, extents


def test_a_shard_that_ends_early_frees_the_rest_of_its_blocks(fleet):
    with begin_upload(fleet, "paused") as upload:
        upload.send(os.urandom(3 * MIB))
        (first,) = wait_for(lambda: shard_files(fleet), 60, "the shard is begun")
        wait_for(lambda: first.stat().st_blocks * 512 >= UPLOAD_MIB * MIB, 60, "its blocks are allocated")
        wait_for(lambda: first.stat().st_blocks * 512 < 4 * MIB, 60, "the pause ends the chunk")
        upload.send(os.urandom((UPLOAD_MIB - 3) * MIB))
        assert upload.getresponse().status == 200
    assert sum(path.stat().st_blocks * 512 for path in shard_files(fleet)) < (UPLOAD_MIB + 1) * MIB
