"""A disk fails or gets full while its node runs, and is mended: the node goes on without a restart."""

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from harness import layout
from harness.clients import boto3_client
from harness.demo import Demo
from harness.provoked import DRIVE_LOST, DRIVES_FULL, METADATA_FULL
from harness.volumes import Volume
from harness.waiting import wait_for

pytestmark = [pytest.mark.alone, pytest.mark.root, pytest.mark.needs("mkfs.ext4", "xfs_io")]
BODY = b"x" * 100_000
LARGE = os.urandom(10 << 20)
DRIVE_MIB = 600


@contextmanager
def volume_at(demo: Demo, folder: Path, size_mib: int) -> Iterator[Volume]:
    """Moves a folder of a running demo onto a volume of its own."""
    demo.stop()
    volume = Volume.create(demo.root.with_name(f"{folder.name}.img"), folder, size_mib)
    try:
        demo.start()
        demo.wait_until_whole()
        yield volume
    finally:
        demo.kill_all()
        if volume.mounted:
            volume.unmount()
        volume.image.unlink()


def test_a_disk_is_checked_and_mounted_again_while_its_node_runs(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo()
    folder = layout.drives(demo.path(1))[0]

    def state() -> Any:
        drives = demo.ctl().json("drive", "list")["drives"]
        return next(drive["state"] for drive in drives if Path(drive["path"]) == folder)

    with volume_at(demo, folder, 512) as volume:
        client = boto3_client(demo.site(), node=1)
        client.create_bucket(Bucket="data")
        for number in range(12):
            client.put_object(Bucket="data", Key=f"k{number}", Body=BODY)
        demo.log.announce(DRIVE_LOST)
        volume.cut_power()
        wait_for(lambda: state() == "failed", 30, "the drive is out of service")
        volume.unmount()
        checked = subprocess.run(["e2fsck", "-p", str(volume.image)], capture_output=True, check=False)
        assert checked.returncode in (0, 1), checked
        volume.mount()
        wait_for(lambda: state() == "online", 60, "the drive is back")
        demo.wait_until_whole()
        for number in range(12):
            assert client.get_object(Bucket="data", Key=f"k{number}")["Body"].read() == BODY


def test_a_nearly_full_metadata_disk_stops_uploads_and_nothing_else(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=1, drives=2)
    with volume_at(demo, demo.path(0) / "meta", 1024) as volume:
        client = boto3_client(demo.site())
        client.create_bucket(Bucket="data")
        for key in ("stays", "goes"):
            client.put_object(Bucket="data", Key=key, Body=BODY)
        demo.log.announce(METADATA_FULL)
        foreign = volume.folder / "foreign"
        space = os.statvfs(volume.folder)
        with foreign.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (60 << 20))

        def refused() -> bool:
            try:
                client.put_object(Bucket="data", Key="more", Body=b"small")
            except ClientError as error:
                return error.response["Error"]["Code"] == "SlowDown"
            return False

        wait_for(refused, 30, "uploads are refused")
        assert client.get_object(Bucket="data", Key="stays")["Body"].read() == BODY
        client.delete_object(Bucket="data", Key="goes")
        node = demo.status()["nodes"][0]
        assert any("nearly full" in obstacle for obstacle in node["obstacles"]), node
        foreign.unlink()
        wait_for(lambda: client.put_object(Bucket="data", Key="more", Body=BODY), 30, "uploads go on")


def test_full_drives_stop_uploads_and_nothing_else(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=1, drives=2)
    demo.ctl().json("config", "set", "storage.gc_grace_s", "1")
    first, second = layout.drives(demo.path(0))
    with volume_at(demo, first, DRIVE_MIB), volume_at(demo, second, DRIVE_MIB):
        client = boto3_client(demo.site())
        client.create_bucket(Bucket="data")
        demo.log.announce(DRIVES_FULL)
        stored = []

        def put(key: str) -> str:
            """Stores an object, and gives the code of the error if there is one."""
            try:
                client.put_object(Bucket="data", Key=key, Body=LARGE)
            except ClientError as error:
                return str(error.response["Error"]["Code"])
            stored.append(key)
            return ""

        codes = (put(f"k{number}") for number in range(DRIVE_MIB))
        assert next(code for code in codes if code) == "ServiceUnavailable"
        assert len(stored) > 10, "there was room for them"
        # What fits the metadata needs no drive.
        client.put_object(Bucket="data", Key="small", Body=b"small")
        for key in stored:
            assert client.get_object(Bucket="data", Key=key)["Body"].read() == LARGE
        for key in stored[1:]:
            client.delete_object(Bucket="data", Key=key)
        wait_for(lambda: not put("later"), 60, "there is room again")
        assert client.get_object(Bucket="data", Key=stored[0])["Body"].read() == LARGE
