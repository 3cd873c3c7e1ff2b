"""Random histories in which a fault begins or ends while a client runs. Those of tests/collaboration have
their faults between the steps. No saved content may be lost, or be only in the trash."""

import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest
import requests

from harness.demo import Demo
from harness.desk import Desk, synchronise
from harness.provoked import NODE_DOWN
from harness.stage import Stage
from harness.sync_client import CURRENT, STABLE
from harness.sync_history import History

ROUNDS = 4
PAIRS = [(STABLE, CURRENT), (CURRENT, CURRENT), (CURRENT, STABLE), (STABLE, STABLE)]


@contextmanager
def killed_node(history):
    demo = history.desk.demo
    demo.kill(node := history.random.randrange(demo.nodes))
    yield
    demo.start_node(node)
    demo.wait_for_leader()


@contextmanager
def lost_quorum(history):
    """Leaves only the node that the running client uses."""
    demo = history.desk.demo
    others = [demo.pid(node) for node in ((1, 2), (0, 1))[history.running]]
    demo.log.announce(NODE_DOWN)
    for pid in others:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in others:
            os.kill(pid, signal.SIGCONT)
    demo.wait_for_leader()
    demo.log.end(NODE_DOWN)


@contextmanager
def limit(desk, option, value):
    desk.demo.ctl().run("quota", "set", "--user", desk.name, option, value)
    yield
    desk.demo.ctl().run("quota", "set", "--user", desk.name, option, "default")


def full_quota(history):
    return limit(history.desk, "--bytes", "1")


@contextmanager
def rate_limit(history):
    """Other requests of the user keep the queue so long that the node refuses most."""
    desk, refused, stop = history.desk, threading.Event(), threading.Event()
    url = "http://{}:{}/remote.php/webdav/".format(*history.relays[history.running].target)

    def flood():
        while not stop.wait(0.1):
            with suppress(requests.RequestException):
                if requests.head(url, auth=desk.login, timeout=30).status_code == 503:
                    refused.set()

    with ThreadPoolExecutor(40) as pool, limit(desk, "--requests", "1"):
        try:
            for _ in range(40):
                pool.submit(flood)
            assert refused.wait(60)
            yield
        finally:
            stop.set()


@pytest.fixture(scope="module")
def demo(module_folder):
    running = Demo(module_folder / "site")
    try:
        yield running.start()
    finally:
        running.kill_all()


def play(demo, folder, seed, versions, fault):
    """Returns the exit status of the run that met the fault."""
    with History(Desk.new(demo, folder), [demo], versions, seed) as history:
        history.begin()
        status = None
        for number in range(ROUNDS):
            if number and status is None:
                status = history.play_round(fault)
            else:
                history.play_round()
        history.converge()
        return status


@pytest.mark.full
@pytest.mark.parametrize(
    ("fault", "seeds"),
    [
        (full_quota, range(101, 141)),
        (killed_node, range(141, 156)),
        (lost_quorum, range(156, 164)),
        (rate_limit, range(164, 169)),
    ],
)
def test_histories_at_one_site(demo, folder, fault, seeds):
    statuses = [play(demo, folder, seed, PAIRS[seed % 4], fault) for seed in seeds]
    assert any(statuses), "no client has noticed the fault"


@pytest.mark.full
def test_histories_at_two_sites_with_a_partition(folder):
    seeds = range(169, 169 + len(PAIRS))
    with closing(Stage(folder)) as stage, ExitStack() as stack:
        desks = {seed: Desk.new(stage.demos[0], folder, "ada", "--replicate") for seed in seeds}
        histories = [
            stack.enter_context(History(desk, stage.demos, PAIRS[seed % 4], seed))
            for seed, desk in desks.items()
        ]
        for history in histories:
            history.begin()
        with stage.cut():
            # Random conflicts are rare, and a later change may remove their files. None touches this file.
            for history in histories:
                for number, computer in enumerate(history.computers):
                    computer.write("notes", b"from computer %d" % number)
                synchronise(*history.computers)
            for history in histories * ROUNDS:
                history.play_round()
            for history in histories:
                history.arriving = history.desk.files(history.sites[1])
        for history in histories:
            history.play_round()
        for history in histories:
            history.converge(view=lambda files: set(files.values()))
            # If both sites have renamed a file, the client can miss its second name until the daily
            # change of all ETags. A change of the bucket's settings has the same effect.
            block = {"BlockPublicAcls": True}
            history.desk.job.put_public_access_block(
                Bucket=history.desk.bucket, PublicAccessBlockConfiguration=block
            )
        for history in histories:
            history.converge()
        for history in histories:
            files = history.desk.files()
            (loser,) = (key for key in files if key.startswith("notes (from "))
            assert {files["notes"], files[loser]} == {b"from computer 0", b"from computer 1"}
