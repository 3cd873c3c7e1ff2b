"""The playbook makes a site of machines that run systemd, and then changes only what has changed."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.containers import run_with_containers
from harness.demo import REPOSITORY
from harness.installed import build_package
from harness.machines import can_have_machines
from harness.programs import beside_python

pytestmark = [pytest.mark.full, pytest.mark.needs("podman", "dh")]

# The machines have the addresses of the inventory, and the files of this machine, each with a layer of its own above. In place of SSH,
# Ansible calls a program whose last two arguments are the machine and a command.
MACHINES = r"""
podman network create --subnet 10.0.0.0/24 --gateway 10.0.0.254 machines
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do
    podman run --detach --name "$address" --ip "$address" --network machines --systemd always \
        --tmpfs=/{tmp,run,run/lock,var/log/journal,var/lib/apt/lists,mnt/disk1,mnt/disk2}:notmpcopyup \
        --rootfs /:O /lib/systemd/systemd --unit=basic.target
    podman inspect --format '{{.State.Pid}}' "$address" >"$address"
done
cat >ssh <<'END'
#!/bin/bash
exec nsenter --target "$(cat "${@: -2:1}")" --all sh -c "${@: -1}"
END
chmod +x ssh
# An inventory with only the variables that are required.
cat >inventory.yml <<'END'
mucura:
  hosts: {node1: {ansible_host: 10.0.0.1}, node2: {ansible_host: 10.0.0.2}, node3: {ansible_host: 10.0.0.3}}
  vars: {mucura_site: lyon, mucura_drives: [/mnt/disk1/mucura, /mnt/disk2/mucura]}
END
play() { ansible-playbook --inventory inventory.yml deploy/ansible/playbook.yml "$@"; }
"""
SETTINGS = {
    "ANSIBLE_SSH_EXECUTABLE": "./ssh",
    "ANSIBLE_SSH_TRANSFER_METHOD": "piped",
    "ANSIBLE_PIPELINING": "1",
    "ANSIBLE_REMOTE_USER": "root",
    "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
}


def changes(output: str) -> list[int]:
    """How many tasks changed something, for each machine in each run."""
    return [int(count) for count in re.findall(r"^node\d .* changed=(\d+)", output, re.M)]


def test_the_playbook_is_tidy(folder: Path) -> None:
    shutil.copytree(REPOSITORY / "deploy" / "ansible", folder / "ansible")
    lint = [beside_python("ansible-lint"), "--offline", "--strict", "--profile", "production", "ansible"]
    done = subprocess.run(lint, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"


@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_a_second_run_changes_nothing(folder: Path) -> None:
    build_package(folder)
    two = "play --limit node1,node2\n"
    output = run_with_containers(folder, MACHINES + two + two, timeout_s=200, **SETTINGS)
    first, second, *again = changes(output)
    assert first and second and again == [0, 0], output


@pytest.mark.long
@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_a_change_restarts_each_node_once(folder: Path) -> None:
    build_package(folder)
    change = """
play
play --extra-vars '{"mucura_settings": {"s3": {"region": "lyon"}}, "mucura_shard_transport": "tcp"}'
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do
    [[ $(./ssh "$address" 'journalctl --unit mucura' | grep --count 'node started') == 2 ]]
    ./ssh "$address" 'ss --listening --tcp --numeric' | grep "$address:7400"
done
"""
    output = run_with_containers(folder, MACHINES + change, timeout_s=400, **SETTINGS)
    # The file, that the node is older than it, and the restart.
    assert changes(output)[3:] == [3, 3, 3], output
