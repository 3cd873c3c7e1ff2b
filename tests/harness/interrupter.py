"""A TCP relay that runs an action in the middle of a client's requests."""

import re
import select
import socket
import threading
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from .site import host_and_port

REQUEST_LINE = re.compile(rb"^([A-Z]+) /remote\.php/")


class Interrupter(ThreadingTCPServer):
    """Stands at `url` for the plain HTTP server at `target`. `methods` lists the WebDAV requests so far,
    and `heads` has the request line and the headers of each."""

    daemon_threads = True

    def __init__(self, target):
        super().__init__(("127.0.0.1", 0), _Connection)
        self.target, self.url = host_and_port(target), f"http://127.0.0.1:{self.server_address[1]}"
        self.methods, self.heads, self._actions, self._lock = [], [], {}, threading.Lock()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *error):
        self.shutdown()
        super().__exit__(*error)

    def after(self, requests, action):
        """Lets so many more requests pass, and runs the action before the next one."""
        self._actions = {len(self.methods) + requests: action}

    def cancel(self):
        """Returns whether the action has run."""
        with self._lock:
            waiting, self._actions = self._actions, {}
        return not waiting

    def note(self, method, head):
        with self._lock:
            if action := self._actions.pop(len(self.methods), None):
                action()
            self.methods.append(method)
            self.heads.append(head)


class _Connection(BaseRequestHandler):
    def handle(self):
        with suppress(OSError), socket.create_connection(self.server.target) as upstream:
            peers = {self.request: upstream, upstream: self.request}
            for end in peers:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    if not (data := source.recv(1 << 16)):
                        return
                    # The stable client would wait 40 ms between the head and the body of each request.
                    source.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                    if line := REQUEST_LINE.match(data):
                        self.server.note(line[1].decode(), data.partition(b"\r\n\r\n")[0].decode())
                    peers[source].sendall(data)
