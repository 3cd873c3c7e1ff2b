"""The console and mucuractl say that a restore has skipped a version whose data is gone."""

import os
from pathlib import Path

import pytest
from playwright.sync_api import expect

from harness.console import begin, show_plan, store, stored
from harness.layout import drives, shards
from harness.provoked import SHARDS_DAMAGED

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def demo(demo_of_module):
    return demo_of_module


def test_a_skipped_version_is_reported(demo, ada):
    store(ada, {"thesis.pdf": os.urandom(5 << 20)})
    store(ada, {"thesis.pdf": b"current"})
    of_drives = [shards(drive) for node in range(demo.nodes) for drive in drives(demo.path(node))]
    lost = [shard for found in of_drives for shard in found if isinstance(shard, Path)]
    assert lost
    demo.log.announce(SHARDS_DAMAGED)
    for shard in lost:
        shard.unlink()

    done = ada.attempt("trash", "restore", ada.bucket, "--within", "1h", "--replaced", "--yes")
    assert done.returncode == 1
    assert "skipped 1 object whose data this site cannot read" in done.stderr

    ada.page.get_by_role("link", name="Deleted files").click()
    begin(ada.page, "Restore many files")
    ada.page.get_by_label("Also undo overwrites and renames").check()
    show_plan(ada.page)
    plan = ada.page.get_by_role("region", name="Plan")
    expect(plan).to_contain_text("This restores 0 files.")
    expect(plan.get_by_role("row", name="thesis.pdf")).to_contain_text("Its data cannot be read")
    assert stored(ada) == {"thesis.pdf": b"current"}
