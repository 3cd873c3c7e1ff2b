"""Tests what somebody gains who sees the requests of an operator to the admin API, or intercepted."""

import json
import socket
import ssl
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.admin_api import any_certificate, get, get_nonce, post
from harness.ctl import Ctl, CtlFailed
from harness.demo import STEADY_LEADER, Demo, binary
from harness.newcomer import Newcomer
from harness.site import host_and_port
from harness.waiting import wait_for


def test_a_request_that_was_seen_changes_nothing_when_it_is_sent_again(new_demo: Callable[..., Demo]) -> None:
    demo = new_demo(nodes=2, environment=STEADY_LEADER)
    first, second = demo.admin
    seen = post(first, demo.keys, "CreateJoinToken", {}, get_nonce(first, demo.keys))
    status, answer = seen.send(first)
    assert status == 200 and json.loads(answer)["token"], answer
    for node in (first, first, second):
        status, answer = seen.send(node)
        assert status == 403 and "nonce" in answer, answer
    status, answer = post(first, demo.keys, "CreateJoinToken", {}).send(first)
    assert status == 403 and "GetNonce" in answer, answer
    assert get(first, demo.keys, "GetStatus").send(second)[0] == 200, "what changes nothing needs no nonce"


class Listener:
    """Passes on what a client and a node say to each other, and keeps what the client said. With a certificate it opens
    the client's TLS, and speaks its own with the node."""

    def __init__(self, node: str, certificate: tuple[Path, Path] | None):
        self._node = host_and_port(node)
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER) if certificate else None
        if self._tls and certificate:
            self._tls.load_cert_chain(*certificate)
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.heard = b""

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.socket.getsockname()[1]}"

    def run(self) -> None:
        """Until the socket is closed."""
        while True:
            try:
                client, _ = self.socket.accept()
            except OSError:
                return
            node = socket.create_connection(self._node)
            if self._tls:
                client = self._tls.wrap_socket(client, server_side=True)
                node = any_certificate().wrap_socket(node)
            back = threading.Thread(target=self._pass_on, args=(node, client, False), daemon=True)
            back.start()
            self._pass_on(client, node, True)

    def _pass_on(self, source: socket.socket, sink: socket.socket, keep: bool) -> None:
        try:
            while data := source.recv(65536):
                if keep:
                    self.heard += data
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass


@contextmanager
def _between(node: str, certificate: tuple[Path, Path] | None = None) -> Iterator[Listener]:
    listener = Listener(node, certificate)
    threading.Thread(target=listener.run, daemon=True).start()
    try:
        yield listener
    finally:
        listener.socket.close()


def test_who_stands_between_an_operator_and_a_node_learns_nothing(new_demo: Callable[..., Demo]) -> None:
    # A certificate that is not that of the node: here, the one of its S3 endpoint.
    demo = new_demo(nodes=1, options=["--tls"])
    admin, keys = demo.admin[0], demo.keys
    with _between(admin) as listener:
        Ctl(binary("mucuractl"), listener.url, keys).run("node", "token")
        assert listener.heard and b"admin" not in listener.heard, "it hears nothing but TLS"
    certificate = (demo.path(0) / "s3.pem", demo.path(0) / "s3.key")
    with _between(admin, certificate) as listener:
        with pytest.raises(CtlFailed, match="intercepted"):
            Ctl(binary("mucuractl"), listener.url, keys).run("node", "token")
        assert b"GetNonce" in listener.heard and b"CreateJoinToken" not in listener.heard


def test_a_machine_with_a_token_gets_neither_keys_nor_a_number_before_it_is_admitted(
    new_demo: Callable[..., Demo],
) -> None:
    demo = new_demo(nodes=2, environment=STEADY_LEADER)
    newcomer = Newcomer(demo)
    # The second node makes the token, and the first is asked to admit the machine.
    command = newcomer.join_command(demo.ctl(1).json("node", "token")["token"])
    with subprocess.Popen(command, env=demo.environment, stdout=subprocess.PIPE, text=True) as join:
        assert join.stdout is not None
        try:
            assert "is waiting" in join.stdout.readline()
            assert len(demo.status()["nodes"]) == 2
            assert not any(list(newcomer.folder.glob(name)) for name in ("*.key", "node.toml", "tls/*"))
            with pytest.raises(CtlFailed, match="is waiting to be admitted"):
                demo.ctl(0).run("node", "admit", "somebody-else")
            assert demo.ctl(0).json("node", "admit", "newcomer")["fingerprint"] in join.stdout.read()
            assert join.wait(30) == 0
        finally:
            join.kill()
    newcomer.start()
    wait_for(lambda: len(demo.status()["nodes"]) == 3, 30, "the machine is a node")
    newcomer.kill()
