"""The sync clients together with back ends, imports, Object Lock, long renames and rebuilds."""

import pytest
import requests

from harness.clients import boto3_client
from harness.desk import UNTOUCHED, Desk, synchronise
from harness.fleet import Fleet
from harness.histories import FAR, noise
from harness.ports import PortBlock
from harness.provoked import UPLOADS_LEFT
from harness.sync_client import Client
from harness.tiering import BACKEND_FAILS, DirectoryBackend, run_import, use_backend, wait_until_drives_hold
from harness.waiting import wait_for

pytestmark = pytest.mark.full


def test_files_on_a_back_end_are_renamed_in_place_and_an_outage_deletes_nothing(new_demo, folder, version):
    ada, backend = Desk.new(new_demo(nodes=1), folder), DirectoryBackend(folder / "lustre")
    one, other = ada.computer(version), ada.computer(version)
    one.set_chunk_size(200_000)
    one.write("run/events", events := noise("events", 500_000))
    synchronise(one)
    use_backend(ada.demo, backend, "STANDARD")
    wait_until_drives_hold(ada.demo, set())
    blobs = backend.files()

    ada.demo.log.announce(BACKEND_FAILS)
    unmounted = backend.path.rename(folder / "unmounted")
    one.rename("run", "final")
    synchronise(one)
    assert other.sync().status != 0 and "final/events" not in other.files()

    unmounted.rename(backend.path)
    wait_for(lambda: ada.get("final/events"), 120, "the back end is used again")
    synchronise(other, one)
    assert one.files() == other.files() == {"final/events": events} | UNTOUCHED
    assert backend.files() == blobs


def test_a_bucket_follows_each_pass_of_an_import_and_takes_local_work_after_it(
    ada, new_demo, folder, version
):
    old, bucket = new_demo(nodes=1).site(), f"runs-{ada.name}"
    source, computer, mount = boto3_client(old), ada.computer(version), f"Shared/{bucket}"
    source.create_bucket(Bucket=bucket)
    for key in ("run/kept", "run/changed", "run/removed"):
        source.put_object(Bucket=bucket, Key=key, Body=b"first")
    run_import(ada.demo, old, bucket, folder, "--owner", ada.name)
    synchronise(computer)
    assert computer.files()[f"{mount}/run/removed"] == b"first"

    source.put_object(Bucket=bucket, Key="run/changed", Body=b"second")
    source.delete_object(Bucket=bucket, Key="run/removed")
    run_import(ada.demo, old, bucket, folder, "--owner", ada.name)
    synchronise(computer)
    imported = {f"{mount}/run/kept": b"first", f"{mount}/run/changed": b"second"}
    assert computer.files() == imported | UNTOUCHED

    computer.write(f"{mount}/run/early", b"early")
    computer.write(f"{mount}/run/changed", b"early edit")
    computer.sync()
    assert ada.job.list_objects_v2(Bucket=bucket)["KeyCount"] == 2
    assert {b"early", b"early edit"} <= set(computer.files().values())

    ada.demo.ctl().run("import", "finish", bucket, "--yes")
    synchronise(computer)
    assert ada.job.get_object(Bucket=bucket, Key="run/early")["Body"].read() == b"early"
    computer.write(f"{mount}/run/kept", b"edit")
    synchronise(computer)
    assert ada.job.get_object(Bucket=bucket, Key="run/kept")["Body"].read() == b"edit"


def test_a_locked_and_encrypted_version_outlasts_a_rename_an_edit_and_a_deletion(ada, version):
    bucket, computer = f"locked-{ada.name}", ada.computer(version)
    ada.job.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    options = {
        "ObjectLockMode": "COMPLIANCE",
        "ObjectLockRetainUntilDate": FAR,
        "ServerSideEncryption": "AES256",
    }
    locked = ada.job.put_object(Bucket=bucket, Key="run/a", Body=(body := noise("a", 100_000)), **options)

    def read(key, **version_id):
        return ada.job.get_object(Bucket=bucket, Key=key, **version_id)["Body"].read()

    synchronise(computer)
    computer.rename(f"Shared/{bucket}/run", f"Shared/{bucket}/final")
    synchronise(computer)
    assert read("final/a") == body
    computer.write(f"Shared/{bucket}/final/a", b"edit")
    synchronise(computer)
    assert read("final/a") == b"edit"
    computer.remove(f"Shared/{bucket}/final")
    synchronise(computer)
    assert ada.job.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    assert read("run/a", VersionId=locked["VersionId"]) == body


def test_unsent_work_survives_a_sync_in_the_middle_of_a_rename_in_steps(new_demo, folder):
    """The rename stops at a locked file, which it must copy from a back end that is down."""
    ada, backend = Desk.new(new_demo(nodes=1), folder), DirectoryBackend(folder / "lustre")
    computers, held = [ada.computer(version) for version in Client], {"Bucket": "runs", "Key": "old/held"}
    ada.job.create_bucket(Bucket="runs", ObjectLockEnabledForBucket=True)
    use_backend(ada.demo, backend)
    ada.demo.ctl().run("class", "set", "GLACIER", "--backend", "archive", "--allow-locked")
    ada.job.put_object(**held, Body=bytes(300_000), StorageClass="GLACIER", ObjectLockLegalHoldStatus="ON")
    for name in Client:
        ada.job.put_object(Bucket="runs", Key=f"old/{name}", Body=name.encode())
    wait_until_drives_hold(ada.demo, set())
    synchronise(*computers)
    expected = {"Shared/runs/new/held": bytes(300_000)} | UNTOUCHED
    for computer in computers:
        for name in (computer.client, f"{computer.client}.new"):
            computer.write(f"Shared/runs/old/{name}", b"unsent")
            expected[f"Shared/runs/new/{name}"] = b"unsent"

    ada.demo.log.announce(BACKEND_FAILS)
    unmounted = backend.path.rename(folder / "unmounted")
    url = f"{ada.drive_url}Shared/runs"
    moved = requests.request(
        "MOVE", f"{url}/old", headers={"Destination": f"{url}/new"}, auth=ada.login, timeout=60
    )
    assert moved.status_code == 503
    for computer in computers:
        saved = computer.files()
        computer.sync()
        assert computer.files() == saved

    unmounted.rename(backend.path)
    listing = {"headers": {"User-Agent": "mirall", "Depth": "1"}, "auth": ada.login, "timeout": 60}
    wait_for(lambda: requests.request("PROPFIND", url, **listing).ok, 240, "the site completes the rename", 1)
    ada.demo.log.end(BACKEND_FAILS)
    synchronise(*computers * 3)
    assert [computer.files() for computer in computers] == [expected] * 2


def test_a_site_that_is_rebuilt_from_an_old_backup_costs_the_computer_no_work(folder, version):
    ports = PortBlock()
    address = f"127.0.0.1:{ports.first}"
    with Fleet(folder, 1, 3, MUCURA_CONSOLE_LISTEN=address, MUCURA_CONSOLE_URL=f"http://{address}") as fleet:
        fleet.found(1)
        fleet.endpoints = fleet.site().endpoints
        fleet.described = {"console": [f"http://{address}"], "sync_url": f"http://{address}"}
        ada, ctl, (machine,) = Desk.new(fleet, folder), fleet.ctl(), fleet.machines
        computer = ada.computer(version)
        for name in ("thesis/small", "thesis/large", "run/a"):
            computer.write(name, name.encode())
        synchronise(computer)
        ctl.run("metadata", "backup", str(folder / "backup"))

        # Small files are only in the metadata. The rebuilt site finds large ones on its drives.
        sizes = {"thesis/small": 100, "thesis/large": 100_000, "new/small": 100, "new/large": 100_000}
        for name, size in sizes.items():
            computer.write(name, noise(name, size))
        computer.rename("run", "final")
        synchronise(computer)
        computer.write("new/unsent", b"unsent")
        saved = computer.files()

        fleet.log.announce(UPLOADS_LEFT)
        machine.lose_metadata()
        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", folder / "backup")
        machine.start()
        computer.sync()
        wait_for(lambda: ctl.json("metadata")["rebuilt"]["searched_ms"], 120, "the drives are searched", 1)
        synchronise(computer, computer)
        assert set(saved.values()) <= set(computer.files().values())
        assert {item for item in saved.items() if item[0].startswith("new/")} <= ada.files().items()
