"""A plugin of pytest that records the passes of each file, so that a failure repeats only its own file.

`--records` names a folder that `tests/run` has chosen by the sources of the programs.
"""

import json
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest

from harness import exercised

from . import inputs


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--records", type=Path, help="record the tests that pass in this folder")
    parser.addoption(
        "--resume", type=Path, help="skip the files that have passed, and list them in this file"
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.option.records:
        config.pluginmanager.register(FileRecords(config.option.records, config.option.resume))


class FileRecords:
    """A record maps each test of a file that has passed to its notes for the suite `coverage`."""

    def __init__(self, folder: Path, resumed: Path | None) -> None:
        self.folder, self.resumed = folder, resumed
        self.records: dict[Path, Path] = {}
        self.not_passed: set[str] = set()
        folder.mkdir(parents=True, exist_ok=True)

    def read(self, file: Path) -> dict[str, list[str]]:
        record = self.records[file]
        return json.loads(record.read_text()) if record.exists() else {}

    def write(self, item: pytest.Item, notes: list[str] | None) -> None:
        passes = self.read(item.path) | {item.nodeid: notes}
        draft = self.records[item.path].with_suffix(".draft")
        draft.write_text(json.dumps({test: notes for test, notes in passes.items() if notes is not None}))
        draft.replace(self.records[item.path])

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        selected = defaultdict(set)
        for item in items:
            selected[item.path].add(item.nodeid)
        for file, tests in selected.items():
            self.records[file] = self.folder / f"{file.stem}-{inputs.digest(file)}"
            passes = self.read(file)
            if self.resumed and tests <= passes.keys():
                items[:] = [item for item in items if item.path != file]
                exercised.save([note for test in tests for note in passes[test]])
                with self.resumed.open("a") as names:
                    names.write(f"{file}\n")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed and not hasattr(report, "wasxfail"):
            self.not_passed.add(report.nodeid)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Any:
        self.write(item, None)
        result = yield
        if item.nodeid not in self.not_passed:
            self.write(item, exercised.noted())
        return result
