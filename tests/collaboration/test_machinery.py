"""The parts of the collaboration test that need no site."""

from collections import Counter

import pytest

from collaboration import known
from collaboration.history import STORED, History, Step
from collaboration.knowledge import Event, Setting
from collaboration.play import Outcome
from collaboration.shrink import shrink
from collaboration.steps import STEPS
from collaboration.summary import MANY_HISTORIES, Summary
from collaboration.world import Violation

EMPTY = History(1, 1, [])
FAULT = known.KnownFault("area/fault", "", "lost: .* gone", "", ["rebuilt", "small | large"])


def made_at(site):
    return Event(1, {site}, {site: 1})


def test_a_change_binds_a_site_only_once_it_has_arrived():
    setting, event = Setting("old"), made_at("lyon")
    setting.set(event, "new")
    assert (setting.at("lyon"), setting.at("beijing")) == ({"new"}, {"old", "new"})
    event.pass_on("lyon", "beijing", 2)
    event.pass_on("beijing", "paris", 2)
    assert (setting.at("beijing"), setting.at("paris")) == ({"new"}, {"old", "new"})
    event.forget_at("lyon")
    event.pass_on("beijing", "paris", 3)
    assert setting.at("paris") == {"new"}


@pytest.mark.parametrize(("always_wins", "values"), [(False, {1, 2}), (True, {2})])
def test_either_concurrent_change_may_win_unless_one_is_a_revocation(always_wins, values):
    setting, first = Setting(0), made_at("lyon")
    setting.set(first, 1)
    setting.set(made_at("beijing"), 2, always_wins=always_wins)
    first.pass_on("lyon", "beijing", 2)
    assert setting.at("beijing") == values


@pytest.mark.parametrize("width", [1, 6])
def test_shrinking_leaves_only_what_the_failure_needs(width):
    needed = ["invite", "write", "share", "rename"]

    def fails(history):
        names = (step.name for step in history.steps)
        return history.sites > 1 and all(name in names for name in needed)

    history = History.parse((STORED / "researchers.txt").read_text())._replace(sites=3, nodes=3)
    shrunk = shrink(history, lambda tried: [it if fails(it) else None for it in tried], width, 60)
    assert (shrunk.sites, shrunk.nodes, [step.name for step in shrunk.steps]) == (2, 1, needed)


def test_a_history_survives_its_text():
    history = History(2, 1, [Step("drop_local_copy", {"laptop": "laptop1", "path": "Shared/it's #1 (ada)/"})])
    assert History.parse(str(history)) == history


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("# only a comment", "the history is empty"),
        ("start sites=4 nodes=1", "line 1: expected `start sites=N"),
        (f"{EMPTY}\ndance", "line 3: there is no step called 'dance'"),
        (f"{EMPTY}scrub", "line 2: expected `scrub site=...`"),
        (f"{EMPTY}scrub site='lyon", "line 2: No closing quotation"),
    ],
)
def test_a_wrong_line_is_named(text, message):
    with pytest.raises(ValueError, match=message):
        History.parse(text)


def test_the_stored_histories_have_every_kind_of_step():
    texts = [it.read_text() for it in STORED.glob("*.txt")]
    texts += [it.history for it in known.parse(known.FILE.read_text())]
    assert {step.name for text in texts for step in History.parse(text).steps} == STEPS.keys()


def test_a_known_fault_needs_its_symptom_and_all_its_facts():
    violation = Violation("lost", None, "a is gone", {"rebuilt", "large", "versioning"})
    assert FAULT.explains(violation)
    assert not FAULT.explains(violation._replace(rule="unsent-lost"))
    assert not FAULT.explains(violation._replace(facts={"rebuilt", "inline"}))


def test_a_known_fault_whose_history_passes_is_an_error():
    summary = Summary()
    summary.add_known(FAULT, Outcome(EMPTY, known={FAULT.name: None}))
    assert not summary.failures
    summary.add_known(FAULT, Outcome(EMPTY))
    assert "FAILED area/fault: its history no longer fails" in summary.text(1)


@pytest.mark.parametrize(("seeds", "missing"), [(1, "scrub"), (MANY_HISTORIES, "scrub, heal")])
def test_a_run_fails_if_a_kind_of_step_never_succeeds(seeds, missing):
    summary = Summary()
    summary.add_replay("stored", Outcome(EMPTY, successes=Counter(["heal"])))
    for seed in range(seeds):
        summary.add_seed(seed, Outcome(EMPTY, successes=Counter(STEPS.keys() - {"heal", "scrub"})))
    summary.require_all_steps()
    assert summary.failures == [f"coverage: these steps never succeeded: {missing}"]
