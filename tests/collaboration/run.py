"""Plays many histories side by side, each in a process of its own."""

import itertools
import multiprocessing
import re
import sys
import time
from concurrent.futures import FIRST_COMPLETED, ProcessPoolExecutor, wait
from functools import partial

from .history import History
from .play import play
from .shrink import shrink
from .summary import Summary


class Run(ProcessPoolExecutor):
    """A task consists of a name, a function that plays it, and one that takes its outcome."""

    def __init__(self, jobs, known, folder):
        super().__init__(jobs, multiprocessing.get_context("fork"))
        self.jobs, self.known, self.folder = jobs, known, folder
        self.summary, self.outcomes, self._start = Summary(), {}, time.monotonic()
        folder.mkdir(parents=True, exist_ok=True)

    @property
    def seconds(self):
        return time.monotonic() - self._start

    def seed_task(self, generator):
        seed = generator.seed
        return f"seed-{seed}", partial(play, generator, self.known), partial(self.summary.add_seed, seed)

    def replay_task(self, name, history):
        return f"replay-{name}", partial(play, history, self.known), partial(self.summary.add_replay, name)

    def known_task(self, fault):
        name = fault.name.replace("/", "-")
        replay = partial(play, History.parse(fault.history), self.known, until=fault.name)
        return name, replay, partial(self.summary.add_known, fault)

    def play_all(self, tasks):
        tasks, running = iter(tasks), {}
        while True:
            for name, function, take in itertools.islice(tasks, self.jobs - len(running)):
                running[self.submit(function, self.folder / name)] = name, take
            if not running:
                return
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                name, take = running.pop(future)
                outcome = self.outcomes[name] = future.result()
                take(outcome)
                (self.folder / f"{name}.txt").write_text(outcome.transcript())
                alarm = f"\n        {outcome.alarm}" if outcome.alarm else ""
                steps = outcome.successes.total()
                self.say(f"{name}: {steps} steps in {outcome.seconds:.0f} s, {outcome.ending}{alarm}")

    def shrink(self, name, limit_s, until=None):
        """Shrinks a played history while it raises its alarm, or meets the known fault `until`."""
        first = self.outcomes[name]

        def failure_of(outcome):
            violation = outcome.known.get(until) if until else outcome.alarm
            return violation and (until or _wording(violation))

        def reproduce(histories):
            outcomes = self.map(partial(play, known=self.known, until=until), histories)
            return [it.history if failure_of(it) == failure_of(first) else None for it in outcomes]

        self.say(f"shrinking {name} for up to {limit_s / 60:g} minutes")
        violation = first.known[until] if until else first.alarm
        steps = first.history.steps[: violation.step]
        history = shrink(first.history._replace(steps=steps), reproduce, min(self.jobs, 6), limit_s)
        file = self.folder / f"{name}-shrunk.txt"
        file.write_text(str(history))
        self.say(f"{len(history.steps)} of {len(steps)} steps are left:\n\n{history}")
        print(f"replay with: tests/run collaboration --replay {file}", file=sys.stderr)

    def say(self, text):
        print("[{:02}:{:02}]".format(*divmod(int(self.seconds), 60)), text, file=sys.stderr, flush=True)


def _wording(violation):
    """What stays of a violation when its names and numbers change."""
    return violation.rule, re.findall(r"(?<= )[a-z]{4,}(?= )", violation.text)[:2]
