"""What an operator looks at: whether all is well, what is under way, and how much more may fail."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from harness import layout
from harness.clients import boto3_client
from harness.ctl import CtlFailed
from harness.demo import STEADY_LEADER, Demo
from harness.pages import Pages
from harness.provoked import SHARDS_DAMAGED
from harness.waiting import wait_for

pytestmark = pytest.mark.full


@pytest.mark.disk
def test_an_operator_sees_what_is_wrong(new_demo: Callable[..., Demo]) -> None:
    demo, page = new_demo(), Pages("watch")
    client = boto3_client(demo.site())
    client.create_bucket(Bucket="data")
    client.put_object(Bucket="data", Key="key", Body=b"x" * 100_000)

    def may_fail() -> Any:
        return page.run(demo, "status")["may_fail"]

    wait_for(lambda: may_fail() == {"nodes": 1, "drives": 1, "racks": None, "voters": 1}, 30, "any node may fail")
    assert page.run(demo, "upgrade check")["obstacles"] == []
    assert page.run(demo, "jobs")["works"] and page.run(demo, "drive list")["drives"]
    examined = page.run(demo, "doctor")["nodes"]
    assert [node["node"] for node in examined] == [1, 2, 3]
    assert {"clock", "certificate", "UDP buffers", "node 1"} <= {found["subject"] for found in examined[1]["findings"]}
    screen = demo.ctl().run(*page.shown("top").split(), "--once")
    assert "Data tolerates the loss of 1 node" in screen and "node3" in screen, screen

    demo.kill(2)
    wait_for(lambda: may_fail() == {"nodes": 0, "drives": 0, "racks": None, "voters": 0}, 30, "no other node may fail")
    with pytest.raises(CtlFailed, match=r"found \d+ faults?") as failed:
        demo.ctl().json("doctor")
    findings = json.loads(str(failed.value).splitlines()[1])["nodes"][0]["findings"]
    assert any(found["severity"] == "FAULT" and found["subject"] == "node 3" for found in findings), findings
    assert len(page.run(demo, "upgrade check")["obstacles"]) > 1
    page.check()


def test_objects_that_cannot_be_read_are_named(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(drives=1, environment=STEADY_LEADER)
    client = boto3_client(demo.site())
    client.create_bucket(Bucket="data")
    client.put_object(Bucket="data", Key="small", Body=b"in the metadata")
    client.put_object(Bucket="data", Key="large", Body=b"x" * 100_000)
    upload = {"Bucket": "data", "Key": "parts", "UploadId": client.create_multipart_upload(Bucket="data", Key="parts")["UploadId"]}
    part = client.upload_part(**upload, PartNumber=1, Body=b"y" * 100_000)
    client.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})

    def unreadable() -> list[str]:
        return [f"{found['bucket']}/{found['key']}" for found in demo.ctl().verdict("unreadable")["objects"]]

    assert unreadable() == []
    demo.log.announce(SHARDS_DAMAGED)

    def shards() -> list[Path]:
        """What the drives hold of the two large objects."""
        found = [path for node in range(3) for path in layout.shards(layout.drives(demo.path(node))[0])]
        return found if len(found) == 4 else []

    for path in wait_for(shards, 30, "all shards are there"):
        path.unlink()
    demo.ctl().run("scrub")
    wait_for(lambda: unreadable() == ["data/large", "data/parts"], 60, "both are named")
    client.put_object(Bucket="data", Key="large", Body=b"again")
    client.delete_object(Bucket="data", Key="parts")
    assert unreadable() == []
