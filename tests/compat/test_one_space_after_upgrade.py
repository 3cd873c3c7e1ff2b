"""One space changes nothing for a site of the previous release, or for the buckets that it replicated."""

import os

import pytest
from botocore.exceptions import ClientError

from cluster.test_one_space import enable, mark, state, stored
from harness.demo import binary
from harness.linked_fleets import linked_fleets
from harness.releases import BUILD_TIMEOUT_S, programs_of
from harness.researcher import client
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]

LAST_RELEASE_WITHOUT_ONE_SPACE = "c7d50e8c"


def upgrade(fleet):
    (machine,) = fleet.machines
    machine.stop()
    machine.program = binary("mucura")
    machine.start()
    wait_for(lambda: fleet.ctl().json("upgrade", "check")["level"] >= 15, 30, "the format version rises")


def test_an_old_site_gets_whole_buckets_and_keeps_them_after_its_upgrade(folder):
    old, body = programs_of(LAST_RELEASE_WITHOUT_ONE_SPACE) / "mucura", os.urandom(1 << 20)
    with linked_fleets(folder, (old, old)) as (lyon, beijing):
        user = lyon.ctl().create_user("ada")
        here, there = (client("s3", fleet.site(), user) for fleet in (lyon, beijing))
        for bucket in ("whole", "default"):
            here.create_bucket(Bucket=bucket)
            here.put_object(Bucket=bucket, Key="before", Body=body)
        lyon.ctl().run("bucket", "replicate", "whole", "--to", "beijing")

        def put_at_both(key):
            def is_complete():
                return here.head_object(Bucket="whole", Key=key)["ReplicationStatus"] == "COMPLETED"

            here.put_object(Bucket="whole", Key=key, Body=body)
            wait_for(is_complete, 60, f"{key} is stored at both sites")

        upgrade(lyon)
        lyon.ctl().run("site", "one-space", "beijing", "--yes")
        for bucket in ("whole", "default"):
            with pytest.raises(ClientError, match="one space"):
                mark(here, bucket, "thesis/")
        put_at_both("mixed")
        upgrade(beijing)
        put_at_both("upgraded")
        assert state(beijing)["buckets"] == []

        beijing.ctl().run("config", "set", "replication.cache_bytes", "0")
        enable(lyon, beijing)
        wait_for(lambda: stored(beijing, "default").get("absent_bytes") == len(body), 60, "the name arrives")
        put_at_both("enabled")
        lyon.machines[0].stop()

        for key in ("before", "mixed", "upgraded", "enabled"):
            assert there.get_object(Bucket="whole", Key=key)["Body"].read() == body
        assert [it["bucket"] for it in state(beijing)["buckets"]] == ["default"]
