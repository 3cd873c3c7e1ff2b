"""The Debian package installs what a node needs, and takes it away again."""

import subprocess
from pathlib import Path

import pytest

from harness.installed import build_package

pytestmark = [pytest.mark.full, pytest.mark.needs("dh")]

# What is installed goes to a layer above this machine's own files, which is gone afterwards.
ABOVE = """
mount -t tmpfs tmpfs /mnt
for folder in etc usr var srv; do
    mkdir -p "/mnt/$folder/new" "/mnt/$folder/work"
    mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/mnt/$folder/new,workdir=/mnt/$folder/work" "/$folder"
done
"""
TRY = """
dpkg --install "$1"
mucura --version && mucuractl --version && mucura-chaos --version && test ! -e /usr/bin/mucura-planted
runuser -u mucura -- test -w /srv/mucura
systemd-analyze verify mucura.service
test -f /usr/lib/sysctl.d/90-mucura.conf
runuser -u mucura -- touch /srv/mucura/data
dpkg --purge mucura
test ! -e /usr/bin/mucura && test -e /srv/mucura/data
"""


def can_layer() -> bool:
    return subprocess.run(["unshare", "--mount", "sh", "-ec", ABOVE], capture_output=True).returncode == 0


@pytest.mark.root
@pytest.mark.skipif(not can_layer(), reason="needs root and overlay file systems")
def test_the_package_installs_a_node(folder: Path) -> None:
    package = str(build_package(folder))
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-exc", ABOVE + TRY, "sh", package], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
