"""The reference pages list exactly the commands and metrics that exist. These tests start no site."""

import re
from typing import NamedTuple

from harness import surface
from harness.demo import REPOSITORY

PAGES = REPOSITORY / "docs" / "reference"
TELEMETRY = REPOSITORY / "node" / "telemetry" / "src"
RECORDS = REPOSITORY / "tests" / "recorded" / "surface"

# A call that defines a metric: the function, the name, the help text, and the labels if there are any.
DEFINITION = re.compile(
    r'([\w:]+)\(\s*(?:registry,\s*)?"(mucura_\w+)",\s*"[^"]*"(?:,\s*(&\[[^\]]*\]|"\w+"))?'
)
# The metrics that each of these functions defines, as the suffix of the name and the type.
DEFINERS = {
    "one": {"": "gauge"},
    "many": {"": "gauge"},
    "define::gauge": {"": "gauge"},
    "define::gauges": {"": "gauge"},
    "define::counters": {"": "counter"},
    "define::histograms": {"": "histogram"},
    "OperationMetrics::new": {
        "s_total": "counter",
        "_failures_total": "counter",
        "_seconds_total": "counter",
    },
}


class Metric(NamedTuple):
    name: str
    type: str
    labels: list[str]


def defined_metrics() -> list[Metric]:
    """The metrics that the sources of the telemetry crate define."""
    metrics = []
    # The names in logging.rs are those of crates.
    for source in (path for path in TELEMETRY.rglob("*.rs") if path.name != "logging.rs"):
        code = source.read_text().partition("#[cfg(test)]\nmod tests {")[0]
        definitions = DEFINITION.findall(code)
        names = re.findall(r'"(mucura_\w+)"', code)
        assert [name for _, name, _ in definitions] == names, f"DEFINITION misses a metric of {source}"
        for function, name, labels in definitions:
            for suffix, kind in DEFINERS[function].items():
                metrics.append(Metric(name + suffix, kind, re.findall(r"\w+", labels)))
    return metrics


def test_the_page_of_commands_lists_every_command_once() -> None:
    """Subcommands are left to `--help` and the man pages."""
    names = [name.split() for name in surface.of_programs()]
    commands = [f"{words[1]} {words[2]}" for words in names if words[0] in ("command", "alias") and words[2:]]
    listed = []
    for section in (PAGES / "commands.md").read_text().split("\n## ")[1:]:
        for cell in re.findall(r"^\| [A-Z\[].* \| (`[a-z-]+`(?:, `[a-z-]+`)*) \|$", section, re.M):
            listed += [f"{section.split()[0]} {name}" for name in re.findall(r"[a-z-]+", cell)]
    assert sorted(listed) == sorted(set(commands))


def test_the_page_of_metrics_lists_every_metric_once_with_its_type_and_labels() -> None:
    rows = re.findall(r"^\| `(mucura_\w+)` \| (\w+) \|([^|]*)\|", (PAGES / "metrics.md").read_text(), re.M)
    listed = [Metric(name, kind, re.findall(r"\w+", labels)) for name, kind, labels in rows]
    assert sorted(listed) == sorted(defined_metrics())


def test_the_sources_define_every_metric_that_a_release_served() -> None:
    """Checks `defined_metrics` against what real nodes have exported."""
    lines = {line for record in RECORDS.glob("*.txt") for line in record.read_text().splitlines()}
    released = {line for line in lines if line.startswith("metric ")}
    assert released, f"{RECORDS} holds no metric"
    assert released <= {f"metric {metric.name} {metric.type}" for metric in defined_metrics()}
