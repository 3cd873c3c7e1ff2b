"""A real Rucio server, set up with the commands that `mucuractl client-config` prints."""

import csv
import hashlib
import os

import pytest

from harness.grid_site import AREA, WRITER, fresh_name
from harness.researcher import Researcher
from harness.rucio_server import PROGRAMS, RucioServer
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("gfal-copy", str(PROGRAMS / "rucio"))]
DATA = os.urandom(100_000)


@pytest.fixture(scope="module")
def rucio(site, issuer, module_folder):
    with RucioServer(module_folder / "rucio", issuer, site.environment(module_folder)) as running:
        running.shell("rucio scope add mc --account root")
        yield running


@pytest.fixture
def rse(site, rucio, folder, place):
    name = f"SITE{fresh_name().upper()}"
    administrator = Researcher.invited(site.demo, folder, "ada")
    site.store(f"{place}/rucio/", b"")
    rucio.shell(administrator.run("client-config", "rucio", "--name", name, "--path", f"{place}/rucio"))
    rucio.shell(f"rucio account limit set root --rse {name} --bytes 1GB")
    (rucio.folder / "token").unlink()
    rucio.environment["X509_USER_PROXY"] = site.pki.voms_proxy(site.pki.person(), WRITER)
    return name


def upload(rucio, rse):
    """Returns the name of a new file whose rule expires at once, and its path below the prefix."""
    (rucio.folder / (name := fresh_name())).write_bytes(DATA)
    rucio.shell(f"rucio upload --rse {rse} --scope mc --lifetime 1 {name}")
    digest = hashlib.md5(f"mc:{name}".encode()).hexdigest()
    return name, f"mc/{digest[:2]}/{digest[2:4]}/{name}"


@pytest.mark.parametrize("credential", ["proxy", "token"])
def test_rucio_uploads_downloads_and_deletes(site, issuer, rucio, rse, place, credential):
    if credential == "token":
        del rucio.environment["X509_USER_PROXY"]
        rucio.shell(f"rucio rse attribute set {rse} --key oidc_support --value True")
        path = place.removeprefix(AREA)
        rucio.sign_in_with(issuer.token(f"storage.read:{path} storage.create:{path}"))
    name, path = upload(rucio, rse)
    rucio.shell(f"rucio download mc:{name}")
    assert site.read(f"{place}/rucio/{path}") == (rucio.folder / "mc" / name).read_bytes() == DATA

    wait_for(
        lambda: (
            rse
            not in rucio.shell(f"rucio-judge-cleaner --run-once >/dev/null; rucio rule list --did mc:{name}")
        ),
        120,
        "the rule is gone",
    )
    log = rucio.shell(f"rucio-reaper --run-once --greedy --rses {rse}")
    assert site.read(f"{place}/rucio/{path}") is None, log
    assert ("Using a token" in log) == (credential == "token")


def test_the_consistency_check_finds_the_lost_and_the_dark_file_in_a_dump(site, rucio, rse, place):
    kept, lost = upload(rucio, rse), upload(rucio, rse)
    assert site.status("DELETE", f"{place}/rucio/{lost[1]}", auth=site.basic) == 204
    site.store(f"{place}/rucio/mc/00/00/dark")
    site.ctl.run("vo", "dump", f"{place}/rucio", "--paths", str(rucio.folder / "dump"))

    # Experiments export this table from Rucio's database with tools of their own.
    replicas = [f"{rse}\tmc\t{name}\t0\t0\t0\t{path}\t0\tA\n" for name, path in (kept, lost)]
    (rucio.folder / "cache").mkdir()
    (rucio.folder / "replicas").write_text("".join(replicas))
    report = rucio.shell(
        f"rucio-dumper --csv consistency-manual --sort-rucio-dumps {rse} replicas dump replicas"
    )
    # The order of the columns varies between runs, and warnings follow the table.
    rows = csv.DictReader(line for line in report.splitlines() if " " not in line)
    findings = {row["path"]: row["apparent_status"] for row in rows}
    assert findings == {lost[1]: "LOST", "mc/00/00/dark": "DARK"}, report
