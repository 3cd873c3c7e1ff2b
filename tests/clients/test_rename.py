"""RenameObject as boto3 sends it."""

import os

from harness.errors import refused

ODD_KEY = "run 7/Été+100%?.root"


def test_an_object_is_renamed_with_and_without_the_bucket_in_its_source(s3, bucket):
    body = os.urandom(100_000)
    etag = s3.put_object(Bucket=bucket, Key="a", Body=body, Metadata={"run": "7"}, Tagging="a=b")["ETag"]
    s3.put_object(Bucket=bucket, Key="taken", Body=b"stays")

    with refused("PreconditionFailed", 412):
        s3.rename_object(Bucket=bucket, Key="taken", RenameSource="a", DestinationIfNoneMatch="*")
    s3.rename_object(Bucket=bucket, Key="b", RenameSource="a", SourceIfMatch=etag)
    for _ in range(2):
        s3.rename_object(Bucket=bucket, Key=ODD_KEY, RenameSource=f"{bucket}/b", ClientToken="once")

    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == [ODD_KEY, "taken"]
    got = s3.get_object(Bucket=bucket, Key=ODD_KEY)
    assert (got["Body"].read(), got["ETag"], got["Metadata"], got["TagCount"]) == (
        body,
        etag,
        {"run": "7"},
        1,
    )
