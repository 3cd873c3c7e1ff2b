"""The checkers of `mucura-chaos`, as tests and people use them outside of drills, find a lost write and say which."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.drills import HARNESS_FAILED, VIOLATED, chaos
from harness.waiting import wait_for
from harness.workload import Workload


def test_a_stale_read_is_found_in_a_history_of_other_clients(folder: Path) -> None:
    def history(last_read: str) -> Path:
        steps = enumerate([("put", "etag1"), ("put", "etag2"), ("read", last_read)])
        lines = (dict(id=n, client="anna", key="run1", action=action, value=value, began=2 * n, ended=2 * n + 1) for n, (action, value) in steps)
        (folder / "history.jsonl").write_text("\n".join(map(json.dumps, lines)))
        return folder / "history.jsonl"

    chaos("check", history("etag2"))
    assert re.search(r"(?s)run1: no order of these operations explains.*etag2.*etag1", chaos("check", history("etag1"), status=VIOLATED).stdout)


@pytest.mark.full
def test_a_load_notices_an_object_that_was_deleted_behind_its_back(new_demo: Callable[..., Demo], seed: int) -> None:
    site = new_demo(nodes=1).site()
    s3 = boto3_client(site)
    with pytest.raises(AssertionError, match="the last read misses a write"), Workload(site, seed, rate=20) as load:
        listed = wait_for(lambda: s3.list_objects_v2(Bucket=load.bucket, Prefix="archive/")["Contents"], 60, "an object is stored")
        s3.delete_object(Bucket=load.bucket, Key=listed[0]["Key"])


@pytest.mark.full
def test_a_load_names_a_wrong_key_and_removes_its_buckets_at_its_end(new_demo: Callable[..., Demo]) -> None:
    site = new_demo(nodes=1).site()
    wrong = site.environment() | {"AWS_SECRET_ACCESS_KEY": "wrong"}
    assert "SignatureDoesNotMatch" in chaos("load", *site.endpoints, status=HARNESS_FAILED, **wrong).stderr
    assert re.search("Listings +held", chaos("load", *site.endpoints, **site.environment()).stdout)
    assert not [bucket for bucket in boto3_client(site).list_buckets()["Buckets"] if "drill" in bucket["Name"]]
