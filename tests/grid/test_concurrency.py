"""Jobs that start together get the statuses that they would get one after another."""

import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPSConnection
from ssl import create_default_context

import pytest

JOBS, ROUNDS = 6, 5


def together(site, token, requests):
    """Opens all connections first, and then sends the requests at once. Counts their statuses."""
    barrier, context = (
        threading.Barrier(len(requests), timeout=60),
        create_default_context(cafile=site.ca_file),
    )

    def send(request):
        method, path, headers = request
        connection = HTTPSConnection(site.url.removeprefix("https://"), context=context, timeout=60)
        connection.connect()
        barrier.wait()
        connection.request(method, path, headers=headers | {"Authorization": f"Bearer {token}"})
        status = connection.getresponse().status
        connection.close()
        return status

    with ThreadPoolExecutor(len(requests)) as pool:
        return Counter(pool.map(send, requests))


@pytest.mark.parametrize("scope", ["create", "modify"])
def test_one_job_makes_the_folder(site, issuer, place, scope):
    for number in range(ROUNDS):
        requests = [("MKCOL", f"{place}/{number}", {})] * JOBS
        assert together(site, issuer.token(f"storage.{scope}:/"), requests) == {201: 1, 405: JOBS - 1}


def test_one_job_deletes_the_file(site, issuer, place):
    for _ in range(ROUNDS):
        requests = [("DELETE", site.store(f"{place}/file"), {})] * JOBS
        assert together(site, issuer.token("storage.modify:/"), requests) == {204: 1, 404: JOBS - 1}


def test_one_job_takes_the_source_and_one_finds_the_destination_free(site, issuer, place):
    token = issuer.token("storage.modify:/")
    for number in range(ROUNDS):
        one, many = f"{place}/{number}", [f"{place}/{number}-{job}" for job in range(JOBS)]
        to_one = [("MOVE", site.store(path), {"Destination": site.url + one}) for path in many]
        assert together(site, token, to_one) == {201: 1, 204: JOBS - 1}
        to_many = [("MOVE", one, {"Destination": site.url + path}) for path in many]
        assert together(site, token, to_many) == {201: 1, 404: JOBS - 1}


def test_a_file_is_copied_while_it_is_overwritten(site, issuer, place):
    token = issuer.token("storage.read:/ storage.modify:/")
    for number in range(ROUNDS):
        source = site.store(f"{place}/source")
        copies = [
            ("COPY", source, {"Destination": f"{site.url}{place}/{number}-{job}"}) for job in range(JOBS)
        ]
        assert together(site, token, [("PUT", source, {}), *copies]) == {201: JOBS + 1}
