"""The nodes of a site divide the buckets of imports among themselves."""

import pytest

from harness.clients import boto3_client
from harness.metrics import metric
from harness.tiering import run_import
from harness.waiting import wait_for


@pytest.mark.full
def test_every_node_imports_some_buckets_also_when_one_is_down(new_demo, folder):
    source, demo = new_demo(nodes=1, drives=2, options=["--name", "old"]), new_demo(nodes=3, drives=1)
    old, new = boto3_client(source.site()), boto3_client(demo.site())
    demo.ctl().run("config", "set", "import.transfers", "1")

    def import_buckets(names):
        for name in names:
            old.create_bucket(Bucket=name)
            old.put_object(Bucket=name, Key="file", Body=name.encode())
            run_import(demo, source.site(), name, folder, wait=False)
        for name in names:
            wait_for(
                lambda name=name: demo.ctl().verdict("import", "status", name)["import"]["state"] == "copied",
                90,
                name,
            )
            assert new.get_object(Bucket=name, Key="file")["Body"].read() == name.encode()

    import_buckets([f"first-{number}" for number in range(30)])
    compared = [
        metric(url, "mucura_work_actions_total", work="import", action="compare_key") for url in demo.health
    ]
    assert sum(compared) >= 30 and min(compared) > 0, compared
    demo.kill(2)
    demo.wait_for_leader()
    import_buckets([f"second-{number}" for number in range(12)])
