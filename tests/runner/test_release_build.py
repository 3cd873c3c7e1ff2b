"""Tests what `cargo build --release` and the README's `cargo install` build, without building it."""

import json
import re
import subprocess
import tomllib

import pytest

from harness.demo import REPOSITORY

MANIFEST = tomllib.loads((REPOSITORY / "Cargo.toml").read_text())
OPTIMISED = "deploy/package/optimised.toml"
PACKAGE_SETTINGS = tomllib.loads((REPOSITORY / OPTIMISED).read_text())


@pytest.fixture(scope="module")
def workspace():
    command = ["cargo", "metadata", "--format-version=1", "--no-deps", "--offline"]
    return json.loads(subprocess.check_output(command, cwd=REPOSITORY))


def programs_of(packages):
    """The programs that Cargo builds for these packages if no feature is named."""
    targets = (target for package in packages for target in package["targets"])
    return {t["name"] for t in targets if t["kind"] == ["bin"] and not t.get("required-features")}


def test_a_plain_build_makes_only_the_shipped_programs(workspace):
    packages = (p for p in workspace["packages"] if p["id"] in workspace["workspace_default_members"])
    assert programs_of(packages) == {"mucura", "mucuractl", "mucura-chaos"}


def test_the_install_command_of_the_readme_installs_the_server_and_the_admin_tool(workspace):
    (names,) = re.findall(r"cargo install --locked --git URL (.+)", (REPOSITORY / "README.md").read_text())
    packages = [package for package in workspace["packages"] if package["name"] in names.split()]
    assert len(packages) == len(names.split())
    assert programs_of(packages) == {"mucura", "mucuractl"}


def test_profiles_name_only_packages_that_exist():
    """Cargo prints a warning for any other name, in every build and installation."""
    locked = {
        package["name"] for package in tomllib.loads((REPOSITORY / "Cargo.lock").read_text())["package"]
    }
    profiles = [*MANIFEST["profile"].values(), *PACKAGE_SETTINGS["profile"].values()]
    named = {name for profile in profiles for name in profile.get("package", {})}
    assert named - locked - {"*"} == set()


def test_a_release_keeps_its_symbols_and_survives_a_panic():
    """Backtraces need the symbols. A panic in one request or background job must not end the node."""
    release = MANIFEST["profile"]["release"] | PACKAGE_SETTINGS["profile"]["release"]
    assert release.get("strip", False) in (False, "none", "debuginfo")
    assert release.get("panic", "unwind") == "unwind"


def test_the_installation_guide_builds_the_server_with_link_time_optimisation():
    """The link-time optimisation runs at the level of the program's crate, which Cargo.toml sets to 0."""
    guide = (REPOSITORY / "docs/operators/install.md").read_text()
    assert re.findall(r"^    cargo build (.+)", guide, re.M) == [f"--release --config {OPTIMISED}"]
    release = PACKAGE_SETTINGS["profile"]["release"]
    assert (release["lto"], release["package"]["mucura-server"]["opt-level"]) == ("fat", 2)
