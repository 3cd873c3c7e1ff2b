"""The benchmarks of this folder run to their end on small amounts of data. Their figures are not checked."""

import re
import subprocess
import sys

import pytest

from harness.demo import REPOSITORY, binary


def output_of(module, *arguments, status=0):
    command = [sys.executable, "-m", f"speed.{module}", *arguments]
    done = subprocess.run(
        command, cwd=REPOSITORY / "tests", capture_output=True, text=True, timeout=900, check=False
    )
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout


@pytest.mark.root
@pytest.mark.parametrize(
    "peer",
    [
        f"--build={binary('mucura')}",
        pytest.param("minio", marks=pytest.mark.needs("minio")),
        pytest.param("garage", marks=pytest.mark.needs("garage")),
        pytest.param("ceph", marks=pytest.mark.needs("ceph-osd", "radosgw")),
    ],
    ids=["build", "minio", "garage", "ceph"],
)
def test_the_comparison_prints_a_table(peer, folder):
    table = output_of(
        "compare", "--stores", peer, "--workloads=put-1m", "--rounds=1", "--scale=0.1", f"--dir={folder}"
    )
    assert "at an MTU of 1,500" in table
    assert re.search(r"^\| PUT 1 MiB, c8 \| [\d.]+ s/GB \| [\d.]+ / [\d.]+ \|$", table, re.M), table


@pytest.mark.full
def test_the_measurement_of_renames_prints_its_figures():
    figures = output_of("renames", "--objects=1200", "--size-kib=16", "--rounds=3")
    assert re.search(r"Shards: (\d+) before and \1 after.*bytes for each object.*quartiles", figures, re.S), (
        figures
    )


@pytest.mark.full
@pytest.mark.parametrize("engine", ["sled", "redb"])
def test_the_growth_benchmark_loads_restarts_joins_and_rebuilds(engine, folder):
    report = output_of(
        "growth", f"--engine={engine}", "--small=2000", "--large=20000", "--scale=0.05", f"--dir={folder}"
    )
    assert report.count("CPU time of a request") == 4
    assert "20,000 objects, start of the second node after a power cut" in report
    assert "20,000 objects, rebuild of the metadata from a drive" in report


@pytest.mark.root
@pytest.mark.needs("rclone")
def test_the_distance_benchmark_runs_both_clients(folder):
    table = output_of("distance", "--round-trip-ms=10", "--size-mb=40", f"--dir={folder}")
    assert len(re.findall(r"^\| (aws-cli|rclone), .* \| \d+ / \d+ \| \d+ / \d+ \|$", table, re.M)) == 4, table


@pytest.mark.root
def test_the_benchmark_of_a_lossy_link_prints_its_table(folder):
    options = ["--round-trip-ms=20", "--loss=5", "--size-mb=16", f"--dir={folder}"]
    table = output_of("lossy_link", *options)
    assert re.search(
        r"^\| 5 % \| \d+ \| \d+ \| [\d.]+ \| [\d.]+ % \|$.*beside the replication", table, re.M | re.S
    ), table


@pytest.mark.root
def test_the_comparison_runs_with_jumbo_frames(folder):
    options = ["--mtu=9000", "--workloads=get-1m", "--rounds=1", "--scale=0.1", f"--dir={folder}"]
    table = output_of("compare", "--stores", f"--build={binary('mucura')}", *options)
    assert re.search(r"^\| GET 1 MiB, c8 \| [\d.]+ s/GB \| [\d.]+ / [\d.]+ \|$", table, re.M), table


@pytest.mark.root
def test_the_comparison_goes_on_after_a_failed_workload(folder, monkeypatch):
    server, client = binary("mucura"), folder / "mucuractl"
    (folder / "mucura").symlink_to(server)
    client.write_text(f'#!/bin/sh\n[ "$2" != put ] && exec "{binary("mucuractl")}" "$@"\n')
    client.chmod(0o755)
    monkeypatch.setenv("MUCURA_BIN_DIR", str(folder))
    options = ["--workloads", "put-4k", "head", "--rounds=2", "--scale=0.2", "--spread", f"--dir={folder}"]
    table = output_of("compare", "--stores", f"--build={server}", *options, status=1)
    assert "| PUT 4 KiB, c16 | - | failed |" in table
    assert re.search(r"^\| HEAD, c16 \| .* \([\d.]+ to [\d.]+\) \|$", table, re.M), table


@pytest.mark.root
@pytest.mark.needs("minio", "rclone")
def test_the_import_benchmark_runs_both_tools(folder):
    report = output_of("imports", "--objects=2", "--size-mb=5", "--rounds=1", f"--dir={folder}")
    assert re.search(r"The import takes [\d.]+ of the time of rclone", report)


@pytest.mark.full
def test_the_idle_benchmark_prints_a_ratio():
    assert re.search(r"^Ratio of the mean loads: [\d.]+$", output_of("idle", "1", "2", "--settle-s=0"), re.M)


@pytest.mark.full
def test_the_backup_benchmark_follows_and_restores(folder):
    report = output_of("backups", "--objects=20000", "--writes=500", f"--dir={folder}")
    assert re.search(r"memory of the follower: \d+ MiB.*transferred [\d.]+ times", report, re.S), report


@pytest.mark.root
@pytest.mark.needs("minio")
def test_the_memory_benchmark_compares_and_runs_a_limited_node(folder):
    options = ["--passes=1", "--scale=0.05", f"--dir={folder}"]
    table = output_of("memory", "--rounds=1", "--idle-s=0", *options)
    assert re.search(r"^\| Ratio to MinIO \| [\d.]+ \| [\d.]+ \|$", table, re.M), table
    assert "with a limit of 1024 MiB" in output_of("memory", "--limit-mib=1024", *options)


@pytest.mark.full
def test_the_ageing_benchmark_plots_its_curves_and_finds_that_a_new_site_still_grows(folder):
    plot = folder / "ageing.svg"
    table = output_of(
        "ageing", "--minutes=0.3", "--collect-s=0", f"--plot={plot}", f"--dir={folder}", status=1
    )
    assert "(rises)" in table and "after everything was deleted" in table
    assert plot.read_text().count("<polyline") == 7 * 4
