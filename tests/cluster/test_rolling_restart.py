"""All nodes are restarted one after the other, as the page for operators says, and clients notice nothing."""

import itertools
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from harness.clients import boto3_client
from harness.demo import Demo
from harness.pages import Pages
from harness.proxies import proxy_before
from harness.site import Site
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("haproxy")]

CLIENTS = 3
BODY = b"x" * 300_000


class Clients:
    """They write and read all the time, and try a request once more if it fails."""

    def __init__(self, site: Site):
        self.done = 0
        self.failures: list[str] = []
        self._ends = threading.Event()
        boto3_client(site, 0).create_bucket(Bucket="runs")
        self._threads = [threading.Thread(target=self._work, args=(site, number)) for number in range(CLIENTS)]
        for thread in self._threads:
            thread.start()

    def end(self) -> None:
        self._ends.set()
        for thread in self._threads:
            thread.join()

    def _work(self, site: Site, client: int) -> None:
        s3 = boto3_client(site, 0, tries=2)
        for number in itertools.count():
            if self._ends.is_set():
                return
            key, began = f"client{client}/{number}", time.monotonic()
            try:
                s3.put_object(Bucket="runs", Key=key, Body=BODY)
                assert s3.get_object(Bucket="runs", Key=key)["Body"].read() == BODY
                self.done += 1
            except (BotoCoreError, ClientError) as error:
                self.failures.append(f"{key}, {time.monotonic() - began:.1f} s: {error}")


def test_a_restart_of_all_nodes_in_turn_fails_no_request(folder: Path, new_demo: Callable[..., Demo]) -> None:
    demo, page = new_demo(environment={"MUCURA_NODE_NOTICE_S": "5"}), Pages("upgrade")
    with proxy_before(demo, "haproxy", folder) as site:
        wait_for(lambda: boto3_client(site, 0).list_buckets(), 30, "the proxy serves")
        assert page.run(demo, "node maintenance node3 --for 4h", node3="3")["node"] == 3
        clients = Clients(site)
        try:
            for node in range(demo.nodes):
                before = clients.done
                demo.terminate(node)
                demo.start_node(node)
                wait_for(lambda: page.run(demo, "status")["stripes_at_risk"] == 0, 60, "no stripe is at risk")
                assert clients.done > before
        finally:
            clients.end()
    assert not clients.failures, clients.failures
    # compat/test_upgrade.py runs these.
    page.check("upgrade check", "metadata backup /backup/mucura")
