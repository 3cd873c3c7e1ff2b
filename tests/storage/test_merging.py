"""The mover merges bodies that were cut into small chunks, and clients notice nothing."""

import io
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.test_sites import arrives, client, link, user_of
from harness import layout
from harness.fleet import Fleet
from harness.histories import FAR, MIB, SSE_C, history, noise, put_parts
from harness.ports import PortBlock
from harness.waiting import wait_for

pytestmark = pytest.mark.full

SIZE = 3 * MIB
BYTES_PER_S = 300 << 10
# With so little memory, a node cuts slow uploads into small chunks.
FEW_BUFFERS = {"MUCURA_STORAGE_BUFFERS_MIB": "256"}


class SlowBody(io.BytesIO):
    def read(self, size=-1):
        piece = super().read(min(size, 16 << 10))
        time.sleep(len(piece) / BYTES_PER_S)
        return piece


def slow_client(fleet, keys):
    def slow_down(request, **_):
        request.body = SlowBody(request.body.read())

    s3 = client(fleet, keys)
    for operation in ("PutObject", "UploadPart"):
        s3.meta.events.register(f"before-send.s3.{operation}", slow_down)
    return s3


def upload_slowly(s3, bucket):
    """Stores one body of each kind, and returns their number."""
    options = {
        "plain": {"Metadata": {"run": "7"}, "Tagging": "kind=raw"},
        "sse-s3": {"ServerSideEncryption": "AES256"},
        "sse-c/whole": SSE_C,
        "locked": {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": FAR},
        "under-a-marker": {},
    }
    with ThreadPoolExecutor(len(options) + 1) as pool:
        uploads = [
            pool.submit(s3.put_object, Bucket=bucket, Key=key, Body=noise(key, SIZE), **more)
            for key, more in options.items()
        ]
        uploads.append(pool.submit(put_parts, s3, bucket, "parts", {1: SIZE}))
    for upload in uploads:
        upload.result()
    s3.delete_object(Bucket=bucket, Key="under-a-marker")
    return len(uploads)


def chunks(fleet):
    return {shard.stem for drive in fleet.drives() for shard in layout.shards(drive)}


def scan(fleet):
    (before,) = fleet.works("move-scan")
    fleet.ctl().run("jobs", "run", "move-scan")
    wait_for(
        lambda: fleet.works("move-scan")[0]["completed_ms"] != before["completed_ms"],
        90,
        "the scan has ended",
    )


def test_bodies_of_every_kind_are_merged_once_and_survive_a_rebuild(folder, new_demo):
    beijing = new_demo(nodes=1, drives=2, options=["--name", "beijing"])
    (folder / "lyon").mkdir()
    ports = PortBlock()
    with Fleet(folder / "lyon", 1, 12, **FEW_BUFFERS) as lyon:
        lyon.machines[0].environment["MUCURA_SITES_LISTEN"] = f"127.0.0.1:{ports.first}"
        lyon.found(1)
        link(lyon, beijing)
        ctl, keys = lyon.ctl(), user_of(lyon)
        here, there = client(lyon, keys), client(beijing, keys)
        ctl.run("config", "set", "storage.gc_grace_s", "0")
        here.create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
        ctl.run("bucket", "replicate", "data", "--to", "beijing")
        bodies = upload_slowly(slow_client(lyon, keys), "data")
        assert len(chunks(lyon)) > 2 * bodies
        before = history(here, "data")
        arrives("the other site has everything", lambda: history(there, "data") == before)
        ctl.run("quota", "set", "--user", "anna", "--bytes", "1kB")
        quota = ctl.json("quota", "show", "--user", "anna")

        scan(lyon)
        wait_for(lambda: len(chunks(lyon)) == bodies, 120, "each body has one chunk")
        assert history(here, "data") == before == history(there, "data")
        assert ctl.json("quota", "show", "--user", "anna") == quota
        merged = chunks(lyon)
        scan(lyon)
        assert chunks(lyon) == merged

        lyon.rebuild()
        arrives("the rebuilt site has everything", lambda: history(here, "data") == before)
        assert chunks(lyon) == merged
