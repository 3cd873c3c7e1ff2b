"""The console is in every way of installing Mucura, and a build without npm says why it has none."""

import json
import os
import re
import shutil
import subprocess

import pytest
from playwright.sync_api import expect

from harness.console import WEB, perform
from harness.demo import REPOSITORY
from harness.manual import Terminal


def use_console(demo, page):
    """Loads the page, the MD5 worker and the part for operators."""
    page.goto(demo.described["console_url"])
    perform(page, "New space", {"Name": "first"})
    expect(page.get_by_text("This folder is empty")).to_be_visible()
    page.get_by_role("link", name="Operate").click()
    expect(page.get_by_role("region", name="Health")).to_contain_text("All data can be read")


def test_overrides_are_versions_because_the_npm_of_debian_12_rejects_paths():
    overrides = json.loads((WEB / "package.json").read_text())["overrides"]
    assert all(re.fullmatch(r"[\d.]+", spec) for group in overrides.values() for spec in group.values())


@pytest.fixture(scope="module")
def build_script(module_folder):
    program = module_folder / "build-script"
    subprocess.run(["rustc", "--edition=2024", WEB.parent / "build.rs", "-o", program], check=True)
    return program


@pytest.mark.parametrize(
    ("npm", "mode", "cause"),
    [
        (None, "", "npm was not installed"),
        ("echo 'npm error network is unreachable' >&2; exit 1", "", "npm error network is unreachable"),
        ("exit 1", "off", "MUCURA_CONSOLE was off"),
    ],
)
def test_without_a_working_npm_the_build_warns_and_fails_only_if_the_console_is_required(
    build_script, folder, npm, mode, cause
):
    if npm:
        (folder / "npm").write_text(f"#!/bin/sh\n{npm}\n")
        (folder / "npm").chmod(0o755)

    def build(mode):
        environment = {"PATH": str(folder), "OUT_DIR": str(folder), "MUCURA_CONSOLE": mode}
        return subprocess.run(
            [build_script], cwd=WEB.parent, env=environment, capture_output=True, text=True, check=False
        )

    done = build(mode)
    assert done.returncode == 0 and re.search(f"cargo::warning=.*{cause}", done.stdout)
    assert re.fullmatch(rf'Err\(".*{cause}.*"\)', (folder / "bundle.rs").read_text())
    required = build("required")
    assert required.returncode == 1 and "the web console cannot be built" in required.stderr


@pytest.mark.full
@pytest.mark.parametrize(
    ("build", "unpack"),
    [
        pytest.param("deploy/debian/build", "dpkg --extract mucura_*.deb .", marks=pytest.mark.needs("dh")),
        pytest.param(
            "deploy/rpm/build", "rpm2archive - < mucura-*.rpm | tar -xz", marks=pytest.mark.needs("rpmbuild")
        ),
    ],
)
def test_the_program_of_a_package_serves_the_console(new_demo, new_page, folder, monkeypatch, build, unpack):
    terminal = Terminal("docs/operators/install.md", folder)
    terminal.environment["DPKG_DEB_COMPRESSOR_TYPE"] = "none"
    terminal.run(f"{build} target/release")
    terminal.shell(unpack)
    monkeypatch.setenv("MUCURA_BIN_DIR", str(folder / "usr" / "bin"))
    use_console(new_demo(nodes=1), new_page())


@pytest.mark.long
def test_cargo_installs_the_last_commit_without_npm_and_then_with_the_console(
    new_demo, new_page, folder, monkeypatch
):
    (command,) = re.findall(r"cargo install .*URL.*", (REPOSITORY / "README.md").read_text())
    command = [*command.replace("URL", REPOSITORY.as_uri()).split(), "--force", "--root", folder]
    monkeypatch.setenv("CARGO_TARGET_DIR", str(folder / "target"))
    monkeypatch.setenv("MUCURA_BIN_DIR", str(folder / "bin"))
    (folder / "path").mkdir()
    for program in ("cargo", "rustc", "cc", "as", "ar", "ld", "git"):
        (folder / "path" / program).symlink_to(shutil.which(program))
    subprocess.run(command, env=os.environ | {"PATH": str(folder / "path"), "MUCURA_CONSOLE": ""}, check=True)
    demo, page = new_demo(nodes=1), new_page()
    page.goto(demo.described["console_url"])
    expect(page.get_by_text("without the web console, because npm was not installed")).to_be_visible()
    demo.stop()

    subprocess.run(command, env=os.environ | {"MUCURA_CONSOLE": "required"}, check=True)
    use_console(new_demo(nodes=1), new_page())
