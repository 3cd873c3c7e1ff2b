"""The looks at processes, against a process that is busy meanwhile."""

import os
import socket
import threading

from harness import processes


def test_a_listener_is_found_while_its_process_opens_and_closes_files() -> None:
    done = threading.Event()

    def open_and_close() -> None:
        while not done.is_set():
            os.close(os.open("/dev/null", os.O_RDONLY))

    busy = threading.Thread(target=open_and_close)
    with socket.create_server(("127.0.0.1", 0)) as listening:
        busy.start()
        try:
            found = {processes.listener(listening.getsockname()[1]) for _ in range(100)}
        finally:
            done.set()
            busy.join()
    assert found == {os.getpid()}


def test_a_port_has_no_listener_once_its_descriptor_is_used_for_another_socket() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        port = listening.getsockname()[1]
        assert processes.listener(port) == os.getpid()
        with socket.socket() as other:
            os.dup2(other.fileno(), listening.fileno())
        assert processes.listener(port) is None
