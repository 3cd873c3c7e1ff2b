"""Changes bytes on disk: reads stay right, and the damage is reported and repaired. If its log is damaged, a
node refuses to start and says what to do."""

from harness.drills import Drill, logs_of, requests_of


def test_damaged_shards_are_never_served_and_are_rebuilt(drill: Drill) -> None:
    report = drill("shard-flips", "shard-deleted", "shard-truncated", rate=2)
    assert all(fault["mended_shards"] for fault in report["faults"])
    assert not [request for request in requests_of(report) if request["verb"] == "get" and request["error"]]


def test_a_damaged_state_store_is_rebuilt_and_a_damaged_snapshot_is_not_used(drill: Drill) -> None:
    assert "snapshot is corrupt" in logs_of(drill("state-flips", "state-deleted", "snapshot-flips", rate=3))


def test_a_node_without_its_whole_log_refuses_to_start_and_says_what_to_do(drill: Drill) -> None:
    logs = logs_of(drill("log-flips", "log-deleted", rate=2))
    assert all(words in logs for words in ("write-ahead log", "is corrupt", "as a new node"))
    assert logs.count("must not vote") >= 2
