"""Load balancers before a site, with the configuration that `deploy/` has for them."""

import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .demo import REPOSITORY, Demo
from .grid_pki import Authority
from .ports import PortBlock
from .site import Site, host_and_port
from .waiting import wait_for

DEPLOY = REPOSITORY / "deploy"


@contextmanager
def running(folder: Path, *command: str) -> Iterator[None]:
    """A server that runs in the foreground, until the end of the block."""
    with (folder / "server.log").open("wb") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=folder)
    try:
        yield
    finally:
        process.terminate()
        process.wait(30)


def addresses(urls: list[str]) -> list[str]:
    return ["{}:{}".format(*host_and_port(url)) for url in urls]


@contextmanager
def _proxy(demo: Demo, proxy: str, folder: Path, config: str) -> Iterator[None]:
    """Runs a shipped configuration, with the addresses of the demo in place of the examples."""
    ports = {"9000": demo.endpoints, "9001": demo.described["console"]}
    for number, health in enumerate(demo.health, 1):
        for port, urls in ports.items():
            example, address = f"10.0.0.{number}:{port}", addresses(urls)[number - 1]
            config = config.replace(f"{example} check port 9401", f"{address} check port {host_and_port(health)[1]}")
            config = config.replace(example, address)
    assert "10.0.0." not in config, "no request may go to an address from an example"
    if proxy == "nginx":
        (folder / "nginx.conf").write_text(
            f"daemon off; pid {folder}/pid; error_log stderr; events {{}}\nhttp {{ access_log off;\n{config}}}\n"
        )
        command = ["nginx", "-p", str(folder), "-c", "nginx.conf", "-e", "stderr"]
    else:
        (folder / "haproxy.cfg").write_text(config)
        command = ["haproxy", "-db", "-f", "haproxy.cfg"]
    with running(folder, *command):
        yield


@contextmanager
def proxy_before(demo: Demo, proxy: str, folder: Path) -> Iterator[Site]:
    """The site as clients see it through `nginx` or `haproxy`."""
    port = PortBlock().first
    if proxy == "nginx":
        config = (DEPLOY / "nginx" / "mucura.conf").read_text().replace("listen 80;", f"listen 127.0.0.1:{port};")
    else:
        config = (DEPLOY / "haproxy" / "haproxy.cfg").read_text().replace("bind :80", f"bind 127.0.0.1:{port}")
    with _proxy(demo, proxy, folder, config):
        site = demo.site()
        yield Site((f"http://127.0.0.1:{port}",), site.keys, site.region)


@contextmanager
def proxy_before_console(demo: Demo, proxy: str, folder: Path, port: int) -> Iterator[None]:
    """Serves the console at `https://127.0.0.1:PORT`, which the demo must have as its `console.url`."""
    pem = Authority("/CN=Proxies", "/*").issue_host("/CN=console").save(folder / "console.pem")
    if proxy == "nginx":
        config = (DEPLOY / "nginx" / "mucura-console.conf").read_text().replace("listen 443", f"listen 127.0.0.1:{port}")
        config = re.sub(r"/etc/nginx/console\.\w+", pem, config)
    else:
        config = (DEPLOY / "haproxy" / "haproxy.cfg").read_text().replace("bind :80", f"bind 127.0.0.1:{port} ssl crt {pem}")
    with _proxy(demo, proxy, folder, config.replace("console.lyon.example.org", "127.0.0.1")):
        wait_for(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, 30, "the proxy listens")
        yield
