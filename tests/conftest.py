"""What all suites share: a folder and a site for each test, logs that are kept when it fails,
and the rule that no site warns of what its test did not provoke."""

import ctypes
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from harness import exercised, tiers
from harness.demo import REPOSITORY, STEADY_LEADER, Demo
from harness.drills import KEPT_REPORTS, Drill, hold
from harness.site_log import UnannouncedLines, check_all_sites, logs_of_all_sites

FULL = os.environ.get("MUCURA_FULL_SIZE") == "1"
KEPT_LOGS = Path(os.environ.get("MUCURA_TEST_LOGS", REPOSITORY / "target" / "test-logs"))
CLONE_NEWNS = 0x20000


def pytest_configure() -> None:
    """Gives each process of pytest mounts of its own. A testbed copies all mounts that it sees when it starts, and would otherwise
    keep alive what a test beside it unmounts."""
    if os.geteuid() == 0 and ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0:
        subprocess.run(["mount", "--make-rslave", "/"], check=True)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Runs before pytest selects tests by their markers."""
    tiers.select(config, items)
    # The shared site runs until the end, and costs CPU time even while it is idle. So its files come last.
    sharing = {item.path for item in items if "shared_demo" in getattr(item, "fixturenames", ()) or item.path.parent.name == "clients"}
    items.sort(key=lambda item: item.path in sharing)


def pytest_runtest_logstart() -> None:
    exercised.discard()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item):
    """Fails a test during which a site warned of something that the test did not announce."""
    try:
        result = yield
    except BaseException:
        # The next test is not to blame for what was logged in this one.
        with suppress(UnannouncedLines):
            check_all_sites()
        raise
    check_all_sites()
    exercised.save(exercised.noted())
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item):
    """Keeps the logs of what failed, and says where."""
    report = yield
    if report.failed:
        own: Path | None = getattr(item, "funcargs", {}).get("folder")
        # Not those further down: there may be mounts that do not answer any more.
        logs = {**logs_of_all_sites(), **_logs_in(own)}
        if logs:
            report.sections.append(("logs", f"kept in {_keep_logs(_plain(item.nodeid), logs)}"))
    return report


def _plain(name: str) -> str:
    """No brackets: some clients take them for a pattern."""
    return re.sub(r"[^\w-]+", "-", name)


def _logs_in(folder: Path | None) -> dict[Path, str]:
    return {log: log.name for log in folder.glob("*.log")} if folder else {}


def _keep_logs(name: str, logs: Mapping[Path, str]) -> Path:
    """Copies each of the logs to where its value says, in a folder of this name."""
    kept = KEPT_LOGS / name
    for log, place in logs.items():
        (kept / place).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(log, kept / place)
    return kept


@contextmanager
def _work_folder(name: str, on_disk: bool = False) -> Iterator[Path]:
    """An empty folder, which is gone afterwards. `tests/run` sets `MUCURA_TEST_DIR` to a folder in memory."""
    base = None if on_disk else os.environ.get("MUCURA_TEST_DIR")
    if base:
        Path(base).mkdir(parents=True, exist_ok=True)
    made = Path(tempfile.mkdtemp(prefix=f"mucura-{name[:40]}-", dir=base))
    try:
        yield made
    except BaseException:
        # A site that did not start or did not end well: the folder is gone when pytest reports it.
        print(f"logs are kept in {_keep_logs(made.name, logs_of_all_sites())}")
        raise
    finally:
        shutil.rmtree(made, ignore_errors=True)


@pytest.fixture
def folder(request: pytest.FixtureRequest) -> Iterator[Path]:
    """An empty folder of this test's own."""
    # Tests that need root mount file systems, and those that run alone measure times that include the disk.
    on_disk = any(request.node.get_closest_marker(marker) for marker in ("disk", "root", "alone"))
    with _work_folder(_plain(request.node.name), on_disk) as made:
        yield made


@pytest.fixture(scope="module")
def module_folder(request: pytest.FixtureRequest) -> Iterator[Path]:
    """An empty folder for the tests of a file."""
    with _work_folder(request.module.__name__.rsplit(".", 1)[-1]) as made:
        yield made


@pytest.fixture
def new_demo(folder: Path) -> Iterator[Callable[..., Demo]]:
    """Makes running demos of this test's own."""
    demos: list[Demo] = []

    def make(
        nodes: int = 3, drives: int = 2, environment: dict[str, str] | None = None, options: Sequence[str] = ()
    ) -> Demo:
        demo = Demo(folder / f"site-{len(demos)}", nodes, drives, environment, options)
        demos.append(demo)
        return demo.start()

    yield make
    for demo in demos:
        demo.kill_all()


@pytest.fixture(scope="session")
def shared_demo() -> Iterator[Demo]:
    """One demo for all tests of this process that only use a healthy site."""
    # One lies within the other, so that they must be told apart.
    domains = {"MUCURA_S3_DOMAINS": "localhost", "MUCURA_S3_WEBSITE_DOMAINS": "web.localhost"}
    with _work_folder("shared") as root:
        demo = Demo(root, environment=domains | STEADY_LEADER)
        try:
            yield demo.start()
            demo.stop()
            demo.log.check()
        finally:
            demo.kill_all()


@pytest.fixture(scope="module")
def demo_of_module(request: pytest.FixtureRequest) -> Iterator[Demo]:
    """One demo for the tests of a file, which may harm it. It is slow to replace a leader."""
    with _work_folder(request.module.__name__.rsplit(".", 1)[-1]) as root:
        demo = Demo(root, environment=STEADY_LEADER)
        try:
            yield demo.start()
        finally:
            demo.kill_all()


@pytest.fixture(scope="module")
def linked_demos(request: pytest.FixtureRequest) -> Iterator[tuple[Demo, Demo]]:
    """The linked sites lyon and beijing, of one node each, for the tests of a file."""
    with _work_folder(request.module.__name__.rsplit(".", 1)[-1]) as root:
        lyon, beijing = (Demo(root / name, nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
        try:
            for demo in (lyon, beijing):
                demo.start()
            beijing.ctl().run("site", "accept", "--yes", lyon.ctl().json("site", "invite")["invitation"])
            yield lyon, beijing
        finally:
            lyon.kill_all()
            beijing.kill_all()


@pytest.fixture
def seed() -> int:
    """The same in every run, unless `MUCURA_SEED` names another. It is printed with every failure."""
    value = int(os.environ.get("MUCURA_SEED", "1"))
    print(f"MUCURA_SEED={value}")
    return value


@pytest.fixture
def drill(request: pytest.FixtureRequest, folder: Path, seed: int) -> Drill:
    """Holds a drill of the faults that it is given, which must pass, and gives its report. The other arguments are the keys of
    `chaos/src/drills.toml`."""
    # Only a test that is about timing, and therefore marked `alone`, holds the site to the usual limits.
    limits = "" if request.node.get_closest_marker("alone") else "outage_s = 60, errors_percent = 50, lost_data_s = 120"

    def hold_faults(*faults: str, **keys: int) -> dict[str, Any]:
        name = re.sub("[^a-z0-9]+", "-", request.node.name)
        lines = [f"{key} = {json.dumps(value)}" for key, value in {"name": name, "faults": faults, "hold_s": 3, **keys}.items()]
        (folder / "drill.toml").write_text("\n".join([*lines, f"limits = {{ {limits} }}"]))
        return hold(KEPT_REPORTS, "run", folder / "drill.toml", f"--seed={seed}")

    return hold_faults
