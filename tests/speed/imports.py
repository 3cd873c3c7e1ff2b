"""Measures an import from MinIO, and `rclone copy` between the same two stores.

Run it from `tests` with `python -m speed.imports`.
"""

import argparse
import os
import statistics
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from harness import other_stores, programs
from harness.clients import boto3_client
from harness.demo import Demo
from harness.tiering import run_import

from .network import enter_private_network

TIMEOUT_S = 3600


def fill(minio, folder, count, size_mb):
    """rclone uploads files of over 200 MiB in parts, and smaller ones whole."""
    folder.mkdir()
    for number in range(count):
        (folder / str(number)).write_bytes(os.urandom(size_mb * 10**6))
    environment = programs.rclone_environment(minio)
    programs.run("rclone", "move", str(folder), "node0:runs", environment=environment, timeout_s=TIMEOUT_S)


def copy_with_rclone(demo, minio, _):
    # The remote node1 is MinIO.
    environment = programs.rclone_environment(replace(minio, endpoints=minio.endpoints * 2))
    environment |= programs.rclone_environment(replace(demo.site(), endpoints=demo.endpoints[:1]))
    programs.run("rclone", "copy", "node1:runs", "node0:runs", environment=environment, timeout_s=TIMEOUT_S)


def copy_with_import(demo, minio, folder):
    assert run_import(demo, minio, "runs", folder)["problems"] == []


def seconds_of(copy, minio, folder, count):
    with tempfile.TemporaryDirectory(dir=folder) as root:
        demo = Demo(Path(root))
        try:
            demo.start()
            os.sync()
            begun = time.monotonic()
            copy(demo, minio, folder)
            seconds = time.monotonic() - begun
            assert boto3_client(demo.site()).list_objects_v2(Bucket="runs")["KeyCount"] == count
            return seconds
        finally:
            demo.kill_all()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--objects", type=int, default=6, help="by default 6")
    parser.add_argument("--size-mb", type=int, default=300, help="the size of an object; by default 300")
    parser.add_argument("--rounds", type=int, default=3, help="by default 3")
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    enter_private_network("speed.imports")
    with (
        tempfile.TemporaryDirectory(dir=options.dir) as scratch,
        other_stores.minio(Path(scratch) / "minio") as minio,
    ):
        folder, ratios = Path(scratch), []
        fill(minio, folder / "files", options.objects, options.size_mb)
        for _ in range(options.rounds):
            ours, theirs = (
                seconds_of(copy, minio, folder, options.objects)
                for copy in (copy_with_import, copy_with_rclone)
            )
            print(f"import {ours:.1f} s, rclone {theirs:.1f} s", flush=True)
            ratios.append(ours / theirs)
        print(f"The import takes {statistics.median(ratios):.2f} of the time of rclone.")


if __name__ == "__main__":
    main()
