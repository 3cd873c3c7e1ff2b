"""Runs every client against a site of three nodes, of which one is dead. Everyday work must still succeed,
and at the first try."""

from collections.abc import Callable
from pathlib import Path

import pytest

from clients import (
    test_aws_s3api,
    test_boto3_transfers,
    test_davix,
    test_js_sdk,
    test_minio_python,
    test_rclone,
    test_restic,
    test_s3cmd,
    test_s3fs,
    test_s5cmd,
    test_uproot,
)
from harness.clients import boto3_client
from harness.site import Site

pytestmark = pytest.mark.full

EXERCISES = {
    module.__name__.removeprefix("clients.test_"): module.exercise
    for module in (
        test_aws_s3api,
        test_boto3_transfers,
        test_davix,
        test_js_sdk,
        test_minio_python,
        test_rclone,
        test_restic,
        test_s3cmd,
        test_s3fs,
        test_s5cmd,
        test_uproot,
    )
}
PROGRAMS = {"davix": "davix-get", "js_sdk": "npm", "rclone": "rclone", "restic": "restic", "s3fs": "s3fs"}
CLIENTS = [
    pytest.param(client, marks=pytest.mark.needs(PROGRAMS[client])) if client in PROGRAMS else client
    for client in EXERCISES
]


@pytest.mark.parametrize("client", CLIENTS)
def test_everything_goes_on_without_a_node(crippled: Site, folder: Path, client: str) -> None:
    bucket = f"down-{client.replace('_', '-')}"
    boto3_client(crippled).create_bucket(Bucket=bucket)
    exercise: Callable[[Site, str, Path], None] = EXERCISES[client]
    exercise(crippled, bucket, folder)
