"""The examples of docs/users/analysis.md work with a scoped key, in a nested share, and at the other site."""

import os
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.test_sites import arrives
from harness import manual
from harness.desk import Desk
from harness.researcher import client
from harness.sync_client import UNPACKED

pytestmark = [pytest.mark.full, pytest.mark.needs("restic")]

PAGE = "docs/users/analysis.md"
# `install_analysis_tools` in tests/runner/tools.sh makes this environment.
PROGRAMS = UNPACKED.with_name("analysis") / "bin"
FOLDER = "projects/juno/"


def owner_of_replicated_bucket(demos, folder):
    lyon, beijing = demos
    ada = Desk.new(lyon, folder)
    ada.put({"projects/": b"", FOLDER: b""})
    lyon.ctl().run("bucket", "replicate", ada.bucket, "--to", "beijing")
    scope = [{"bucket": ada.bucket, "prefix": FOLDER, "read": True, "write": True}]
    key = ada.call("CreateOwnKey", name="job", scope=scope)
    there = client("s3", beijing, key)
    arrives("the key lists the folder", lambda: there.list_objects_v2(Bucket=ada.bucket, Prefix=FOLDER))
    return ada, key


def terminal_of(demo, key, bucket, folder):
    terminal = manual.Terminal(PAGE, folder, {"user-alice/analysis/": f"{bucket}/{FOLDER}"})
    # DVC needs these variables to name real files, if they are set.
    del terminal.environment["AWS_CONFIG_FILE"], terminal.environment["AWS_SHARED_CREDENTIALS_FILE"]
    terminal.environment |= {
        "PATH": os.pathsep.join([str(PROGRAMS), terminal.environment["PATH"]]),
        "HOME": str(folder),
        "AWS_ENDPOINT_URL": demo.endpoints[0],
        "AWS_ACCESS_KEY_ID": key["access_key"],
        "AWS_SECRET_ACCESS_KEY": key["secret_key"],
        "AWS_DEFAULT_REGION": "us-east-1",
        # The tests' endpoints have no TLS.
        "AWS_ALLOW_HTTP": "true",
        "DVC_NO_ANALYTICS": "1",
        "DVC_TEST": "1",
        "DVC_SITE_CACHE_DIR": str(folder / "dvc-cache"),
        "RESTIC_PASSWORD": "secret",
    }
    return terminal


def example(terminal, language, word):
    (code,) = (it for it in manual.code_blocks(PAGE, language) if word in it)
    ((shown, used),) = terminal.values.items()
    return code.replace(shown, used)


def python(terminal, code):
    return terminal.shell(f"python -c {shlex.quote(code)}").strip()


@pytest.mark.parametrize("place", ["scoped key", "nested share", "other site"])
def test_every_example_works(linked_demos, folder, place):
    ada, key = owner_of_replicated_bucket(linked_demos, folder)
    demo = linked_demos[place == "other site"]
    if place == "nested share":
        ada.share(FOLDER, bob := Desk.new(demo, folder, "bob"), write=True)
        key = bob.keys
    terminal = terminal_of(demo, key, ada.bucket, folder)
    printed = [python(terminal, example(terminal, "python", it)) for it in ("dataset", "zarr", "deltalake")]
    assert [float(it) for it in printed] == [3, 4e6, 2]

    (folder / "Snakefile").write_text(example(terminal, "snakemake", "rule"))
    (folder / "data").mkdir()
    (folder / "data/events").write_bytes(events := os.urandom(100_000))
    terminal.run_all()
    assert ada.get(f"{FOLDER}results/count.txt", client("s3", demo, key)) == b"42\n"
    terminal.shell(
        f"rm -r data .dvc/cache && dvc pull && {terminal.command('export')} && restic restore latest -t back"
    )
    assert (folder / "data/events").read_bytes() == (folder / "back/data/events").read_bytes() == events


def test_four_writers_of_delta_lake_at_two_sites_lose_no_commit(linked_demos, folder):
    ada, key = owner_of_replicated_bucket(linked_demos, folder)
    terminals = [terminal_of(demo, key, ada.bucket, folder) for demo in linked_demos]
    append = example(terminals[0], "python", "deltalake")
    assert python(terminals[1], append) == "2"
    with ThreadPoolExecutor(4) as writers:
        list(writers.map(lambda terminal: python(terminal, append * 3), terminals * 2))
    assert python(terminals[1], append) == str(2 * (1 + 4 * 3 + 1))
