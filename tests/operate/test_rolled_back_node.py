"""A node that is restored from an older copy of its machine catches up by itself."""

import shutil

from harness.fleet import Fleet
from harness.metrics import metric
from harness.provoked import ROLLED_BACK
from harness.raw import RawS3
from harness.shard_files import not_whole
from harness.waiting import wait_for

POSITION_METHOD = "0x000a"


def wait_until_position_is_reported(machine):
    """The other nodes detect a rollback by the position that this one reports once a second."""

    def reports():
        return metric(
            f"http://{machine.addresses['health']}", "mucura_mesh_calls_total", method=POSITION_METHOD
        )

    before = reports()
    wait_for(lambda: reports() >= before + 4, 30, "a whole round of reports to both other nodes has followed")


def test_a_node_that_is_rolled_back_catches_up(folder):
    with Fleet(folder, 3, 2) as fleet:
        fleet.found(3)
        fleet.make_leader(1)
        bodies, machine = fleet.fill(5), fleet.machines[2]
        disks, snapshot = machine.folder.parent, folder / "snapshot"
        machine.stop()
        check = ("upgrade", "check")
        wait_for(
            lambda: fleet.ctl().attempt(*check).returncode == 3, 30, "the exit code tells a script to wait"
        )
        shutil.copytree(disks, snapshot)
        machine.start()
        bodies |= fleet.fill(20, "forgotten")
        fleet.wait_until_whole()
        wait_until_position_is_reported(machine)
        machine.stop()
        fleet.log.announce(ROLLED_BACK)
        shutil.rmtree(disks)
        snapshot.rename(disks)
        machine.start()
        client = RawS3.of(fleet.site(), 2)
        assert all(client.get("data", key).body == body for key, body in bodies.items())
        wait_for(
            lambda: not not_whole(fleet.drives(), bodies), 120, "the drives hold every object in full", 1
        )
        wait_for(lambda: fleet.ctl().attempt(*check).returncode == 0, 60, "the next node may be restarted")
        assert "was rolled back" in (folder / "node3.log").read_text()
