"""Plays one history against new sites."""

import gc
import os
import shutil
import tempfile
import time
import traceback
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from .checks import check
from .client import Inapplicable, Refused
from .generate import TimeIsUp
from .history import History
from .replication import catch_up, complete_hand_overs, resolve_conflicts
from .steps import STEPS, disks, files, laptops, sites
from .world import Broken, Violation, World


@dataclass
class Outcome:
    # Without the steps that did not apply.
    history: History
    # For the number of each step that did not succeed, the reason.
    refusals: dict = field(default_factory=dict)
    successes: Counter = field(default_factory=Counter)
    # The first violation that each known fault explains, by its name.
    known: dict = field(default_factory=dict)
    alarm: Violation | None = None
    ending: str = "complete"
    seconds: float = 0

    def transcript(self):
        """The history with comments. It can be replayed."""
        lines = str(self.history).splitlines()
        for number, reason in self.refusals.items():
            lines[number] += f"  # refused: {' '.join(reason.split())}"
        for name, violation in [*self.known.items(), *[("ALARM", self.alarm)] * bool(self.alarm)]:
            lines[min(violation.step, len(lines) - 1)] += f"\n# {name}: {violation}".replace(
                "\n", "\n# "
            ).replace("# # ", "# ")
        return "\n".join(lines) + "\n"


def play(source, known, keep_in=None, until=None):
    """Plays a `History` or a `Generator`, up to an alarm or the known fault `until`.

    After an alarm, the logs of the nodes and laptops are copied to the folder `keep_in`.
    """
    # The worlds that this process has played before hold their ports until they are collected.
    gc.collect()
    outcome, start = Outcome(History(source.sites, source.nodes, [])), time.monotonic()

    def on_violation(violation):
        fault = next((it for it in known if it.explains(violation)), None)
        if fault:
            outcome.known.setdefault(fault.name, violation)
        else:
            outcome.alarm = violation
        if not fault or fault.ends_history or fault.name == until:
            raise Broken

    with tempfile.TemporaryDirectory(prefix="history-", dir=os.environ.get("MUCURA_TEST_DIR")) as folder:
        with World(Path(folder), source.nodes, on_violation) as world:
            try:
                world.add_sites(source.sites)
                catch_up(world, [], is_thorough=True)
                for step in (
                    source.steps if isinstance(source, History) else source.steps(world, outcome.successes)
                ):
                    _take(world, step, outcome)
                world.step = len(outcome.history.steps) + 1
                _finish(world)
            except TimeIsUp:
                outcome.ending = "cut off by the time limit"
            except Broken:
                outcome.ending = "ended by a known fault"
            except Exception:
                outcome.alarm = Violation("error", None, traceback.format_exc(limit=-4), step=world.step)
        if outcome.alarm:
            outcome.ending = "ended by an alarm"
        if outcome.alarm and keep_in:
            keep_in.mkdir(parents=True, exist_ok=True)
            for log in [*Path(folder).glob("*.log"), *Path(folder).glob("*/node?.log")]:
                shutil.copy(log, keep_in / "-".join(log.relative_to(folder).parts))
    outcome.seconds = time.monotonic() - start
    return outcome


def _take(world, step, outcome):
    kind, steps = STEPS[step.name], outcome.history.steps
    steps.append(step)
    world.step = len(steps)
    try:
        arguments = kind.resolve(world, step.arguments)
        kind.function(world, **arguments)
        outcome.successes[step.name] += 1
    except Inapplicable:
        steps.pop()
        return
    except Refused as error:
        outcome.refusals[world.step] = str(error)
    named = [arguments[name] for name in ("bucket", "into") if name in arguments]
    if kind.is_thorough:
        _settle(world)
    elif "laptop" not in arguments or step.name == "sync":
        buckets = [it for it in world.buckets if it in named or not named]
        catch_up(world, buckets, is_thorough=False)
        check(world, buckets, is_thorough=False)


def _settle(world):
    catch_up(world, world.buckets, is_thorough=True)
    resolve_conflicts(world)
    complete_hand_overs(world)
    check(world, world.buckets, is_thorough=True)


def _finish(world):
    """Ends all faults, and checks what must hold then."""
    world.wan.partitions.clear()
    for ending in (sites.restart, sites.unpause, disks.replace_disk):
        for site in world.sites:
            with suppress(Inapplicable):
                ending(world, site)
    catch_up(world, world.buckets, is_thorough=True)
    for laptop in world.laptops.values():
        laptops.check_converges(world, laptop)
        catch_up(world, world.buckets, is_thorough=True)
    for _ in world.sites:
        for bucket in world.buckets:
            for site in list(bucket.paused_at):
                sites.release(world, site, bucket)
                catch_up(world, [bucket], is_thorough=True)
    _settle(world)
    for bucket in world.buckets:
        with suppress(Refused):
            files.prove_trash(world, bucket.sites[0], bucket)
