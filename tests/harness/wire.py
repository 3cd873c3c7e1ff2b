"""HTTP without a library's help: exactly what the test asks for is sent."""

import http.client
import select
import socket
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import urlsplit

from .site import host_and_port


@dataclass(frozen=True)
class Response:
    status: int
    headers: dict[str, str]
    """Names in lower case."""
    body: bytes

    @property
    def code(self) -> str:
        """The S3 error code in the body; empty if there is none."""
        _, _, rest = self.body.partition(b"<Code>")
        return rest.partition(b"</Code>")[0].decode() if rest else ""


def _response(answer: http.client.HTTPResponse) -> Response:
    headers = {name.lower(): value for name, value in answer.getheaders()}
    return Response(answer.status, headers, answer.read())


def get(url: str, timeout_s: float) -> Response:
    """One unsigned GET on a connection of its own."""
    host, port = host_and_port(url)
    connection = http.client.HTTPConnection(host, port, timeout=timeout_s)
    try:
        parts = urlsplit(url)
        connection.request("GET", (parts.path or "/") + (f"?{parts.query}" if parts.query else ""))
        return _response(connection.getresponse())
    finally:
        connection.close()


def _is_closed(connection: http.client.HTTPConnection) -> bool:
    """Whether the server has closed an idle connection, as it may at any time."""
    poll = select.poll()
    poll.register(connection.sock, select.POLLIN)
    return bool(poll.poll(0))


class Connection:
    """A connection to one endpoint that stays open between requests. After a failure, or if the server has closed
    it, a new one takes its place."""

    def __init__(self, endpoint: str, timeout_s: float):
        self._address = host_and_port(endpoint)
        self._timeout_s = timeout_s
        self._connection: http.client.HTTPConnection | None = None

    def send(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Response:
        """Sends exactly these headers. `Host` is sent only if it is among them."""
        if self._connection is not None and _is_closed(self._connection):
            self.close()
        if self._connection is None:
            new = http.client.HTTPConnection(*self._address, timeout=self._timeout_s)
            new.connect()
            new.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._connection = new
        connection = self._connection
        try:
            connection.putrequest(method, target, skip_host=True, skip_accept_encoding=True)
            for name, value in headers.items():
                connection.putheader(name, value)
            connection.endheaders(body or None)
            response = _response(connection.getresponse())
        except (OSError, http.client.HTTPException):
            self.close()
            raise
        if response.headers.get("connection", "").lower() == "close":
            self.close()
        return response

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None


def exchange(endpoint: str, sent: bytes, half_close: bool, timeout_s: float = 10) -> Response | None:
    """Sends raw bytes on a new connection, and reads the answer if there is one. With `half_close`, tells the
    server that no more bytes follow."""
    with socket.create_connection(host_and_port(endpoint), timeout=timeout_s) as raw:
        try:
            raw.sendall(sent)
            if half_close:
                raw.shutdown(socket.SHUT_WR)
            answer = http.client.HTTPResponse(raw)
            answer.begin()
            return _response(answer)
        except (ConnectionError, http.client.HTTPException):
            return None


def exchange_stream(endpoint: str, head: bytes, pieces: Iterable[bytes], timeout_s: float) -> Response:
    """Sends a body piece by piece, on a new connection."""
    with socket.create_connection(host_and_port(endpoint), timeout=timeout_s) as raw:
        raw.sendall(head)
        for piece in pieces:
            raw.sendall(piece)
        answer = http.client.HTTPResponse(raw)
        answer.begin()
        return _response(answer)
