"""A site of one node that is backed up, damaged and rebuilt."""

import shutil
from pathlib import Path

from . import layout
from .clients import boto3_client
from .fleet import Fleet
from .ports import PortBlock
from .provoked import DRIVE_LOST, SHARDS_DAMAGED
from .site import Keys
from .waiting import wait_for


def flip_byte(path, offset):
    with path.open("r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


def contents(s3, bucket):
    keys = [it["Key"] for it in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


class FragileSite(Fleet):
    """It has the bucket `data`, and may log that drives and shards are damaged."""

    def __init__(self, folder, drives=3, **options):
        self._ports = PortBlock()
        self.console = f"127.0.0.1:{self._ports.first}"
        super().__init__(folder, 1, drives, MUCURA_CONSOLE_LISTEN=self.console, **options)
        self.node, self.s3, self.backups = self.machines[0], boto3_client(self.site()), folder / "backups"

    def __enter__(self):
        self.found(1)
        self.log.announce(DRIVE_LOST, SHARDS_DAMAGED)
        self.s3.create_bucket(Bucket="data")
        return self

    def run(self, *words):
        return self.ctl().run(*map(str, words))

    def put(self, key, body, **options):
        self.s3.put_object(Bucket="data", Key=key, Body=body, **options)

    def researcher(self, name):
        self.run("user", "invite", name)
        key = self.ctl().json("key", "create", name)
        return Keys(key["access_key"], key["secret_key"])

    def copies(self):
        return [copy for drive in self.node.drives for copy in drive.glob("metadata*/*.snap")]

    def shards(self):
        return [shard for drive in self.node.drives for shard in layout.shards(drive)]

    def back_up(self, *options):
        return Path(self.ctl().json("metadata", "backup", str(self.backups), *options)["file"])

    def verify(self, source):
        return self.node.mucura(
            "rebuild-metadata", "--verify", "--kept", self.kept, "--dir", self.root, "--copy", source
        )

    def restore(self, source=None):
        """Returns what the command has printed. The node is not started."""
        self.node.lose_metadata()
        return self.node.mucura(
            "rebuild-metadata", "--kept", self.kept, "--copy", source or self.backups, *self.node.options()
        )

    def rebuild_from(self, source=None):
        self.restore(source)
        self.node.start()
        return self.findings()

    def searched_ms(self):
        return self.ctl().json("metadata")["rebuilt"]["searched_ms"] or 0

    def findings(self, after_ms=0):
        wait_for(lambda: self.searched_ms() > after_ms, 90, "the search has ended", 0.3)
        return self.ctl().json("metadata", "report")["findings"]

    def search_again(self):
        before = self.searched_ms()
        self.run("jobs", "run", "find-shards")
        return self.findings(before)

    def fail_drive(self, drive):
        """Returns where the disk is now."""
        away = drive.rename(drive.with_suffix(".away"))
        wait_for(lambda: self.drive(drive)["state"] == "failed", 30, "the drive has failed")
        return away

    def replace_drive(self, drive):
        shutil.rmtree(self.fail_drive(drive))
        self.run("drive", "replace", self.drive(drive)["id"])
        self.wait_until_healthy()

    def wait_until_healthy(self):
        wait_for(lambda: self.run("status", "--check"), 60, "the site is healthy", 0.3)
