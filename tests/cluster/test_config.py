"""Settings of the whole site, by the commands of the page on configuration."""

from collections.abc import Callable

import pytest
from botocore.exceptions import ClientError

from harness import layout
from harness.clients import boto3_client
from harness.ctl import CtlFailed
from harness.demo import STEADY_LEADER, Demo
from harness.pages import Pages
from harness.waiting import wait_for

AES256 = "AES256"
# So large that it goes to the drives.
PHRASE = b"nobody else may read this. "
BODY = PHRASE * 10_000


def lies_open(demo: Demo) -> bool:
    """Whether somebody who has the disks can read a body."""
    drives = [drive for node in range(demo.nodes) for drive in layout.drives(demo.path(node))]
    return any(PHRASE in file.read_bytes() for drive in drives for file in layout.shards(drive))


def test_all_new_objects_are_encrypted_if_the_site_says_so(new_demo: Callable[..., Demo]) -> None:
    demo, page = new_demo(environment=STEADY_LEADER), Pages("../reference/configuration")
    clients = [boto3_client(demo.site(), node) for node in range(demo.nodes)]
    clients[0].create_bucket(Bucket="data")

    def put(key: str, node: int) -> str | None:
        clients[node].put_object(Bucket="data", Key=key, Body=BODY)
        return str(clients[node].head_object(Bucket="data", Key=key).get("ServerSideEncryption"))

    assert put("before", 0) == "None"
    assert lies_open(demo)
    with pytest.raises(ClientError, match="ServerSideEncryptionConfigurationNotFoundError"):
        clients[0].get_bucket_encryption(Bucket="data")
    clients[0].delete_object(Bucket="data", Key="before")
    page.run(demo, "config set storage.encrypt on")
    demo.ctl().json("config", "set", "storage.gc_grace_s", "0")
    assert [put(f"on-{node}", node) for node in range(demo.nodes)] == [AES256] * demo.nodes
    rule = clients[1].get_bucket_encryption(Bucket="data")["ServerSideEncryptionConfiguration"]["Rules"][0]
    assert rule["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": AES256}
    upload = clients[0].create_multipart_upload(Bucket="data", Key="parts")
    assert upload["ServerSideEncryption"] == AES256
    clients[0].copy_object(Bucket="data", Key="copy", CopySource="data/on-0")
    assert clients[2].get_object(Bucket="data", Key="copy")["Body"].read() == BODY

    wait_for(lambda: not lies_open(demo), 60, "what is not encrypted was deleted")

    # It holds after all nodes were off.
    demo.kill_all()
    demo.start()
    assert put("later", 1) == AES256


def test_a_setting_takes_only_what_it_can_be(new_demo: Callable[..., Demo]) -> None:
    demo, page = new_demo(nodes=1), Pages("../reference/configuration")
    assert page.run(demo, "config get repair.percent")["value"] == "50"
    page.run(demo, "config set repair.percent 20")
    values = {setting["name"]: setting["value"] for setting in page.run(demo, "config")["settings"]}
    assert values["repair.percent"] == "20"
    assert page.run(demo, "config unset repair.percent")["value"] == "50"
    page.run(demo, "config set storage.encrypt on")
    page.check()
    for name, value in (("repair.percent", "0"), ("storage.encrypt", "maybe"), ("storage.encryption", "on")):
        with pytest.raises(CtlFailed, match=name):
            demo.ctl().json("config", "set", name, value)
