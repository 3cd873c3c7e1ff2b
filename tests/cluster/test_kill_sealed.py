"""Kills a node with SIGKILL while it encrypts: nothing half-written is left, and no acknowledged write is
lost."""

import os
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

from harness import layout
from harness.clients import boto3_client
from harness.demo import Demo
from harness.raw import RawS3, object_path
from harness.signing import UNSIGNED, query_string
from harness.site import host_and_port
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = pytest.mark.full

MIB = 1 << 20
PART = 5 * MIB
BY_SITE = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}


def _files(demo: Demo) -> list[Path]:
    """All files on all drives."""
    drives = [drive for node in range(demo.nodes) for drive in layout.drives(demo.path(node))]
    return [path for drive in drives for path in drive.rglob("*") if path.is_file()]


def _used_bytes(demo: Demo) -> int:
    total = 0
    for path in _files(demo):
        try:
            total += path.stat().st_blocks * 512
        except FileNotFoundError:
            pass  # removed meanwhile
    return total


def _begin(raw: RawS3, key: str, query: list[tuple[str, str]], declared: int, body: bytes) -> socket.socket:
    """Begins an upload, but sends fewer bytes than it has declared."""
    path = object_path("sealed", key)
    headers = {"Host": raw.host, "Content-Length": str(declared)}
    signed = raw.signer().headers("PUT", path, query, headers, UNSIGNED)
    target = f"{path}?{query_string(query)}" if query else path
    lines = [f"PUT {target} HTTP/1.1", *(f"{name}: {value}" for name, value in signed.items()), "", ""]
    connection = socket.create_connection(host_and_port(raw.endpoint), timeout=30)
    connection.sendall("\r\n".join(lines).encode() + body)
    return connection


def test_an_upload_that_dies_with_its_node_leaves_nothing(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo()
    site = demo.site()
    first, other = boto3_client(site), boto3_client(site, 1)
    first.create_bucket(Bucket="sealed")
    first.put_bucket_encryption(Bucket="sealed", ServerSideEncryptionConfiguration=BY_SITE)
    upload = first.create_multipart_upload(Bucket="sealed", Key="parts")["UploadId"]
    kept = os.urandom(PART)
    row = first.upload_part(Bucket="sealed", Key="parts", UploadId=upload, PartNumber=1, Body=kept)
    before = _used_bytes(demo)

    mark = f"<{os.urandom(16).hex()}>".encode()
    body = mark * (40 * MIB // len(mark))
    raw = RawS3.of(site)
    connections = [
        _begin(raw, "whole", [], 200 * MIB, body),
        _begin(raw, "parts", [("partNumber", "2"), ("uploadId", upload)], 200 * MIB, body),
    ]
    wait_for(lambda: _used_bytes(demo) > before + 60 * MIB, 60, "sealed bytes are on the drives")
    demo.kill(0)
    for connection in connections:
        connection.close()
    for path in _files(demo):
        # The other nodes remove the unfinished shards meanwhile.
        with suppress(FileNotFoundError):
            assert mark not in path.read_bytes(), "bytes lie in the clear"

    def answers() -> bool:
        return other.list_objects_v2(Bucket="sealed")["KeyCount"] == 0

    wait_for(answers, 60, "the others show no object")
    parts = other.list_parts(Bucket="sealed", Key="parts", UploadId=upload)["Parts"]
    assert [part["PartNumber"] for part in parts] == [1]
    demo.start_node(0)
    wait_for(lambda: _used_bytes(demo) < before + 2 * MIB, 90, "the space comes back", poll_s=0.5)
    rows = [{"PartNumber": 1, "ETag": row["ETag"]}]
    other.complete_multipart_upload(Bucket="sealed", Key="parts", UploadId=upload, MultipartUpload={"Parts": rows})
    for node in range(demo.nodes):
        assert boto3_client(site, node).get_object(Bucket="sealed", Key="parts")["Body"].read() == kept


def test_no_acknowledged_sealed_write_is_lost(new_demo: Callable[..., Demo], seed: int) -> None:
    demo = new_demo()
    s3 = boto3_client(demo.site())

    def keys() -> set[str]:
        return {row["Key"] for row in s3.list_objects_v2(Bucket=load.bucket).get("Contents", [])}

    with Workload(demo.site(), seed) as load:
        with load.paused():
            for bucket in (load.bucket, f"{load.bucket}-versioned"):
                s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=BY_SITE)
            earlier = keys()
        load.writes_progress(60)
        leader = demo.leader()
        load.avoid(leader)
        demo.kill(leader)
        load.writes_progress(60)
        demo.start_node(leader)
        load.avoid()
        load.writes_progress(30)
        load.stop()
        demo.wait_until_whole()
    assert {s3.head_object(Bucket=load.bucket, Key=key).get("ServerSideEncryption") for key in keys() - earlier} == {"AES256"}
