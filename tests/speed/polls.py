"""Measures the CPU time that the polls of 5,000 idle sync clients cost a site.

Run it from the directory `tests`, with nothing else running: python -m speed.polls
"""

import argparse
import tempfile
import threading
import time
from pathlib import Path

import requests

from harness.demo import Demo
from harness.desk import Desk

from .renames import total_processor_s

POLLS_PER_S = 5000 / 30
USERS, SHARES = 30, 4
POLL = b'<d:propfind xmlns:d="DAV:"><d:prop><d:getetag/></d:prop></d:propfind>'


def connect(demo, folder):
    """Returns a connection and a URL for each user, who has a personal bucket and some shares."""
    people, clients = [Desk.new(demo, folder) for _ in range(USERS)], []
    for number, person in enumerate(people):
        for share in range(1, SHARES + 1):
            person.put({f"{share}/file": b"x"})
            person.share(str(share), people[number - share])
        session = requests.Session()
        session.auth, session.verify, session.trust_env = person.login, person.ca_certificate, False
        session.headers.update({"User-Agent": "mirall", "Depth": "0"})
        clients.append((session, f"{demo.described['console'][number % demo.nodes]}/remote.php/webdav/"))
    return clients


def cores_used(pids, clients, seconds):
    """Polls at the rate of 5,000 clients, and not faster, because requests at the same moment share work."""
    before, start, pause = total_processor_s(pids), time.monotonic(), threading.Event()
    for number in range(round(seconds * POLLS_PER_S)):
        pause.wait(start + number / POLLS_PER_S - time.monotonic())
        if clients:
            session, url = clients[number % len(clients)]
            assert session.request("PROPFIND", url, data=POLL, timeout=30).status_code == 207
    return (total_processor_s(pids) - before) / seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=20, help="the length of each round")
    seconds = parser.parse_args().seconds
    with tempfile.TemporaryDirectory() as scratch:
        demo = Demo(Path(scratch) / "site", options=["--tls"])
        try:
            clients = connect(demo.start(), Path(scratch))
            pids = [demo.pid(node) for node in range(demo.nodes)]
            cores_used(pids, clients, 2)
            for _ in range(3):
                idle, polled = cores_used(pids, [], seconds / 4), cores_used(pids, clients, seconds)
                print(f"all nodes together: {polled:.3f} cores with polls, {idle:.3f} without")
        finally:
            demo.kill_all()


if __name__ == "__main__":
    main()
