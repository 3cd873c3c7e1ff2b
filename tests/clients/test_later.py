"""Tests that operations that are not served are refused clearly, and never seem to succeed."""

from pathlib import Path
from typing import Any

import pytest

from harness.errors import assert_refused, refused
from harness.programs import aws
from harness.raw import RawS3, object_path
from harness.site import Site

# Each setting, with the methods that S3 has for it.
BUCKET_SETTINGS = {
    "abac": "GET PUT",
    "accelerate": "PUT",
    "analytics": "PUT DELETE",
    "intelligent-tiering": "PUT DELETE",
    "inventory": "PUT DELETE",
    "metadataConfiguration": "GET POST DELETE",
    "metadataTable": "GET POST DELETE",
    "metrics": "PUT DELETE",
    "session": "GET",
}
REFUSED = [(name, method) for name, methods in BUCKET_SETTINGS.items() for method in methods.split()]
OBJECT_ACTIONS = [
    ("restore", "POST"),
    ("select", "POST"),
    ("encryption", "PUT"),
]
HEADERS = [
    ("x-amz-write-offset-bytes", "1"),
    ("x-amz-mfa", "serial 123456"),
    ("x-amz-server-side-encryption", "aws:kms"),
    ("x-amz-server-side-encryption", "aws:kms:dsse"),
]
LOGGING = (
    b"<BucketLoggingStatus><LoggingEnabled><TargetBucket>%s</TargetBucket>"
    b"<TargetPrefix>log/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>"
)


@pytest.mark.parametrize("name, method", REFUSED)
def test_settings_that_are_not_served_are_refused(raw: RawS3, bucket: str, name: str, method: str) -> None:
    body = b"<X/>" if method in ("PUT", "POST") else b""
    for query in ([(name, "")], [(name, ""), ("id", "one")]):
        assert_refused(raw.request(method, object_path(bucket), query, body=body), 501, "NotImplemented")
    assert raw.request("HEAD", object_path(bucket)).status == 200


def test_settings_that_no_bucket_has_can_be_read(s3: Any, bucket: str) -> None:
    with refused("ReplicationConfigurationNotFoundError", 404):
        s3.get_bucket_replication(Bucket=bucket)
    assert "Status" not in s3.get_bucket_accelerate_configuration(Bucket=bucket)
    for kind in ("analytics", "intelligent_tiering", "inventory", "metrics"):
        told = getattr(s3, f"list_bucket_{kind}_configurations")(Bucket=bucket)
        assert not told["IsTruncated"] and not any(name.endswith("List") for name in told), told
        with refused("NoSuchConfiguration", 404):
            getattr(s3, f"get_bucket_{kind}_configuration")(Bucket=bucket, Id="one")


@pytest.mark.parametrize("name, method", OBJECT_ACTIONS)
def test_actions_that_are_not_served_are_refused(raw: RawS3, bucket: str, name: str, method: str) -> None:
    raw.put(bucket, "k", b"x")
    body = b"<X/>" if method != "GET" else b""
    answer = raw.request(method, object_path(bucket, "k"), [(name, "")], body=body)
    assert_refused(answer, 501, "NotImplemented")
    assert raw.get(bucket, "k").body == b"x"


def test_a_setting_that_nobody_knows_is_not_taken_for_none(raw: RawS3, bucket: str) -> None:
    raw.put(bucket, "k", b"x")
    for method in ("GET", "PUT", "DELETE"):
        for path in (object_path(bucket), object_path(bucket, "k")):
            answer = raw.request(method, path, [("someday", "")], body=b"<X/>" if method == "PUT" else b"")
            assert_refused(answer, 501, "NotImplemented")
    assert raw.get(bucket, "k").body == b"x"


def test_payment_by_the_requester_is_not_turned_on(s3: Any, raw: RawS3, bucket: str) -> None:
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"
    s3.put_bucket_request_payment(Bucket=bucket, RequestPaymentConfiguration={"Payer": "BucketOwner"})
    body = b"<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>"
    answer = raw.request("PUT", object_path(bucket), [("requestPayment", "")], body=body)
    assert_refused(answer, 501, "NotImplemented")
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"


def test_access_logs_are_not_promised(s3: Any, raw: RawS3, bucket: str) -> None:
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket=bucket)
    s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus={})
    answer = raw.request("PUT", object_path(bucket), [("logging", "")], body=LOGGING % bucket.encode())
    assert_refused(answer, 501, "NotImplemented")
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket=bucket)


@pytest.mark.parametrize("name, value", HEADERS)
def test_a_promise_that_cannot_be_kept_is_not_made(raw: RawS3, empty_afterwards: str, name: str, value: str) -> None:
    path = object_path(empty_afterwards, "k")
    answer = raw.request("PUT", path, headers={name: value}, body=b"x")
    assert_refused(answer, 501, "NotImplemented")


@pytest.mark.parametrize("value", ["REDUCED_REDUNDANCY", "STANDARD_IA", "GLACIER"])
def test_the_classes_of_storage_of_aws_are_labels(site: Site, s3: Any, bucket: str, folder: Path, value: str) -> None:
    (folder / "file").write_bytes(b"x")
    aws(site, 0, "s3", "cp", str(folder / "file"), f"s3://{bucket}/k", "--storage-class", value)
    assert s3.head_object(Bucket=bucket, Key="k")["StorageClass"] == value
    aws(site, 0, "s3", "cp", f"s3://{bucket}/k", str(folder / "back"))
    assert (folder / "back").read_bytes() == b"x"


@pytest.mark.parametrize("value", ["GLACIAL", "OUTPOSTS", "NONE", "standard"])
def test_a_class_of_storage_that_there_is_not_is_refused(raw: RawS3, empty_afterwards: str, value: str) -> None:
    path = object_path(empty_afterwards, "k")
    headers = {"x-amz-storage-class": value}
    assert_refused(raw.request("PUT", path, headers=headers, body=b"x"), 400, "InvalidStorageClass")
    assert_refused(raw.request("POST", path, [("uploads", "")], headers), 400, "InvalidStorageClass")
