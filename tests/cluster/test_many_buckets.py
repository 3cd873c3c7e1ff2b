"""Idle buckets cost replication little, and a bucket with a backlog does not delay the others.

`MUCURA_FULL_SIZE=1 tests/run cluster -- -k many_buckets -s` has 5,000 idle buckets.
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.test_sites import arrives, client, far_apart, link, user_of
from harness.metrics import metric
from harness.site import Keys
from harness.site_log import Provoked
from harness.waiting import wait_for

pytestmark = pytest.mark.full

FULL = os.environ.get("MUCURA_FULL_SIZE") == "1"
BUCKETS_PER_USER = 1000 if FULL else 4
BACKLOG_OBJECTS = 5000 if FULL else 700


def replicate(home, here, there, buckets):
    def start(bucket):
        here.create_bucket(Bucket=bucket)
        home.ctl().run("bucket", "replicate", bucket, "--to", "beijing")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(start, buckets))
    for bucket in buckets:
        arrives(f"{bucket} is at both sites", lambda bucket=bucket: bool(there.head_bucket(Bucket=bucket)))


def add_idle_buckets(lyon, beijing):
    for name in (f"idle{number}" for number in range(5)):
        user = lyon.ctl().create_user(name)
        keys = Keys(user["access_key"], user["secret_key"])
        buckets = [f"{name}-{number}" for number in range(BUCKETS_PER_USER)]
        replicate(lyon, client(lyon, keys), client(beijing, keys), buckets)


def behind(demo):
    return demo.ctl().json("site", "list")["sites"][0]["behind"]


def test_the_positions_of_idle_buckets_share_log_entries(new_demo):
    lyon, beijing = (new_demo(nodes=1, drives=2, options=["--name", name]) for name in ("lyon", "beijing"))
    link(lyon, beijing)
    keys = user_of(lyon)
    here, buckets = client(lyon, keys), [f"idle-{number}" for number in range(80)]
    there = client(beijing, keys)
    replicate(lyon, here, there, buckets)
    # The counter of commands appears with the first version that is replicated.
    here.put_object(Bucket=buckets[0], Key="first", Body=b"")
    arrives("the object is at both sites", lambda: bool(there.head_object(Bucket=buckets[0], Key="first")))
    here.create_bucket(Bucket="busy")
    here.put_bucket_versioning(Bucket="busy", VersioningConfiguration={"Status": "Enabled"})
    wait_for(lambda: behind(lyon)["changes"] == 0, 60, "the sites are in sync")

    def counters():
        commands = metric(
            beijing.health[0], "mucura_work_actions_total", work="sites", action="take_versions"
        )
        return commands, metric(beijing.health[0], "mucura_raft_index", kind="applied")

    commands, entries = counters()
    for batch in range(11):
        here.delete_objects(
            Bucket="busy", Delete={"Objects": [{"Key": f"{batch}/{number}"} for number in range(1000)]}
        )
    wait_for(lambda: counters()[0] >= commands + len(buckets), 60, "the idle buckets have advanced")
    assert counters()[1] - entries < len(buckets) / 2


def test_a_new_object_does_not_wait_behind_the_backlog_of_another_bucket(folder):
    with far_apart(folder, nodes=1) as (lyon, beijing, _):
        keys = user_of(lyon)
        here, there, body = client(lyon, keys), client(beijing, keys), os.urandom(256 << 10)
        add_idle_buckets(lyon, beijing)
        for bucket in ("backlog", "quiet"):
            replicate(lyon, here, there, [bucket])
        beijing.ctl().run("jobs", "pause", "site-bytes")
        with ThreadPoolExecutor(8) as pool:
            list(
                pool.map(
                    lambda number: here.put_object(Bucket="backlog", Key=str(number), Body=body),
                    range(BACKLOG_OBJECTS),
                )
            )
        here.put_object(Bucket="quiet", Key="new", Body=body)
        arrives("the metadata is at both sites", lambda: bool(there.head_object(Bucket="quiet", Key="new")))
        beijing.ctl().run("jobs", "resume", "site-bytes")
        begun = time.monotonic()
        arrives(
            "the new object is copied",
            lambda: here.head_object(Bucket="quiet", Key="new")["ReplicationStatus"] == "COMPLETED",
        )
        print(f"the waiting object arrived after {time.monotonic() - begun:.1f} s")
        assert behind(lyon)["bytes"] > BACKLOG_OBJECTS / 2 * len(body)

        begun = time.monotonic()
        here.put_object(Bucket="quiet", Key="later", Body=body)
        arrives(
            "an object that is written meanwhile is copied",
            lambda: here.head_object(Bucket="quiet", Key="later")["ReplicationStatus"] == "COMPLETED",
        )
        print(f"its lag was {time.monotonic() - begun:.1f} s; the backlog has {behind(lyon)['bytes']} bytes")


def test_a_switchover_moves_many_buckets_together_and_a_failback_changes_no_setting(folder):
    with far_apart(folder, nodes=1) as (lyon, beijing, _):
        add_idle_buckets(lyon, beijing)

        def settings(site):
            buckets = site.ctl().json("bucket", "list")["buckets"]
            return [(it["bucket"], it["home"], it["writes"]) for it in buckets]

        before = settings(lyon)
        for site, command in ((lyon, ["switchover", "--to", "beijing"]), (beijing, ["failback"])):
            begun = time.monotonic()
            report = site.ctl().json("site", *command, "--yes", timeout_s=300)
            print(f"the {command[0]} of {len(before)} buckets took {time.monotonic() - begun:.1f} s")
            assert (len(report["buckets"]), report["accounts"]) == (5 * BUCKETS_PER_USER, ["lyon"])
        assert settings(lyon) == settings(beijing) == before


def test_a_bucket_that_cannot_be_audited_does_not_keep_the_others_from_it(new_demo):
    lyon, beijing = (new_demo(nodes=1, drives=2, options=["--name", name]) for name in ("lyon", "beijing"))
    link(lyon, beijing)
    keys = user_of(lyon)
    here, there = client(lyon, keys), client(beijing, keys)
    replicate(lyon, here, there, ["a-behind", "b-in-sync"])
    here.put_object(Bucket="b-in-sync", Key="key", Body=b"")
    arrives("the object is at both sites", lambda: bool(there.head_object(Bucket="b-in-sync", Key="key")))

    def job(demo, name):
        return next(job for job in demo.ctl().json("jobs")["works"] if job["name"] == name)

    beijing.ctl().run("jobs", "pause", "sites")
    wait_for(lambda: job(beijing, "sites")["state"] == "paused", 60, "replication is paused")
    here.put_object(Bucket="a-behind", Key="key", Body=b"")

    def audited():
        counters = (job(demo, "site-audit")["progress"] or {} for demo in (lyon, beijing))
        return sum(progress.get("done", 0) for progress in counters)

    for demo in (lyon, beijing):
        demo.log.announce(Provoked("replication is paused, so one bucket differs"))
        demo.ctl().run("jobs", "run", "site-audit")
    wait_for(lambda: audited() == 1, 150, "the second bucket is audited", 1)
