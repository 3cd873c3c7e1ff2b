"""The Debian package and the RPM install what a node and its operator need, and remove it again."""

import os
import re
import subprocess

import pytest

from harness import surface
from harness.demo import REPOSITORY
from harness.manual import Terminal, commands

pytestmark = pytest.mark.full

PAGE = "docs/operators/install.md"
# What is installed goes to a layer above this machine's own files, which is gone afterwards.
ABOVE = """
mount -t tmpfs tmpfs /mnt
for folder in etc usr var srv root; do
    mkdir -p "/mnt/$folder/new" "/mnt/$folder/work"
    options="lowerdir=/$folder,upperdir=/mnt/$folder/new,workdir=/mnt/$folder/work"
    mount -t overlay overlay -o "$options" "/$folder"
done
# Small images of Debian leave out documentation.
rm -f /etc/dpkg/dpkg.cfg.d/*
"""
USE = r"""
for program in mucura mucuractl mucura-chaos; do
    "/usr/bin/$program" --version
    man "$program" | grep --quiet SYNOPSIS
done
man mucuractl-drive | grep --quiet '^ *mucuractl drive drain 3$'
source /usr/share/bash-completion/completions/mucuractl
COMP_WORDS=(mucuractl drive dr) COMP_CWORD=2
_mucuractl mucuractl dr drive
test "${COMPREPLY[*]}" = drain
zsh -n /usr/share/zsh/*/_mucuractl
runuser -u mucura -- test -w /srv/mucura
runuser -u mucura -- test -r /usr/share/doc/mucura/docs/runbooks/failed-drive.md
systemd-analyze verify mucura.service mucura-backup-follow.service mucura-backup.timer
runuser -u mucura -- touch /srv/mucura/data
"""
CLIENT_ONLY = "/usr/bin/mucuractl --version; man mucuractl-login >/dev/null; test ! -e /usr/bin/mucura"
REMOVED = "test ! -e /usr/bin/mucura; test ! -e /usr/share/doc/mucura; test -e /srv/mucura/data"


def can_layer():
    done = subprocess.run(["unshare", "--mount", "sh", "-ec", ABOVE], capture_output=True, check=False)
    return done.returncode == 0


def installs(test):
    test = pytest.mark.skipif(not can_layer(), reason="needs root and overlay file systems")(test)
    return pytest.mark.root(pytest.mark.needs("man", "zsh", "systemd-analyze")(test))


def run_in_layer(terminal, *lines):
    (terminal.folder / "script").write_text("\n".join([ABOVE, *lines]))
    terminal.shell("unshare --mount bash -ex script")


def assert_complete(paths):
    """Checks the paths of a package against the commands that exist and the files of the checkout."""
    listed = (name.split(maxsplit=1) for name in surface.of_programs())
    names = {name for kind, name in listed if kind in ("command", "alias")}
    expected = {f"/usr/share/man/man1/{name.replace(' ', '-')}.1.gz" for name in names}
    expected |= {f"/usr/share/bash-completion/completions/{program}" for program in surface.PROGRAMS}
    expected |= {"/usr/lib/sysctl.d/90-mucura.conf", "/usr/share/doc/mucura/openapi.json"}
    for pattern in ("LICENSE", "docs/**/*.md", "deploy/prometheus/*", "deploy/examples/**/*.toml"):
        expected |= {
            f"/usr/share/doc/mucura/{file.relative_to(REPOSITORY)}" for file in REPOSITORY.glob(pattern)
        }
    assert not expected - paths
    assert {os.path.basename(path) for path in paths if "/usr/bin/" in path} - {""} == set(surface.PROGRAMS)
    assert len([path for path in paths if "/zsh/" in path and "/_mucura" in path]) == len(surface.PROGRAMS)


@installs
@pytest.mark.needs("dh")
def test_the_debian_package_installs_a_node(folder):
    terminal = Terminal(PAGE, folder)
    # Compression would take most of the time.
    terminal.environment["DPKG_DEB_COMPRESSOR_TYPE"] = "none"
    terminal.run("deploy/debian/build target/release")
    listing = terminal.shell("dpkg --contents mucura_*.deb").splitlines()
    assert_complete({line.split()[5].removeprefix(".") for line in listing})
    run_in_layer(terminal, "dpkg --install mucura_*.deb", USE, "dpkg --purge mucura", REMOVED)
    run_in_layer(
        terminal, "dpkg --install client/mucuractl_*.deb", CLIENT_ONLY, "dpkg --install mucura_*.deb"
    )
    terminal.shell("dpkg --extract mucura_*.deb unpacked")
    pages = (folder / "unpacked").rglob("*.md")
    links = [
        (page, link) for page in pages for link in re.findall(r"\]\((?!https?:)([^)#]+)", page.read_text())
    ]
    assert links and not [(page.name, link) for page, link in links if not (page.parent / link).exists()]


@installs
@pytest.mark.needs("rpmbuild")
def test_the_rpm_installs_a_node(folder):
    terminal = Terminal(PAGE, folder)
    terminal.run("deploy/rpm/build target/release")
    query = f"rpm --dbpath {folder}/db --query --package mucura-*.el9.*.rpm"
    assert_complete(set(terminal.shell(f"{query} --list").split()))
    assert set(terminal.shell(f"{query} --queryformat '[%{{FILEUSERNAME}} ]'").split()) == {"root"}
    assert "libc.so.6(GLIBC_2.34)(64bit)" in terminal.shell(f"{query} --requires").split()
    # The libraries of this machine are not in the database of rpm, hence --nodeps.
    install = "rpm --upgrade --nodeps --replacepkgs mucura-*.rpm"
    run_in_layer(terminal, install, USE, install, "test -e /usr/bin/mucura", "rpm --erase mucura", REMOVED)
    run_in_layer(terminal, "rpm --install --nodeps client/mucuractl-*.rpm", CLIENT_ONLY)


@installs
def test_the_programs_can_be_installed_without_a_package(folder):
    terminal = Terminal(PAGE, folder)
    beginnings = ("install -m 755", "install -m 644", "useradd --system")
    steps = [terminal.command(command) for command in commands(PAGE) if command.startswith(beginnings)]
    checks = ("runuser -u mucura -- /usr/bin/mucura --version", "systemd-analyze verify mucura.service")
    # These pages make directories for the user that the installation has created.
    for page in ("operators/machines-and-disks", "operators/recover", "runbooks/failed-drive"):
        command = Terminal(f"docs/{page}.md", folder).command("install -d")
        steps += [command, f"runuser -u mucura -- touch {command.split()[-1]}/file"]
    run_in_layer(terminal, *steps, *checks)


@pytest.mark.needs("cc", "readelf")
def test_a_program_that_needs_a_newer_glibc_is_not_packaged(folder):
    terminal = Terminal(PAGE, folder)
    # glibc 2.35 added this function.
    (folder / "new.c").write_text("int epoll_pwait2(); int main() { return epoll_pwait2(); }")
    terminal.shell("mkdir new && cc new.c -o new/mucura")
    for build in ("deploy/rpm/build", "deploy/debian/build"):
        assert "needs GLIBC_2.35" in terminal.shell(f"{build} new 2>&1", status=1)
    assert not [*folder.glob("*.rpm"), *folder.glob("*.deb")]
