"""Measures a folder of 10,000 files in Chromium, against one of 30 files.

Run it with `tests/run sites -- -n 0 -s console/benchmark.py`. `MUCURA_BIN_DIR` can name a release build.
"""

import statistics
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import expect

from harness.console import open_folder, store

ROUNDS = 7
# Notes the time since the navigation began at which the first line is drawn.
FIRST_LINE = """new MutationObserver((_, observer) => {
    if (!document.getElementById('entry-0')) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => { window.firstLineMs = performance.now() }));
}).observe(document, {childList: true, subtree: true})"""
# Scrolls by three lines in each frame, and returns the times between the frames.
SCROLL = """async list => {
    const times = [];
    for (let frame = 0; frame <= 300; frame++) {
        list.scrollTop += 102;
        times.push(await new Promise(requestAnimationFrame));
    }
    return times.slice(1).map((time, index) => time - times[index]);
}"""


def test_measure_a_long_folder(ada):
    page, results = ada.page, {30: [], 10_000: []}
    with ThreadPoolExecutor(16) as pool:
        keys = [f"{count}/job-{number:05}.log" for count in results for number in range(count)]
        list(pool.map(lambda key: store(ada, {key: b"done"}), keys))
    page.add_init_script(FIRST_LINE)
    for _ in range(ROUNDS):
        for count, rounds in results.items():
            open_folder(ada, f"{count}/")
            expect(page.get_by_text(f"{count:,} items")).to_be_visible()
            frames = page.get_by_role("grid").evaluate(SCROLL)
            rounds.append(
                (
                    page.evaluate("firstLineMs"),
                    statistics.median(frames),
                    statistics.quantiles(frames, n=100)[-1],
                )
            )
    for count, rounds in results.items():
        first, frame, slow_frame = map(statistics.median, zip(*rounds, strict=True))
        print(f"\n{count} files: first lines {first:.0f} ms; frames {frame:.1f} ms, p99 {slow_frame:.1f} ms")
