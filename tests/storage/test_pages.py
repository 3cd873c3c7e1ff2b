"""The commands of the pages on tiering and imports, and of the runbooks for back ends and holds."""

import os
import shutil

import pytest

from harness import manual
from harness.clients import boto3_client
from harness.histories import history, noise, read
from harness.manual import Terminal
from harness.site import Keys
from harness.tiering import (
    BACKEND_FAILS,
    MOVED_S,
    DirectoryBackend,
    S3Backend,
    keys_file,
    state_of,
    use_backend,
)
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def test_the_page_on_tiering(new_demo, folder):
    demo, other = new_demo(), new_demo(nodes=1)
    s3, backend = boto3_client(demo.site()), S3Backend(other.site(), folder, "mucura")
    os.rename(keys_file(folder, other.keys), folder / "archive.keys")
    demo.ctl().run("config", "set", "storage.gc_grace_s", "0")
    s3.create_bucket(Bucket="runs")
    for name in ("STANDARD", "STANDARD_IA", "GLACIER"):
        s3.put_object(Bucket="runs", Key=name, Body=noise(name, 300_000), StorageClass=name)
    # The drives are numbered in the order in which their nodes register them.
    one_of_each_node = {drive["node"]: drive["id"] for drive in demo.ctl().json("drive", "list")["drives"]}
    values = {
        "2 4 6": " ".join(map(str, one_of_each_node.values())),
        "/lustre/mucura": str(DirectoryBackend(folder / "lustre").path),
        "https://s3.example.org": other.endpoints[0],
        "4+2": "1+2",
    }
    terminal = Terminal("docs/operators/tiering.md", folder, values).connect(demo)
    before = history(s3, "runs")
    terminal.run_all(but="mucuractl backend (add cloud|remove)")
    wait_for(lambda: state_of(demo)["blobs"] == 0, MOVED_S, "the back end stores nothing")
    terminal.run("mucuractl backend remove")
    assert backend.contents() == {}
    assert [version for version in history(s3, "runs") if version["Key"] != "README.md"] == before


def test_the_runbook_for_back_ends(new_demo, folder):
    demo, backend = new_demo(nodes=1), DirectoryBackend(folder / "d")
    s3, terminal = boto3_client(demo.site()), Terminal("docs/runbooks/backend.md", folder).connect(demo)
    use_backend(demo, backend)
    s3.create_bucket(Bucket="runs")
    s3.put_object(Bucket="runs", Key="a", Body=bytes(300_000), StorageClass="GLACIER")
    wait_for(lambda: state_of(demo)["blobs"] == 1, MOVED_S, "the object has moved")
    demo.log.announce(BACKEND_FAILS)
    next(backend.path.glob("*/archive/owner")).unlink()
    wait_for(lambda: "owner marker is missing" in terminal.run("mucuractl backend list"), 30, "it is noticed")
    terminal.run("mucuractl backend claim", typed="claim archive\n")
    assert "hold" in demo.ctl().attempt("backend", "sweep", "archive", "--yes").stderr
    demo.ctl().run("hold", "end", "--yes")
    assert "Deleted 0 orphaned blobs" in terminal.run("mucuractl backend sweep")

    shutil.rmtree(backend.path)
    terminal.run("mucuractl backend drain")
    terminal.run("mucuractl backend give-up", typed="give up archive\n")
    assert [found["key"] for found in demo.ctl().verdict("unreadable")["objects"]] == ["a"]
    assert "still holds 1 blob" in demo.ctl().attempt("backend", "remove", "archive").stderr
    s3.delete_object(Bucket="runs", Key="a")
    removed = wait_for(lambda: demo.ctl().json("backend", "remove", "archive"), MOVED_S, "it is removed")
    assert "was not cleaned up" in removed["warning"]


def test_the_runbook_for_a_hold(new_demo, folder):
    demo = new_demo(nodes=1)
    terminal = Terminal("docs/runbooks/hold.md", folder).connect(demo)
    assert "an operator started the hold" in terminal.run("mucuractl hold start")
    assert "Deletions are on hold since" in demo.ctl().attempt("status").stdout
    assert demo.ctl().attempt("hold", "end").returncode != 0, "it asks first"
    assert "mucuractl hold end" in terminal.run("mucuractl hold")
    assert "The hold has ended" in terminal.run("mucuractl hold end", typed="end the hold\n")
    assert demo.status()["hold"] is None


def test_the_page_on_imports(new_demo, folder):
    new, old, page = new_demo(nodes=1), new_demo(nodes=1), "docs/operators/import.md"
    source = boto3_client(old.site())
    source.create_bucket(Bucket="runs")
    source.put_object(Bucket="runs", Key="a", Body=b"data")
    (folder / "users.json").write_text(manual.code_blocks(page, "json")[0])
    values = {
        "SOURCE_KEY": old.keys.access_key,
        "SOURCE_SECRET": old.keys.secret_key,
        "https://minio.example.org:9000": old.endpoints[0],
    }
    terminal = Terminal(page, folder, values).connect(new)
    but = "mc |radosgw-admin |garage |mucuractl import (finish|cancel)"
    terminal.run_all(but=but)
    terminal.run("mucuractl import cancel", typed="cancel runs\n")
    terminal.run_all(but=but)
    terminal.run("mucuractl import finish", typed="finish runs\n")
    assert read(boto3_client(new.site(), keys=Keys("ALICEKEY", "alice-secret")), "runs", "a") == b"data"
