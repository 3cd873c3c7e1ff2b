"""A node copies each byte of a large body only as often as it must, and does not zero its buffers first."""

import os
import struct
import subprocess
from pathlib import Path

import pytest

from harness.raw import RawS3

# The first MiB goes into a growing buffer, and the number of its copies varies between requests.
BODY_BYTES = 24 << 20
ENCRYPTED = {"x-amz-server-side-encryption": "AES256"}
# Allows for metadata, and for the first MiB of a body. A further pass over all bytes exceeds it.
MARGIN = 0.25


class CountedNode:
    """A site of one node that runs with `count_copies.c`."""

    def __init__(self, new_demo, folder):
        library, self.counters = folder / "count_copies.so", folder / "counters"
        options = ["-shared", "-fPIC", "-O2", "-fno-builtin", "-Wall", "-Wextra", "-Werror"]
        subprocess.run(
            ["cc", *options, "-o", library, Path(__file__).with_name("count_copies.c")], check=True
        )
        self.counters.write_bytes(bytes(16))
        environment = {"LD_PRELOAD": str(library), "COPY_COUNTERS": str(self.counters)}
        self.client = RawS3.of(new_demo(nodes=1, drives=1, environment=environment).site())
        self.client.request("PUT", "/data")

    def passes(self, method, body, headers):
        """How often a request copies and zeroes each byte. The best of five omits the warm-up."""
        rounds = []
        for _ in range(5):
            before = struct.unpack("QQ", self.counters.read_bytes())
            if method == "PUT":
                assert self.client.request("PUT", "/data/file", body=body, headers=headers).status == 200
            else:
                assert self.client.get("data", "file").body == body
            after = struct.unpack("QQ", self.counters.read_bytes())
            rounds.append([(new - old) / len(body) for old, new in zip(before, after, strict=True)])
        return min(rounds, key=sum)


@pytest.mark.parametrize(
    ("headers", "upload_copies", "download_copies"),
    [({}, 1, 0), (ENCRYPTED, 2, 1)],
    ids=["plain", "encrypted"],
)
def test_a_body_is_not_copied_or_zeroed_needlessly(new_demo, folder, headers, upload_copies, download_copies):
    node, body = CountedNode(new_demo, folder), os.urandom(BODY_BYTES)
    passes = [*node.passes("PUT", body, headers), *node.passes("GET", body, headers)]
    assert passes == pytest.approx([upload_copies, 0, download_copies, 0], abs=MARGIN)
