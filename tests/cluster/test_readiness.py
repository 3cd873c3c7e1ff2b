"""A node that starts becomes ready when its drives are open, but does not wait forever for one that hangs."""

import json
import os
from contextlib import contextmanager

import pytest

from harness.fleet import Fleet
from harness.waiting import wait_for
from harness.wire import get


@pytest.fixture
def fleet(folder):
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        yield fleet


@contextmanager
def hanging(drive):
    """Replaces a file of a closed drive by a named pipe, which blocks whoever opens the drive."""
    mark = drive / "stop-mark"
    mark.unlink()
    os.mkfifo(mark)
    yield
    pipe = os.open(mark, os.O_RDWR)
    mark.unlink()
    os.close(pipe)


def reasons(machine):
    response = get(f"http://{machine.addresses['health']}/health/ready", timeout_s=5)
    return json.loads(response.body)["reasons"]


def test_a_node_is_not_ready_while_it_opens_its_drives(fleet):
    bodies, (machine,) = fleet.fill(10), fleet.machines
    machine.stop()
    with hanging(machine.drives[0]), hanging(machine.drives[1]):
        machine.launch()
        wait_for(
            lambda: "the node is still opening its drives" in reasons(machine),
            60,
            "the node waits for its other drives",
        )
    machine.wait_until_ready()
    fleet.assert_holds(bodies)


def test_a_node_becomes_ready_without_a_drive_that_hangs(fleet):
    bodies, (machine,) = fleet.fill(10), fleet.machines
    fleet.wait_until_whole()
    machine.stop()
    with hanging(machine.drives[0]):
        machine.start()
        fleet.assert_holds(bodies)
