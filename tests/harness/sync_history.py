"""A random history of two computers, an S3 job and a console user, who change one folder."""

import itertools
import random
from contextlib import ExitStack
from pathlib import PurePosixPath

from botocore.exceptions import ClientError

from .desk import synchronise
from .interrupter import Interrupter
from .researcher import client
from .waiting import wait_for

CONVERGES_S = 90
CHUNK_BYTES = 10_000
ACTORS = (0, 1, 0, 1, "job", "console")
ON_COMPUTER = ("edit", "edit", "create", "delete", "rename file", "rename folder")
BY_JOB = ("edit", "create", "delete", "copy away")
IN_CONSOLE = ("edit", "rename file", "rename folder")


def without_conflict_copies(files):
    """Their names have the time of day, so a seed could not repeat their changes."""
    return {name: data for name, data in files.items() if "conflicted copy" not in name}


class History(ExitStack):
    """The first computer, the job and the console use the first site, and the second computer the last."""

    def __init__(self, desk, demos, versions, seed):
        super().__init__()
        self.desk, self.random, self.numbers = desk, random.Random(seed), itertools.count()
        self.sites = [desk.job, *(client("s3", demo, desk.keys) for demo in demos[1:])]
        urls = demos[0].described["console"][0], demos[-1].described["console"][-1]
        self.relays = [self.enter_context(Interrupter(url)) for url in urls]
        self.computers = [
            desk.computer(it, relay.url) for it, relay in zip(versions, self.relays, strict=True)
        ]
        for computer in self.computers:
            computer.set_chunk_size(CHUNK_BYTES)
        # What somebody has saved, and nobody has overwritten or deleted who had it at hand.
        self.saved = set()
        # While a partition heals: the files of the other site, which may arrive at any moment.
        self.arriving = {}
        self.seed, self.running = seed, None
        print(f"seed {seed}, clients {', '.join(versions)}")

    def begin(self):
        self.desk.put({f"run/sub{number % 2}/f{number}": self._content() for number in range(6)})
        self.converge()

    def _content(self):
        number = next(self.numbers)
        data = f"content {number}".encode().ljust(self.random.choice([20, 20, 20, 2 * CHUNK_BYTES]) + number)
        self.saved.add(data)
        return data

    def change(self, who):
        try:
            self._change(who)
        except ClientError as error:
            # An arriving deletion or rename can remove a key that was just listed.
            if not self.arriving or error.response["Error"]["Code"] != "NoSuchKey":
                raise

    def _allow_overwrite(self, key, seen):
        """The job and the console set no conditions, so they replace what has arrived since they looked."""
        if self.arriving.get(key) != seen:
            self.saved.discard(self.arriving.get(key))

    def _change(self, who):
        computer = self.computers[who] if isinstance(who, int) else None
        files = without_conflict_copies((computer or self.desk).files())
        if not (names := [name for name in files if "/" in name]):
            return
        name, fresh = self.random.choice(names), f"n{next(self.numbers)}"
        folder = self.random.choice(PurePosixPath(name).parents[:-1])
        inside, beside = f"{folder}/{fresh}", str(folder.with_name(fresh))
        action = self.random.choice({"job": BY_JOB, "console": IN_CONSOLE}.get(who, ON_COMPUTER))
        print(f"seed {self.seed}, {who}: {action}, {name}, {folder}, {fresh}")
        if action in ("edit", "delete"):
            self.saved.discard(files[name])
            if not computer:
                self._allow_overwrite(name, files[name])
        if action in ("edit", "create"):
            self._write(computer or who, name if action == "edit" else inside)
        elif action == "delete":
            (computer.remove if computer else self._delete)(name)
        elif action == "copy away":
            for key in self.desk.listing():
                if key.startswith(f"{folder}/"):
                    self.desk.put({beside + key.removeprefix(str(folder)): (data := self.desk.get(key))})
                    self._allow_overwrite(key, data)
                    self._delete(key)
        else:
            pair = (name, inside) if action == "rename file" else (f"{folder}/", f"{beside}/")
            (computer.rename if computer else self._rename)(*pair)

    def _rename(self, old, new):
        response = self.desk.rename(old, new)
        assert response.ok or (self.arriving and response.status_code == 404), response.text

    def _write(self, who, name):
        if who == "console":
            self.desk.in_console(
                "PUT", f"/s3/{self.desk.bucket}/{name}", data=self._content()
            ).raise_for_status()
        elif who == "job":
            self.desk.put({name: self._content()})
        else:
            who.write(name, self._content())

    def _delete(self, key):
        self.desk.job.delete_object(Bucket=self.desk.bucket, Key=key)

    def play_round(self, fault=None):
        """Makes some changes, and synchronises one computer. `fault` returns a context, which is entered
        during that run. Returns the client's exit status if the fault has occurred."""
        for _ in range(4):
            self.change(self.random.choice(ACTORS))
        number = self.running = self.random.randrange(2)
        computer, relay, site = self.computers[number], self.relays[number], self.sites[-number]
        local, remote = computer.files(), self.desk.listing(site)
        with ExitStack() as faults:
            if fault:
                relay.after(self.random.randrange(1, 5), lambda: faults.enter_context(fault(self)))
            status = computer.sync(timeout=300).status
            has_occurred = fault and relay.cancel()
        print(f"seed {self.seed}, {number}: sync, status {status}", "with the fault" if has_occurred else "")
        kept = local.keys() & remote.keys() & self.desk.listing(site).keys()
        assert kept <= computer.files().keys(), "a file that the site has was removed from the computer"
        return status if has_occurred else None

    def converge(self, view=dict):
        """Synchronises until `view` of the files is the same everywhere."""

        def agree():
            synchronise(*self.computers)
            copies = [it.files() for it in self.computers] + [self.desk.files(site) for site in self.sites]
            views = [
                view({name: (data.strip(), len(data)) for name, data in files.items()}) for files in copies
            ]
            assert all(it == views[0] for it in views), views
            lost = self.saved.difference(*(files.values() for files in copies))
            assert not lost, f"lost: {sorted(data.strip() for data in lost)}"
            return True

        wait_for(
            agree, CONVERGES_S, f"all copies of seed {self.seed} agree and have every saved content", 0.3
        )
