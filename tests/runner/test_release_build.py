"""Tests what `cargo build --release` and the README's `cargo install` build, without building it."""

import json
import os
import re
import subprocess
import tomllib

import pytest

from harness.demo import REPOSITORY
from harness.surface import PROGRAMS

MANIFEST = tomllib.loads((REPOSITORY / "Cargo.toml").read_text())
OPTIMISED = "deploy/package/optimised.toml"
PACKAGE_SETTINGS = tomllib.loads((REPOSITORY / OPTIMISED).read_text())
# The topmost crates whose code runs for each S3 request or each byte.
SERVING_REQUESTS = {"mucura_server_http", "mucura_console", "mucura_import", "mucura_member"}
# Those crates also link these, for the admin API and its OpenAPI document, mail, and the node's own files.
BESIDE_REQUESTS = {"mucura_admin_api", "schemars", "lettre", "toml"}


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


def guide_command():
    (command,) = re.findall(
        r"^    (cargo build .+)", (REPOSITORY / "docs/operators/install.md").read_text(), re.M
    )
    return command


def planned_units(command):
    """What Cargo would compile for this command, with the settings that it has resolved for each crate."""
    arguments = [*command.split(), "--offline", "--unit-graph", "-Zunstable-options"]
    # Only this listing is unstable. Nothing is compiled.
    environment = os.environ | {"RUSTC_BOOTSTRAP": "1"}
    return json.loads(subprocess.check_output(arguments, cwd=REPOSITORY, env=environment))["units"]


def linked_with(units, names):
    """The libraries of these names and all that they link, by name."""
    found = {}
    waiting = [unit for unit in units if unit["target"]["name"] in names]
    assert {unit["target"]["name"] for unit in waiting} == names
    while waiting:
        unit = waiting.pop()
        name = unit["target"]["name"]
        is_linked = unit["target"]["kind"][0] not in ("proc-macro", "custom-build")
        if is_linked and name not in found and name not in BESIDE_REQUESTS:
            found[name] = unit
            waiting += [units[dependency["index"]] for dependency in unit["dependencies"]]
    return found


def test_the_installation_guide_builds_the_three_programs_with_link_time_optimisation():
    programs = {
        u["target"]["name"]: u["profile"]
        for u in planned_units(guide_command())
        if "bin" in u["target"]["kind"]
    }
    assert {name: profile["lto"] for name, profile in programs.items()} == dict.fromkeys(PROGRAMS, "fat")
    # The link-time optimisation runs at the level of the program's own crate.
    assert programs["mucura"]["opt_level"] == "2"


@pytest.mark.parametrize("command", [guide_command(), "cargo build --release"])
def test_no_crate_that_serves_requests_is_unoptimised(command):
    linked = linked_with(planned_units(command), SERVING_REQUESTS)
    assert {"mucura_store", "ring", "hyper"} <= linked.keys()
    assert [name for name, unit in linked.items() if unit["profile"]["opt_level"] == "0"] == []


def test_the_packaging_script_asks_for_the_build_of_the_guide(tmp_path):
    command = [REPOSITORY / "deploy/package/stage", tmp_path / "programs", tmp_path / "root"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.rstrip().endswith(guide_command())
