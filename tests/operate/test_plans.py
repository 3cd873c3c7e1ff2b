"""What a plan says is what then happens on the drives, and a drain that is cancelled leaves every shard where it was."""

import shutil
from pathlib import Path

import pytest

from harness import layout
from harness.ctl import CtlFailed
from harness.fleet import Fleet
from harness.waiting import wait_for

pytestmark = pytest.mark.full

OBJECTS = 120


def test_plans_come_true_and_cancel_undoes_a_drain(folder: Path) -> None:
    with Fleet(folder, 5, 2) as fleet:
        fleet.found(4)
        ctl, bodies = fleet.ctl(), fleet.fill(OBJECTS)

        def settled(drives: int) -> set[Path]:
            """The shard files, once all is laid out on so many drives and has moved there."""

            def files() -> set[Path]:
                status = fleet.status()
                assert (status["placement"]["drives"], status["bytes_waiting"]) == (drives, 0)
                found = {shard for drive in fleet.drives() for shard in layout.shards(drive)}
                assert len(found) == OBJECTS * 6
                return found

            return wait_for(files, 120, "all shards have moved", 0.5)

        first = settled(8)
        assert "a new drive needs" in ctl.attempt("plan", "add", "--drives=2", "--size=4KiB").stdout
        plan = ctl.json("plan", "add", "--drives=2", f"--size={shutil.disk_usage(folder).total}")
        fleet.join(fleet.machines[4])
        grown = settled(10)
        assert (plan["shards"], plan["least_spare_shards"]) == (len(grown - first), 2)

        plan = ctl.json("plan", "drain", "node2")
        assert ctl.verdict("plan", "remove", "node2")["least_spare_shards"] < plan["least_spare_shards"] == 2
        assert {space["node"] for space in plan["space"]} == {1, 3, 4, 5}
        with pytest.raises(CtlFailed, match="would be lost with the next node"):
            ctl.run("drive", "drain", *map(str, range(1, 7)))
        ctl.run("node", "rack", "a1", "node2")
        ctl.run("node", "replace", "node2", "node5")
        assert plan["shards"] == len(settled(8) - grown)
        assert fleet.status()["nodes"][4]["rack"] == "a1"

        ctl.run("node", "rack", "none", "node2", "node5")
        ctl.run("plan", "cancel", "node2")
        assert settled(10) == grown
        fleet.assert_holds(bodies)
