"""Short histories at one site, whose results do not depend on timing."""

import json
import os
import subprocess
import sys

import pytest

from collaboration import checks, known
from collaboration.actor import Actor
from collaboration.history import STORED, History, Step
from collaboration.play import play
from collaboration.steps import STEPS
from collaboration.steps.registry import Kind
from harness.demo import REPOSITORY, binary
from harness.fleet import KEYS

NEEDS_CLIENT = pytest.mark.needs("nextcloudcmd", "setpriv", "rm")
OPENING = """
start sites=1 nodes=1
invite site=lyon name=ada replicated=no
invite site=lyon name=bob replicated=no
write site=lyon user=ada bucket=user-ada path=plots/a size=small route=s3
write site=lyon user=ada bucket=user-ada path=data/a size=inline route=s3
share site=lyon user=ada bucket=user-ada path=plots/ recipient=bob access=read name=share1
"""


@pytest.mark.parametrize("name", ["researchers", "accounts", pytest.param("laptop", marks=NEEDS_CLIENT)])
def test_every_step_of_a_stored_history_succeeds(name):
    history = History.parse((STORED / f"{name}.txt").read_text())
    outcome = play(history, known=[])
    assert outcome.ending == "complete", outcome.transcript()
    assert outcome.successes.total() == len(history.steps), outcome.transcript()


def delete_a_file(world):
    world.sites[0].client.s3(KEYS, "DELETE", "user-ada/data/a")


def move_a_file_into_the_share(world):
    source = {"x-amz-rename-source": "/user-ada/data/a"}
    world.sites[0].client.s3(KEYS, "PUT", "user-ada/plots/b", source, renameObject="")


def end_the_share(world):
    Actor(world, world.sites[0], world.users[0]).call("RevokeOwnShare", id=world.buckets[0].grants[0].id)


def only_claim_to_end_the_share(world):
    world.buckets[0].grants[0].is_active.set(world.event(world.sites[0]), False)


def shorten_the_trash_period(world):
    world.sites[0].ctl("quota", "set", "--bucket", "user-ada", "--trash", "1d")


def wipe_the_shards(world):
    for path in (path for drive in world.sites[0].drives for path in drive.glob("shards/*/*")):
        path.write_bytes(bytes(path.stat().st_size))


@pytest.mark.parametrize(
    ("mistake", "rule"),
    [
        (delete_a_file, "trashed"),
        (move_a_file_into_the_share, "exposed"),
        (end_the_share, "refused"),
        (only_claim_to_end_the_share, "not-revoked"),
        (shorten_the_trash_period, "disagree"),
        (wipe_the_shards, "unreadable"),
    ],
)
def test_the_oracle_notices_what_nobody_asked_for(monkeypatch, mistake, rule):
    monkeypatch.setitem(STEPS, "mistake", Kind(mistake, 0, is_fault=False, is_thorough=True, draws={}))
    monkeypatch.setattr(checks, "GRACE_S", 0)
    history = History.parse(OPENING)
    history.steps.append(Step("mistake", {}))
    # No known fault is described so broadly that it would hide one of these.
    outcome = play(history, known.parse(known.FILE.read_text()))
    assert outcome.alarm, outcome.transcript()
    assert (outcome.alarm.rule, outcome.alarm.step) == (rule, len(history.steps)), outcome.transcript()
    assert History.parse(outcome.transcript().replace("\nmistake\n", "\n")) == History.parse(OPENING)


def test_the_command_replays_a_file_against_the_programs_in_a_folder(folder):
    (folder / "short.txt").write_text(OPENING.replace("\n", "\r\n"), "utf-8-sig")
    variables = {
        "PYTHONPATH": str(REPOSITORY / "tests"),
        "MUCURA_TEST_LOGS": str(folder),
        "MUCURA_BIN_DIR": "none",
    }

    def run(*options):
        command = [
            sys.executable,
            "-m",
            "collaboration",
            "--replay=short.txt",
            "--jobs=1",
            "--json",
            *options,
        ]
        return subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True)

    assert "there is no program none/mucura" in run().stderr
    done = run("--programs", binary("mucura").parent)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["replayed"] == {"invite": 2, "write": 2, "share": 1}
