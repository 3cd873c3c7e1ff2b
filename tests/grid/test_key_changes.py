"""An issuer replaces its signing key while jobs are running."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.grid_servers import TokenIssuer
from harness.waiting import wait_for


class SlowIssuer(TokenIssuer):
    def __init__(self):
        super().__init__()
        self.fetches, self.may_respond = 0, threading.Event()
        self.may_respond.set()

    def serve(self, request):
        self.fetches += request.path == "/keys"
        self.may_respond.wait(30)
        super().serve(request)


@pytest.mark.parametrize("kid", ["second", "first"])
def test_a_burst_of_tokens_with_a_new_key_waits_for_one_fetch(site, place, kid):
    def running_requests():
        metrics = site.request("GET", f"{site.demo.health[0]}/metrics").text
        return int(metrics.split("\nmucura_s3_open_requests ")[1].split()[0])

    # That job fetches the keys too.
    site.ctl.run("jobs", "pause", "outside-services")
    with SlowIssuer() as issuer, ThreadPoolExecutor(4) as pool:
        site.set_juno("--issuer", issuer.url)
        path, old = site.store(f"{place}/a"), issuer.token("storage.read:/")
        assert site.status("GET", path, token=old) == 200
        issuer.add_key(kid)
        issuer.may_respond.clear()
        new, before = issuer.token("storage.read:/", header={"kid": kid}), issuer.fetches
        jobs = [pool.submit(site.status, "GET", path, token=new) for _ in range(4)]
        wait_for(
            lambda: running_requests() >= 4 or any(job.done() for job in jobs), 30, "all requests arrive"
        )
        issuer.may_respond.set()
        assert [job.result() for job in jobs] == [200] * 4
        assert issuer.fetches == before + 1
        assert site.status("GET", path, token=old) == (401 if kid == "first" else 200)
