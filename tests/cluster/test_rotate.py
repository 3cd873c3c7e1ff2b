"""The keys that all nodes share are replaced while the site runs, as after the theft of a machine."""

import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from harness.admin_api import get
from harness.ctl import Ctl, CtlFailed
from harness.demo import Demo, binary
from harness.newcomer import Newcomer
from harness.raw import RawS3, object_path
from harness.site import Keys
from harness.waiting import wait_for

pytestmark = pytest.mark.full

SMALL = b"s" * 1000


def _with(demo: Demo, keys: Keys, node: int) -> RawS3:
    return RawS3.of(replace(demo.site(), keys=keys), node)


def test_what_a_stolen_machine_knew_opens_nothing_after_a_rotation(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(drives=1)
    old = demo.keys
    client = RawS3.of(demo.site())
    assert client.request("PUT", object_path("data")).status == 200
    assert client.put("data", "before", SMALL).status == 200
    user = demo.ctl().json("user", "create", "alice", "--email", "alice@example.org")
    secrets = [demo.path(node) / name for node in range(3) for name in ("root.key", "site.key", "tls/node.pem")]
    stolen = {path: path.read_text() for path in secrets}

    # The second node is asked, which did not have the key of the authority before.
    ctl = demo.ctl(1)
    assert demo.status()["authority"] == [1]
    authority = Path(ctl.json("rotate", "authority")["file"])
    assert authority == demo.path(1) / "recovery.pem"
    wait_for(lambda: demo.status()["authority"] == [2], 10, "only the second node has the key")
    assert ctl.json("rotate", "site-key")["waits_for"] == []
    new = ctl.json("rotate", "root-key")
    keys = Keys(new["access_key"], new["secret_key"])

    for node in range(3):
        refused = _with(demo, old, node).get("data", "before")
        assert (refused.status, refused.code) == (403, "InvalidAccessKeyId")
        assert _with(demo, keys, node).get("data", "before").body == SMALL
        wait_for(lambda at=node: get(demo.admin[at], keys, "GetStatus").send(demo.admin[at])[0] == 200, 10, "admin")
        assert get(demo.admin[node], old, "GetStatus").send(demo.admin[node])[0] == 403
    for path, text in stolen.items():
        wait_for(lambda path=path, text=text: path.read_text() != text, 30, f"{path} is new")
    assert all(keys.secret_key in (demo.path(node) / "root.key").read_text() for node in range(3))
    with pytest.raises(CtlFailed):
        demo.ctl().run("status")

    # Everything is still there after a restart of all nodes, and for users.
    assert _with(demo, keys, 0).put("data", "after", SMALL).status == 200
    for node in range(3):
        demo.kill(node)
        demo.start_node(node)
    alice = Keys(user["access_key"], user["secret_key"])
    for node in range(3):
        for key in ("before", "after"):
            assert _with(demo, keys, node).get("data", key).body == SMALL
        assert _with(demo, alice, node).request("GET", "/").status == 200
        assert _with(demo, old, node).get("data", "before").status == 403

    # A machine joins by the new keys: through the first node, which has the second one certify it.
    config = ["--config", str(demo.path(0) / "mucura.toml")]
    token = subprocess.run(
        [str(binary("mucura")), "join-token", *config], env=demo.environment, check=True, capture_output=True, text=True
    ).stdout.strip()
    operator = Ctl(binary("mucuractl"), demo.admin[0], keys)
    newcomer = Newcomer(demo)
    with subprocess.Popen(newcomer.join_command(token), env=demo.environment, stdout=subprocess.PIPE, text=True) as join:
        try:
            assert join.stdout is not None and "is waiting" in join.stdout.readline()
            operator.run("node", "admit", "newcomer")
            assert join.wait(30) == 0
        finally:
            join.kill()
    newcomer.start()
    wait_for(lambda: len(operator.status()["nodes"]) == 4, 30, "the machine is a node")
    newcomer.kill()
