"""What AWS allows is accepted, each refusal names its limit, and users' text stays text."""

import json

import pytest
from botocore.exceptions import ClientError

from harness.errors import assert_refused
from harness.raw import RawS3

MINIMUM_SIZE = "x-amz-transition-default-minimum-object-size"


def lifecycle_rule(number):
    return {
        "ID": f"rule-{number:04}",
        "Status": "Enabled",
        "Filter": {"Prefix": f"experiments/2026/run-{number:04}/"},
        "Expiration": {"Days": 30 + number},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 7},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2},
    }


def policy(bucket, **fields):
    statement = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:PutObjectTagging",
        "Resource": f"arn:aws:s3:::{bucket}/*",
    }
    return {"Version": "2012-10-17", "Statement": [statement | fields]}


def test_a_thousand_lifecycle_rules_are_kept_and_one_more_is_refused(s3, bucket):
    rules = [lifecycle_rule(number) for number in range(1001)]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules[:1000]})
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == rules[:1000]
    with pytest.raises(ClientError, match="limit of 1000 rules"):
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})


def test_the_minimum_size_of_transitions_reads_back_as_terraform_needs_it(s3, raw, bucket):
    for size in ("varies_by_storage_class", "all_storage_classes_128K"):
        rules = {"Rules": [lifecycle_rule(0)]}
        s3.put_bucket_lifecycle_configuration(
            Bucket=bucket, LifecycleConfiguration=rules, TransitionDefaultMinimumObjectSize=size
        )
        assert raw.request("GET", f"/{bucket}", [("lifecycle", "")]).headers[MINIMUM_SIZE] == size


def test_refusals_name_their_limits(s3, bucket):
    with pytest.raises(ClientError, match="at most 1000 keys"):
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": str(number)} for number in range(1001)]})
    for length in (21_000, 300_000):
        with pytest.raises(ClientError, match="20480 bytes"):
            s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy(bucket, Sid="a" * length)))


def test_a_policy_is_read_as_people_write_it(s3, bucket):
    later = policy(bucket, Condition={"DateGreaterThan": {"aws:CurrentTime": "2030-03-04T13:00:00+01:00"}})
    s3.put_bucket_policy(Bucket=bucket, Policy="\ufeff" + json.dumps(later, indent=1000))
    with pytest.raises(ClientError, match="trailing comma at line 3"):
        s3.put_bucket_policy(Bucket=bucket, Policy='{\n"Version": "2012-10-17",\n}')


def test_an_unknown_object_lock_header_is_refused(raw, bucket):
    assert_refused(
        raw.put(bucket, "held", b"", **{"x-amz-object-lock-event-hold": "ON"}), 501, "NotImplemented"
    )


@pytest.mark.parametrize(
    "name",
    [
        "x-amz-storage-class",
        "x-amz-acl",
        "x-amz-server-side-encryption",
        "x-amz-object-lock-mode",
        "Content-MD5",
        "x-amz-checksum-sha256",
        "If-Match",
    ],
)
def test_an_empty_header_is_an_absent_one(raw, bucket, name):
    assert raw.put(bucket, "key", b"body", **{name: ""}).status == 200


def test_objects_are_served_with_nosniff(raw, bucket):
    raw.put(bucket, "page.html", b"<script></script>", **{"Content-Type": "text/html"})
    assert raw.get(bucket, "page.html").headers["x-content-type-options"] == "nosniff"


@pytest.mark.parametrize(("settings", "policy"), [({}, None), ({"MUCURA_S3_SANDBOX": "true"}, "sandbox")])
def test_the_sandbox_setting_adds_a_content_security_policy(new_demo, settings, policy):
    # Under the host name of the console, the header is there in any case.
    settings = settings | {"MUCURA_CONSOLE_URL": "https://console.example.org"}
    raw = RawS3.of(new_demo(nodes=1, drives=1, environment=settings).site())
    raw.request("PUT", "/pages")
    raw.put("pages", "page.html", b"<script></script>")
    assert raw.get("pages", "page.html").headers.get("content-security-policy") == policy


def test_a_key_stays_text_in_the_terminal(demo, bucket):
    key = "a\x1b[2J\x07\r\n\x9b\u202eforged"
    asked = (
        "policy",
        "explain",
        "--user",
        "root",
        "--action",
        "s3:GetObject",
        "--resource",
        f"{bucket}/{key}",
    )
    for options in ((), ("--json",)):
        printed = demo.ctl().attempt(*asked, *options).stdout
        assert "forged" in printed and not set(printed) & set("\x1b\x07\r\x9b\u202e")
