"""Fills buckets with some of everything, and reads all that a client can see of them."""

import contextlib
import datetime
import hashlib
import random

from botocore.exceptions import ClientError

MIB = 1 << 20
CUSTOMER_KEY = "0123456789abcdefghijklmnopqrstuv"
SSE_C = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": CUSTOMER_KEY}
FAR = datetime.datetime(2199, 1, 1, tzinfo=datetime.UTC)
ODD_KEYS = ("Zürich/数据 1+1=2&%.txt", "a b/<c>'d'?#", "k" * 200)
FIELDS = (
    *("ETag", "LastModified", "ContentLength", "Metadata", "ContentType", "CacheControl"),
    *("ContentDisposition", "ContentLanguage", "ServerSideEncryption", "SSECustomerKeyMD5", "StorageClass"),
    *("ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus"),
)


def noise(name, size):
    return random.Random(name).randbytes(size)


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def put_parts(s3, bucket, key, sizes, **options):
    """A multipart upload. `sizes` has the size of each part by its number."""
    named = {"Bucket": bucket, "Key": key}
    named["UploadId"] = s3.create_multipart_upload(**named, **options)["UploadId"]
    secret = SSE_C if SSE_C.items() <= options.items() else {}
    parts = []
    for number, size in sizes.items():
        sent = s3.upload_part(**named, **secret, PartNumber=number, Body=noise(f"{key} {number}", size))
        parts.append({"PartNumber": number, "ETag": sent["ETag"]})
    return s3.complete_multipart_upload(**named, MultipartUpload={"Parts": parts})


def set_versioning(s3, bucket, status="Enabled"):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def fill_objects(s3, bucket):
    """Objects that every S3 store can have."""
    for size in (0, 1, 8193, 300_000):
        s3.put_object(Bucket=bucket, Key=f"size/{size}", Body=noise(size, size))
    for key in ODD_KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    headers = {"ContentType": "text/csv", "CacheControl": "max-age=60", "ContentLanguage": "fr"}
    s3.put_object(Bucket=bucket, Key="headers", Body=b"a,b", Metadata={"run": "42"}, **headers)
    put_parts(s3, bucket, "parts/uneven", {1: 5 * MIB + 7, 2: 6 * MIB, 3: 100}, Metadata={"kind": "parts"})
    put_parts(s3, bucket, "parts/one", {1: 20_000})


def fill_history(s3, bucket):
    """Versions, delete markers and tags. The bucket must not have had versioning yet."""
    for key in ("many", "only-null"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"before versioning")
    set_versioning(s3, bucket)
    fill_objects(s3, bucket)
    put_parts(s3, bucket, "parts/gaps", {2: 5 * MIB, 7: 500})
    for number in range(4):
        s3.put_object(Bucket=bucket, Key="many", Body=noise(number, 9000), Tagging=f"n={number}&kind=raw")
        if number % 2:
            s3.delete_object(Bucket=bucket, Key="many")
    s3.put_object(Bucket=bucket, Key="many", Body=b"current")
    s3.put_object(Bucket=bucket, Key="hidden", Body=b"under a delete marker")
    s3.delete_object(Bucket=bucket, Key="hidden")


def fill_locks(s3, bucket):
    """Locked versions, and one that is older than the default retention. The bucket needs Object Lock."""
    for mode in ("COMPLIANCE", "GOVERNANCE"):
        s3.put_object(Bucket=bucket, Key=mode, Body=b"x", ObjectLockMode=mode, ObjectLockRetainUntilDate=FAR)
    s3.put_object(Bucket=bucket, Key="held", Body=b"x", ObjectLockLegalHoldStatus="ON")
    s3.put_object(Bucket=bucket, Key="free", Body=b"x")
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=configuration)


def listed_versions(s3, bucket):
    """The versions and delete markers. Those of each of the two kinds are in the order of the listing."""
    try:
        pages = list(s3.get_paginator("list_object_versions").paginate(Bucket=bucket))
    except ClientError as error:
        assert error.response["Error"]["Code"] == "NotImplemented", error
        objects = s3.list_objects_v2(Bucket=bucket)["Contents"]
        return [entry | {"VersionId": "null", "IsLatest": True} for entry in objects]
    return [entry for kind in ("Versions", "DeleteMarkers") for page in pages for entry in page.get(kind, [])]


def history(s3, bucket, *, with_ids=True):
    """All versions with their dates, headers, tags, locks and bytes. Keys under `sse-c/` use `SSE_C`."""
    seen = []
    for entry in listed_versions(s3, bucket):
        version = {field: entry.get(field) for field in ("Key", "IsLatest", "LastModified", "ETag", "Size")}
        version["VersionId"] = entry["VersionId"] if with_ids else entry["VersionId"] == "null"
        seen.append(version | (contents(s3, bucket, entry) if "ETag" in entry else {}))
    return seen


def contents(s3, bucket, entry):
    named = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    got, tags = s3.get_object(**named, **(SSE_C if entry["Key"].startswith("sse-c/") else {})), []
    digest = hashlib.sha256(got["Body"].read()).hexdigest()
    # Garage has no tags.
    with contextlib.suppress(ClientError):
        tags = sorted((tag["Key"], tag["Value"]) for tag in s3.get_object_tagging(**named)["TagSet"])
    return {"head": {field: got.get(field) for field in FIELDS}, "sha256": digest, "tags": tags}
