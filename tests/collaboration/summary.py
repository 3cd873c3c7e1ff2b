"""What a run has found, and whether it passes."""

from collections import Counter

from .steps import STEPS

# From so many random histories on, each kind of step must succeed in them, and not only in the stored ones.
MANY_HISTORIES = 100


class Summary:
    def __init__(self):
        self.successes, self.replayed, self.refusals = Counter(), Counter(), Counter()
        # How many random histories have ended in which way.
        self.histories = Counter()
        # The seeds that have met each known fault.
        self.known = {}
        self.passed, self.failures = 0, []

    def add_seed(self, seed, outcome):
        self.successes += outcome.successes
        self.refusals.update(outcome.history.steps[number - 1].name for number in outcome.refusals)
        self.histories[outcome.ending] += 1
        for name in outcome.known:
            self.known.setdefault(name, []).append(seed)
        self._judge(f"seed {seed}", outcome.alarm)

    def add_replay(self, name, outcome):
        self.replayed += outcome.successes
        self._judge(name, outcome.alarm)

    def add_known(self, fault, outcome):
        self.replayed += outcome.successes
        is_stale = fault.name not in outcome.known
        self._judge(
            fault.name, outcome.alarm or (is_stale and "its history no longer fails; remove the entry")
        )

    def require_all_steps(self):
        done = (
            self.successes if self.histories["complete"] >= MANY_HISTORIES else self.successes + self.replayed
        )
        missing = ", ".join(name for name in STEPS if not done[name])
        self._judge("coverage", missing and f"these steps never succeeded: {missing}")

    def _judge(self, name, failure):
        if failure:
            self.failures.append(f"{name}: {failure}")
        else:
            self.passed += 1

    def text(self, seconds):
        lines = []
        if self.histories:
            lines.append(f"\n{'STEP':20} SUCCEEDED  REFUSED  IN REPLAYS")
            lines += (
                f"{it:20} {self.successes[it]:9} {self.refusals[it]:8} {self.replayed[it]:11}" for it in STEPS
            )
            lines.append(f"\n{'KNOWN FAULT':66} HISTORIES  FIRST SEED")
            lines += (f"{name:66} {len(seeds):9}  {min(seeds)}" for name, seeds in sorted(self.known.items()))
            endings = ", ".join(f"{count} {ending}" for ending, count in self.histories.most_common())
            lines.append(f"\nRandom histories: {endings}.")
        lines += (f"FAILED {failure}" for failure in self.failures)
        return "\n".join([*lines, f"{self.passed} passed, {len(self.failures)} failed in {seconds:.0f} s"])
