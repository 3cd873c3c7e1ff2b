"""Measures how fast objects come to another site over a long line: 250 ms round trip, 0.1 % loss, 200 Mbit/s.

`MUCURA_FULL_SIZE=1 tests/run cluster -- -k site_speed -s` does it at full size, and prints the figures.
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from cluster.test_sites import arrives, client, far_apart, user_of
from conftest import FULL
from harness.demo import Demo
from harness.waiting import wait_for

NODES = 3
LARGE, LARGE_BYTES = (20, 256 << 20) if FULL else (8, 24 << 20)
SMALL, SMALL_BYTES = (10_000, 4096) if FULL else (200, 4096)
MBIT = 200
ARRIVES_S = 3600 if FULL else 120
WRITERS = 16


def behind(demo: Demo) -> dict[str, Any]:
    return dict(demo.ctl().json("site", "list")["sites"][0]["behind"])


@pytest.mark.alone
def test_objects_come_to_the_other_site_and_stay_there_without_the_line(folder: Path) -> None:
    with far_apart(folder, nodes=NODES) as (lyon, beijing, lines):
        keys = user_of(lyon)
        clients = [client(lyon, keys, number % NODES) for number in range(WRITERS)]
        here, there = clients[0], client(beijing, keys)
        for kind, count, size in (("large", LARGE, LARGE_BYTES), ("small", SMALL, SMALL_BYTES)):
            here.create_bucket(Bucket=kind)
            lyon.ctl().run("bucket", "replicate", kind, "--to", "beijing")
            arrives("the bucket is there", lambda kind=kind: there.head_bucket(Bucket=kind) is not None)
            body = os.urandom(size)

            def write(number: int, kind: str = kind, body: bytes = body) -> None:
                clients[number % WRITERS].put_object(Bucket=kind, Key=f"{number:05}", Body=body)

            # The clients write small objects more slowly than the line carries them. So it is mended when all are there.
            with lines.cut() if kind == "small" else nullcontext():
                begun = time.monotonic()
                with ThreadPoolExecutor(WRITERS if kind == "small" else 2) as writers:
                    list(writers.map(write, range(count)))
                written = time.monotonic()
                shown = behind(lyon)
            begun = written if kind == "small" else begun
            wait_for(lambda: behind(lyon)["bytes"] == behind(lyon)["changes"] == 0, ARRIVES_S, f"all {kind} objects came")
            seconds = time.monotonic() - begun
            start = "the end of a cut" if kind == "small" else "the first write"
            mbit = count * size * 8 / seconds / 1e6
            print(
                f"{kind}: {count} of {size} bytes in {seconds:.1f} s from {start}, "
                f"{count / seconds:.0f} objects/s, {mbit:.0f} Mbit/s, {100 * mbit / MBIT:.0f} % of the line; "
                f"when all were written, {shown} was behind; {lines.count('carried')} packets were carried, "
                f"{lines.count('queue_full')} were too many"
            )
            assert lines.count("queue_full") < lines.count("carried") / 5, "senders send no more than the line carries"
            with lines.cut():
                for number in range(0, count, max(1, count // 20)):
                    got = there.get_object(Bucket=kind, Key=f"{number:05}")["Body"].read()
                    assert got == body, f"{kind} object {number} without the line"
