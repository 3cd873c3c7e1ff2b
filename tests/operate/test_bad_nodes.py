"""Nodes that do not simply die: they hang, limp, have a wrong clock, or are set up wrongly."""

import re
import signal
import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.clients import boto3_client
from harness.ctl import CtlFailed
from harness.fake_clock import ahead
from harness.fleet import Fleet
from harness.provoked import CLOCK_WRONG, NODE_DOWN
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = pytest.mark.full


def test_clients_go_on_while_the_leader_limps_and_then_hangs(folder: Path, seed: int) -> None:
    with Fleet(folder, 3, 2) as fleet:
        fleet.found(3)
        process, ends = fleet.machines[2].process, threading.Event()
        assert process is not None

        def limp() -> None:
            while not ends.wait(0.2):
                process.send_signal(signal.SIGSTOP)
                ends.wait(0.6)
                process.send_signal(signal.SIGCONT)

        with Workload(fleet.site(), seed) as load:
            fleet.make_leader(3)
            limping = threading.Thread(target=limp, daemon=True)
            fleet.log.announce(NODE_DOWN)
            limping.start()
            load.writes_progress(40)
            ends.set()
            limping.join()
            fleet.make_leader(3)
            load.avoid(2)
            process.send_signal(signal.SIGSTOP)
            load.writes_progress(40)
            assert fleet.status()["nodes"][2]["state"] == "down"
            process.send_signal(signal.SIGCONT)
            load.avoid()
            load.writes_progress(20)
            load.stop()
            fleet.wait_until_whole()
            fleet.log.end(NODE_DOWN)
        assert re.search(r"^mucura_mesh_call_failures_total{method=\"0x0211\"} [1-9]", fleet.machines[0].metrics(), re.M)


@pytest.mark.needs("faketime")
def test_a_node_whose_clock_is_200_days_ahead_is_shown_and_does_no_harm(folder: Path) -> None:
    with Fleet(folder, 3, 1) as fleet:
        fleet.found(3)
        fleet.make_leader(3)
        s3, wrong = boto3_client(fleet.site()), fleet.machines[2]
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": datetime.now(UTC) + timedelta(days=100)}
        version = s3.put_object(Bucket="locked", Key="evidence", **lock)["VersionId"]
        wrong.stop()
        fleet.log.announce(CLOCK_WRONG)
        wrong.environment |= ahead(200)
        wrong.launch()
        wait_for(lambda: "Node 3 is not ready: its clock" in fleet.ctl().run("status"), 60, "the wrong clock is shown")
        # The leader may not have connected to the new process yet.
        with pytest.raises(CtlFailed, match="its clock is wrong|it is unreachable"):
            fleet.ctl().run("node", "transfer-leader", "--to=3")
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.delete_object(Bucket="locked", Key="evidence", VersionId=version)
        s3.put_object(Bucket="locked", Key="later")
        assert s3.head_object(Bucket="locked", Key="later")["LastModified"] < datetime.now(UTC) + timedelta(minutes=1)


def test_mistakes_of_operators_are_named_and_leave_nothing_behind(folder: Path) -> None:
    with Fleet(folder, 2, 1) as fleet:
        fleet.found(1)
        first, second = fleet.machines
        with pytest.raises(AssertionError, match="the node is already running"):
            first.mucura("serve", "--config", first.folder / "mucura.toml")
        with pytest.raises(CtlFailed, match="Not a directory"):
            fleet.ctl().run("drive", "add", str(first.folder / "mucura.toml" / "disk"))
        stray = second.drives[0] / "shards" / "00" / "1-1-0.0"
        stray.parent.mkdir(parents=True)
        stray.touch()
        with pytest.raises(AssertionError, match="its ID file is missing") as refused:
            fleet.join(second)
        assert ("Is its own disk mounted?" in str(refused.value)) == (folder.stat().st_dev == Path("/").stat().st_dev)
        assert len(fleet.status()["nodes"]) == 1
