"""Nodes fill the frames of their network, send many in one call, and report their size."""

import ctypes
import json
import os
import subprocess
from pathlib import Path

import pytest

from harness.fleet import Fleet
from harness.waiting import wait_for

pytestmark = [pytest.mark.root, pytest.mark.needs("ip", "nft")]

CLONE_NEWNET = 0x4000_0000
BODY_BYTES = 48 << 20


@pytest.fixture
def fleet(folder):
    """Three machines with their own addresses, in a network namespace that this thread enters."""
    libc = ctypes.CDLL(None)
    with Path("/proc/thread-self/ns/net").open() as original:
        assert libc.unshare(CLONE_NEWNET) == 0
        try:
            set_link("up")
            with Fleet(folder, 3, 1) as machines:
                for number, machine in enumerate(machines.machines, 1):
                    machine.addresses["mesh"] = f"127.0.0.{number}:7400"
                yield machines
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


def set_link(options):
    subprocess.run(["ip", "link", "set", "lo", *options.split()], check=True)


def drop_jumbo_frames():
    # The filter must see single packets, and not the batches that the kernel passes over loopback.
    set_link("gso_max_segs 1")
    chain = "type filter hook input priority 0; meta l4proto udp meta length > 1500 drop;"
    subprocess.run(["nft", f"table inet switch {{ chain input {{ {chain} }}; }}"], check=True)


def count_long_batches():
    """Returns a function that gives the bytes sent since then in calls of more than ten Ethernet frames."""
    chain = "type filter hook output priority 0; meta l4proto udp meta length > 15000 counter name long;"
    subprocess.run(
        ["nft", f"table inet batches {{ counter long {{}}; chain output {{ {chain} }}; }}"], check=True
    )
    listing = ["nft", "--json", "list counter inet batches long"]
    return lambda: json.loads(subprocess.check_output(listing))["nftables"][-1]["counter"]["bytes"]


def transfer(fleet):
    client, body = fleet.client(), os.urandom(BODY_BYTES)
    client.request("PUT", "/data")
    assert client.put("data", "file", body).status == 200
    assert client.get("data", "file").body == body


def wait_for_findings(fleet, count, severity, text):
    def matching():
        nodes = json.loads(fleet.ctl().attempt("doctor", "--json").stdout)["nodes"]
        findings = [finding for node in nodes for finding in node["findings"]]
        return sum(it["severity"] == severity and text in it["text"] for it in findings) >= count

    wait_for(matching, 60, f"doctor says: {text}", poll_s=0.5)


@pytest.mark.parametrize(
    ("mtu", "remark"), [(1500, "; jumbo frames (an MTU of 9000) would"), (9000, " (jumbo")]
)
def test_datagrams_fill_the_frames_and_share_system_calls(fleet, mtu, remark):
    set_link(f"mtu {mtu}")
    fleet.found(3)
    batched_bytes = count_long_batches()
    transfer(fleet)
    assert batched_bytes() > BODY_BYTES / 2
    wait_for_findings(fleet, 6, "fine", f"up to {mtu} bytes{remark}")


@pytest.mark.parametrize("from_the_start", [True, False])
def test_a_site_works_and_warns_when_a_switch_drops_jumbo_frames(fleet, from_the_start):
    set_link("mtu 9000")
    if from_the_start:
        drop_jumbo_frames()
    fleet.found(3)
    if not from_the_start:
        transfer(fleet)
        drop_jumbo_frames()
    transfer(fleet)
    warning = "up to 1500 bytes, although this node can send 9000; jumbo frames are being dropped"
    wait_for_findings(fleet, 6 if from_the_start else 2, "warning", warning)
