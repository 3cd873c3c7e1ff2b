"""A site without spare drives must use those of a restarted node, even after a failed request."""

import os
import socket

import pytest

from harness.fleet import Fleet
from harness.site import host_and_port
from harness.waiting import wait_for


@pytest.mark.full
def test_an_upload_outlasts_the_restart_of_one_node_and_the_stop_of_the_next(folder):
    with Fleet(folder, 3, 1) as fleet:
        fleet.found(3)
        fleet.fill(1)
        fleet.ctl().run("class", "set", "STANDARD", "--code", "1+2", "--wait")
        fleet.make_leader(1)
        # The body fits into one chunk, but not into the buffers of the connection.
        body, s3, (_, restarted, stopped) = os.urandom(15 << 20), fleet.client(), fleet.machines
        with socket.create_connection(host_and_port(s3.endpoint), timeout=60) as upload:
            upload.sendall(s3.raw_head("PUT", "/data/long", {"Content-Length": str(len(body))}) + body[:-1])
            restarted.kill()
            restarted.start()
            stopped.stop()
            wait_for(lambda: fleet.fill(1), 30, "the restarted node takes shards")
            upload.sendall(body[-1:])
            assert upload.recv(4096).startswith(b"HTTP/1.1 200")
        fleet.assert_holds({"long": body} | fleet.fill(1))
