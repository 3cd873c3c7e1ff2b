"""The command line of `tests/run collaboration`."""

import argparse
import itertools
import json
import os
import random
import shutil
import sys
import time
from pathlib import Path

from harness.demo import REPOSITORY, binary
from harness.sync_client import UNPACKED

from . import known
from .generate import Generator
from .history import SITES_MAX, STORED, History
from .run import Run
from .steps import STEPS

DESCRIPTION = """\
Plays random histories of researchers, laptops, operators and faults against real sites.
Without --seed, --replay or --known, it replays all stored histories and then plays new seeds."""
EXAMPLES = """\
examples:
  tests/run collaboration --minutes 45                       a long run
  tests/run collaboration --sites 1 --stress back_up rebuild  a run with many rebuilds
  tests/run collaboration --seed 7 --programs target/release  one history, against another build
  tests/run collaboration --known apps/                      do these known faults still occur?"""


def positive(text):
    if not 0 < float(text) < float("inf"):
        raise ValueError(text)
    return float(text)


def make_parser():
    parser = argparse.ArgumentParser(
        "tests/run collaboration",
        description=DESCRIPTION,
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add, several = parser.add_argument, {"nargs": "+", "action": "extend", "default": []}
    add("--programs", type=Path, metavar="FOLDER", help="the folder with mucura and mucuractl")
    add("--minutes", type=positive, default=30, help="how long to play (default: 30)")
    add("--first-seed", type=int, metavar="N", help="the first of the seeds (default: a random one)")
    add("--sites", type=int, choices=range(1, SITES_MAX + 1), help="give every history so many sites")
    add("--stress", choices=STEPS, metavar="STEP", help="make these steps frequent", **several)
    add("--seed", type=int, metavar="N", help="play only these seeds", **several)
    add("--replay", type=Path, metavar="FILE", help="play only these histories", **several)
    add("--known", nargs="?", const="", metavar="PREFIX", help="play only the histories of known faults")
    add("--shrink-to", metavar="FAULT", help="shrink a history that meets this known fault")
    add("--shrink-minutes", type=float, default=10, metavar="N", help="time to shrink an alarm (default: 10)")
    add("--jobs", type=positive, metavar="N", help="histories side by side (default: 6 for each core)")
    add("--json", action="store_true", help="print the summary as JSON")
    return parser


def read(parser, file, parse):
    try:
        return parse(file.read_text("utf-8-sig"))
    except (OSError, ValueError) as error:
        parser.error(f"{file}: {error}")


def check_programs(parser, needs_laptops):
    for program in map(binary, ("mucura", "mucuractl")):
        if not os.access(program, os.X_OK):
            parser.error(f"there is no program {program}")
    if needs_laptops and not (shutil.which("nextcloudcmd") and (UNPACKED / "installed").exists()):
        parser.error("a version of nextcloudcmd is missing (tests/run collaboration --install)")


def main():
    parser = make_parser()
    options = parser.parse_args()
    if options.programs:
        os.environ["MUCURA_BIN_DIR"] = str(options.programs.resolve())
    is_whole = not (options.seed or options.replay or options.known is not None)
    faults = read(parser, known.FILE, known.parse)
    prefix = "" if is_whole else options.known
    chosen = [it for it in faults if prefix is not None and it.name.startswith(prefix)]
    if (prefix and not chosen) or options.shrink_to not in (None, *(it.name for it in faults)):
        parser.error(f"{known.FILE.name} has no such fault")
    files = sorted(STORED.glob("*.txt")) if is_whole else options.replay
    histories = [(file.stem, read(parser, file, History.parse)) for file in files]
    texts = [*(it.history for it in chosen), *(str(it) for _, it in histories)]
    check_programs(parser, is_whole or options.seed or any("connect_laptop" in it for it in texts))

    folder = Path(os.environ.get("MUCURA_TEST_LOGS", REPOSITORY / "target/test-logs")) / "collaboration"
    jobs = max(1, int(options.jobs or 6 * len(os.sched_getaffinity(0))))
    with Run(jobs, faults, folder) as run:
        run.say(f"the histories are written to {folder}")
        stored = [*(run.replay_task(*it) for it in histories), *map(run.known_task, chosen)]
        run.play_all(itertools.chain(stored, map(run.seed_task, generators(options, is_whole))))
        if is_whole:
            run.summary.require_all_steps()
        shrink_shortest(run, options)
    print(json.dumps(vars(run.summary)) if options.json else run.summary.text(run.seconds))
    return bool(run.summary.failures)


def generators(options, is_whole):
    if not is_whole:
        return [Generator(seed, options.sites, options.stress) for seed in options.seed]
    deadline = time.monotonic() + 60 * options.minutes
    first = 1000 * random.randrange(1, 10**4) if options.first_seed is None else options.first_seed
    seeds = itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(first))
    return (Generator(seed, options.sites, options.stress, deadline) for seed in seeds)


def shrink_shortest(run, options):
    until = options.shrink_to
    failed = [name for name, it in run.outcomes.items() if (until in it.known if until else it.alarm)]
    if failed and options.shrink_minutes > 0:
        name = min(failed, key=lambda it: run.outcomes[it].seconds)
        run.shrink(name, 60 * options.shrink_minutes, until)


if __name__ == "__main__":
    sys.exit(main())
