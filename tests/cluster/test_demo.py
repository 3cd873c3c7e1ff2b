"""The demo stops only the nodes that were removed from its site, and counts its disk once."""

import shutil

import pytest

from harness.waiting import wait_for


@pytest.mark.full
def test_a_node_that_the_site_lists_under_another_address_keeps_running(new_demo):
    demo = new_demo()
    demo.stop()
    # After a change of the demo's ports, the site lists other addresses too, but only for a moment.
    config = demo.path(1) / "mucura.toml"
    old, new = demo.admin[1].removeprefix("https://"), f"127.0.0.1:{demo.spare_port(0)}"
    config.write_text(config.read_text().replace(old, new))
    # At the second start, the site certainly has the new address.
    for _ in range(2):
        assert demo.start().running() == [0, 1, 2]
        wait_for(lambda: new in demo.status()["nodes"][1]["admin"], 30, "the site has the address")
        demo.stop()


def test_the_drives_of_a_demo_share_the_space_of_their_file_system(shared_demo):
    drives = shared_demo.status()["drives"]
    total = sum(drive["usage"]["bytes_total"] for drive in drives)
    assert 0 <= shutil.disk_usage(shared_demo.path(0)).total - total < len(drives)
