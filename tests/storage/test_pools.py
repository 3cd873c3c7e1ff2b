"""Drive pools, and re-encoding."""

from harness.clients import boto3_client
from harness.histories import MIB, SSE_C, history, noise, put_parts
from harness.tiering import MOVED_S, stored_shards
from harness.waiting import wait_for


def drives_by_path(demo):
    return {drive["path"]: drive["id"] for drive in demo.ctl().json("drive", "list")["drives"]}


def places(demo):
    """The drives and erasure codes of the shards, by the folder of their object."""
    numbers, found = drives_by_path(demo), {}
    for shard in stored_shards(demo):
        drives, codes = found.setdefault(shard.key.partition("/")[0], (set(), set()))
        drives.add(numbers[str(shard.drive)])
        codes.add(f"{shard.k}+{shard.m}")
    return found


def fill(s3, folder, count=12, **options):
    for number in range(count):
        s3.put_object(Bucket="runs", Key=f"{folder}/{number}", Body=noise(number, 20_000), **options)


def test_shards_stay_in_the_pool_of_their_class(new_demo):
    demo = new_demo(drives=3)
    ctl, s3 = demo.ctl(), boto3_client(demo.site())
    ctl.run("config", "set", "storage.gc_grace_s", "0")
    s3.create_bucket(Bucket="runs")
    fill(s3, "default")
    fill(s3, "fast", StorageClass="STANDARD_IA")
    before, numbers = history(s3, "runs"), drives_by_path(demo)
    fast = {number for path, number in numbers.items() if path.endswith("drive3")}
    others = set(numbers.values()) - fast

    def are_in_their_pools():
        found = places(demo)
        return found["default"][0] <= others and found["fast"] == (fast, {"1+2"})

    ctl.run("pool", "set", "ssd", *map(str, fast))
    assert (
        "too few nodes or drives"
        in ctl.attempt("class", "set", "STANDARD_IA", "--pool=ssd", "--code=4+2").stderr
    )
    assert "has no drives" in ctl.attempt("class", "set", "STANDARD_IA", "--pool=typo").stderr
    assert "is not a storage class" in ctl.attempt("class", "set", "FAST", "--pool=ssd").stderr
    change = ("class", "set", "STANDARD_IA", "--pool", "ssd", "--code", "1+2")
    (target,) = ctl.json(*change, "--dry-run")["targets"]
    assert (target["pool"], target["versions"], target["bytes"]) == ("ssd", 12, 240_000)
    assert ctl.json("class", "list")["classes"] == []
    ctl.run(*change, "--wait")
    wait_for(are_in_their_pools, MOVED_S, "all shards are in their pools", 0.5)
    assert history(s3, "runs") == before
    assert "would have no drive" in ctl.attempt("pool", "set", "default", *map(str, fast)).stderr

    # Without a node, no drive of another pool stands in. The mover is paused, so uploads go there directly.
    ctl.run("jobs", "pause", "move")
    demo.terminate(2)
    fill(s3, "default", 20)
    fill(s3, "fast", 20, StorageClass="STANDARD_IA")
    put_parts(s3, "runs", "fast/parts", {1: 20_000}, StorageClass="STANDARD_IA")
    demo.start_node(2)
    assert wait_for(lambda: places(demo), 10, "the drives are read")["fast"][0] <= fast
    assert wait_for(lambda: places(demo), 10, "the drives are read")["default"][0] <= others
    demo.wait_until_whole()
    wait_for(are_in_their_pools, MOVED_S, "repair has stayed within the pools", 0.5)

    ctl.run("jobs", "resume", "move")
    before = history(s3, "runs")
    ctl.run("class", "reset", "STANDARD_IA", "--wait")
    wait_for(lambda: places(demo)["fast"][0] <= others, MOVED_S, "the class has left the pool", 0.5)
    ctl.run("pool", "set", "default", *map(str, fast))
    assert [pool["name"] for pool in ctl.json("pool", "list")["pools"]] == ["default"]
    assert history(s3, "runs") == before


def test_old_data_is_re_encoded_only_on_request_and_at_the_set_pace(new_demo):
    demo = new_demo(nodes=1, drives=4)
    ctl, s3 = demo.ctl(), boto3_client(demo.site())
    ctl.run("config", "set", "storage.gc_grace_s", "0")
    s3.create_bucket(Bucket="runs")
    for number in range(8):
        s3.put_object(Bucket="runs", Key=f"sse-c/{number}", Body=noise(number, 4 * MIB), **SSE_C)
    put_parts(s3, "runs", "sse-c/parts", {1: 5 * MIB, 2: 9000}, **SSE_C)
    before, (old_code,) = history(s3, "runs"), places(demo)["sse-c"][1]
    ctl.run("config", "set", "storage.profile", "1+2")
    wait_for(lambda: demo.status()["placement"]["profile"] == "1+2", MOVED_S, "new data gets the new code")
    assert ctl.json("moves")["settled"]
    (target,) = ctl.json("reencode", "start", "--dry-run")["targets"]
    assert (target["code"], target["versions"]) == ("1+2", 9)

    ctl.run("config", "set", "move.mib_per_s", "1")
    ctl.run("reencode", "start")
    wait_for(lambda: "1+2" in places(demo)["sse-c"][1], MOVED_S, "the first object is re-encoded")
    assert "left to move" in ctl.run("moves")
    ctl.run("reencode", "stop")
    ctl.run("config", "set", "move.mib_per_s", "1000")
    ctl.run("moves", "--wait")
    assert wait_for(lambda: places(demo), 10, "the drives are read")["sse-c"][1] == {old_code, "1+2"}
    ctl.run("reencode", "start", "--wait")
    wait_for(lambda: places(demo)["sse-c"][1] == {"1+2"}, MOVED_S, "the old shards are gone")
    assert history(s3, "runs") == before
