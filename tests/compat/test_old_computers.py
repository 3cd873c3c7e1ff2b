"""A computer that has synchronised with the previous release goes on where it was."""

import sqlite3
from contextlib import closing

import pytest

from harness.desk import Desk, synchronise
from harness.releases import BUILD_TIMEOUT_S, old_programs
from harness.sync_client import JOURNAL, Client
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]


def state_of(computer):
    """The fingerprint, and the id and inode of each path. A download would change an inode."""
    (path,) = computer.folder.glob(JOURNAL)
    with closing(sqlite3.connect(path)) as journal:
        entries = {row[0]: row[1:] for row in journal.execute("SELECT path, fileid, inode FROM metadata")}
        return journal.execute("SELECT fingerprint FROM datafingerprint").fetchall(), entries


@pytest.mark.parametrize("version", list(Client))
def test_a_computer_keeps_its_ids_and_uploads_only_its_conflicted_copies(
    new_demo, folder, monkeypatch, version
):
    with monkeypatch.context() as patch:
        patch.setenv("MUCURA_BIN_DIR", str(old_programs()))
        demo = new_demo(nodes=1)
        ada, bo = (Desk.new(demo, folder, name) for name in ("ada", "bo"))
        ada.put({"thesis/main.tex": b"first", "shared/list": b"list"})
        bo.put({"2025/plots/a": b"a", "2026/plots/b": b"b"})
        for name in ("2025/plots", "2026/plots"):
            bo.share(name, ada, write=True)
        demo.ctl().run("hold", "start")
        laptop = ada.own_computer(version)
        wait_for(lambda: laptop.sync().status == 0 and len(laptop.files()) == 5, 60, "the first sync")
        laptop.write("thesis/main.tex", b"mine")
        ada.put({"thesis/main.tex": b"theirs"})
        laptop.sync()
        (fingerprint, entries), files = state_of(laptop), laptop.files()
        stored = ada.listing()
        assert b"mine" in files.values() and b"mine" not in ada.files().values()
        demo.stop()

    demo.start()
    wait_for(lambda: demo.ctl().verdict("upgrade", "check")["level"] >= 15, 60, "the format is raised")
    synchronise(laptop, laptop)

    assert laptop.files() == files
    assert state_of(laptop)[0] == fingerprint and entries.items() <= state_of(laptop)[1].items()
    assert [ada.get(key) for key, _ in ada.listing().items() - stored.items()] == [b"mine"]
