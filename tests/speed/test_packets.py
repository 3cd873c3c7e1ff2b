"""Nodes fill the frames of their network, send many in one call, and report their size."""

import ctypes
import json
import os
import subprocess
from pathlib import Path

import pytest

from cluster.test_sites import link
from harness.demo import Demo
from harness.fleet import Fleet
from harness.waiting import wait_for

pytestmark = [pytest.mark.root, pytest.mark.needs("ip", "nft")]

CLONE_NEWNET = 0x4000_0000
BODY_BYTES = 48 << 20


@pytest.fixture
def private_network():
    """A network namespace that this thread enters."""
    libc = ctypes.CDLL(None)
    with Path("/proc/thread-self/ns/net").open() as original:
        assert libc.unshare(CLONE_NEWNET) == 0
        try:
            set_link("up")
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


@pytest.fixture
def fleet(folder, private_network):
    """Three machines with their own addresses."""
    with Fleet(folder, 3, 1) as machines:
        for number, machine in enumerate(machines.machines, 1):
            machine.addresses["mesh"] = f"127.0.0.{number}:7400"
        yield machines


def set_link(options):
    subprocess.run(["ip", "link", "set", "lo", *options.split()], check=True)


def drop_datagrams(condition):
    # The filter must see single packets, and not the batches that the kernel passes over loopback.
    set_link("gso_max_segs 1")
    chain = f"type filter hook input priority 0; meta l4proto udp {condition} drop;"
    subprocess.run(["nft", f"table inet switch {{ chain input {{ {chain} }}; }}"], check=True)


def drop_jumbo_frames():
    drop_datagrams("meta length > 1500")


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


@pytest.fixture
def lyon(folder, private_network):
    """A site that is linked to beijing."""
    demos = [Demo(folder / name, nodes=1, options=["--name", name]) for name in ("lyon", "beijing")]
    try:
        for demo in demos:
            demo.start()
        link(*demos)
        yield demos[0]
    finally:
        for demo in demos:
            demo.kill_all()


def wait_for_line(lyon, condition, what):
    def is_shown():
        (line,) = json.loads(lyon.ctl().attempt("site", "check", "beijing", "--json").stdout)["lines"]
        return line["bytes_per_s"] and condition(line)

    wait_for(is_shown, 60, f"site check shows {what}", poll_s=0.5)


def test_site_check_shows_a_path_that_has_shrunk_and_its_loss(lyon):
    wait_for_line(lyon, lambda line: line["mtu"] > 1400, "full datagrams")
    drop_datagrams("meta length > 1280")
    wait_for_line(lyon, lambda line: line["mtu"] <= 1252, "shorter datagrams")
    drop_datagrams("numgen random mod 10 == 0")
    wait_for_line(lyon, lambda line: 0.05 < line["test_lost"] / line["test_sent"] < 0.2, "a tenth as lost")


def test_site_check_measures_a_firewall_that_limits_the_rate_of_packets(lyon):
    wait_for_line(lyon, lambda line: line["bytes_per_s"] > 1_500_000, "a fast link")
    drop_datagrams("limit rate over 500/second")
    wait_for(
        lambda: "firewall limits" in lyon.ctl().attempt("site", "check", "beijing").stdout, 60, "the advice"
    )
