"""Stores files of known contents at an endpoint, or checks them. Runs as a program, on machines that only it can reach."""

import json
import os
import random
import sys

from .clients import boto3_client
from .site import Keys, Site

BUCKET = "files"
# In the metadata; in one stripe; in several chunks.
SIZES = (100, 20_000, 3_000_000, 70_000_000)


def contents(key: str) -> bytes:
    return random.Random(key).randbytes(int(key.rsplit("-", 1)[1]))


def main(endpoint: str, action: str, prefix: str) -> None:
    keys = Keys(os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
    s3 = boto3_client(Site((endpoint,), keys, "us-east-1"))
    if action == "buckets":
        print(json.dumps([bucket["Name"] for bucket in s3.list_buckets(Prefix=prefix)["Buckets"]]))
        return
    if action == "put":
        if BUCKET not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]:
            s3.create_bucket(Bucket=BUCKET)
        for size in SIZES:
            s3.put_object(Bucket=BUCKET, Key=f"{prefix}-{size}", Body=contents(f"{prefix}-{size}"))
    found = [found["Key"] for found in s3.list_objects_v2(Bucket=BUCKET, Prefix=prefix).get("Contents", [])]
    right = [key for key in found if s3.get_object(Bucket=BUCKET, Key=key)["Body"].read() == contents(key)]
    assert right == found, f"wrong: {set(found) - set(right)}"
    print(json.dumps(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
