"""On real file systems, each shard lies in one extent, and takes no more space than it needs."""

import json
import os
import re
import statistics
import subprocess
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from itertools import pairwise
from urllib.parse import urlsplit

import pytest

from harness.clients import boto3_client
from harness.demo import binary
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


def extents_after_uploads_in_turns(fleet):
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
    return [count_extents(path) for path in shard_files(fleet)]


@pytest.fixture(scope="module")
def model():
    """The mean number of pieces that the simulation of spinning disks assumes for the same uploads."""
    return json.loads(subprocess.check_output([binary("mucura-sim"), "--scale", "pieces"]))


def test_shards_that_are_written_in_turns_are_not_interleaved(fleet, model):
    extents = extents_after_uploads_in_turns(fleet)
    assert statistics.mean(extents) == pytest.approx(model["preallocated"], abs=0.2)
    # ext4 splits a file that meets the end of a block group.
    assert len(extents) >= UPLOADS and max(extents) <= 2 and extents.count(1) >= len(extents) - 2, extents


@pytest.mark.needs("strace")
def test_the_disk_model_counts_the_pieces_of_shards_without_preallocation(fleet, model, request):
    failing = ["--trace=fallocate", "--inject=fallocate:error=EOPNOTSUPP", "--output=/dev/null"]
    command = ["strace", "--follow-forks", *failing, f"--attach={fleet.machines[0].process.pid}"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert "attached" in strace.stderr.readline()
            pieces = statistics.mean(extents_after_uploads_in_turns(fleet))
        finally:
            strace.terminate()
            strace.communicate()
    print(f"{pieces:.1f} pieces, and {model['not_preallocated']:.1f} in the model")
    # The model follows XFS. ext4 reserves some blocks ahead by itself, and so makes fewer pieces.
    least = 0.7 * model["not_preallocated"] if request.node.callspec.id == "xfs" else 1.5
    assert least <= pieces <= 1.3 * model["not_preallocated"]


def test_a_shard_that_ends_early_frees_the_rest_of_its_blocks(fleet):
    with begin_upload(fleet, "paused") as upload:
        upload.send(os.urandom(3 * MIB))
        (first,) = wait_for(lambda: shard_files(fleet), 60, "the shard is begun")
        wait_for(lambda: first.stat().st_blocks * 512 >= UPLOAD_MIB * MIB, 60, "its blocks are allocated")
        wait_for(lambda: first.stat().st_blocks * 512 < 4 * MIB, 60, "the pause ends the chunk")
        upload.send(os.urandom((UPLOAD_MIB - 3) * MIB))
        assert upload.getresponse().status == 200
    assert sum(path.stat().st_blocks * 512 for path in shard_files(fleet)) < (UPLOAD_MIB + 1) * MIB
