"""A site was off for so long that the certificates of all its nodes have expired."""

import subprocess
from collections.abc import Callable

import pytest

from harness.demo import Demo, binary
from harness.fake_clock import ahead, seconds
from harness.provoked import CERTIFICATES_EXPIRED
from harness.raw import RawS3, object_path
from harness.waiting import wait_for
from harness.wire import get

pytestmark = [pytest.mark.full, pytest.mark.needs("faketime")]

# Certificates last a year.
DAYS = 400
BODY = b"x" * 100_000


def test_a_site_that_was_off_for_400_days_serves_and_renews_its_certificates(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(drives=1)
    client = RawS3.of(demo.site())
    assert client.request("PUT", object_path("data")).status == 200
    assert client.put("data", "before", BODY).status == 200
    demo.stop()

    demo.log.announce(CERTIFICATES_EXPIRED)
    demo.environment.update(ahead(DAYS))
    # For the third node, somebody used the command that is there for emergencies.
    node = demo.path(2)
    old = (node / "tls" / "node.pem").read_text()
    files = ["--config", str(node / "mucura.toml"), "--recovery", str(demo.path(0) / "recovery.pem")]
    subprocess.run([str(binary("mucura")), "renew-certificate", *files], env=demo.environment, check=True, timeout=30)
    new = (node / "tls" / "node.pem").read_text()
    assert old != new and old.partition("-----BEGIN PRIVATE")[2] == new.partition("-----BEGIN PRIVATE")[2]

    demo.start()
    for number, health in enumerate(demo.health):
        client = RawS3.of(demo.site(), number)
        read = client.request("GET", object_path("data", "before"), skew_s=seconds(DAYS))
        assert (read.status, read.body) == (200, BODY)
        written = client.request("PUT", object_path("data", f"after{number}"), body=BODY, skew_s=seconds(DAYS))
        assert written.status == 200
        valid = b"\nmucura_node_certificate_valid_state 1\n"
        wait_for(lambda at=health: valid in get(f"{at}/metrics", timeout_s=5).body, 30, "the certificate is renewed")
