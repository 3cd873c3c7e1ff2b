"""A node tells systemd that it has started only if it can have all its ports."""

import socket

import pytest

from harness.fleet import Fleet


def test_a_node_whose_udp_port_is_taken_does_not_report_that_it_is_ready(folder):
    with (
        Fleet(folder, 1, 1) as fleet,
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd,
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other_program,
    ):
        (node,) = fleet.machines
        systemd.bind(f"\0{node.addresses['mesh']}")
        systemd.setblocking(False)
        node.environment["NOTIFY_SOCKET"] = f"@{node.addresses['mesh']}"
        fleet.found(1)
        assert systemd.recv(100) == b"READY=1"
        node.stop()

        host, port = node.addresses["mesh"].split(":")
        other_program.bind((host, int(port)))
        with pytest.raises(AssertionError, match=f"bind the UDP port {host}:{port}"):
            node.mucura("serve", "--config", node.folder / "mucura.toml")
        with pytest.raises(BlockingIOError):
            systemd.recv(100)
