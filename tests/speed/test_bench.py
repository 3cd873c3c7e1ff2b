"""`mucuractl bench`: its workloads, and the comparison with another store. No test measures speed."""

import os
import statistics

import pytest

from harness.clients import boto3_client
from harness.demo import Demo
from harness.manual import Terminal

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def other(module_folder):
    """The store to compare with. It serves HTTPS with a CA of its own."""
    demo = Demo(module_folder, nodes=1, options=["--tls"])
    try:
        yield demo.start()
    finally:
        demo.kill_all()


@pytest.fixture
def against(other, monkeypatch):
    """The options that name the other store. Its key is in the environment."""
    monkeypatch.setenv("MUCURA_AGAINST_ACCESS_KEY", other.keys.access_key)
    monkeypatch.setenv("MUCURA_AGAINST_SECRET_KEY", other.keys.secret_key)
    return [f"--against={other.endpoints[0]}", f"--ca-file={other.site().ca_certificate}"]


def objects_in(demo, bucket):
    return boto3_client(demo.site()).list_objects_v2(Bucket=bucket).get("Contents", [])


def test_both_stores_get_the_same_work_and_the_medians_are_compared(shared_demo, other, against):
    pids = ",".join(str(shared_demo.pid(node)) for node in range(3))
    work = ["bench", "put", "--size=1MiB", "--count=12", "--rounds=3", "--bucket=compared", "--keep"]
    report = shared_demo.ctl().json(*work, *against, f"--pids={pids}", f"--against-pids={other.pid(0)}")

    for demo in (shared_demo, other):
        assert [entry["Size"] for entry in objects_in(demo, "compared")] == [1 << 20] * 36
    cpu = report["medians"]["cpu_us_per_request"]
    for store in ("site", "other"):
        rounds = [each[store]["cpu_s"] * 1e6 / 12 for each in report["rounds"]]
        assert len(rounds) == 3
        assert cpu[store] == pytest.approx(statistics.median(rounds))
    assert cpu["ratio"] == pytest.approx(cpu["site"] / cpu["other"])


@pytest.mark.parametrize("workload", ["get", "range", "head", "list", "mixed"])
def test_a_comparison_prints_a_table_and_leaves_no_objects(shared_demo, other, against, workload):
    work = ["bench", workload, "--size=300KiB", "--range-size=70001", "--objects=3", "--count=10", "--verify"]
    table = shared_demo.ctl().run(*work, "--rounds=2", "--bucket=tidy", *against)
    assert all(words in table for words in ("medians of 2 rounds", "Requests per second", "Latency, median"))
    assert "CPU time" not in table
    assert objects_in(shared_demo, "tidy") == objects_in(other, "tidy") == []


def test_the_multipart_workload_uploads_parts_of_the_given_size(shared_demo):
    shared_demo.ctl().run(
        "bench", "multipart", "--size=11MiB", "--part-size=5MiB", "--count=1", "--bucket=parts", "--keep"
    )
    (stored,) = objects_in(shared_demo, "parts")
    assert stored["Size"] == 11 << 20
    assert stored["ETag"].endswith('-3"')


def test_kept_objects_can_be_read_by_a_later_run(shared_demo):
    ctl, objects = shared_demo.ctl(), ["--size=1KiB", "--count=20", "--bucket=kept"]
    prefix = ctl.json("bench", "put", *objects, "--keep")["kept_prefix"]
    ctl.run("bench", "get", *objects, "--objects=20", f"--existing={prefix}")
    assert len(objects_in(shared_demo, "kept")) == 20
    missing = ctl.attempt("bench", "get", *objects, "--existing=elsewhere/")
    assert missing.returncode == 1
    assert "20 requests failed" in missing.stderr


@pytest.mark.parametrize(
    ("secret", "trusted", "cause"),
    [
        ("", True, "set MUCURA_AGAINST_SECRET_KEY"),
        ("wrong", True, "SignatureDoesNotMatch"),
        (None, False, "certificate"),
    ],
)
def test_a_store_that_cannot_be_used_gives_the_cause_and_no_figures(
    shared_demo, against, monkeypatch, secret, trusted, cause
):
    if secret is not None:
        monkeypatch.setenv("MUCURA_AGAINST_SECRET_KEY", secret)
    done = shared_demo.ctl().attempt("bench", "get", "--count=1", *(against if trusted else against[:1]))
    assert (done.returncode, done.stdout) == (1, "")
    assert cause in done.stderr


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        ("multipart --part-size=1MiB", "at least 5MiB"),
        ("multipart --size=100GiB", "S3 allows 10000"),
        ("range --range-size=0", "at least one byte"),
        ("put --existing=a/", "works only with"),
        ("put --pids=4294967295", "4294967295"),
        ("put --ca-file=missing.pem", "missing.pem"),
    ],
)
def test_arguments_that_cannot_work_are_rejected(shared_demo, arguments, cause):
    done = shared_demo.ctl().attempt("bench", *arguments.split(), "--count=1")
    assert done.returncode == 1
    assert cause in done.stderr


def test_the_comparison_of_the_performance_page(shared_demo, other, folder):
    values = {
        "ACCESS_KEY=…": f"ACCESS_KEY={other.keys.access_key}",
        "SECRET_KEY=…": f"SECRET_KEY={other.keys.secret_key}",
        "https://other.example.org": f"{other.endpoints[0]} --ca-file {other.site().ca_certificate}",
        "256MiB": "1MiB",
    }
    table = Terminal("docs/PERFORMANCE.md", folder, values).connect(shared_demo).run_all()
    assert "ratio" in table.lower()


def test_aws_cli_accepts_the_settings_for_distant_clients(shared_demo, folder):
    terminal = Terminal("docs/users/clients.md", folder).connect(shared_demo)
    terminal.environment["AWS_CONFIG_FILE"] = str(folder / "aws-config")
    terminal.run("aws configure set default.s3.max_concurrent_requests")
    terminal.run("aws configure set default.s3.multipart_chunksize")
    (folder / "file").write_bytes(os.urandom(20 << 20))
    terminal.shell(
        "aws s3 mb s3://far && aws s3 cp file s3://far && aws s3 cp s3://far/file copy && cmp file copy"
    )
