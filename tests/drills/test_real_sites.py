"""Drills through ssh, on a site that was installed by the pages for operators. Two scripts stand in for systemd."""

import json
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.demo import REPOSITORY, binary
from harness.drills import INCONCLUSIVE, PASSED, USAGE, VIOLATED, read_report
from harness.installed import InstalledSite, Page
from harness.machines import Machines
from harness.waiting import wait_for

pytestmark = [pytest.mark.drill, pytest.mark.needs("ssh", "/usr/sbin/sshd")]

MACHINES = (1, 2, 3)
# The drill runs on a machine without a node.
DESK = 4
# The only machine of the second site.
FAR = 5
FOUND_BEIJING = """set -e
for disk in /mnt/disk1 /mnt/disk2 /mnt/disk3 /mnt/disk4; do
    truncate --size 2G $disk.img; mkfs.ext4 -q $disk.img; mkdir $disk; mount -o loop $disk.img $disk; chown nobody $disk
    drives="$drives --drive $disk"
done
install -d -o nobody /srv/mucura
runuser -u nobody -- mucura init --site beijing --dir /srv/mucura --mesh 10.0.0.5:7400 --s3 10.0.0.5:9000 --admin 10.0.0.5:9400 $drives
systemctl start mucura"""
BEIJING = """[[site]]
name = "beijing"
profile = "beijing.toml"
machines = { machine5 = "root@10.0.0.5" }
"""
SYSTEMCTL = """#!/bin/sh
pid=$(cat /srv/pid 2>/dev/null || echo 0)
export MUCURA_SITES_LISTEN="10.0.0.$(hostname | tr -dc 0-9):7500"
case $1 in
start) setsid sh -c 'setpriv --reuid=nobody mucura serve --config /srv/mucura/mucura.toml & echo $! >/srv/pid; wait; rm /srv/pid' >>/srv/log 2>&1 & ;;
kill) [ $pid != 0 ] && kill -KILL $pid ;;
stop) [ $pid = 0 ] || kill $pid; while [ -e /srv/pid ]; do sleep 0.1; done ;;
show) echo $pid ;;
esac
"""


class Centre:
    def __init__(self, folder: Path, machines: Machines):
        self.folder, self.machines, self.site = folder, machines, InstalledSite(machines).install()
        self.files = wait_for(lambda: self.site.client("put", "users"), 120, "users have stored files")
        for name, script in {"systemctl": SYSTEMCTL, "journalctl": "#!/bin/sh\ncat /srv/log"}.items():
            (folder / "bin" / name).write_text(script)
            (folder / "bin" / name).chmod(0o755)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
        (folder / "known").write_text(f"10.0.0.* {(folder / 'key.pub').read_text()}")
        self.ssh = ["-F/dev/null", f"-i{folder}/key", f"-oUserKnownHostsFile={folder}/known", "-oKexAlgorithms=curve25519-sha256"]
        for machine in MACHINES:
            self.site.kill(machine)
            self._start_sshd(machine)
            self.on(machine, "systemctl start mucura")
        self._write_profile("lyon", *MACHINES)

    def link_second_site(self) -> None:
        self._start_sshd(FAR)
        self.on(FAR, FOUND_BEIJING)
        self._write_profile("beijing", FAR)
        accept = f"mucuractl --profile {self.folder}/beijing.toml site accept --yes"
        wait_for(lambda: self.machines.run(DESK, f"{accept} {self.site.ctl('mucuractl site invite')['invitation']}"), 120, "the link", 1)

    def _write_profile(self, site: str, *machines: int) -> None:
        access, secret = self.site.root_key(machines[0])
        urls = json.dumps([f"https://10.0.0.{machine}:9400" for machine in machines])
        (self.folder / f"{site}.toml").touch(0o600)
        (self.folder / f"{site}.toml").write_text(f'admin = {urls}\naccess_key = "{access}"\nsecret_key = "{secret}"')

    def _start_sshd(self, machine: int) -> None:
        keys = f"-h {self.folder}/key -oAuthorizedKeysFile={self.folder}/key.pub -oStrictModes=no"
        # A home of its own keeps the shell from reading the start files of whoever runs the tests.
        variables = f"'-oSetEnv=PATH={self.folder}/bin:/usr/sbin:/usr/bin HOME=/srv'"
        sshd = f"/usr/sbin/sshd -D -e -f /dev/null -oListenAddress=10.0.0.{machine} {keys} {variables}"
        self.machines.start(machine, f"mount -t tmpfs tmpfs /run; mkdir -m 755 /run/sshd; exec {sshd}")
        wait_for(lambda: self.on(machine, "hostname"), 60, "sshd lets the operator in")

    def on(self, machine: int, line: str) -> str:
        return self.machines.run(DESK, f"ssh -n {' '.join(self.ssh)} root@10.0.0.{machine} '{line}'")

    def write_inventory(self, *changes: tuple[str, str]) -> None:
        text = (REPOSITORY / "deploy/examples/drills/inventory.toml").read_text()
        for old, new in [("ssh_options = []", f"ssh_options = {json.dumps(self.ssh)}"), *changes]:
            assert old in text
            text = text.replace(old, new)
        (self.folder / "inventory.toml").write_text(text)

    def start(self, line: str) -> "subprocess.Popen[bytes]":
        return self.machines.start(DESK, f"cd {self.folder}; exec {binary('mucura-chaos').parent}/{line}")

    def run(self, line: str, status: int = PASSED) -> str:
        before = len(self.machines.log(DESK))
        ended = self.start(line).wait(600)
        printed = self.machines.log(DESK)[before:]
        assert ended == status, printed
        return printed

    def firewall(self) -> str:
        return self.machines.run(DESK, "nft list ruleset")

    def wait_until_healthy(self) -> None:
        wait_for(lambda: self.run(drill("lose-node --check")), 120, "the pre-flight check agrees", 1)


def drill(words: str) -> str:
    return f"mucura-chaos run {words} --inventory inventory.toml"


@pytest.fixture(scope="module")
def installed() -> Iterator[Centre]:
    with tempfile.TemporaryDirectory(prefix="mucura-centre-") as folder, Machines(Path(folder), FAR) as machines:
        yield Centre(Path(folder), machines)


@pytest.fixture
def centre(installed: Centre) -> Centre:
    shutil.rmtree(installed.folder / "drills", ignore_errors=True)
    installed.write_inventory()
    installed.wait_until_healthy()
    return installed


def test_a_drill_passes_and_leaves_the_site_as_it_was(centre: Centre) -> None:
    centre.run(Page("drills").shown("mucura-chaos run lose-leader --inventory inventory.toml --check"))
    centre.run(Page("drills").shown("mucura-chaos run lose-leader --inventory inventory.toml") + " --hold-s 4")
    (run,) = (centre.folder / "drills").iterdir()
    report = read_report(run)
    assert report["is_real"] and report["findings"]["logs"]["checked"]
    assert centre.site.ready() == 3 and not centre.firewall()
    assert centre.site.client("get", "users") == centre.files
    assert not centre.site.client("buckets", "mucura-drill-")
    secret = centre.site.root_key()[1]
    assert not [file for file in run.rglob("*") if file.is_file() and secret in file.read_text()]


def test_the_pre_flight_check_refuses(centre: Centre) -> None:
    assert "shares its file system" in centre.run(drill("disk-full"), INCONCLUSIVE)
    centre.write_inventory(("machine3 =", "other ="))
    assert "lacks the node machine3" in centre.run(drill("lose-node"), INCONCLUSIVE)
    centre.write_inventory(("10.0.0.3", "10.0.0.4"))
    assert "Connection refused" in centre.run(drill("lose-node"), INCONCLUSIVE)
    centre.write_inventory(('name = "lyon"', 'name = "beijing"'))
    assert "belongs to the site lyon" in centre.run(drill("lose-node"), INCONCLUSIVE)
    centre.write_inventory()
    centre.on(3, "systemctl stop mucura")
    wait_for(lambda: centre.site.ready() == 2, 60, "the node is shown as down")
    try:
        assert "pre-flight check refuses" in centre.run(drill("lose-node"), INCONCLUSIVE)
    finally:
        centre.on(3, "systemctl start mucura")
    assert not (centre.folder / "drills").exists()


def test_more_than_the_site_can_bear_needs_its_name_and_ctrl_c_undoes_it(centre: Centre) -> None:
    centre.write_inventory(('blast_radius = "node"', 'blast_radius = "site"'))
    ring = drill("partitions --faults ring --hold-s 600")
    for confirmation in ("", "--confirm beijing"):
        assert "add --confirm lyon" in centre.run(f"{ring} {confirmation}", USAGE)
    at_terminal = f"script --quiet --command '{binary('mucura-chaos').parent}/{ring} --check' /dev/null"
    for typed, answer in {"yes": "add --confirm lyon", "lyon": "allows the drill"}.items():
        assert answer in centre.machines.run(DESK, f"cd {centre.folder}; echo {typed} | {at_terminal}")

    running = centre.start(f"{ring} --confirm lyon")
    wait_for(centre.firewall, 120, "the ring is being installed")
    running.send_signal(signal.SIGINT)
    assert running.wait(300) == INCONCLUSIVE, centre.machines.log(DESK)[-3000:]
    assert not centre.firewall()


def test_a_second_drill_is_refused_and_a_real_failure_ends_the_first(centre: Centre) -> None:
    def running_nodes() -> list[int]:
        return [machine for machine in MACHINES if (centre.folder / f"machine{machine}/srv/pid").exists()]

    first = centre.start(drill("lose-node --hold-s 600"))
    wait_for((centre.folder / "drills").exists, 120, "the first drill has begun")
    first.send_signal(signal.SIGSTOP)
    try:
        wait_for(lambda: "another drill is being held" in centre.run(drill("lose-leader --check"), INCONCLUSIVE), 30, "it is refused")
    finally:
        first.send_signal(signal.SIGCONT)
    wait_for(lambda: len(running_nodes()) == 2, 180, "the drill has killed a node")
    failed = running_nodes()[0]
    centre.on(failed, "systemctl kill mucura")
    try:
        assert first.wait(300) == VIOLATED, centre.machines.log(DESK)[-3000:]
        assert running_nodes() == [machine for machine in MACHINES if machine != failed]
    finally:
        centre.on(failed, "systemctl start mucura")


@pytest.mark.parametrize("fault", ["isolate", "kill"])
def test_machines_undo_the_fault_of_a_drill_that_died(centre: Centre, fault: str) -> None:
    def is_in_force() -> bool:
        return bool(centre.firewall()) or len(list(centre.folder.glob("machine*/srv/pid"))) < 3

    centre.write_inventory(("dead_man_s = 60", "dead_man_s = 8"))
    running = centre.start(drill(f"lose-node --faults {fault} --hold-s 600"))
    wait_for(is_in_force, 120, "the fault is in force")
    running.kill()
    wait_for(lambda: not is_in_force(), 60, "the dead-man timers undo it", 0.5)
    centre.wait_until_healthy()


def test_drills_of_two_sites_and_of_a_disk_pass_and_leave_nothing_behind(centre: Centre) -> None:
    centre.link_second_site()
    centre.write_inventory(('blast_radius = "node"', 'blast_radius = "site"'), ("# Shell commands", f"{BEIJING}# Shell commands"))
    buckets = centre.site.client("buckets", "mucura-drill-")
    line = drill("site-cut --site beijing --confirm beijing --faults site-cut,kill-site,drive-full --hold-s 4 --rate 2")
    wait_for(lambda: centre.run(f"{line} --check"), 120, "the pre-flight check agrees", 1)
    assert re.search("Convergence +held", centre.run(line))
    wait_for(lambda: centre.site.client("buckets", "mucura-drill-") == buckets, 60, "the copies of the drill's buckets are gone", 1)
    assert not centre.firewall() and not centre.on(FAR, "find /mnt -name drill.*")
