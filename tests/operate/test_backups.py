"""Scheduled backups of the metadata: their key, their names and their pruning."""

import fcntl
import getpass
import re
import select
import socket
import socketserver
import threading
import time
import tomllib
from contextlib import suppress
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.clients import boto3_client
from harness.ctl import Ctl
from harness.demo import binary
from harness.fleet import Fleet
from harness.manual import Terminal
from harness.site import Keys, host_and_port
from harness.waiting import wait_for


def test_a_backup_key_can_do_nothing_else(new_demo, folder):
    demo, values = new_demo(nodes=1), {"/etc/mucura": str(folder), "-o mucura": f"-o {getpass.getuser()}"}
    Terminal("docs/operators/recover.md", folder, values).connect(demo).run("mucuractl metadata backup-key")
    profile = tomllib.loads((folder / "backup.toml").read_text())
    keys, backup = (
        Keys(profile["access_key"], profile["secret_key"]),
        ("metadata", "backup", str(folder / "b")),
    )
    ctl = Ctl(binary("mucuractl"), ",".join(["https://127.0.0.1:1", *profile["admin"]]), keys)
    assert demo.ctl().json("metadata")["backups"] == {"last_ms": None, "keys": ["vault1"]}
    demo.ctl().run("rotate", "site-key")
    ctl.run(*backup)
    assert demo.ctl().json("metadata")["backups"]["last_ms"]

    for command in ("status", "export", "scrub", "user create eve", "metadata backup-key other"):
        assert "has the role backup" in ctl.attempt(*command.split()).stderr
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        boto3_client(demo.site(), keys=keys).list_buckets()
    demo.ctl().create_user("ada")
    operator = demo.ctl().json("role", "grant", "ada", "operator")
    as_operator = Ctl(
        binary("mucuractl"), demo.admin[0], Keys(operator["access_key"], operator["secret_key"])
    )
    assert "needs the role backup" in as_operator.attempt(*backup).stderr
    demo.ctl().run("metadata", "backup-key", "vault1", "--delete")
    assert "AccessDenied" in ctl.attempt(*backup).stderr


def test_old_backups_go_only_after_a_new_one_from_which_the_site_can_be_rebuilt(folder):
    with Fleet(folder, 1, 2) as fleet:
        fleet.found(1)
        (machine,), ctl, place, files = fleet.machines, fleet.ctl(), folder / "backups", []
        backup = ("metadata", "backup", str(place), "--keep")
        s3, body = boto3_client(fleet.site()), b"thesis" * 50_000
        s3.create_bucket(Bucket="runs")
        s3.put_object(Bucket="runs", Key="deleted", Body=body)
        s3.delete_object(Bucket="runs", Key="deleted")
        for name in ("ada", "bob", "cy"):
            ctl.create_user(name)
            files.append(Path(ctl.json(*backup, "2")["file"]))
            wait_for(lambda: time.strftime("%H%M%SZ", time.gmtime()) not in files[-1].name, 5, "a new second")
        assert re.fullmatch(rf"g0-\d+-{fleet.status()['site']}-\d{{8}}T\d{{6}}Z.snap", files[0].name)
        with (place / "backup.part").open("w") as running:
            fcntl.flock(running, fcntl.LOCK_EX)
            assert "another backup" in ctl.attempt(*backup, "1").stderr
        machine.lose_metadata()
        assert [ctl.attempt(*backup, count).returncode for count in "10"] == [1, 2]
        assert sorted(place.iterdir()) == files[1:]

        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", files[1])
        machine.start()
        assert {user["name"] for user in ctl.json("user", "list")["users"]} == {"ada", "bob"}
        assert ctl.json("undelete", "runs")["restored"] == 1
        assert s3.get_object(Bucket="runs", Key="deleted")["Body"].read() == body


class BreakingRelay(socketserver.BaseRequestHandler):
    """Forwards connections to `server.target`, and breaks one after `server.remaining` bytes in all."""

    def handle(self):
        with suppress(OSError), socket.create_connection(self.server.target) as node:
            peers = {node: self.request, self.request: node}
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                self.server.remaining -= len(data)
                if -len(data) <= self.server.remaining < 0:
                    return
                peers[source].sendall(data)


def test_a_backup_of_several_pieces_is_one_line_of_the_audit_log_and_survives_a_broken_connection(
    new_demo, folder
):
    demo = new_demo(nodes=1)
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="runs")
    for number in range(600):
        s3.put_object(Bucket="runs", Key=str(number), Body=b"private!" * 1000)
    backup = Path(demo.ctl().json("metadata", "backup", str(folder / "backups"))["file"]).read_bytes()
    assert len(backup) > 4 << 20 and b"private!" not in backup
    wait_for(lambda: "ConfirmBackup" in demo.ctl().run("audit"), 30, "the audit log is written")
    assert demo.ctl().run("audit").count("ReadMetadataCopy") == 1

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), BreakingRelay) as relay:
        # The pieces travel in base64. The connection breaks within the last one.
        relay.target, relay.remaining = host_and_port(demo.admin[0]), len(backup) * 4 // 3 - 100_000
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        url = f"{demo.admin[0].rpartition(':')[0]}:{relay.server_address[1]}"
        second = Ctl(binary("mucuractl"), url, demo.keys).json("metadata", "backup", str(folder / "second"))
        relay.shutdown()
    assert relay.remaining < -200_000 and Path(second["file"]).read_bytes().startswith(backup)
