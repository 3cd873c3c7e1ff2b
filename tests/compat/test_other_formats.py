"""Every command refuses data of another format version, names that version and the way forward, and changes
not one byte."""

import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from harness.ctl import CtlFailed
from harness.demo import REPOSITORY, binary
from harness.fleet import Fleet
from harness.ports import PortBlock
from harness.site_log import Provoked
from harness.waiting import wait_for

RECORDED = REPOSITORY / "tests" / "recorded"
OLDER = ("format version 0", "old program", "CHANGELOG.md")
NEWER = ("format version 16", "Run the newer program")
DAMAGED = ("format stamp", "is corrupt", "from another node")
# Commands that are given a node's directory and a drive.
NEW_NODE = "--dir={node} --drive={drive} {addresses}"
WITH_DIRECTORY_AND_DRIVE = (
    "mucura serve --config={node}/mucura.toml",
    "mucura serve --config={node}/mucura.toml --check-config",
    "mucura init --site=lyon " + NEW_NODE,
    "mucura join --token=none " + NEW_NODE,
    "mucura rebuild-metadata --kept={kept} " + NEW_NODE,
    "mucura rebuild-metadata --kept={kept} --verify --dir={node} --drive={drive}",
    "mucuractl metadata restore {drive} --kept={kept} " + NEW_NODE,
)
WITH_DIRECTORY = (
    *WITH_DIRECTORY_AND_DRIVE,
    "mucura fingerprint --dir={node}",
    "mucura join-token --config={node}/mucura.toml",
    "mucura renew-certificate --config={node}/mucura.toml --recovery={kept}/recovery.pem",
    "mucura init --site=lyon --dir={kept}/new --drive={node} {addresses}",
    "mucura demo --dir={demo}",
    "mucura demo --dir={demo} --sites=2",
)


def unpack(archive: str, directory: Path) -> Path:
    with tarfile.open(RECORDED / archive) as files:
        # Python 3.11.2 has no filters yet.
        files.extraction_filter = getattr(tarfile, "data_filter", None)
        # The empty directories of the drives would take most of the time.
        files.extractall(directory, [member for member in files if member.isfile()])
    return directory


def contents(directory: Path) -> dict[Path, tuple[int, bytes | None]]:
    """A file that was created and removed again shows in the time of its directory."""
    paths = [directory, *directory.rglob("*")]
    return {path: (path.stat().st_mtime_ns, path.read_bytes() if path.is_file() else None) for path in paths}


def assert_refused(folder: Path, commands: tuple[str, ...], words: tuple[str, ...], **paths: Path) -> None:
    ports = PortBlock()
    kinds = enumerate(("mesh", "s3", "admin"))
    addresses = " ".join(f"--{kind}=127.0.0.1:{ports.first + number}" for number, kind in kinds)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MUCURA_")}
    before = contents(folder)
    for command in commands:
        program, *arguments = (
            word.format(**paths) for word in command.replace("{addresses}", addresses).split()
        )
        done = subprocess.run(
            [binary(program), *arguments], env=environment, capture_output=True, text=True, timeout=30
        )
        assert done.returncode == 1, f"{command}: {done}"
        assert all(word in done.stderr for word in words), f"{command}: {done.stderr}"
        assert contents(folder) == before, command


def foreign_drive(folder: Path, version: int) -> Path:
    drive = unpack("v0/demo.tar.xz", folder / "old") / "node1" / "drive1"
    drive = drive.rename(folder / "foreign")
    if version:
        (drive / "mucura-drive").write_text(f"mucura drive, format {version}\nfields of that format\n")
    return drive


@pytest.mark.parametrize("change", ["none", "key appended", "key moved", "unknown configuration key"])
def test_a_node_of_format_0_is_refused(folder: Path, change: str) -> None:
    node = unpack("v0/demo.tar.xz", folder) / "node1"
    certificate, key = node / "tls" / "node.pem", node / "tls" / "node.key"
    if change in ("key appended", "key moved"):
        certificate.write_text(certificate.read_text() + key.read_text())
    if change == "key moved":
        key.unlink()
    if change == "unknown configuration key":
        with (node / "mucura.toml").open("a") as configuration:
            configuration.write("scrub_days = 30\n")
    assert_refused(folder, WITH_DIRECTORY, OLDER, demo=folder, node=node, kept=node, drive=node / "drive1")


@pytest.mark.parametrize(
    ("stamp", "words"),
    [(b"mucura node directory, format version 16\n", NEWER), (b"", DAMAGED), (b"\xff" * 40, DAMAGED)],
    ids=["newer", "empty", "overwritten"],
)
def test_a_node_with_a_newer_or_damaged_stamp_is_refused(
    folder: Path, stamp: bytes, words: tuple[str, ...]
) -> None:
    machine = unpack("v1/site.tar.xz", folder) / "node1"
    (folder / "demo").mkdir()
    node = (machine / "node").rename(folder / "demo" / "node1")
    (node / "format").write_bytes(stamp)
    (node / "lock").unlink()
    (node / "node.toml").write_text("field_of_a_later_release = 1\n")
    paths = {"demo": node.parent, "node": node, "kept": folder / "kept", "drive": machine / "disk3"}
    assert_refused(folder, WITH_DIRECTORY, words, **paths)


@pytest.mark.parametrize(("version", "words"), [(0, OLDER), (16, NEWER)])
def test_a_drive_of_another_format_is_refused_before_anything_is_written(
    folder: Path, version: int, words: tuple[str, ...]
) -> None:
    drive = foreign_drive(folder, version)
    node = unpack("v1/site.tar.xz", folder) / "node1" / "node"
    configuration = node / "mucura.toml"
    drives = f'drives = ["../disk1", "{drive}"]'
    configuration.write_text(re.sub(r"drives = \[.*?\]", drives, configuration.read_text(), flags=re.S))
    serve, make = WITH_DIRECTORY_AND_DRIVE[:2], WITH_DIRECTORY_AND_DRIVE[2:]
    assert_refused(folder, serve, words, node=node)
    commands = (*make, "mucura metadata-copies {drive}", "mucura fingerprint --dir={drive}")
    assert_refused(folder, commands, words, node=folder / "new", kept=folder / "kept", drive=drive)


def test_a_metadata_copy_of_format_0_is_refused(folder: Path) -> None:
    node = unpack("v0/demo.tar.xz", folder) / "node1"
    commands = (
        "mucura metadata-copies {copy}",
        "mucuractl metadata restore {copy} --kept={kept} " + NEW_NODE,
        "mucura rebuild-metadata --verify --copy={copy} --kept={kept} --dir={node}",
    )
    paths = {"copy": node / "meta" / "snapshots", "node": folder / "new", "drive": folder / "empty"}
    assert_refused(folder, commands, OLDER, kept=node, **paths)


def test_a_running_node_takes_no_drive_of_another_format(folder: Path) -> None:
    with Fleet(folder, 1, 2) as fleet:
        fleet.found(1)
        (machine,) = fleet.machines
        for version, words in ((0, OLDER), (16, NEWER)):
            drive = foreign_drive(folder / str(version), version)
            before = contents(drive)
            # The drive of format 0 has the same number as the one that it is to replace.
            for command in (("add",), ("replace", "1")):
                with pytest.raises(CtlFailed) as refusal:
                    fleet.ctl().run("drive", *command, str(drive))
                assert all(word in str(refusal.value) for word in words)
            assert contents(drive) == before

        # Only node.toml lists a drive that was added while the node ran.
        added = folder / "added"
        fleet.ctl().run("drive", "add", str(added))
        membership = machine.folder / "node.toml"
        wait_for(lambda: str(added) in membership.read_text(), 30, "the node has noted the drive")
        fleet.log.announce(Provoked("a disk was swapped for one of a newer format", NEWER[:1]))
        id_file = (added / "mucura-drive").read_bytes()
        shutil.copy(drive / "mucura-drive", added)
        with pytest.raises(CtlFailed, match="format version 16"):
            fleet.ctl().run("doctor")
        (added / "mucura-drive").write_bytes(id_file)
        machine.stop()
        shutil.copy(drive / "mucura-drive", added)
        assert_refused(folder, WITH_DIRECTORY_AND_DRIVE[:1], NEWER, node=machine.folder)
