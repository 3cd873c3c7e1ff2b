"""One space with real processes: the commands of its two pages, and what crosses a WAN link.

`MUCURA_FULL_SIZE=1 tests/run cluster -- -k one_space -s` uses larger sizes, and prints the figures.
`MUCURA_NAMES` sets the number of names that are sent.
"""

import os
import shutil
import time
from dataclasses import replace

import pytest
from botocore.exceptions import ClientError

from cluster.test_set_back import copy_disks, set_back
from cluster.test_sites import arrives, client, far_apart, link, user_of
from conftest import FULL
from harness.layout import drives, shards
from harness.manual import Terminal, signed_in
from harness.metrics import metric
from harness.pages import Pages
from harness.processes import cpu_seconds, rss_bytes
from harness.programs import rclone
from harness.provoked import LINK_ENDED, TAKEN_OVER
from harness.researcher import Researcher
from harness.site import Keys
from harness.waiting import wait_for

pytestmark = pytest.mark.full

MB = 1_000_000
UNMARKED_FILES = 30 if FULL else 1
NAMES = int(os.environ.get("MUCURA_NAMES", 50_000 if FULL else 1500))
# The cache of the metadata database may fill.
MEMORY_GROWTH_MAX = 512 << 20


def enable(lyon, beijing):
    for site, other in ((lyon, "beijing"), (beijing, "lyon")):
        site.ctl().run("site", "one-space", other, "--yes")
    for site in (lyon, beijing):
        wait_for(lambda site=site: state(site)["links"][0]["enabled_there"], 60, "both sites have agreed")


def state(site):
    return site.ctl().json("site", "one-space")


def stored(site, bucket):
    return next((it for it in state(site)["buckets"] if it["bucket"] == bucket), {})


def mark(s3, bucket, prefix):
    destination = {"Bucket": "arn:aws:s3:::beijing"}
    rule = {"Status": "Enabled", "Filter": {"Prefix": prefix}, "Destination": destination}
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": "any", "Rules": [rule]})


def declare_lyon_lost(beijing):
    """Returns the report. The command is refused while Lyon still counts as connected."""
    beijing.log.announce(TAKEN_OVER)
    beijing.log.announce(LINK_ENDED)
    return wait_for(
        lambda: beijing.ctl().attempt("site", "lost", "lyon", "--yes").stdout, 120, "lyon is lost"
    )


def roll_back_metadata(site, snapshot):
    """Starts the site from the snapshot's metadata, with its drives as they are now."""
    site.kill(0)
    for drive in site.path(0).glob("drive*"):
        shutil.rmtree(snapshot / drive.name)
        drive.rename(snapshot / drive.name)
    set_back(site, snapshot)
    site.wait_until_whole()


def test_the_commands_of_both_pages(new_demo, folder):
    lyon, beijing = (new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
    link(lyon, beijing)
    pages, alice = Pages("one-space"), Researcher.invited(lyon, folder, "alice")
    s3, bucket, names = alice.s3(), alice.bucket, {"user-alice": alice.bucket}
    for key in ("thesis/text", "jobs/output"):
        s3.put_object(Bucket=bucket, Key=key, Body=os.urandom(MB))
    leaving = Researcher.invited(lyon, folder, "bob")
    assert "one space" in alice.attempt("keep", f"{bucket}/thesis/").stderr
    pages.run(lyon, "bucket restrict patients", patients=leaving.bucket)
    assert lyon.ctl().attempt("site", "one-space", "beijing", typed="no\n").returncode != 0
    assert not pages.run(lyon, "site one-space beijing", "--yes")["enabled_there"]
    enable(lyon, beijing)
    wait_for(lambda: stored(beijing, bucket).get("absent_bytes") == 2 * MB, 60, "the names arrive")

    printed = signed_in(Terminal("docs/users/one-space.md", alice.home), alice).run_all()
    assert "1 of 1 marked file safe at all sites" in printed
    assert [it["bucket"] for it in pages.run(beijing, "site one-space")["buckets"]] == [bucket]
    assert "977 KiB is stored here, and 977 KiB is read from them" in beijing.ctl().run("site", "one-space")
    assert lyon.ctl().attempt("where", bucket, "--check").returncode == 3
    pages.run(beijing, "config set replication.cache_bytes 30TB")
    assert "The cache holds 0 B of 27.3 TiB." in beijing.ctl().run("site", "one-space")

    lyon.ctl().run("bucket", "restrict", leaving.bucket, "--lift")
    leaving.s3().put_object(Bucket=leaving.bucket, Key="all", Body=os.urandom(MB))
    wait_for(lambda: stored(beijing, leaving.bucket).get("absent_bytes") == MB, 60, "the name arrives")
    pages.run(lyon, "bucket keeper user-alice --to beijing", **{"user-alice": leaving.bucket})
    wait_for(lambda: stored(beijing, leaving.bucket)["stored_bytes"] == MB, 60, "the new keeper has the data")

    lyon.kill_all()
    lost = declare_lyon_lost(beijing)
    assert bucket in lost and "bucket purge" in lost
    assert beijing.ctl().attempt("bucket", "purge", bucket, typed="no\n").returncode != 0
    assert pages.run(beijing, "bucket purge user-alice", "--yes", **names)["bytes"] == MB
    assert beijing.ctl().json("site", "losses")["incomplete"] == []
    pages.check()


def test_a_visitor_works_in_her_default_bucket(new_demo, folder):
    lyon, beijing = (new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
    link(lyon, beijing)
    enable(lyon, beijing)
    alice, body = Researcher.invited(lyon, folder, "alice"), os.urandom(MB)
    bucket, s3 = alice.bucket, alice.s3()
    s3.put_object(Bucket=bucket, Key="jobs/output", Body=body)
    wait_for(lambda: stored(beijing, bucket).get("absent_bytes") == MB, 60, "the name arrives")
    visitor = Researcher(beijing, folder, alice.name)
    visitor.sign_in()
    key = visitor.log_in().json("account", "create-key", "rclone")
    there = replace(beijing.site(), keys=Keys(key["access_key"], key["secret_key"]))
    (folder / "notes").write_bytes(body[::-1])

    rclone(there, "copy", str(folder / "notes"), f"node0:{bucket}/visit")
    rclone(there, "copy", f"node0:{bucket}/jobs", str(folder))
    visitor.s3().delete_object(Bucket=bucket, Key="jobs/output")
    visitor.run("trash", "restore", f"{bucket}/jobs/", "--within", "1h", "--yes")

    assert (folder / "output").read_bytes() == body
    assert [it["Name"] for it in visitor.s3().list_buckets()["Buckets"]] == [bucket]
    wait_for(lambda: stored(lyon, bucket)["stored_bytes"] == 2 * MB, 60, "her own site has both files")
    beijing.kill_all()
    for key, content in (("jobs/output", body), ("visit/notes", body[::-1])):
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == content


def test_only_the_marked_folder_crosses_the_link(folder):
    with far_apart(folder) as (lyon, beijing, wan):
        enable(lyon, beijing)
        keys, thesis = user_of(lyon), [f"thesis/{number}" for number in range(10)]
        here, there, body = client(lyon, keys), client(beijing, keys), os.urandom(MB)
        here.create_bucket(Bucket="space")
        before, output = wan.count("carried_bytes"), os.urandom(100 * MB)
        for number in range(UNMARKED_FILES):
            here.put_object(Bucket="space", Key=f"jobs/{number}", Body=output)
        for key in thesis:
            here.put_object(Bucket="space", Key=key, Body=body)

        begun = time.monotonic()
        mark(here, "space", "thesis/")
        arrives(
            "the thesis is safe",
            lambda: all(
                here.head_object(Bucket="space", Key=key)["ReplicationStatus"] == "COMPLETED"
                for key in thesis
            ),
        )

        carried = wan.count("carried_bytes") - before
        print(f"safe after {time.monotonic() - begun:.1f} s, and {carried / MB:.1f} MB have crossed the link")
        assert 10 * MB < carried < 15 * MB
        with wan.cut():
            assert there.get_object(Bucket="space", Key=thesis[0])["Body"].read() == body
            assert there.list_objects_v2(Bucket="space")["KeyCount"] == len(thesis) + UNMARKED_FILES
            with pytest.raises(ClientError, match="ServiceUnavailable"):
                there.get_object(Bucket="space", Key="jobs/0")


def test_repeated_reads_of_a_far_file_cross_the_link_once(folder):
    with far_apart(folder) as (lyon, beijing, wan):
        enable(lyon, beijing)
        keys, body = user_of(lyon), os.urandom(20 * MB)
        here, there = client(lyon, keys), client(beijing, keys)
        here.create_bucket(Bucket="space")
        here.put_object(Bucket="space", Key="input", Body=body)
        wait_for(lambda: stored(beijing, "space").get("absent_versions"), 60, "the name arrives")
        before = wan.count("carried_bytes")

        for _ in range(100):
            assert there.get_object(Bucket="space", Key="input")["Body"].read() == body

        carried = wan.count("carried_bytes") - before
        print(f"100 reads have moved {carried / len(body):.2f} times the file's size")
        assert len(body) < carried < 3 * len(body)
        wait_for(lambda: state(beijing)["cache"]["hits"] >= 98, 60, "the reads are counted")
        assert "Its hit rate is 9" in beijing.ctl().run("site", "one-space")
        (health,) = beijing.health
        wait_for(lambda: metric(health, "mucura_cache_reads", result="hit") >= 98, 60, "the metrics follow")
        assert metric(health, "mucura_cache_bytes", kind="used") == len(body)
        with wan.cut():
            assert (
                there.get_object(Bucket="space", Key="input", Range="bytes=7-9")["Body"].read() == body[7:10]
            )


def test_a_keeper_that_starts_from_old_metadata_during_a_partition_keeps_its_newer_files(folder):
    with far_apart(folder) as (lyon, beijing, wan):
        enable(lyon, beijing)
        keys, body = user_of(lyon), os.urandom(MB)
        client(lyon, keys).create_bucket(Bucket="space")
        snapshot = copy_disks(lyon)
        client(lyon, keys).put_object(Bucket="space", Key="newer", Body=body)
        wait_for(lambda: stored(beijing, "space").get("absent_versions"), 60, "the name arrives")

        with wan.cut():
            roll_back_metadata(lyon, snapshot)
            assert client(lyon, keys).list_objects_v2(Bucket="space")["KeyCount"] == 0

        wait_for(lambda: lyon.ctl().json("hold")["hold"], 120, "the rollback is noticed")
        wait_for(lambda: lyon.ctl().json("metadata")["rebuilt"]["searched_ms"], 120, "the search has ended")
        (finding,) = lyon.ctl().json("metadata", "report")["findings"]
        assert (finding["key"], finding["outcome"]) == ("newer", "recovered")
        assert lyon.ctl().json("site", "rejoin") == {"sites": [], "buckets": []}
        wait_for(lambda: lyon.ctl().json("hold", "end", "--yes"), 60, "the hold has ended")
        for site in (lyon, beijing):
            assert client(site, keys).get_object(Bucket="space", Key="newer")["Body"].read() == body


def test_a_keeper_that_is_rolled_back_to_before_the_link_loses_no_file(new_demo):
    lyon, beijing = (new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
    keys, body = user_of(lyon), os.urandom(MB)
    snapshot = copy_disks(lyon)
    link(lyon, beijing)
    enable(lyon, beijing)
    client(lyon, keys).create_bucket(Bucket="space")
    client(lyon, keys).put_object(Bucket="space", Key="only", Body=body)
    wait_for(lambda: stored(beijing, "space").get("absent_versions"), 60, "the name arrives")

    def count_shards():
        return sum(len(shards(drive)) for drive in drives(lyon.path(0)))

    before = count_shards()
    roll_back_metadata(lyon, snapshot)

    def has_audited():
        # Shards with the number of the open session are never removed.
        for job in ("session", "repair"):
            lyon.ctl().run("jobs", "run", job)
        return "newer than the metadata" in lyon.ctl().run("jobs") or count_shards() < before

    wait_for(has_audited, 60, "the drives are compared with the metadata", 1)
    assert count_shards() == before
    link(lyon, beijing)
    wait_for(lambda: lyon.ctl().json("hold")["hold"], 120, "the rollback is noticed")
    wait_for(lambda: lyon.ctl().json("metadata")["rebuilt"], 120, "the search has begun")
    wait_for(lambda: lyon.ctl().attempt("hold", "end", "--yes").returncode == 0, 60, "the hold has ended")
    for site in (lyon, beijing):
        assert client(site, keys).get_object(Bucket="space", Key="only")["Body"].read() == body


def test_many_names_arrive_without_their_data(folder):
    with far_apart(folder) as (lyon, beijing, wan):
        enable(lyon, beijing)
        bench = ["bench", "put", "--size=9KiB", f"--count={NAMES}", "--concurrency=64", "--keep"]
        lyon.ctl().run(*bench, timeout_s=3600)
        here = client(lyon, lyon.keys)
        (bucket,) = (it["Name"] for it in here.list_buckets()["Buckets"])
        begun, before, memory = time.monotonic(), wan.count("carried_bytes"), [rss_bytes(beijing.pid(0))]

        cpu = {site: cpu_seconds(site.pid(0)) for site in (lyon, beijing)}

        def has_all():
            memory.append(rss_bytes(beijing.pid(0)))
            return stored(beijing, bucket).get("absent_versions") == NAMES

        mark(here, bucket, "nothing/")
        wait_for(has_all, 3600 if FULL else 120, "all names arrive", 0.5)

        rate, each = NAMES / (time.monotonic() - begun), (wan.count("carried_bytes") - before) / NAMES
        print(f"{rate:.0f} names/s, {each:.0f} bytes each, {memory[0] >> 20} to {max(memory) >> 20} MiB")
        sender, receiver = ((cpu_seconds(site.pid(0)) - used) / NAMES * 1e6 for site, used in cpu.items())
        print(f"CPU for each name: {sender:.0f} µs at the sender, {receiver:.0f} µs at the receiver")
        assert each < 1000 and stored(beijing, bucket)["stored_bytes"] == 0
        assert max(memory) - memory[0] < MEMORY_GROWTH_MAX
