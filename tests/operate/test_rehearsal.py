"""A rebuild is rehearsed beside a site that runs, and the real one then loses just what the rehearsal said."""

import json
import re
from pathlib import Path

import pytest

from harness.faults import flip_bytes
from harness.fleet import Fleet
from harness.waiting import wait_for


def test_a_rehearsal_tells_what_a_rebuild_would_lose(folder: Path) -> None:
    with Fleet(folder, 1, 2) as fleet:
        fleet.found(1)
        (machine,), ctl, client = fleet.machines, fleet.ctl(), fleet.client()
        backup, scratch = folder / "backup", folder / "scratch"
        verify = ["rebuild-metadata", "--verify", "--kept", fleet.kept, "--dir", scratch]
        bodies = fleet.fill(3)
        client.put("data", "restored", bytes(20_000))
        client.delete("data", "restored")
        # More than one page of the comparison.
        ctl.run("bench", "put", "--size=10", "--count=1500", "--keep")
        written = Path(ctl.json("metadata", "backup", str(backup))["file"])
        assert "Nothing would be lost" in machine.mucura(*verify, "--drive", machine.drives[0])

        bodies |= fleet.fill(1, "large")
        ctl.run("undelete", "data")
        client.put("data", "small", b"small")
        client.delete("data", "run/0")
        client.request("PUT", "/new")
        client.put("new", "large", bytes(20_000))
        entries = json.loads(machine.mucura(*verify, "--copy", backup, "--json"))["entries"]
        print(machine.mucura(*verify, "--copy", backup))
        assert {(entry["fate"], entry["kind"]): entry["names"] or entry["count"] for entry in entries} == {
            ("same", "buckets"): 2,
            ("same", "objects"): 1502,
            ("in_shards", "objects"): ["data/large/0", "new/large"],
            ("in_trash", "objects"): ["data/restored"],
            ("lost", "buckets"): ["new"],
            ("lost", "objects"): ["data/small"],
            ("revived", "objects"): ["data/run/0"],
        }

        key = (fleet.kept / "site.key").read_text()
        (fleet.kept / "site.key").write_text("ab" * 32 + "\n")
        with pytest.raises(AssertionError, match="site.key lacks the key"):
            machine.mucura(*verify, "--copy", backup)
        (fleet.kept / "site.key").write_text(key)
        flip_bytes(written, 1, seed=1, end=0.0001)
        with pytest.raises(AssertionError, match="no usable metadata copy"):
            machine.mucura(*verify, "--copy", backup)
        flip_bytes(written, 1, seed=1, end=0.0001)
        assert not list(scratch.iterdir())

        machine.lose_metadata()
        ctl.run("metadata", "restore", str(backup), f"--kept={fleet.kept}", *machine.options())
        machine.start()
        wait_for(lambda: ctl.json("metadata")["rebuilt"]["searched_ms"], 60, "the drives are searched")
        fleet.assert_holds(bodies)
        assert [fleet.client().get(*lost).status for lost in (("data", "small"), ("new", "large"))] == [404, 404]
        assert [version["key"] for version in ctl.json("bucket", "trash", "data")["versions"]] == ["restored"]
        assert re.search(r"lost-and-found +root +bucket \w+ +large .*lost-found-root-", ctl.run("metadata", "report"))
