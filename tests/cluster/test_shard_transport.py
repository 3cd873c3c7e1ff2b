"""Shards travel over TCP between the nodes that have chosen it, and over QUIC between all others."""

import os
import socket
import subprocess

import pytest

from harness.demo import Demo
from harness.fleet import Fleet
from harness.raw import RawS3
from harness.waiting import wait_for

SETTING = "MUCURA_MESH_SHARD_TRANSPORT"


def transports(site):
    """What doctor says about the shards of each pair of nodes."""
    findings = site.ctl().attempt("doctor", "--all").stdout.splitlines()
    return sorted("QUIC" if "use QUIC" in line else "TCP" for line in findings if "shards use" in line)


def exchange(fleet, key):
    body = os.urandom(9 << 20)
    for writer in range(3):
        client = RawS3.of(fleet.site(), writer)
        wait_for(lambda client=client: client.put("data", key, body).status == 200, 60, "it is stored")
        assert RawS3.of(fleet.site(), (writer + 1) % 3).get("data", key).body == body
    return {key: body}


def test_a_site_changes_to_tcp_one_node_at_a_time_and_survives_a_kill(folder):
    with Fleet(folder, 3, 1, **{SETTING: "tcp"}) as fleet:
        last = fleet.machines[2]
        del last.environment[SETTING]
        fleet.found(3)
        bodies = fleet.fill(5)
        wait_for(lambda: transports(fleet) == ["QUIC", "QUIC", "TCP", "TCP"], 60, "doctor names the pairs", 1)
        warned = fleet.ctl().attempt("doctor").stdout
        assert f"because TCP to {last.addresses['mesh']} fails" in warned and "mesh.shard_transport" in warned
        bodies |= exchange(fleet, "mixed")

        last.kill()
        last.environment[SETTING] = "TCP"
        fleet.assert_holds(bodies)
        last.start()
        wait_for(lambda: transports(fleet) == ["TCP"] * 6, 60, "all pairs use TCP", 1)
        fleet.assert_holds(bodies | exchange(fleet, "tcp"))


def test_a_demo_can_use_tcp(folder):
    demo = Demo(folder / "demo", environment={SETTING: "tcp"})
    try:
        demo.start()
        wait_for(lambda: transports(demo) == ["TCP"] * 6, 60, "all pairs use TCP", 1)
    finally:
        demo.kill_all()


@pytest.mark.parametrize(
    ("value", "taken", "reason"),
    [
        ("udp", None, '"udp" is neither quic nor tcp'),
        ("tcp", "by S3", "has the port of mesh.listen"),
        ("tcp", "by another program", "for shards: Address already in use"),
    ],
)
def test_a_node_that_cannot_use_its_transport_says_why(folder, value, taken, reason):
    with Fleet(folder, 1, 1) as fleet, socket.socket() as other:
        (machine,) = fleet.machines
        fleet.mount_disks(machine)
        machine.make_node("init", "--site=lyon")
        environment, mesh = machine.environment | {SETTING: value}, machine.addresses["mesh"]
        if taken == "by S3":
            environment["MUCURA_S3_LISTEN"] = mesh
        elif taken:
            other.bind(("127.0.0.1", int(mesh.rpartition(":")[2])))
            other.listen()
        command = [machine.program, "serve", "--config", machine.folder / "mucura.toml"]
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=60, check=False
        )
        assert done.returncode == 1 and reason in done.stderr, done.stderr
