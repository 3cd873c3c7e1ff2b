"""WebDAV programs against the network drive."""

import os
import re
import subprocess

import pytest
import requests

from harness.demo import REPOSITORY
from harness.desk import UNTOUCHED
from harness.mounts import need_fuse
from harness.waiting import wait_for

pytestmark = pytest.mark.full

LITMUS_GROUPS = ("basic", "copymove", "locks", "http")


def run(ada, *command, typed="", **variables):
    environment = {"PATH": os.environ["PATH"], "HOME": str(ada.home), **variables}
    done = subprocess.run(
        command,
        cwd=ada.home,
        env=environment,
        input=typed.encode(),
        capture_output=True,
        timeout=300,
        check=False,
    )
    return (done.stdout + done.stderr).decode(errors="replace")


def status_of_put(ada, name):
    return requests.put(
        ada.drive_url + name, data=b"by another client", auth=ada.login, timeout=30
    ).status_code


@pytest.mark.needs("litmus")
def test_litmus_fails_only_the_cases_that_the_manual_lists(ada):
    output = run(ada, "litmus", "--keep-going", ada.drive_url, *ada.login, TESTS=" ".join(LITMUS_GROUPS))
    listed = (REPOSITORY / "docs/reference/sync.md").read_text().partition("## litmus")[2]
    assert tuple(re.findall(r"summary for `(\w+)'", output)) == LITMUS_GROUPS
    assert set(re.findall(r"(\w+)\.* (?:FAIL|SKIPPED|WARNING)", output)) == set(
        re.findall(r"^\| `(\w+)`", listed, re.M)
    )


@pytest.mark.needs("cadaver")
def test_cadaver_locks_writes_and_unlocks(ada):
    (ada.home / ".netrc").write_text("machine 127.0.0.1 login {} password {}\n".format(*ada.login))
    (ada.home / "draft").write_bytes(b"text")

    output = run(ada, "cadaver", ada.drive_url, typed="lock doc\nput draft doc\ndiscover doc\n")
    assert output.count("succeeded") == 2 and "Scope: exclusive" in output, output
    assert (status_of_put(ada, "doc"), ada.get("doc")) == (423, b"text")
    assert "succeeded" in run(ada, "cadaver", ada.drive_url, typed="steal doc\nunlock doc\n")
    assert status_of_put(ada, "doc") == 201


@pytest.mark.root
@pytest.mark.needs("mount.davfs")
def test_davfs2_locks_a_file_while_it_is_open(ada, folder):
    need_fuse()
    mount, settings = folder / "mnt", folder / "davfs2.conf"
    mount.mkdir()
    # With its default buffer, davfs2 1.6 cannot list a folder on recent kernels.
    settings.write_text("use_locks 1\ndelay_upload 0\nbuf_size 256\n")
    command = ("mount.davfs", ada.drive_url, str(mount), "-o", f"conf={settings}")
    output = run(ada, *command, typed="{}\n{}\n".format(*ada.login))
    try:
        assert mount.is_mount() and "support locks" not in output, output
        for name in ("drafts", "final"):
            (mount / name).mkdir()
        with (mount / "drafts/doc").open("wb") as file:
            file.write(b"text")
            assert status_of_put(ada, "drafts/doc") == 423
        wait_for(lambda: ada.get("drafts/doc") == b"text", 60, "the file is uploaded")
        (mount / "drafts").rename(mount / "final")
        assert {"Shared", "final"} <= {path.name for path in mount.iterdir()}
    finally:
        run(ada, "umount", "--internal-only", str(mount))
    assert ada.files() == {"final/doc": b"text"} | UNTOUCHED
    assert status_of_put(ada, "final/doc") == 201
