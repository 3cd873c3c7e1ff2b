"""A forward proxy on loopback, behind which the servers on 127.0.0.1 appear as 127.0.0.2."""

import base64
import select
import socket
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def behind_proxy(url):
    """The URL at which only the proxy reaches a server."""
    return url.replace("127.0.0.1", "127.0.0.2")


class ForwardProxy(ThreadingHTTPServer):
    """Needs the password that `url` has. `tunnels` lists the ports that it was asked for."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Tunnel)
        self.url, self.tunnels = f"http://node:s%40cret@127.0.0.1:{self.server_port}", []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *error):
        self.shutdown()
        super().__exit__(*error)

    def environment(self):
        return {"HTTPS_PROXY": self.url, "https_proxy": "", "NO_PROXY": "", "no_proxy": ""}


class _Tunnel(BaseHTTPRequestHandler):
    def do_CONNECT(self):
        self.server.tunnels.append(port := int(self.path.rpartition(":")[2]))
        if self.headers["Proxy-Authorization"] != f"Basic {base64.b64encode(b'node:s@cret').decode()}":
            self.wfile.write(b"HTTP/1.1 407 No\r\n\r\n")
            return
        with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            peers = {server: self.connection, self.connection: server}
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                peers[source].sendall(data)
