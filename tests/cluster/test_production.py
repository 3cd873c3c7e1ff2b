"""Four fresh Debian machines go through the walk-through of the manual."""

import os
import sys
from pathlib import Path

import pytest

from cluster.test_ansible import SETTINGS
from harness import exercised
from harness.containers import run_with_containers
from harness.demo import REPOSITORY
from harness.installed import build_package
from harness.manual import commands

DEBIAN = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "mucura" / "debian"
PAGE = "docs/operators/production.md"
# All addresses and names exist only in the namespaces of this test. The program `ssh` stands in for SSH.
MACHINES = r"""
printf '127.0.0.1 localhost\n10.0.0.100 %s %s %s\n' {s3,console,grid}.lyon.example.org >hosts
mount --bind hosts /etc/hosts
podman network create --subnet 10.0.0.0/24 --gateway 10.0.0.254 machines
for address in 10.0.0.{1,2,3,100}; do
    mkdir -p "disks/$address"/{srv,disk1,disk2}
    podman run --detach --name "$address" --ip "$address" --network machines --systemd always \
        --cap-add SYS_ADMIN,NET_ADMIN --volume "$PWD/disks/$address/srv:/srv" \
        --volume="$PWD/disks/$address"/{disk1:/mnt/disk1,disk2:/mnt/disk2} \
        --rootfs "$DEBIAN/root:O" /lib/systemd/systemd
    podman inspect --format '{{.State.Pid}}' "$address" >"$address"
done
cat >ssh <<'END'
#!/bin/bash
exec nsenter --target "$(cat "${0%/*}/${@: -2:1}")" --all \
    env --ignore-environment HOME=/root PATH=/usr/sbin:/usr/bin sh -c "${@: -1}"
END
chmod +x ssh
trap 'for address in 10.0.0.{1,2,3,100}; do ./ssh "$address" journalctl >"$address.log"; done' EXIT
HOME=$PWD PATH=$PWD/target/release:$PATH "$@"
"""


@pytest.mark.root
@pytest.mark.disk
@pytest.mark.alone
@pytest.mark.needs("podman", "dh", "chromium-headless-shell", "nextcloudcmd", "davix-get")
@pytest.mark.skipif(not (DEBIAN / "installed").exists(), reason="needs `tests/run full --install`")
def test_from_empty_machines_to_the_first_upload(folder):
    build_package(folder)
    variables = SETTINGS | {
        "ANSIBLE_SSH_EXECUTABLE": str(folder / "ssh"),
        "DEBIAN": str(DEBIAN),
        "PYTHONPATH": str(REPOSITORY / "tests"),
    }
    run_with_containers(
        folder, MACHINES, sys.executable, "-m", "cluster.walk_through", timeout_s=850, **variables
    )
    assert sum(1 + line.count("&&") for line in commands(PAGE)) <= 10
    for line in commands(PAGE):
        exercised.note(exercised.COMMAND, line)
