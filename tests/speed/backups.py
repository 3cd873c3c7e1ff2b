"""Follows a large site with the continuous backup, and restores it from that backup.

Run it from `tests` with `python -m speed.backups`. MUCURA_BIN_DIR must name a build with `mucura-load`.
"""

import argparse
import select
import socket
import socketserver
import tempfile
import threading
from contextlib import suppress
from pathlib import Path

from harness import processes
from harness.ctl import Ctl
from harness.demo import binary
from harness.fleet import KEYS, Fleet
from harness.waiting import wait_for

from .growth import BUCKET, DEADLINE_S, OBJECT_BYTES, GrownSite

LAST_KEY = "written-last"


class CountingRelay(socketserver.ThreadingTCPServer):
    """Counts the bytes in both directions, including those of TLS and HTTP."""

    daemon_threads = True

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port, self.bytes = port, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, _address):
        with suppress(ConnectionError), socket.create_connection(("127.0.0.1", self.port)) as node:
            peers = {request: node, node: request}
            for end in peers:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (ready := select.select(peers, [], [])[0][0]).recv(1 << 20):
                self.bytes += len(data)
                peers[ready].sendall(data)


def follow(site, place, writes):
    """Returns the size of the full copy, and the bytes that were transferred after it."""
    relay = CountingRelay(int(site.node.addresses["admin"].rpartition(":")[2]))
    ctl = Ctl(binary("mucuractl"), f"https://127.0.0.1:{relay.server_address[1]}", KEYS)
    with ctl.running("metadata", "backup", str(place), "--follow", log=place.with_suffix(".txt")) as follower:
        with site.step("first download and dated backup"):
            wait_for(lambda: list(place.glob("*Z.snap")), DEADLINE_S, "there is a dated backup")
        (latest,) = place.glob("*-latest.snap")
        size, before = latest.stat().st_size, relay.bytes
        site.cpu_us("put", writes)
        site.fleet.client().put(BUCKET, LAST_KEY, b"last")

        def has_last_write():
            with latest.open("rb") as file:
                file.seek(size)
                appended = file.read()
            return LAST_KEY.encode() in appended and appended.endswith(b"MUCUSEND")

        with site.step("wait for the last write"):
            wait_for(has_last_write, DEADLINE_S, "the backup has the last write", poll_s=0.2)
        print(f"    peak memory of the follower: {processes.peak_rss_bytes(follower.pid) >> 20} MiB")
    return size, relay.bytes - before


def restore(site, place):
    """Returns the size of a full copy of the restored site."""
    site.node.lose_metadata()
    with site.step("restore from the backup"):
        site.node.mucura("rebuild-metadata", "--kept", site.fleet.kept, "--copy", place, *site.node.options())
        site.start(site.node)
    assert site.fleet.client().get(BUCKET, f"loaded/{site.objects - 1:010}").body == bytes(OBJECT_BYTES)
    assert site.fleet.client().get(BUCKET, LAST_KEY).body == b"last"
    site.wait_for_copies()
    return next(site.node.drives[0].glob("metadata/*.snap")).stat().st_size


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=10**6, help="objects of the site; by default 10^6")
    parser.add_argument("--writes", type=int, default=20_000, help="new objects while it is followed")
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory(dir=options.dir) as folder,
        Fleet(Path(folder).resolve(), 1, 1, MUCURA_METADATA_ENGINE="redb") as fleet,
    ):
        site, place = GrownSite(fleet, "redb", options.objects), fleet.root / "backups"
        site.load()
        site.start(site.node)
        site.wait_for_copies()
        size, transferred = follow(site, place, options.writes)
        changed = restore(site, place) - size
        print(f"Full copy: {size:,} bytes. New records: {changed:,} bytes.")
        print(f"The follower transferred {transferred / changed:.2f} times the bytes of the new records.")


if __name__ == "__main__":
    main()
