"""Metadata copies and backups are verified, a rebuild names its sources, and nodes compare their metadata."""

import fcntl
import os
import re
import shutil

import pytest

from harness.clients import boto3_client
from harness.ctl import Ctl
from harness.demo import binary
from harness.fleet import KEYS, Fleet
from harness.provoked import SHARDS_DAMAGED
from harness.rebuilds import FragileSite, contents, flip_byte
from harness.waiting import wait_for


@pytest.fixture
def site(folder):
    with FragileSite(folder) as made:
        yield made


def await_in_backup(place, text):
    def find():
        return [it for it in place.glob("*-latest.snap") if text.encode() in it.read_bytes()]

    return wait_for(find, 60, f"the backup has {text}", 0.3)[0]


def test_rotten_and_deleted_copies_are_written_anew_and_spoil_no_backup(site):
    site.back_up()
    for share in (0.01, 0.99):
        for copy in site.copies():
            flip_byte(copy, int(copy.stat().st_size * share))
        site.put(f"after-{share}", b"notes")
        told = site.verify(site.back_up("--keep", "1"))
        assert "Nothing would be lost" in told and "Warning" not in told
    assert "objects: 2" in told

    def are_intact():
        return site.node.mucura("metadata-copies", *site.node.drives).count(" intact ") == 2

    wait_for(are_intact, 60, "both copies are intact")
    flip_byte(site.copies()[0], 300)
    site.run("scrub")
    wait_for(are_intact, 60, "the scrub has found the damage")
    shutil.rmtree(site.copies()[0].parent)
    wait_for(are_intact, 60, "the deleted copy is back")


def test_a_rebuild_from_the_wrong_source_warns_and_can_be_repeated(site):
    monday = site.back_up().rename(site.backups / "g0-1-lyon-20200101T000000Z.snap")
    for _ in range(2):
        site.node.stop()
        site.node.start()
    site.back_up()
    site.put("fit.py", b"print()")
    tuesday = site.back_up()
    os.truncate(tuesday, tuesday.stat().st_size - 50)
    assert re.search(r"damaged .*Warning: .* are missing", site.verify(tuesday), re.S)

    assert "is newer than the source that you named" in site.restore(monday)
    site.node.start()
    site.findings()
    wednesday = site.back_up("--keep", "1")
    assert monday.exists() and tuesday.exists() and contents(site.s3, "data") == {}
    assert f"from\n{wednesday}" in site.verify(site.backups)

    site.rebuild_from(next(it for it in site.copies() if b"fit.py" in it.read_bytes()))
    assert contents(site.s3, "data") == {"fit.py": b"print()"}
    site.run("hold", "end", "--yes")
    wait_for(lambda: len(site.copies()) == 2, 60, "the earlier copies are deleted")


def test_the_test_of_the_recovery_knows_renamed_files(site):
    site.put("large", bytes(20_000))
    site.put("small", b"notes")
    backup = site.back_up()
    for key in ("large", "small"):
        site.s3.rename_object(Bucket="data", Key=f"{key}-2", RenameSource=f"data/{key}")
    assert "would have its old name again:\n  objects: 2" in site.verify(backup)


def test_a_continuous_backup_survives_restarts_and_restores_small_files(site):
    ctl, log = site.ctl(), site.root / "follow.txt"
    follow = ("metadata", "backup", str(site.backups), "--keep", "2", "--follow")
    site.backups.mkdir()
    oldest, older = (site.backups / f"g0-1-lyon-2020010{day}T000000Z.snap" for day in (1, 2))
    oldest.touch()
    older.touch()
    with ctl.running(*follow, log=log):
        wait_for(lambda: not oldest.exists(), 60, "a dated backup has replaced the oldest")
        assert "another backup" in ctl.attempt(*follow).stderr
        site.put("first-file", b"1")
        latest = await_in_backup(site.backups, "first-file")
    assert older.exists() and log.read_text().count("latest.snap") == 1

    with latest.open("ab") as file:
        file.write(b"the follower was killed during a write")
    site.put("second-file", b"2")
    with ctl.running(*follow, log=log):
        assert await_in_backup(site.backups, "second-file") == latest and "Wrote" not in log.read_text()
        site.node.kill()
        site.node.start()
        site.researcher("ada")
        site.s3.rename_object(Bucket="data", Key="third-file", RenameSource="data/first-file")
        await_in_backup(site.backups, "third-file")
        assert "may age until a full copy is downloaded: no node has kept" in log.read_text()
        wait_for(lambda: len(list(site.backups.glob("*.snap"))) == 3, 60, "the replaced backup is deleted")
        assert site.rebuild_from() == []
        wait_for(lambda: len(list(site.backups.glob("*.snap"))) == 4, 60, "the source of the rebuild is kept")
    assert contents(site.s3, "data") == {"second-file": b"2", "third-file": b"1"}
    assert "ada" in site.run("user", "list")


def test_a_continuous_backup_stays_current_while_it_changes_to_another_node(folder):
    with Fleet(folder, 3, 2) as fleet:
        fleet.found(3)
        urls = ",".join(f"https://{it.addresses['admin']}" for it in fleet.machines)
        ctl, place = Ctl(binary("mucuractl"), urls, KEYS), folder / "backups"
        log = folder / "follow.txt"

        def write(bucket):
            wait_for(
                lambda: fleet.client().request("PUT", f"/{bucket}").status == 200, 60, "there is a leader"
            )
            return await_in_backup(place, bucket)

        with ctl.running("metadata", "backup", str(place), "--follow", log=log):
            wait_for(lambda: len(list(fleet.root.rglob("metadata/*.snap"))) >= 3, 60, "all nodes have a copy")
            # Two updates, so that the follower has seen all those copies.
            for name in ("first-bucket", "second-bucket"):
                latest = write(name)
            with (place / "latest.part").open("w") as download:
                # No full download can finish while this is locked.
                fcntl.flock(download, fcntl.LOCK_EX)
                fleet.machines[0].stop()
                assert write("written-later") == write("written-last") == latest
                verify = ("rebuild-metadata", "--verify", "--kept", fleet.kept, "--dir", folder)
                told = fleet.machines[1].mucura(*verify, "--copy", latest)
                assert "Nothing would be lost" in told and "damaged" not in told
            wait_for(lambda: log.read_text().count("latest.snap") == 2, 60, "the download has finished")
            write("after-the-download")


def test_the_alert_names_the_node_whose_metadata_differs(folder):
    with Fleet(folder, 3, 1) as fleet:
        # With this bug, a deletion writes other records.
        fleet.machines[2].program = binary("mucura-planted")
        fleet.machines[2].environment["PLANTED_BUG"] = "OldVersionStaysCounted"
        fleet.found(3)
        s3 = boto3_client(fleet.site())
        s3.create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
        old, _ = (s3.put_object(Bucket="data", Key="key", Body=b"text")["VersionId"] for _ in range(2))

        def differing():
            fleet.ctl().run("jobs", "run", "compare-metadata")
            return [
                it.name for it in fleet.machines if "\nmucura_metadata_differs_state 0" not in it.metrics()
            ]

        assert differing() == []
        fleet.log.announce(SHARDS_DAMAGED)
        s3.delete_object(Bucket="data", Key="key", VersionId=old)
        assert wait_for(differing, 60, "a node differs", 0.5) == ["node3"]
        assert "node 3 differs from that of the nodes 1, 2" in fleet.ctl().run("jobs")
