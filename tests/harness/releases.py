"""The programs of earlier releases, built from the git history."""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path

from .demo import REPOSITORY

# The releases from which an upgrade is tested.
FIRST_RELEASE = "45b246a"
PREVIOUS_RELEASE = "c7d50e8c"
PROGRAMS = ("mucura", "mucuractl")
# A first build compiles all dependencies of that release.
BUILD_TIMEOUT_S = 3 * 3600


def old_programs() -> Path:
    """The directory of the previous release. `MUCURA_OLD_PROGRAMS` names ready ones, and `MUCURA_OLD_COMMIT`
    another commit to build."""
    if ready := os.environ.get("MUCURA_OLD_PROGRAMS"):
        missing = [name for name in PROGRAMS if not (Path(ready) / name).is_file()]
        assert not missing, f"MUCURA_OLD_PROGRAMS names {ready}, which lacks {missing}"
        return Path(ready).resolve()
    return programs_of(os.environ.get("MUCURA_OLD_COMMIT", PREVIOUS_RELEASE))


def programs_of(name: str, profile: str = "checked") -> Path:
    """The directory with the programs of a commit, which are built the first time."""
    commit = _resolve(name)
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "mucura" / "releases"
    cache.mkdir(parents=True, exist_ok=True)
    # Several workers of pytest may ask at the same time.
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (cache / commit).exists():
            _build(commit, cache, profile)
    return cache / commit


def _resolve(name: str) -> str:
    command = ["git", "rev-parse", "--quiet", "--verify", f"{name}^{{commit}}"]
    found = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)
    assert found.returncode == 0, (
        f"commit {name} is not in this checkout: run `git fetch --unshallow`, or set MUCURA_OLD_PROGRAMS to "
        f"a directory with its programs"
    )
    return found.stdout.strip()


def _build(commit: str, cache: Path, profile: str) -> None:
    source, programs = cache / "source", cache / "incomplete"
    for directory in (source, programs):
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
    archive = subprocess.check_output(["git", "archive", commit], cwd=REPOSITORY)
    # With the dates of the commit, Cargo would take the files for those of an earlier build.
    subprocess.run(["tar", "--extract", "--touch"], input=archive, cwd=source, check=True)
    options = ["--locked", f"--profile={profile}", "--workspace", f"--target-dir={cache / 'build'}"]
    subprocess.run(
        ["cargo", "build", *options, *(f"--bin={name}" for name in PROGRAMS)], cwd=source, check=True
    )
    for name in PROGRAMS:
        shutil.copy(cache / "build" / ("debug" if profile == "dev" else profile) / name, programs)
    programs.rename(cache / commit)
    shutil.rmtree(source)
    shutil.rmtree(cache / "build")
