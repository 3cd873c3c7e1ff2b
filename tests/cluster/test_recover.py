"""Machines lose their metadata, one and all, and the site is back by what the page on recovery says."""

import time
from pathlib import Path
from typing import Any

import pytest

from harness.files_client import SIZES
from harness.installed import InstalledSite, Page
from harness.machines import Machines, can_have_machines
from harness.waiting import wait_for

pytestmark = pytest.mark.full


needs_root = pytest.mark.skipif(not can_have_machines(), reason="needs root")
PAGE = Page("recover")
JOIN = "runuser -u mucura -- mucura join"
REBUILD = "runuser -u mucura -- mucura rebuild-metadata"
STATE = "mucuractl metadata"


@pytest.mark.root
@needs_root
def test_a_site_is_back_after_its_machines_lost_their_metadata(folder: Path) -> None:
    with Machines(folder, 3) as machines:
        site = installed(machines)
        site.client("put", "first")

        rehearsal = PAGE.shown("mucura rebuild-metadata --verify").replace("/var/tmp", "/mnt/scratch")
        assert "with the saved key files" in machines.run(1, rehearsal)

        # One machine lost its metadata.
        lose_metadata(site, 3)
        site.join(3, site.page.shown(JOIN).replace("10.0.0.2", "10.0.0.3"))
        wait_for(lambda: drives_of(site, 4) == 2, 30, "its disks belong to the new node")
        site.ctl(PAGE.shown("mucuractl node remove"))
        wait_for(lambda: site.status()["stripes_at_risk"] == 0, 60, "nothing is at risk")
        assert site.client("put", "second", machine=3) == names("second")

        # All machines lost it. What is not in the copies yet comes back by what the disks say, but for small objects.
        site.client("put", "third")
        written_ms = time.time() * 1000
        wait_for(lambda: all(copies["current_ms"] > written_ms for copies in copies_of(site)), 30, "the copies have all")
        site.client("put", "fourth")
        lose_metadata(site, 1, 2, 3)
        assert "lyon" in machines.run(1, PAGE.shown("mucura metadata-copies /mnt/disk1/mucura"))
        machines.run(1, PAGE.shown(REBUILD))
        site.start(1)
        wait_for(lambda: site.ready() >= 1, 60, "the first machine serves")
        assert "still has its metadata" in machines.run(2, f"{PAGE.shown(REBUILD)} 2>&1 || true")
        join_others(site)
        assert site.ctl(PAGE.shown(STATE))["rebuilt"]["lost_chunks"] == 0
        for prefix in ("first", "second", "third"):
            assert site.client("check", prefix, machine=2) == names(prefix)
        assert set(site.client("check", "fourth")) >= set(names("fourth")) - {"fourth-100"}
        assert site.client("put", "fifth") == names("fifth")
        wait_for(lambda: all(copies["current"] == copies["wanted"] == 1 for copies in copies_of(site)), 30, "new copies")


@pytest.mark.root
@needs_root
def test_what_is_newer_than_a_backup_is_found_on_the_disks(folder: Path) -> None:
    with Machines(folder, 3) as machines:
        site = installed(machines)
        site.client("put", "first")
        backup = PAGE.shown("mucuractl metadata backup /backup").replace("/backup", "/mnt/backup")
        written = site.ctl(backup)
        assert written["bytes"] > 1000
        assert machines.run(1, f"stat -c %a {written['file']}").strip() == "600", "others may read the back-up"
        machines.run(1, "chown -R nobody /mnt/backup")
        # The back-up knows neither these objects nor where the shards of the first ones go now.
        site.client("put", "second")
        site.ctl("mucuractl drive drain 3")
        wait_for(lambda: shards_of(site, 3) == 0, 60, "a disk is empty")

        lose_metadata(site, 1, 2, 3)
        machines.run(1, f"{PAGE.shown(REBUILD)} --copy {backup.split()[-1]}")
        site.start(1)
        wait_for(lambda: site.ready() >= 1, 60, "the first machine serves")
        join_others(site)
        found = site.ctl(PAGE.shown(STATE))["rebuilt"]
        assert found["moved_chunks"] > 0 and found["lost_chunks"] == 0
        assert site.client("check", "first") == names("first")
        # Small objects are in the metadata alone.
        large = [name for name in names("second") if name != "second-100"]
        assert sorted(object["key"] for object in found["objects"]) == large == site.client("check", "second")
        findings = site.ctl(PAGE.shown("mucuractl metadata report"))["findings"]
        assert sorted(finding["key"] for finding in findings if finding["outcome"] == "recovered") == large
        assert site.status()["hold"]["causes"] == [{"event": "rebuild", "backend": None}]
        assert site.ctl(PAGE.shown("mucuractl hold end") + " --yes") == {"hold": None}


def installed(machines: Machines) -> InstalledSite:
    """An installed site, of which the three files are kept elsewhere."""
    site = InstalledSite(machines).install()
    files = " ".join(f"/srv/mucura/{name}" for name in ("recovery.pem", "site.key", "root.key"))
    machines.run(1, f"install -d -o nobody /mnt/kept && install -o nobody -t /mnt/kept {files}")
    return site


def lose_metadata(site: InstalledSite, *machines: int) -> None:
    for machine in machines:
        site.kill(machine)
    for machine in machines:
        site.machines.run(machine, "rm -r /srv/mucura/*")


def join_others(site: InstalledSite) -> None:
    """Joins the second and the third machine, and waits until the site knows where all is."""
    for machine in (2, 3):
        site.join(machine, site.page.shown(JOIN).replace("10.0.0.2", f"10.0.0.{machine}"))
    wait_for(lambda: site.ctl(PAGE.shown(STATE))["rebuilt"]["searched_ms"], 60, "all disks were compared with the copy")
    wait_for(lambda: site.status()["stripes_at_risk"] == 0, 60, "nothing is at risk")


def names(prefix: str) -> list[str]:
    return sorted(f"{prefix}-{size}" for size in SIZES)


def copies_of(site: InstalledSite) -> list[dict[str, Any]]:
    return list(site.ctl(PAGE.shown(STATE))["copies"])


def shards_of(site: InstalledSite, drive: int) -> int:
    (found,) = (found for found in site.ctl("mucuractl drive list")["drives"] if found["id"] == drive)
    return int(found["usage"]["shards"])


def drives_of(site: InstalledSite, node: int) -> int:
    return sum(drive["node"] == node for drive in site.ctl("mucuractl drive list")["drives"])
