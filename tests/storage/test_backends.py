"""Storage classes on a directory and on a second Mucura."""

import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients import boto3_client
from harness.drills import KEPT_REPORTS, hold
from harness.errors import refused
from harness.fleet import Fleet
from harness.histories import FAR, MIB, history, noise, put_parts, read, set_versioning
from harness.metrics import metric
from harness.provoked import UPLOADS_LEFT
from harness.replicated import ReplicatedBucket
from harness.site import Keys
from harness.tiering import (
    BACKEND_FAILS,
    MOVED_S,
    DirectoryBackend,
    S3Backend,
    check_life_of_backend,
    keys_file,
    settle,
    state_of,
    stored_shards,
    use_backend,
    wait_until_drives_hold,
)
from harness.waiting import wait_for

BODY = noise("body", 300_000)


def with_bucket(demo, **options):
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="runs", **options)
    return s3


def put_cold(s3, key, body=BODY, **options):
    return s3.put_object(Bucket="runs", Key=key, Body=body, StorageClass="GLACIER", **options)


def test_objects_move_to_a_directory_and_back(new_demo, folder):
    check_life_of_backend(new_demo(), DirectoryBackend(folder / "lustre"))


def test_objects_move_to_another_s3_store_over_tls_and_back(new_demo, folder):
    check_life_of_backend(new_demo(nodes=1), S3Backend(new_demo(nodes=1, options=["--tls"]).site(), folder))


def test_no_node_reports_the_marker_of_a_removed_back_end_as_missing(new_demo, folder):
    demo, backend = new_demo(), DirectoryBackend(folder / "lustre")
    ctl = demo.ctl()

    def add_and_remove():
        for number in range(15):
            ctl.run("backend", "add", f"disk{number}", *backend.options)
            ctl.run("backend", "remove", f"disk{number}")

    with ThreadPoolExecutor(1) as pool:
        changes = pool.submit(add_and_remove)
        while not changes.done():
            ctl.run("jobs", "run", "backend-probe")
        changes.result()
    demo.log.check()


def test_lifecycle_copies_and_deletions_work_on_a_back_end(new_demo, folder):
    demo, backend = (
        new_demo(nodes=1, environment={"MUCURA_LIFECYCLE_DAY_S": "1"}),
        DirectoryBackend(folder / "d"),
    )
    s3 = with_bucket(demo)
    use_backend(demo, backend)
    s3.put_object(Bucket="runs", Key="old/a", Body=BODY)
    rule = {
        "Status": "Enabled",
        "Filter": {"Prefix": "old/"},
        "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}],
    }
    s3.put_bucket_lifecycle_configuration(Bucket="runs", LifecycleConfiguration={"Rules": [rule]})
    wait_until_drives_hold(demo, set())
    # Blobs stay readable after the site key was replaced.
    demo.ctl().run("rotate", "site-key")
    put_cold(s3, "new")
    s3.copy_object(Bucket="runs", Key="copy", CopySource="runs/old/a")
    wait_until_drives_hold(demo, {"copy"})
    assert [read(s3, "runs", key) for key in ("old/a", "new", "copy")] == [BODY] * 3
    assert demo.ctl().json("quota", "check", "runs")["recount"]
    s3.put_object(Bucket="runs", Key="new", Body=b"replaced")
    s3.delete_object(Bucket="runs", Key="old/a")
    wait_for(lambda: not backend.files() and state_of(demo)["bytes"] == 0, MOVED_S, "the blobs are deleted")


def test_locked_versions_leave_the_drives_only_if_the_class_allows_it(new_demo, folder):
    demo = new_demo(nodes=1)
    s3 = with_bucket(demo, ObjectLockEnabledForBucket=True)
    use_backend(demo, DirectoryBackend(folder / "d"))
    put_cold(s3, "retained", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=FAR)
    put_cold(s3, "held-later")
    wait_until_drives_hold(demo, {"retained"})
    s3.put_object_legal_hold(Bucket="runs", Key="held-later", LegalHold={"Status": "ON"})
    wait_until_drives_hold(demo, {"retained", "held-later"})
    before = history(s3, "runs")
    demo.ctl().run("class", "set", "glacier", "--backend", "archive", "--allow-locked", "--wait")
    wait_until_drives_hold(demo, set())
    assert history(s3, "runs") == before


def test_damaged_blobs_never_reach_a_client_and_are_reported(new_demo, folder):
    demo, backend = new_demo(nodes=1), DirectoryBackend(folder / "d")
    s3, ctl, blobs = with_bucket(demo), demo.ctl(), {}
    use_backend(demo, backend)
    for key in ("flipped", "truncated", "swapped", "missing", "intact"):
        put_cold(s3, key)
        settle(demo)
        (blobs[key],) = set(backend.files()) - set(blobs.values())
    demo.log.announce(BACKEND_FAILS)
    saved = {path: path.read_bytes() for path in blobs.values()}
    flipped = bytearray(saved[blobs["flipped"]])
    flipped[1000] ^= 1
    blobs["flipped"].write_bytes(flipped)
    os.truncate(blobs["truncated"], 2 * (65_536 + 16))
    shutil.copy(blobs["intact"], blobs["swapped"])
    blobs["missing"].unlink()

    for key in ("flipped", "truncated", "swapped", "missing"):
        with refused("ServiceUnavailable", 503):
            read(s3, "runs", key)
        assert s3.head_object(Bucket="runs", Key=key)["ContentLength"] == len(BODY)
    with refused("ServiceUnavailable", 503):
        read(s3, "runs", "flipped", Range="bytes=2000-2001")
    assert read(s3, "runs", "flipped", Range="bytes=200000-") == BODY[200_000:]
    wait_for(lambda: state_of(demo)["damaged_blobs"] == 4, MOVED_S, "the damage is noted")
    assert state_of(demo)["lost_blobs"] == 0
    assert {found["key"] for found in ctl.verdict("unreadable")["objects"]} == blobs.keys() - {"intact"}

    ctl.run("config", "set", "backend.lost_after_s", "1")
    ctl.run("jobs", "run", "backend-scrub")
    wait_for(lambda: state_of(demo)["lost_blobs"] == 4, MOVED_S, "the blobs count as lost")
    assert "4 blobs are lost" in demo.status()["summary"]["reasons"]
    assert metric(demo.health[0], "mucura_backend_lost_blobs", backend="archive") == 4
    ctl.run("config", "set", "storage.gc_grace_s", "0")
    ctl.run("backend", "drain", "archive")
    wait_for(lambda: "has lost 4 blobs" in ctl.run("moves"), MOVED_S, "the drain says what it has left")
    del saved[blobs["intact"]]
    for path, blob in saved.items():
        path.write_bytes(blob)
    wait_for(lambda: state_of(demo)["damaged_blobs"] == 0, MOVED_S, "restored blobs are recognised")
    wait_for(lambda: state_of(demo)["blobs"] == 0, MOVED_S, "the drain has moved the restored blobs")
    demo.log.end(BACKEND_FAILS)
    assert {read(s3, "runs", key) for key in blobs} == {BODY}


def test_the_scrub_finds_damage_and_deletes_only_orphans(new_demo, folder):
    demo, backend = new_demo(nodes=1), DirectoryBackend(folder / "d")
    s3, ctl = with_bucket(demo), demo.ctl()
    use_backend(demo, backend)
    for key in "abc":
        put_cold(s3, key)
    settle(demo)
    missing, corrupt, intact = backend.files()
    missing.unlink()
    corrupt.write_bytes(corrupt.read_bytes()[::-1])
    # The name of a blob ends with the time of its upload, and with random bytes.
    old, young = (intact.with_name(f"{intact.name[:-32]}{time:012x}{0:020x}") for time in (1, 1 << 47))
    foreign = intact.with_name("notes.txt")
    for path in (old, young, foreign):
        shutil.copy(intact, path)
    # Blobs are swept only after the session of their node has ended.
    demo.log.announce(BACKEND_FAILS)
    demo.stop()
    demo.start()
    ctl.run("jobs", "run", "backend-scrub")
    wait_for(lambda: state_of(demo)["damaged_blobs"] == 2 and not old.exists(), MOVED_S, "the scrub has run")
    assert set(backend.files()) == {corrupt, intact, young, foreign}
    assert ctl.attempt("backend", "sweep", "archive", typed="no\n").returncode == 1 and young.exists()
    assert ctl.json("backend", "sweep", "archive", "--yes")["orphans"] == 1
    assert set(backend.files()) == {corrupt, intact, foreign}


def test_a_back_end_that_hangs_affects_only_its_own_objects(new_demo, folder):
    demo, other = new_demo(nodes=1), new_demo(nodes=1)
    s3, ctl = with_bucket(demo), demo.ctl()
    use_backend(demo, S3Backend(other.site(), folder))
    use_backend(demo, DirectoryBackend(folder / "d"), "STANDARD_IA", "nearby")
    ctl.run("config", "set", "backend.backlog_mib", "1")
    large = noise("large", 8 * MIB)
    put_cold(s3, "cold", large)
    wait_until_drives_hold(demo, set())
    for site in (demo, other):
        site.log.announce(BACKEND_FAILS)

    def read_cold():
        with refused("ServiceUnavailable", 503):
            read(boto3_client(demo.site()), "runs", "cold")

    stopped = other.pid(0)
    os.kill(stopped, signal.SIGSTOP)
    try:
        with ThreadPoolExecutor(40) as pool:
            readers = [pool.submit(read_cold) for _ in range(40)]
            s3.put_object(Bucket="runs", Key="warm", Body=large)
            s3.put_object(Bucket="runs", Key="nearby", Body=BODY, StorageClass="STANDARD_IA")
            put_cold(s3, "waiting", large)
            wait_until_drives_hold(demo, {"warm", "waiting"})
            assert [read(s3, "runs", key) for key in ("warm", "nearby", "waiting")] == [large, BODY, large]
            assert s3.head_object(Bucket="runs", Key="cold")["StorageClass"] == "GLACIER"
            assert s3.list_objects_v2(Bucket="runs")["KeyCount"] == 4
            with refused("SlowDown", 503):
                put_cold(s3, "too-much")
            for reader in readers:
                reader.result()
        assert "1 back end is unreachable" in demo.status()["summary"]["reasons"]
        assert "Back end archive: down" in ctl.attempt("status").stdout
        assert metric(demo.health[0], "mucura_backend_up", backend="archive") == 0
        assert metric(demo.health[0], "mucura_backend_backlog_bytes", backend="archive") == len(large)
    finally:
        os.kill(stopped, signal.SIGCONT)
    wait_until_drives_hold(demo, {"warm"})
    demo.log.end(BACKEND_FAILS)
    assert [read(s3, "runs", key) for key in ("cold", "waiting")] == [large, large]
    assert state_of(demo)["damaged_blobs"] == 0


def test_a_directory_that_is_not_mounted_gets_nothing_and_loses_nothing(new_demo, folder):
    demo, backend = new_demo(nodes=1), DirectoryBackend(folder / "mount")
    s3, ctl = with_bucket(demo), demo.ctl()
    use_backend(demo, backend)
    for key in ("kept", "deleted"):
        put_cold(s3, key)
    settle(demo)
    demo.log.announce(BACKEND_FAILS)
    away = backend.path.rename(folder / "away")
    backend.path.mkdir()
    put_cold(s3, "new")
    s3.delete_object(Bucket="runs", Key="deleted")
    ctl.run("jobs", "run", "backend-scrub")
    with refused("ServiceUnavailable", 503):
        read(s3, "runs", "kept")

    def failing():
        return {job["name"] for job in ctl.json("jobs")["works"] if job["failures"]}

    wait_for(lambda: failing() >= {"move", "backend-garbage", "backend-scrub"}, MOVED_S, "the jobs wait")
    assert "is the back end mounted?" in ctl.run("backend", "list")
    assert (
        "the blobs of the back end are not in" in ctl.attempt("backend", "claim", "archive", "--yes").stderr
    )
    assert [state_of(demo)[field] for field in ("state", "blobs", "damaged_blobs")] == ["down", 2, 0]
    assert not list(backend.path.iterdir())
    ctl.run("backend", "update", "archive", "--directory", str(away))
    ctl.run("jobs", "run", "move")
    wait_until_drives_hold(demo, set())
    demo.log.end(BACKEND_FAILS)
    assert [read(s3, "runs", key) for key in ("kept", "new")] == [BODY, BODY]


def test_unsuitable_back_ends_are_rejected_with_their_cause(new_demo, folder):
    demo, other = new_demo(nodes=1), new_demo(nodes=1)
    ctl, url, keys = demo.ctl(), other.endpoints[0], keys_file(folder, other.keys)
    versioned = S3Backend(other.site(), folder, "versioned")
    set_versioning(versioned.s3, "versioned")
    wrong_keys = keys_file(folder, Keys("UNKNOWN", "wrong-secret"))
    (folder / "file").touch()
    for options, cause in (
        (versioned.options, "the bucket has versioning"),
        (("--s3", f"{url}/absent", "--keys-file", keys), "NoSuchBucket"),
        (("--s3", f"{url}/versioned", "--keys-file", wrong_keys), "InvalidAccessKeyId"),
        (("--s3", url, "--keys-file", keys), "must name a bucket"),
        (
            ("--s3", url.replace("//", "//user:wrong-secret@") + "/a", "--keys-file", keys),
            "without credentials",
        ),
        (("--s3", f"http://127.0.0.1:{demo.spare_port(0)}/a", "--keys-file", keys), "Connection refused"),
        (("--s3", f"{url}/versioned", "--keys-file", keys, "--virtual-hosted"), "not an IP address"),
        (("--s3", f"{url}/versioned"), "MUCURA_BACKEND_ACCESS_KEY"),
        (("--directory", "relative"), "not an absolute path"),
        (("--directory", str(folder / "absent")), "does not exist"),
        (("--directory", str(folder / "file")), "Not a directory"),
    ):
        failed = ctl.attempt("backend", "add", "archive", *options)
        assert failed.returncode == 1 and cause in failed.stderr, (options, failed.stderr)
    assert "lower-case" in ctl.attempt("backend", "add", "../up", "--directory", str(folder)).stderr
    assert "no back end" in ctl.attempt("class", "set", "GLACIER", "--backend", "archive").stderr
    assert ctl.json("backend", "list")["backends"] == []
    shown = ctl.run("backend", "add", "archive", *S3Backend(other.site(), folder).options, "--json")
    shown += ctl.run("status", "--json") + ctl.run("audit", "--json")
    assert "AddBackend" in shown and other.keys.secret_key not in shown


@pytest.mark.full
def test_a_linked_site_gives_up_nothing_while_a_back_end_hangs(linked_demos, new_demo, folder):
    (lyon, beijing), other = linked_demos, new_demo(nodes=1)
    bucket = ReplicatedBucket(lyon, beijing)
    bucket.put("cold", BODY, StorageClass="DEEP_ARCHIVE")
    use_backend(lyon, S3Backend(other.site(), folder), "DEEP_ARCHIVE", "hanging")
    for site in (lyon, beijing, other):
        site.log.announce(BACKEND_FAILS)
    stopped = other.pid(0)
    os.kill(stopped, signal.SIGSTOP)
    try:
        lyon.ctl().run("bucket", "replicate", bucket.name, "--to", "beijing")
        bucket.put("warm", BODY)
        wait_for(
            lambda: "warm" in {shard.key for shard in stored_shards(beijing)}, MOVED_S, "other data arrives"
        )
        wait_for(lambda: state_of(lyon, "hanging")["state"] == "down", MOVED_S, "the back end is down")
        with refused("ServiceUnavailable", 503):
            bucket.read(bucket.copy, "cold")
        assert bucket.keys(bucket.copy) == ["cold", "warm"]
    finally:
        os.kill(stopped, signal.SIGCONT)
    bucket.wait_until_completed("cold")
    assert read(bucket.copy, bucket.name, "cold") == BODY
    lyon.log.end(BACKEND_FAILS)
    lyon.ctl().run("backend", "drain", "hanging", "--wait", timeout_s=MOVED_S)
    wait_for(lambda: lyon.ctl().json("backend", "remove", "hanging"), MOVED_S, "it can be removed", 1)


@pytest.mark.parametrize("loss", ["blobs", "back end"])
def test_what_a_back_end_loses_is_fetched_from_a_linked_site(linked_demos, folder, loss):
    lyon, beijing = linked_demos
    bucket, backend, name = ReplicatedBucket(lyon, beijing), DirectoryBackend(folder / "d"), loss[:2]
    set_versioning(bucket.home, bucket.name)
    bucket.put("whole", BODY, StorageClass="GLACIER", ServerSideEncryption="AES256")
    put_parts(bucket.home, bucket.name, "parts", {2: 5 * MIB, 5: 200_000}, StorageClass="GLACIER")
    use_backend(lyon, backend, name=name)
    lyon.log.announce(BACKEND_FAILS)
    beijing.log.announce(BACKEND_FAILS)

    # The other site waits for a back end that is away, and gives nothing up.
    away = backend.path.rename(folder / "away")
    lyon.ctl().run("bucket", "replicate", bucket.name, "--to", "beijing")
    wait_for(lambda: bucket.keys(bucket.copy) == ["parts", "whole"], MOVED_S, "the metadata has arrived")
    with refused("ServiceUnavailable", 503):
        bucket.read(bucket.copy, "whole")
    away.rename(backend.path)
    for key in ("whole", "parts"):
        bucket.wait_until_completed(key)
    before = history(bucket.home, bucket.name)
    assert history(bucket.copy, bucket.name) == before

    ctl = lyon.ctl()
    if loss == "blobs":
        for blob in backend.files():
            blob.unlink()
        ctl.run("config", "set", "backend.lost_after_s", "1")
        ctl.run("jobs", "run", "backend-scrub")
        wait_for(lambda: history(bucket.home, bucket.name) == before, MOVED_S, "the data is back", 1)
        ctl.run("backend", "drain", name)
    else:
        shutil.rmtree(backend.path)
        ctl.run("backend", "drain", name)
        ctl.run("backend", "give-up", name, "--yes")
    settle(lyon)
    wait_for(lambda: ctl.json("backend", "remove", name), MOVED_S, "the back end can be removed", 1)
    assert history(bucket.home, bucket.name) == history(bucket.copy, bucket.name) == before


def test_a_rebuild_from_an_old_backup_finds_moved_objects_and_revives_none(folder):
    backend = DirectoryBackend(folder / "d")
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        (machine,), s3, ctl = fleet.machines, with_bucket(fleet), fleet.ctl()
        set_versioning(s3, "runs")
        use_backend(fleet, backend)
        for size in (200_000, 300_000):
            s3.put_object(
                Bucket="runs", Key="moved-later", Body=noise(size, size), StorageClass="STANDARD_IA"
            )
        s3.put_object(Bucket="runs", Key="moved-later", Body=b"the current version")
        put_parts(s3, "runs", "parts", {1: 5 * MIB, 2: 20_000}, StorageClass="STANDARD_IA")
        s3.put_object(Bucket="runs", Key="re-encoded", Body=BODY, StorageClass="ONEZONE_IA")
        put_cold(s3, "moved-before")
        settle(fleet)
        before = history(s3, "runs")
        ctl.run("metadata", "backup", str(folder / "backup"))

        ctl.run("class", "set", "STANDARD_IA", "--backend", "archive")
        ctl.run("class", "set", "ONEZONE_IA", "--code", "1+2")
        put_cold(s3, "written-later", Metadata={"run": "7"})
        settle(fleet)

        def shards():
            return sum(drive["usage"]["shards"] for drive in ctl.json("drive", "list")["drives"])

        wait_for(lambda: shards() == 3, MOVED_S, "the old copies are gone")
        fleet.log.announce(UPLOADS_LEFT, BACKEND_FAILS)
        machine.lose_metadata()
        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", folder / "backup")
        machine.start()
        wait_for(lambda: ctl.json("metadata")["rebuilt"]["searched_ms"], MOVED_S, "the search has ended", 1)
        *known, recovered = history(s3, "runs")
        assert known == before
        assert (recovered["Key"], recovered["head"]["Metadata"]) == ("written-later", {"run": "7"})
        assert read(s3, "runs", "written-later") == BODY
        wait_for(lambda: not ctl.verdict("unreadable")["objects"], MOVED_S, "nothing is reported as lost")

        # Until an operator claims the back end, the rebuilt site only reads it.
        blobs = backend.files()
        put_cold(s3, "after-the-rebuild")
        wait_for(lambda: any(job["failures"] for job in fleet.works("move")), MOVED_S, "the mover has tried")
        assert state_of(fleet)["state"] == "read-only" and backend.files() == blobs
        ctl.run("backend", "claim", "archive", "--yes")
        ctl.run("jobs", "run", "move")
        settle(fleet)
        assert len(backend.files()) > len(blobs) and read(s3, "runs", "after-the-rebuild") == BODY


def test_the_only_copy_survives_a_rebuild_from_a_backup_that_is_older_than_its_back_end(folder):
    backend = DirectoryBackend(folder / "d")
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        (machine,), s3, ctl = fleet.machines, with_bucket(fleet), fleet.ctl()
        for setting in ("storage.gc_grace_s", "backend.orphan_days"):
            ctl.run("config", "set", setting, "0")
        put_cold(s3, "moved-later")
        ctl.run("metadata", "backup", str(folder / "backup"))
        use_backend(fleet, backend)
        (blob,) = backend.files()
        fleet.log.announce(UPLOADS_LEFT, BACKEND_FAILS)
        machine.lose_metadata()
        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", folder / "backup")
        machine.start()
        # After the hold, the site does not search a back end that is added.
        wait_for(lambda: ctl.json("hold", "end", "--yes"), MOVED_S, "the hold has ended")

        ctl.run("backend", "add", "archive", *backend.options)
        ctl.run("backend", "claim", "archive", "--yes")
        ctl.run("hold", "end", "--yes")
        ctl.run("jobs", "run", "backend-scrub")
        wait_for(lambda: state_of(fleet)["orphans"] == 1, MOVED_S, "the scrub has left the blob")
        assert ctl.json("backend", "sweep", "archive", "--yes") == {"orphans": 0, "kept": 1}
        assert backend.files() == [blob]


def test_the_report_names_a_blob_whose_site_key_was_not_saved(folder):
    backend = DirectoryBackend(folder / "d")
    with Fleet(folder, 1, 3) as fleet:
        fleet.found(1)
        (machine,), s3, ctl = fleet.machines, with_bucket(fleet), fleet.ctl()
        use_backend(fleet, backend)
        ctl.run("metadata", "backup", str(folder / "backup"))
        ctl.run("rotate", "site-key")
        put_cold(s3, "newer")
        settle(fleet)
        (blob,) = backend.files()
        fleet.log.announce(UPLOADS_LEFT, BACKEND_FAILS)
        machine.lose_metadata()
        machine.make_node("rebuild-metadata", "--kept", fleet.kept, "--copy", folder / "backup")
        machine.start()
        wait_for(lambda: ctl.json("metadata")["rebuilt"]["searched_ms"], MOVED_S, "the search has ended")
        print(ctl.run("metadata", "report"), ctl.run("hold"), ctl.attempt("status").stdout)
        (finding,) = (it for it in ctl.json("metadata", "report")["findings"] if it["code"] == "unknown-key")
        assert finding["outcome"] == "not-stored" and finding["key"].endswith(blob.name)


@pytest.mark.drill
def test_a_drill_takes_a_back_end_away_under_load(seed):
    report = hold(KEPT_REPORTS, "run", "lose-backend", f"--seed={seed}")
    assert report["faults"][0]["evidence"] == ["the site shows the back end as down"]
