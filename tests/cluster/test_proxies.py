"""The shipped files for nginx and HAProxy serve all three ports, with and without TLS to the nodes."""

import http.client
import json
import subprocess

import boto3
import pytest
import requests

from harness.grid_pki import Pki
from harness.grid_site import grid_settings
from harness.ports import PortBlock
from harness.proxies import shipped_proxy

pytestmark = [pytest.mark.full, pytest.mark.needs("nginx", "haproxy")]


@pytest.mark.parametrize("options", [[], ["--tls"]], ids=["http", "https"])
@pytest.mark.parametrize("proxy", ["nginx", "haproxy"])
def test_every_port_serves_large_and_unusual_requests(new_demo, folder, monkeypatch, proxy, options):
    monkeypatch.setattr(http.client, "_MAXHEADERS", 200)
    pki, block = Pki(folder / "pki"), PortBlock()
    ports = {name: block.first + number for number, name in enumerate(("s3", "console", "grid"), 1)}
    ca, console = str(pki.ca.file("0")), f"https://127.0.0.1:{ports['console']}"
    settings = {"S3_TRUSTED_PROXIES": "127.0.0.1", "GRID_PROXY_PROTOCOL": "1", "CONSOLE_URL": console}
    environment = grid_settings(pki, block.first) | {f"MUCURA_{name}": it for name, it in settings.items()}
    demo = new_demo(nodes=1, environment=environment, options=options)
    session = boto3.Session(demo.keys.access_key, demo.keys.secret_key, region_name="us-east-1")
    s3 = session.client("s3", endpoint_url=f"https://localhost:{ports['s3']}", verify=ca)
    with shipped_proxy(demo, proxy, folder, ports, f"https://127.0.0.1:{block.first}", pki.host):
        s3.create_bucket(Bucket="runs")
        place, metadata = {"Bucket": "runs", "Key": "//" + "数" * 340}, {f"m_{n}": "v" for n in range(105)}
        s3.put_object(
            **place,
            Body=b"data" * 99,
            Metadata=metadata,
            ContentDisposition="x" * 3500,
            ContentType="text/html",
        )
        assert s3.get_object(**place)["Metadata"] == metadata
        link = s3.generate_presigned_url("get_object", place | {"ResponseCacheControl": "x" * 6000})
        got = requests.get(link, verify=ca, timeout=30)
        assert got.headers["Content-Length"] == "396" and got.headers["Server"] == "Mucura"
        assert requests.get(f"{console}/status.php", verify=ca, timeout=30).json()["installed"]
        upward = ["curl", "-sS", "--path-as-is", "--cacert", ca, f"{s3.meta.endpoint_url}/runs/../../key"]
        assert {"nginx": b"400 Bad Request", "haproxy": b"AccessDenied"}[proxy] in subprocess.check_output(
            upward
        )

        # The node knows the address of a client on both ports that serve objects.
        s3.put_object(Bucket="runs", Key="near", Body=b"data")
        rule = {
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": "arn:aws:s3:::runs/*",
        }
        rule["Condition"] = {"IpAddress": {"aws:SourceIp": "127.0.0.2"}}
        s3.put_bucket_policy(Bucket="runs", Policy=json.dumps({"Statement": [rule]}))
        for port in (ports["s3"], ports["grid"]):
            curl = ["curl", "-4", "-sS", "--cacert", ca, f"https://localhost:{port}/runs/near", "--interface"]
            assert subprocess.check_output([*curl, "127.0.0.2"]) == b"data"
            assert b"AccessDenied" in subprocess.check_output(
                [*curl, "127.0.0.3", "-H", "X-Forwarded-For: 127.0.0.2"]
            )
