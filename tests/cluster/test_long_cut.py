"""Both sites work on for a long time without each other. What they say of it afterwards must be what their clients did.

`MUCURA_FULL_SIZE=1 tests/run cluster -- -k long_cut` cuts the line for an hour.
"""

import random
import threading
import time
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from cluster.test_sites import arrives, client, far_apart, user_of
from conftest import FULL
from harness.demo import Demo

pytestmark = pytest.mark.full

# Sites report what came after a minute or more.
CUT_S = 3600 if FULL else 70
# How long each of the clients waits between two requests.
PAUSE_S = 4.0 if FULL else 1.0
KEYS, WRITERS, ARRIVES_S = (1000, 6, 600) if FULL else (40, 3, 90)
# Most fit the metadata, and some need chunks.
SIZES = [10, 1000, 5000, 200_000]
BUCKETS = ("versions", "plain")
# A version, by what does not change when another one takes its place, and its length; none of a delete marker.
Known = dict[tuple[str, str, str], int | None]


class Writers:
    """Clients of one site that store and delete versions of a few keys of a bucket."""

    def __init__(self, s3: Any, bucket: str, seed: int):
        self.writes = 0
        self.ends = threading.Event()
        self._s3, self._bucket = s3, bucket
        self._threads = [threading.Thread(target=self._write, args=(seed * WRITERS + n,)) for n in range(WRITERS)]
        for thread in self._threads:
            thread.start()

    def end(self) -> None:
        self.ends.set()
        for thread in self._threads:
            thread.join()

    def _write(self, seed: int) -> None:
        chance = random.Random(seed)
        while not self.ends.wait(PAUSE_S):
            key = f"key{chance.randrange(KEYS)}"
            try:
                self._step(chance, key)
            except (BotoCoreError, ClientError):
                # Whether it happened is not known. A version that nobody was told of may be there.
                self.ends.wait(0.1)

    def _step(self, chance: random.Random, key: str) -> None:
        what = chance.random()
        if what < 0.7:
            size = chance.choice(SIZES)
            self._s3.put_object(Bucket=self._bucket, Key=key, Body=chance.randbytes(size))
            self.writes += 1
        elif what < 0.85:
            self._s3.delete_object(Bucket=self._bucket, Key=key)
        else:
            found = self._s3.list_object_versions(Bucket=self._bucket, Prefix=key).get("Versions", [])
            if found:
                version = chance.choice(found)
                self._s3.delete_object(Bucket=self._bucket, Key=version["Key"], VersionId=version["VersionId"])


def listing(s3: Any, bucket: str) -> list[tuple[Any, ...]]:
    """All that clients see of the versions of a bucket."""
    found: list[tuple[Any, ...]] = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
        found += [(v["Key"], v["VersionId"], v["ETag"], v["Size"], v["IsLatest"]) for v in page.get("Versions", [])]
        found += [(v["Key"], v["VersionId"], v["IsLatest"]) for v in page.get("DeleteMarkers", [])]
    return found


def heads(s3: Any, bucket: str) -> dict[str, tuple[Any, ...]]:
    """What clients are told of the current object of each key."""
    found = {}
    for key in sorted({entry[0] for entry in listing(s3, bucket) if entry[-1] and len(entry) == 5}):
        head = s3.head_object(Bucket=bucket, Key=key)
        found[key] = (head["ETag"], head["ContentLength"], head["LastModified"], head["Metadata"])
    return found


def known(s3: Any) -> Known:
    found: Known = {}
    for bucket in BUCKETS:
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
            found |= {(bucket, v["Key"], v["ETag"]): v["Size"] for v in page.get("Versions", [])}
            found |= {(bucket, v["Key"], v["VersionId"]): None for v in page.get("DeleteMarkers", [])}
    return found


def in_step(demo: Demo) -> str:
    """When the site last knew that both have all changes of each other."""
    return str(demo.ctl().json("site", "list")["sites"][0]["in_step"] or "")


def reported(demo: Demo) -> dict[str, Any]:
    """What the site says of the last return."""
    reports = demo.ctl().json("site", "returns")["returns"]
    return dict(reports[0]) if reports else {}


def conflicts(demo: Demo) -> list[tuple[str, str]]:
    """The keys and the sites of all versions that somebody replaced unseen."""
    found = [demo.ctl().json("conflicts", bucket)["conflicts"] for bucket in BUCKETS]
    return [(conflict["key"], conflict["site"]) for of in found for conflict in of]


def check(taken: dict[str, int], gone: Known, sent: Known, removed: int, conflicts: int) -> None:
    """Compares what a site says that it took with what clients did. `gone` is what it had removed itself, and has again, as
    somebody at the other site removed the version above and so brought it back."""
    new = [*sent.values(), *gone.values()]
    assert (taken["versions"], taken["bytes"]) == (len(new), sum(size or 0 for size in new)), taken
    assert taken["conflicts"] == conflicts, taken
    assert removed - taken["kept"] <= taken["removed"] <= removed, taken
    assert taken["kept"] >= len(gone), taken


def test_the_report_of_a_return_says_what_clients_did(folder: Path) -> None:
    with far_apart(folder) as (lyon, beijing, lines):
        demos = (lyon, beijing)
        keys = user_of(lyon)
        clients = [client(demo, keys) for demo in demos]
        here, there = clients
        for bucket in BUCKETS:
            here.create_bucket(Bucket=bucket)
            if bucket == "versions":
                here.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
            for number in range(0, KEYS, 2):
                here.put_object(Bucket=bucket, Key=f"key{number}", Body=f"old {number}".encode())
            lyon.ctl().run("bucket", "replicate", bucket, "--to", "beijing")
        arrives("both have the objects", lambda: known(here) == known(there), ARRIVES_S)
        before = known(here)
        earlier = [in_step(demo) for demo in demos]
        arrives("both know it", lambda: all(in_step(demo) > at for demo, at in zip(demos, earlier, strict=True)))
        with lines.cut():
            begun = time.monotonic()
            groups = [
                Writers(s3, bucket, seed)
                for seed, (s3, bucket) in enumerate((s3, bucket) for s3 in clients for bucket in BUCKETS)
            ]
            try:
                while time.monotonic() - begun < CUT_S:
                    assert not groups[0].ends.wait(1)
            finally:
                for writers in groups:
                    writers.end()
            after = [known(s3) for s3 in clients]
        arrives("both report the return", lambda: all(reported(demo) for demo in demos), ARRIVES_S)
        for bucket in BUCKETS:
            assert (listing(here, bucket), heads(here, bucket)) == (listing(there, bucket), heads(there, bucket))

        last = known(here)
        new = [{version: size for version, size in of.items() if version not in before} for of in after]
        removed = [before.keys() - of.keys() for of in after]
        unseen = conflicts(lyon)
        assert sorted(unseen) == sorted(conflicts(beijing))
        written_at_both = {key for _, key, _ in new[0]} & {key for _, key, _ in new[1]}
        assert unseen and {key for key, _ in unseen} <= written_at_both
        for at, demo in enumerate(demos):
            for taker, way in ((at, "taken"), (1 - at, "given")):
                giver = 1 - taker
                gone = {version: size for version, size in last.items() if version in removed[taker]}
                # A version that both sites removed goes by no exchange.
                lost = len(removed[giver] - removed[taker])
                check(reported(demo)[way], gone, new[giver], lost, len(unseen))
        report = reported(lyon)
        print(f"{len(before)} versions before; {[writers.writes for writers in groups]} writes in {CUT_S} s; {report}")
