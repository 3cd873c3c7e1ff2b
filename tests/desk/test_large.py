"""A file above the limit of one upload, and a tree above the limit of one page."""

import filecmp
import os
from collections import Counter

import pytest

from harness.desk import UNTOUCHED, Desk, synchronise
from harness.interrupter import Interrupter
from harness.sync_client import CURRENT, STABLE

pytestmark = pytest.mark.full


@pytest.mark.disk
def test_a_file_of_6_gb_goes_up_and_down(new_demo, folder):
    ada = Desk.new(new_demo(nodes=1, drives=1), folder)
    one, other = ada.computer(CURRENT), ada.computer(STABLE)
    one.write("events.root", b"")
    with (path := one.folder / "events.root").open("wb") as file:
        for offset in range(0, 6_000_000_001, 50_000_000):
            file.seek(offset)
            file.write(os.urandom(100_000))
    # The client leaves out a file that has only just changed.
    os.utime(path, (1_700_000_000, 1_700_000_000))
    synchronise(one, other, timeout=400)
    assert filecmp.cmp(path, other.folder / "events.root", shallow=False)


def test_a_tree_of_20_000_files_goes_up_and_down_and_is_renamed_without_transfers(new_demo, folder):
    ada = Desk.new(new_demo(nodes=1), folder)
    with Interrupter(ada.console) as relay:
        one, other = ada.computer(CURRENT, relay.url), ada.computer(STABLE, relay.url)
        for number in range(20_000):
            one.write(f"runs/{number // 200}/{number}.log", b"%d" % number)
        synchronise(one, other, timeout=600)
        assert other.files() == one.files() and len(one.files()) == 20_001

        relay.methods.clear()
        one.rename("runs", "archive")
        synchronise(one, other, timeout=300)
        assert other.files() == one.files() and (other.folder / "archive").is_dir()
        assert Counter(method for method in relay.methods if method != "PROPFIND") == {"MOVE": 1}

        one.remove("archive")
        synchronise(one, timeout=300)
    assert ada.files() == UNTOUCHED
