"""What `deploy/` has works as it is, with the programs that it is for: only addresses are replaced."""

import json
import os
import re
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from cluster.test_sites import client, far_apart, user_of
from harness.clients import boto3_client
from harness.demo import REPOSITORY, Demo, binary
from harness.ports import PortBlock
from harness.proxies import addresses, proxy_before, running
from harness.waiting import wait_for
from harness.wire import get

pytestmark = pytest.mark.full

DEPLOY = REPOSITORY / "deploy"
LARGE = os.urandom(20 << 20)


def expressions() -> dict[str, list[str]]:
    """The queries of each panel of the dashboard, as Grafana sends them."""
    panels = json.loads((DEPLOY / "grafana" / "mucura.json").read_text())["panels"]
    values = {"$site": ".*", "$__rate_interval": "30s"}

    def sent(query: str) -> str:
        for name, value in values.items():
            query = query.replace(name, value)
        return query

    return {panel["title"]: [sent(target["expr"]) for target in panel["targets"]] for panel in panels}


@pytest.mark.needs("prometheus", "promtool")
def test_the_dashboard_and_the_alerts_work_on_real_sites(folder: Path) -> None:
    with far_apart(folder) as (lyon, beijing, _):
        s3 = client(lyon, user_of(lyon))
        s3.create_bucket(Bucket="runs")
        lyon.ctl().run("scrub")
        port = PortBlock().first
        config = (DEPLOY / "prometheus" / "prometheus.yml").read_text().replace("scrape_interval: 15s", "scrape_interval: 1s\n  evaluation_interval: 1s")
        config, found = re.subn(r"targets: \[.*\]", f"targets: {json.dumps(addresses(lyon.health))}", config)
        assert found == 1
        (folder / "prometheus.yml").write_text(config)
        (folder / "alerts.yml").write_text((DEPLOY / "prometheus" / "alerts.yml").read_text())
        subprocess.run(["promtool", "check", "config", "prometheus.yml"], cwd=folder, check=True, capture_output=True)
        listens = [f"--web.listen-address=127.0.0.1:{port}", "--storage.tsdb.path=data", "--config.file=prometheus.yml"]
        with running(folder, "prometheus", *listens):

            def ask(path: str) -> Any:
                return json.loads(get(f"http://127.0.0.1:{port}/api/v1/{path}", timeout_s=5).body)["data"]

            def lacking() -> list[str]:
                s3.put_object(Bucket="runs", Key="a", Body=b"data" * 5000)
                s3.get_object(Bucket="runs", Key="a")["Body"].read()
                queries = [(title, query) for title, of in expressions().items() for query in of]
                answers = [(title, ask(f"query?query={urllib.parse.quote(query)}")["result"]) for title, query in queries]
                return [title for title, result in answers if not result]

            wait_for(lambda: not lacking(), 90, "each query of the dashboard gives data")

            def alerts() -> dict[str, str]:
                rules = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
                assert all(rule["health"] == "ok" for rule in rules), rules
                return {rule["name"]: rule["state"] for rule in rules}

            assert set(wait_for(lambda: alerts() if "unknown" not in str(ask("rules")) else {}, 90, "all are evaluated")) == names()
            lyon.ctl().run("hold", "start")
            wait_for(lambda: alerts()["MucuraDeletionsOnHold"] == "firing", 90, "the hold is noticed")
            lyon.kill(0)
            wait_for(lambda: alerts()["MucuraNodeDown"] == "pending", 90, "the dead node is noticed")
            lyon.start_node(0)


def names() -> set[str]:
    return set(re.findall(r"alert: (\w+)", (DEPLOY / "prometheus" / "alerts.yml").read_text()))


def test_each_alert_has_a_page_that_says_what_to_do() -> None:
    pages = re.findall(r"runbook: (\S+)", (DEPLOY / "prometheus" / "alerts.yml").read_text())
    assert len(pages) == len(names()) and all((REPOSITORY / page).is_file() for page in pages), pages
    listed = set(re.findall(r"Mucura[A-Z]\w+", (REPOSITORY / "docs" / "operators" / "watch.md").read_text()))
    assert listed == names()


@pytest.mark.needs("systemd-analyze")
def test_the_unit_is_sound(folder: Path) -> None:
    unit = (DEPLOY / "systemd" / "mucura.service").read_text().replace("/usr/bin/mucura", str(binary("mucura")))
    (folder / "mucura.service").write_text(unit.replace("User=mucura\nGroup=mucura", "User=root"))
    done = subprocess.run(["systemd-analyze", "verify", str(folder / "mucura.service")], capture_output=True, text=True, check=False)
    ours = [line for line in done.stderr.splitlines() if "mucura" in line]
    assert done.returncode == 0 and not ours, done.stderr


@pytest.mark.parametrize("proxy", ["nginx", "haproxy"])
@pytest.mark.needs("nginx", "haproxy")
def test_clients_work_through_a_proxy_while_a_node_is_down(
    folder: Path, new_demo: Callable[..., Demo], proxy: str
) -> None:
    demo = new_demo()
    with proxy_before(demo, proxy, folder) as site:
        through = boto3_client(site, 0)

        def works(key: str, body: bytes) -> bool:
            try:
                through.put_object(Bucket="runs", Key=key, Body=body)
                return bool(through.get_object(Bucket="runs", Key=key)["Body"].read() == body)
            except (BotoCoreError, ClientError):
                return False

        wait_for(lambda: through.create_bucket(Bucket="runs") is not None, 30, "the proxy serves")
        for number in range(6):
            assert works(f"large objects/{number} + ü//x", LARGE)
        demo.kill((demo.leader() + 1) % 3)
        wait_for(lambda: works("after", LARGE), 15, "the proxy passes the dead node over")
        began = time.monotonic()
        assert all(works(f"later/{number}", b"small") for number in range(30))
        assert time.monotonic() - began < 20, "the dead node holds nobody up"


@pytest.mark.full
@pytest.mark.needs("haproxy")
def test_a_refused_upload_does_not_spoil_the_next_request_behind_haproxy(new_demo: Callable[..., Demo], folder: Path) -> None:
    with proxy_before(new_demo(), "haproxy", folder) as site:
        s3 = boto3_client(site)
        wait_for(lambda: s3.create_bucket(Bucket="data"), 30, "the proxy serves")
        s3.put_object(Bucket="data", Key="lock", Body=b"mine")
        for _ in range(5):
            # boto3 sends `Expect: 100-continue`, and no body after the refusal.
            with pytest.raises(ClientError, match="PreconditionFailed"):
                s3.put_object(Bucket="data", Key="lock", Body=bytes(50), IfNoneMatch="*")
            assert s3.get_object(Bucket="data", Key="lock")["Body"].read() == b"mine"
