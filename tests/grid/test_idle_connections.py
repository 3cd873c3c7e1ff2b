"""gfal keeps a connection open while another server computes a checksum, which can take minutes."""

import pytest

from harness.grid_computer import Computer, davs
from harness.grid_site import AREA, GridSite

# Asks for a file, waits until the node closes the connection, and asks again.
CLIENT = """
import contextlib, gfal2, os, select, stat, sys
context, closed = gfal2.creat_context(), select.poll()
context.stat(sys.argv[1])
for descriptor in map(int, os.listdir("/proc/self/fd")):
    with contextlib.suppress(OSError):
        if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
            closed.register(descriptor, select.POLLRDHUP)
assert closed.poll(120_000)
print(context.stat(sys.argv[1]).st_size)
"""


@pytest.mark.full
@pytest.mark.needs("gfal-copy", "voms-proxy-fake")
def test_gfal_connects_again_after_the_node_has_closed_an_idle_connection(folder):
    with GridSite(folder) as site:
        computer, path = Computer(site.support_juno(), folder).make_proxy(), f"{AREA}/file"
        assert site.request("PUT", path, cert=computer.proxy, data=b"data").ok
        assert computer.run("/usr/bin/python3", "-c", CLIENT, davs(site.url + path)) == "4\n"
