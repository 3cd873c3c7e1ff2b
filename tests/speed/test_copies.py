"""A node copies each byte of a body only as often as it must, and does not zero its buffers first."""

import os
import struct
import subprocess
from pathlib import Path

import pytest

from harness.raw import RawS3

MIB = 1 << 20
ENCRYPTED = {"x-amz-server-side-encryption": "AES256"}
# Allows for metadata, and for the first batch of a body. A further pass over all bytes exceeds it.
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
    ("size", "headers", "upload_copies", "download_copies"),
    [(MIB, {}, 2, 0), (24 * MIB, {}, 1, 0), (24 * MIB, ENCRYPTED, 2, 1)],
    ids=["small", "large", "encrypted"],
)
def test_a_body_is_not_copied_or_zeroed_needlessly(
    new_demo, folder, size, headers, upload_copies, download_copies
):
    node, body = CountedNode(new_demo, folder), os.urandom(size)
    passes = [*node.passes("PUT", body, headers), *node.passes("GET", body, headers)]
    assert passes == pytest.approx([upload_copies, 0, download_copies, 0], abs=MARGIN)
