"""A site grows, shrinks and loses machines, disks and all its metadata while clients work. After each event nothing is at
risk, and the drives, read without the nodes, hold every object in full."""

import os
import random
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from harness import layout
from harness.clients import boto3_client
from harness.faults import flip_bytes
from harness.fleet import Fleet, Machine
from harness.provoked import DRIVE_LOST, DRIVES_FULL, UPLOADS_LEFT
from harness.raw import RawS3
from harness.shard_files import not_whole
from harness.waiting import wait_for
from harness.workload import Workload

KIB, MIB = 1 << 10, 1 << 20
INLINE_BYTES = 8 * KIB
CLIENTS = 4
LONG_WORK_S = 180


@dataclass(frozen=True)
class Shape:
    nodes: int
    drives: int
    profile: str
    objects: int
    percent: int = 100
    """The speed of the works whose time left is checked. At 100, none is."""
    deadline_s: int = 1500


@pytest.mark.root
@pytest.mark.needs("mkfs.ext4", "xfs_io")
@pytest.mark.parametrize(
    "shape",
    [
        pytest.param(Shape(3, 3, "4+2", 100, deadline_s=240), id="small"),
        pytest.param(Shape(3, 3, "4+2", 6500, percent=1), id="paced", marks=[pytest.mark.long, pytest.mark.alone]),
        pytest.param(Shape(12, 4, "8+3", 300), id="twelve", marks=[pytest.mark.long, pytest.mark.alone]),
    ],
)
def test_a_site_stays_whole_through_its_life(folder: Path, seed: int, shape: Shape) -> None:
    with Fleet(folder, shape.nodes + 3, shape.drives, drive_mib=512) as fleet:
        fleet.found(shape.nodes)
        assert fleet.status()["placement"]["profile"] == shape.profile
        with Workload(fleet.site(), seed, rate=1) as load:
            life = Life(fleet, load, shape, seed)
            for event in life.events():
                begun = time.monotonic()
                event()
                life.check()
                print(f"{event.__name__}: whole after {time.monotonic() - begun:.0f} s")
            load.stop()
            life.read_with_each_node_stopped()
            print(load.tally())
    if shape.percent < 100:
        long = [ratios for took_s, ratios in life.forecasts if took_s > LONG_WORK_S]
        assert len(long) >= 3, f"this machine needs more objects for works that last: {life.forecasts}"
        assert all(0.5 <= ratio <= 2 for ratios in long for ratio in ratios), life.forecasts


class Life:
    def __init__(self, fleet: Fleet, load: Workload, shape: Shape, seed: int):
        self.fleet, self.load, self.shape, self.chance = fleet, load, shape, random.Random(seed)
        self.spares = fleet.machines[shape.nodes :]
        self.forecasts: list[tuple[float, list[float]]] = []
        sizes = [9 * MIB, *(self.chance.randint(INLINE_BYTES + 1, 40 * KIB) for _ in range(shape.objects))]
        self.archive = {f"run/{number}": self.chance.randbytes(size) for number, size in enumerate(sizes)}
        self.set("storage.gc_grace_s", 10)
        self.set("repair.percent", 100)
        self.steer_clients()
        assert self.fleet.client().request("PUT", "/archive").status == 200
        self.for_archive(lambda client, key: client.put("archive", key, self.archive[key]).status == 200)

    def events(self) -> list[Callable[[], None]]:
        machines = [self.grow, self.drain, self.replace_dead_machine]
        return [*machines, self.replace_disk, self.fill_disk, self.rot, self.lose_one_metadata, self.lose_all_metadata]

    def grow(self) -> None:
        new = [self.spares.pop(0), self.spares.pop(0)]
        # Only the few new drives write here, which takes three times as long as a drain at the same pace.
        with self.watched("rebalance", faster=3):
            self.fleet.join(*new)
            self.fleet.wait_until_laid_out()
        assert all(layout.shards(drive) for machine in new for drive in machine.drives)

    def drain(self) -> None:
        machine = self.fleet.running()[1]
        with self.watched("rebalance"):
            self.fleet.ctl().run("node", "drain", machine.name)
        self.wait(lambda: not any(map(layout.shards, machine.drives)), "the machine is empty")
        self.steer_clients(machine)
        machine.stop()
        self.remove(self.fleet.number(machine))

    def replace_dead_machine(self) -> None:
        dead, new = self.fleet.running()[1], self.spares.pop()
        self.steer_clients(dead)
        dead.kill()
        with self.watched("rebalance"):
            self.fleet.join(new)
            self.wait(lambda: self.fleet.ctl().run("node", "replace", dead.name, new.name), "the machine is replaced")
            self.fleet.wait_until_laid_out()

    def replace_disk(self) -> None:
        machine = self.fleet.running()[1]
        number = self.fleet.drive(machine.drives[0])["id"]
        self.fleet.log.announce(DRIVE_LOST)
        self.fleet.pull_disk(machine.drives[0])
        self.wait(lambda: self.fleet.status()["stripes_at_risk"] > 0, "the loss is shown")
        self.fleet.mount_disks(machine)
        self.fleet.ctl().run("drive", "replace", str(number))

    def fill_disk(self) -> None:
        drive = self.fleet.running()[2].drives[1]
        self.fleet.log.announce(DRIVES_FULL)
        with (drive / "foreign").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(drive).free - MIB)
        self.wait(lambda: self.fleet.drive(drive)["state"] == "full", "the drive is shown as full")
        self.load.writes_progress(30)
        (drive / "foreign").unlink()
        self.wait(lambda: self.fleet.drive(drive)["state"] == "online", "the drive has room again")
        self.fleet.log.end(DRIVES_FULL)

    def rot(self) -> None:
        shards = [path for drive in self.fleet.drives() for path in layout.shards(drive) if holds_archive(path)]
        self.chance.shuffle(shards)
        # One shard of each chunk at most, so that chance never destroys more than a chunk can lose.
        rotten = list({path.stem: path for path in shards}.values())[: len(shards) // 100]
        self.fleet.pause("repair")
        for path in rotten:
            flip_bytes(path, 1, self.chance.getrandbits(32))
        assert not_whole(self.fleet.drives(), self.archive), "the reader of drives does not notice rot"
        self.fleet.ctl().run("scrub")
        self.wait(lambda: self.fleet.status()["stripes_at_risk"] >= len(rotten), "scrub finds all rot")
        self.fleet.ctl().run("work", "resume", "repair")

    def lose_one_metadata(self) -> None:
        machine = self.fleet.running()[1]
        before = self.fleet.number(machine)
        self.steer_clients(machine)
        machine.lose_metadata()
        self.fleet.join(machine)
        self.wait(lambda: all(str(self.fleet.drive(d)["node"]) != before for d in machine.drives), "the drives are taken over")
        self.remove(before)

    def lose_all_metadata(self) -> None:
        # Small objects and deletions of the last second are not promised to survive this, so clients wait.
        with self.load.paused():
            now_ms = time.time() * 1000
            self.wait(lambda: self.fleet.ctl().json("metadata")["copies"][0]["current_ms"] > now_ms + 2000, "the copy has all")
            self.fleet.log.announce(UPLOADS_LEFT)
            self.fleet.rebuild()

    def read_with_each_node_stopped(self) -> None:
        for machine in self.fleet.running():
            machine.stop()
            self.load.verify([self.fleet.machines.index(self.fleet.running()[0])])
            self.for_archive(lambda client, key: client.get("archive", key).body == self.archive[key])
            machine.start()
            self.fleet.wait_until_whole()

    def check(self) -> None:
        self.steer_clients()
        self.load.writes_progress(10)
        self.fleet.wait_until_whole(self.shape.deadline_s)
        with self.load.paused():
            self.load.verify([0])
            client = self.fleet.client()
            listed = boto3_client(self.fleet.site()).list_objects_v2(Bucket=self.load.bucket, Prefix="archive/").get("Contents", [])
            keys = [row["Key"] for row in listed if row["Size"] > INLINE_BYTES]
            objects = self.archive | {key: client.get(self.load.bucket, key).body for key in keys}

            def is_on_drives() -> bool:
                assert not not_whole(self.fleet.drives(), objects)
                return True

            # A shard that moves while the drives are read can be missed on both.
            wait_for(is_on_drives, 30, "the drives hold every object in full", 1)

    @contextmanager
    def watched(self, name: str, faster: int = 1) -> Iterator[None]:
        """Waits for the end of the work that the block causes, and compares the times left that it showed with the true ones."""
        self.fleet.pause(name)
        yield
        self.set("repair.percent", min(100, self.shape.percent * faster))
        self.fleet.ctl().run("work", "resume", name)
        begun, forecasts = time.monotonic(), {}

        def has_ended() -> bool:
            (work,) = self.fleet.works(name)
            forecasts[time.monotonic() - begun] = (work["progress"] or {}).get("left_s") or 0
            return work["state"] == "waiting" and self.fleet.status()["bytes_waiting"] == 0

        self.wait(has_ended, f"{name} ends")
        took_s = time.monotonic() - begun
        moments = [min(forecasts, key=lambda at: abs(at - took_s * quarter / 4)) for quarter in (1, 2, 3)]
        ratios = [round(forecasts[at] / (took_s - at), 2) for at in moments]
        print(f"{name} took {took_s:.0f} s; time left as shown / as it was, after each quarter: {ratios}")
        self.forecasts.append((took_s, ratios))
        self.set("repair.percent", 100)

    def for_archive(self, succeeds: Callable[[RawS3, str], bool]) -> None:
        def share(first: int) -> list[str]:
            client = self.fleet.client()
            return [key for key in list(self.archive)[first::CLIENTS] if not succeeds(client, key)]

        with ThreadPoolExecutor(CLIENTS) as pool:
            assert not [key for failed in pool.map(share, range(CLIENTS)) for key in failed]

    def steer_clients(self, *away_from: Machine) -> None:
        serving = set(self.fleet.running()) - set(away_from)
        self.load.avoid(*(index for index, machine in enumerate(self.fleet.machines) if machine not in serving))

    def remove(self, number: str) -> None:
        self.wait(lambda: self.fleet.ctl().run("node", "remove", number), f"node {number} is removed")

    def set(self, setting: str, value: int) -> None:
        self.fleet.ctl().run("config", "set", setting, str(value))

    def wait(self, condition: Callable[[], object], what: str) -> None:
        wait_for(condition, self.shape.deadline_s, what, 1)


def holds_archive(shard: Path) -> bool:
    try:
        return b"run/" in shard.read_bytes()[:80]
    except FileNotFoundError:
        return False
