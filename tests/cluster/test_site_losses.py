"""What is in flight when a site is cut off or lost is cleared up, and the operator is told of it."""

import json
import os
from contextlib import closing

import pytest
from botocore.exceptions import ClientError

from harness.provoked import DATA_IN_FLIGHT, LINK_ENDED, TAKEN_OVER
from harness.replicated import ARRIVES_S, ReplicatedBucket
from harness.stage import Stage
from harness.waiting import wait_for

pytestmark = pytest.mark.full

OLD, NEW = os.urandom(50_000), os.urandom(50_000)


@pytest.fixture
def stage(folder):
    with closing(Stage(folder)) as made:
        yield made


def test_after_site_lost_each_key_is_readable_and_the_report_names_the_rest(stage):
    bucket = ReplicatedBucket(*stage.demos)
    bucket.put("overwritten", OLD)
    bucket.replicate().beijing.log.announce(DATA_IN_FLIGHT)
    bucket.wait_until_completed("overwritten")
    ctl = bucket.beijing.ctl()
    with bucket.backlog():
        for key in ("overwritten", "unsent"):
            bucket.put(key, NEW)
        wait_for(lambda: "unsent" in bucket.keys(bucket.copy), ARRIVES_S, "the metadata arrives")
        bucket.lyon.kill(0)
        printed = ctl.run("site", "lost", "lyon", "--yes", "--force")
    assert "unsent" in printed and "bucket settings" in printed
    assert (
        bucket.keys(bucket.copy) == ["first", "overwritten"]
        and bucket.read(bucket.copy, "overwritten") == OLD
    )
    lost = ctl.json("site", "losses")["objects"]
    assert [(found["key"], found["replaced"]) for found in lost] == [("overwritten", True), ("unsent", False)]

    # The site was not lost after all, and still has the data.
    bucket.lyon.log.announce(LINK_ENDED)
    bucket.lyon.start_node(0)
    bucket.lyon.ctl().run("site", "accept", "--yes", ctl.json("site", "invite")["invitation"])
    ctl.run("bucket", "replicate", bucket.name, "--to", "lyon")
    wait_for(lambda: bucket.read(bucket.copy, "unsent") == NEW, 2 * ARRIVES_S, "the object comes back")
    assert not ctl.json("site", "losses")["objects"]


def test_a_setting_that_a_takeover_replaces_is_reported_with_its_value(stage):
    bucket = ReplicatedBucket(*stage.demos).replicate()
    bucket.lyon.log.announce(TAKEN_OVER)
    denial = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:DeleteObject",
        "Resource": f"arn:aws:s3:::{bucket.name}/*",
    }
    policy = json.dumps({"Statement": [denial]})
    with stage.cut():
        bucket.home.put_bucket_policy(Bucket=bucket.name, Policy=policy)
        assert "may be missing here" in bucket.beijing.ctl().run(
            "site", "takeover", "lyon", "--yes", "--force"
        )
    (lost,) = wait_for(
        lambda: bucket.lyon.ctl().json("site", "losses")["settings"], 2 * ARRIVES_S, "the loss is listed"
    )
    assert (lost["bucket"], lost["setting"], lost["previous"]) == (bucket.name, "policy", policy)


def test_during_a_cut_the_reports_say_so_and_a_failed_end_changes_nothing(stage):
    bucket = ReplicatedBucket(*stage.demos).replicate()
    ctl = bucket.lyon.ctl()
    with stage.cut():
        with pytest.raises(
            ClientError, match="writes of the site beijing to the bucket have not all arrived"
        ):
            bucket.home.delete_bucket_replication(Bucket=bucket.name)
        wait_for(
            lambda: "beijing has not been in sync" in ctl.run("status"), ARRIVES_S, "status shows the cut"
        )
        assert "beijing has not been in sync" in ctl.run("site", "returns")
        doctor = ctl.attempt("doctor")
        assert doctor.returncode == 1 and "is unreachable" in doctor.stdout
    bucket.put("healed", b"")
    bucket.wait_until_completed("healed")
    bucket.copy.put_object(Bucket=bucket.name, Key="written", Body=b"")
    wait_for(lambda: not ctl.status()["replication"], ARRIVES_S, "status shows no problem")
