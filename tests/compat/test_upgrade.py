"""Earlier releases and this program work together: in one site, and in two linked sites."""

import os
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.demo import binary
from harness.fleet import Fleet, Machine
from harness.linked_fleets import linked_fleets
from harness.pages import Pages
from harness.raw import RawS3
from harness.releases import BUILD_TIMEOUT_S, FIRST_RELEASE, old_programs, programs_of
from harness.researcher import client, session_of, works
from harness.shard_files import not_whole
from harness.site import Keys
from harness.waiting import wait_for
from harness.workload import Workload

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]


@pytest.fixture(params=["first", "previous"])
def old(request: pytest.FixtureRequest) -> Path:
    return (programs_of(FIRST_RELEASE) if request.param == "first" else old_programs()) / "mucura"


def format_of(program: Path) -> int:
    version = subprocess.check_output([program, "--version"], text=True)
    found = re.search(r"format version (\d+)", version)
    return int(found[1]) if found else 1


def test_a_site_is_upgraded_and_taken_back_under_load(folder: Path, seed: int, old: Path) -> None:
    page, ends = Pages("upgrade"), threading.Event()
    with Fleet(folder, 3, 2) as fleet, ThreadPoolExecutor() as pool:
        for machine in fleet.machines:
            machine.install(old)
        fleet.found(3)
        bodies = fleet.fill(20)
        user = fleet.ctl().create_user("ada")
        second, disabled = (fleet.ctl().json("key", "create", "ada") for _ in range(2))
        fleet.ctl().run("key", "disable", disabled["access_key"])
        page.run(fleet, "metadata backup /backup/mucura", **{"/backup/mucura": str(folder / "backup")})
        written = pool.submit(write_with_one_retry, fleet, ends)
        try:
            with Workload(fleet.site(), seed) as load:
                # The way back stays open until the last node runs the new program.
                new = binary("mucura")
                for program, machines in ((new, 2), (old, 2), (new, 3)):
                    level = format_of(new if machines == 3 else old)
                    replace_programs(fleet, fleet.machines[:machines], program, page, load)
                    wait_for(
                        lambda n=level: page.run(fleet, "upgrade check")["level"] == n,
                        30,
                        f"the format version is {level}",
                    )
                    bodies |= fleet.fill(5, prefix=f"mixed-{len(bodies)}")
                    if level == 1:
                        assert not [drive for drive in fleet.drives() if (drive / "shards/segments").exists()]
        finally:
            ends.set()
        bodies |= written.result()
        fleet.assert_holds(bodies)
        wait_for(lambda: not not_whole(fleet.drives(), bodies), 60, "the drives hold every object in full", 1)
        site = fleet.site()
        session = wait_for(lambda: session_of(site, second), 30, "an old key gets a session token")
        assert [works(site, keys) for keys in (user, second, session, disabled)] == [True, True, True, False]
    # cluster/test_rolling_restart.py runs these.
    page.check("status", "node maintenance node3 --for 4h")


def replace_programs(
    fleet: Fleet, machines: list[Machine], program: Path, page: Pages, load: Workload
) -> None:
    for machine in machines:
        wait_for(lambda: not page.run(fleet, "upgrade check")["obstacles"], 120, "a node may restart", 1)
        machine.stop()
        load.writes_progress(10)
        machine.program = program
        machine.start()
        # A node of each version leads once.
        for leader in (1, 3):
            fleet.make_leader(leader)
            load.writes_progress(20)
    versions: dict[str, list[int]] = {}
    for number, machine in enumerate(fleet.machines, 1):
        versions.setdefault(machine.mucura("--version").split()[1], []).append(number)
    wait_for(lambda: page.run(fleet, "upgrade check")["versions"] == versions, 30, f"nodes run {versions}")


def write_with_one_retry(fleet: Fleet, ends: threading.Event) -> dict[str, bytes]:
    """Fails if a request fails at one node and then at the next."""
    written: dict[str, bytes] = {}

    def put(node: int, key: str) -> bool:
        try:
            return RawS3.of(fleet.site(), node % 3).put("data", key, written[key]).status == 200
        except (OSError, HTTPException):
            return False

    while not ends.wait(0.05):
        node, key = len(written), f"during/{len(written)}"
        written[key] = os.urandom(20_000)
        assert put(node, key) or put(node + 1, key), f"{key} failed twice"
    return written


@pytest.mark.parametrize("home_is", ["old", "new"])
def test_an_old_and_a_new_site_replicate_both_ways(folder: Path, old: Path, home_is: str) -> None:
    with linked_fleets(folder, (old, None) if home_is == "old" else (None, old)) as (home, other):
        user = home.ctl().create_user("ada")
        keys = Keys(user["access_key"], user["secret_key"])
        here, there = (RawS3(site.endpoints[0], keys, site.region) for site in (home.site(), other.site()))
        assert here.request("PUT", "/runs").status == 200
        home.ctl().run("bucket", "replicate", "runs", "--to", "beijing", "--writes", "any")
        if home_is == "new" and format_of(old) == 1:
            assert_the_old_site_allows_no_more(home, other, user)
        assert_replicates(here, there, "from-home")
        assert_replicates(there, here, "to-home")


def test_a_rename_reaches_an_old_site(folder: Path, old: Path) -> None:
    with linked_fleets(folder, (None, old)) as (new, other):
        user = new.ctl().create_user("ada")
        here, there = (client("s3", fleet.site(), user) for fleet in (new, other))
        here.create_bucket(Bucket="runs")
        new.ctl().run("bucket", "replicate", "runs", "--to", "beijing", "--deletions-max", "1")
        bodies = {str(size): os.urandom(size) for size in (100, 5000, 3 << 20)}
        for name, body in bodies.items():
            here.put_object(Bucket="runs", Key=f"old/{name}", Body=body, ServerSideEncryption="AES256")

        def has_only(prefix: str) -> bool:
            try:
                keys = [entry["Key"] for entry in there.list_objects_v2(Bucket="runs").get("Contents", [])]
                found = {key: there.get_object(Bucket="runs", Key=key)["Body"].read() for key in keys}
            except ClientError:
                return False
            return found == {prefix + name: body for name, body in bodies.items()}

        wait_for(lambda: has_only("old/"), 60, "the objects arrive")
        assert new.client().request("MOVE", "/runs/old/", headers={"Destination": "/runs/new/"}).status == 201
        wait_for(lambda: has_only("new/"), 60, "the rename arrives")


def assert_the_old_site_allows_no_more(new: Fleet, old: Fleet, user: dict[str, str]) -> None:
    ctl = new.ctl()
    narrow = [
        ctl.json("key", "create", "ada", *limit) for limit in (["--read", "runs"], ["--lifetime", "1d"])
    ]
    narrow.append(wait_for(lambda: session_of(new.site(), user), 30, "the site issues tokens"))
    ctl.run("group", "create", "juno", "--manager", "ada")
    plain = ctl.json("key", "create", "ada", "--name", "plain")
    wait_for(lambda: works(old.site(), plain), 60, "a later key without a scope arrives")
    assert all(works(new.site(), keys) for keys in narrow)
    for keys in narrow:
        with pytest.raises(ClientError):
            client("s3", old.site(), keys).put_object(Bucket="runs", Key="forbidden")
    assert "has not exchanged accounts" in ctl.attempt("doctor").stdout
    ctl.run("user", "suspend", "ada")
    wait_for(lambda: not works(old.site(), user), 60, "the suspension disables the keys at the old site")
    ctl.run("user", "resume", "ada")
    wait_for(lambda: works(old.site(), user), 60, "the keys work again")


def assert_replicates(source: RawS3, target: RawS3, prefix: str) -> None:
    # The small object is stored in the metadata, the large one in chunks.
    small, large = f"{prefix}/small", f"{prefix}/large"
    bodies = {small: os.urandom(100), large: os.urandom(3 << 20)}
    for key, body in bodies.items():
        assert source.put("runs", key, body).status == 200
    wait_for(lambda: all(target.get("runs", key).body == bodies[key] for key in bodies), 60, "objects arrive")
    assert target.delete("runs", small).status == 204
    wait_for(lambda: source.get("runs", small).status == 404, 60, "the deletion arrives")
