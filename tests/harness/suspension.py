"""Suspends shares without a second site or a rebuild."""

import time
from datetime import UTC, datetime

from harness.waiting import wait_for


def suspended_share(person, folder, recipient):
    """Moves the files of a folder to `renamed/`, shares that, and goes back in time. Returns its ID."""
    since = int(time.time()) + 1
    wait_for(lambda: time.time() > since, 5, "the next second begins")
    s3, bucket = person.s3(), person.bucket
    for key in (it["Key"] for it in s3.list_objects_v2(Bucket=bucket, Prefix=folder)["Contents"]):
        s3.rename_object(
            Bucket=bucket, RenameSource=f"/{bucket}/{key}", Key=f"renamed/{key.removeprefix(folder)}"
        )
    share = person.json("share", "add", f"{bucket}/renamed", "--with", recipient.name)
    when = datetime.fromtimestamp(since, UTC).strftime("%Y-%m-%d %H:%M:%S")
    person.run("trash", "restore", person.bucket, "--since", when, "--replaced", "--yes")
    return share["id"]
