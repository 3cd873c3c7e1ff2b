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
def shipped_proxy(demo: Demo, proxy: str, folder: Path, ports: dict[str, int], grid_url: str = "", pem: str = "") -> Iterator[None]:
    """Runs the shipped files with the addresses of the demo. `ports` may have those of "s3", "console" and "grid".
    The console's name is 127.0.0.1. Without `pem`, S3 is served over HTTP."""
    spare = PortBlock()
    listen = {name: f"127.0.0.1:{ports.get(name, spare.first + number)}" for number, name in enumerate(("s3", "console", "grid"))}
    s3_has_tls, pem = bool(pem), pem or Authority("/CN=Proxies", "/*").issue_host("/CN=console").save(folder / "console.pem")
    if proxy == "nginx":
        s3, console, grid = ((DEPLOY / "nginx" / f"mucura{name}.conf").read_text() for name in ("", "-console", "-grid"))
        s3 = s3.replace("listen 443" if s3_has_tls else "listen 443 ssl", f"listen {listen['s3']}")
        console, grid = console.replace("listen 443", f"listen {listen['console']}"), grid.replace("listen 8443", f"listen {listen['grid']}")
        config = f"daemon off; pid {folder}/pid; error_log stderr; events {{}}\nhttp {{ access_log off; gzip on;\n{s3}{console}}}\n"
        config = f"load_module /usr/lib/nginx/modules/ngx_stream_module.so;\n{config}{grid}" if grid_url else config
        command = ["nginx", "-p", str(folder), "-c", "proxy.conf", "-e", "stderr"]
    else:
        config = (DEPLOY / "haproxy" / "haproxy.cfg").read_text().replace("bind :443", f"bind {listen['console']}")
        config = config.replace("bind :80", f"bind {listen['s3']}" + f" ssl crt {pem}" * s3_has_tls).replace("bind :8443", f"bind {listen['grid']}")
        # Only root can change the user.
        config = re.sub(r"(user|group) haproxy", "", config).replace("/dev/log", "stderr")
        command = ["haproxy", "-db", "-f", "proxy.conf"]
    config = re.sub(r"/etc/(nginx|haproxy)/\w+\.(pem|key)", pem, config).replace("s3.lyon.example.org", "localhost")
    if "console" in ports:
        config = config.replace("console.lyon.example.org", "127.0.0.1")
    if ca := demo.described.get("ca_certificate"):
        config = config.replace("#default-server", "default-server").replace("proxy_pass http:", "proxy_pass https:")
        config = config.replace("/etc/ssl/certs/ca-certificates.crt", ca)
    for port, urls in {9000: demo.endpoints, 9001: demo.described["console"], 8443: [grid_url] if grid_url else []}.items():
        for number, (address, health) in enumerate(zip(addresses(urls), demo.health), 1):
            config = config.replace(f"10.0.0.{number}:{port} check port 9401", f"{address} check port {host_and_port(health)[1]}")
            config = config.replace(f"10.0.0.{number}:{port}", address)
    # No request may go to an address from an example.
    (folder / "proxy.conf").write_text(re.sub(r".*10\.0\.0\..*", "", config))
    with running(folder, *command):
        for port in ports.values():
            wait_for(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, 30, "the proxy listens")
        yield


@contextmanager
def proxy_before(demo: Demo, proxy: str, folder: Path) -> Iterator[Site]:
    """The site as clients see it through `nginx` or `haproxy`."""
    ports = PortBlock()
    with shipped_proxy(demo, proxy, folder, {"s3": ports.first}):
        site = demo.site()
        yield Site((f"http://127.0.0.1:{ports.first}",), site.keys, site.region)


@contextmanager
def proxy_before_console(demo: Demo, proxy: str, folder: Path, port: int) -> Iterator[None]:
    """Serves the console at `https://127.0.0.1:PORT`, which the demo must have as its `console.url`."""
    with shipped_proxy(demo, proxy, folder, {"console": port}):
        yield
