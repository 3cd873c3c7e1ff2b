"""The status, the list of jobs and the errors of `mucuractl` show first what an operator needs."""

import re

from harness.clients import boto3_client
from harness.waiting import wait_for


def test_the_first_word_follows_the_health_of_the_site(new_demo):
    demo = new_demo(drives=1)
    ctl = demo.ctl(0)
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="key", Body=bytes(100_000))

    def wait_until(health, exit_code):
        def lines():
            text = ctl.run("status")
            return text.split()[0] == health and text.splitlines()

        found = wait_for(lines, 60, f"the site is {health}")
        checked = ctl.attempt("status", "--check", "--json")
        assert (checked.returncode, f'"health":"{health}"' in checked.stdout) == (exit_code, True), checked
        return found

    _, capacity, tolerance, *_ = wait_until("healthy", 0)
    assert re.match(r"Usable capacity: [\d.]+ \w+ free of [\d.]+ \w+, with the erasure code \d\+\d", capacity)
    assert tolerance.endswith("The quorum tolerates the loss of 1 voter.")
    demo.kill(2)
    assert "1 node is down" in wait_until("degraded", 3)[0]
    demo.kill(1)
    assert "2 nodes are down" in wait_until("unavailable", 3)[0]


def test_idle_jobs_are_listed_only_on_request(new_demo):
    ctl = new_demo(nodes=1).ctl()
    ctl.run("jobs", "pause", "scrub")
    wait_for(lambda: re.search(r"^scrub +1 +paused", ctl.run("jobs"), re.M), 30, "the job is paused")
    *shown, hint = ctl.run("work").splitlines()[1:]
    hidden = int(re.fullmatch(r"Use --all to also list (\d+) idle jobs.", hint)[1])
    listed = {line.split()[0] for line in ctl.run("jobs", "--all").splitlines()[1:]}
    assert listed == {job["name"] for job in ctl.json("work")["works"]} >= {"lifecycle", "scrub"}
    assert len(shown) + hidden == len(listed)


def test_an_error_names_the_item_and_the_cause_once(new_demo):
    demo = new_demo(nodes=1)
    ctl = demo.ctl()
    closed = f"https://127.0.0.1:{demo.spare_port(0)}"
    for command, expected in (
        ("drive replace 33", "there is no drive 33; see `mucuractl drive list`"),
        ("drive replace 1", "cannot replace drive 1 on node 1: the directory is already drive 1"),
        ("conflicts rusn", 'there is no bucket "rusn"'),
        ("site check bejing", 'there is no linked site "bejing"'),
        ("key delete NOSUCHKEY", 'there is no access key "NOSUCHKEY"'),
        ("webhook remove none", 'there is no webhook "none"'),
        (f"status --admin {closed}", f"cannot connect to {closed} (Connection refused"),
    ):
        done = ctl.attempt(*command.split())
        assert done.returncode == 1 and done.stderr.startswith(f"mucuractl: {expected}"), done.stderr
