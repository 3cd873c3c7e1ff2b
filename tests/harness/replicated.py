"""A bucket that the site lyon replicates to the site beijing, as its owner and the operators see it."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from .clients import boto3_client
from .demo import Demo
from .site import Keys
from .waiting import wait_for

ARRIVES_S = 60


def rule_for(site: str, **fields: Any) -> dict[str, Any]:
    return {"Status": "Enabled", "Filter": {}, "Destination": {"Bucket": f"arn:aws:s3:::{site}"}, **fields}


class ReplicatedBucket:
    """A new user and a new bucket at lyon. `home` and `copy` are the user's clients at the two sites."""

    def __init__(self, lyon: Demo, beijing: Demo, **options: Any):
        self.lyon, self.beijing = lyon, beijing
        self.name = f"runs-{uuid.uuid4().hex[:8]}"
        user = lyon.ctl().create_user(self.name)
        keys = Keys(user["access_key"], user["secret_key"])
        self.home, self.copy = (boto3_client(replace(demo.site(), keys=keys)) for demo in (lyon, beijing))
        self.home.create_bucket(Bucket=self.name, **options)

    def replicate(self, *options: str) -> "ReplicatedBucket":
        """Starts the replication, and waits until beijing has an object `first` with its data."""
        self.put("first", b"first")
        self.lyon.ctl().run("bucket", "replicate", self.name, "--to", "beijing", *options)
        self.wait_until_completed("first")
        return self

    def put(self, key: str, body: bytes, **options: Any) -> Any:
        return self.home.put_object(Bucket=self.name, Key=key, Body=body, **options)

    def read(self, client: Any, key: str, **options: Any) -> bytes:
        return bytes(client.get_object(Bucket=self.name, Key=key, **options)["Body"].read())

    def keys(self, client: Any) -> list[str]:
        return [found["Key"] for found in client.list_objects_v2(Bucket=self.name).get("Contents", [])]

    def status(self, key: str) -> str:
        return str(self.home.head_object(Bucket=self.name, Key=key)["ReplicationStatus"])

    def wait_until_completed(self, key: str) -> None:
        wait_for(lambda: self.status(key) == "COMPLETED", ARRIVES_S, f"{key} is replicated")

    def wait_for_state(self, state: str) -> None:
        """Waits until beijing lists its copy in this state."""

        def states() -> list[str]:
            copies = self.beijing.ctl().json("bucket", "copies")["copies"]
            return [copy["state"] for copy in copies if copy["name_at_home"] == self.name]

        wait_for(lambda: states() == [state], ARRIVES_S, f"the copy is {state}")

    @contextmanager
    def backlog(self) -> Iterator[None]:
        """Meanwhile beijing learns of new objects, and does not fetch their data."""
        ctl = self.beijing.ctl()
        ctl.run("work", "pause", "site-bytes")
        try:
            wait_for(
                lambda: (
                    {work["state"] for work in ctl.json("work")["works"] if work["name"] == "site-bytes"}
                    == {"paused"}
                ),
                ARRIVES_S,
                "the transfer of data is paused",
            )
            yield
        finally:
            ctl.run("work", "resume", "site-bytes")
