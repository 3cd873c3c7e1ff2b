"""Runs the commands of the pages about the grid, as an operator and a physicist would type them."""

import json
import shlex

import numpy
import pytest
import uproot

from harness import manual
from harness.grid_site import READER, WRITER, GridSite
from harness.manual import Terminal
from harness.researcher import Researcher
from harness.xrootd import Xrootd

pytestmark = pytest.mark.full

GFAL = "gfal-|cp -r /etc/gfal2.d|mucuractl client-config gfal"


@pytest.fixture
def site(folder, issuer):
    """A site that the operator has set up by the manual."""
    with GridSite(folder) as running:
        running.ctl.create_user("alice")
        operator = Terminal("docs/operators/grid.md", folder, {"https://iam.example.org/": issuer.url})
        assert "writers" in operator.connect(running.demo).run_all(but="mucuractl client-config")
        yield running


def computer_of(site, folder):
    """The values for the page's examples, and the variables of a physicist with a proxy and a file."""
    folder.mkdir()
    with uproot.recreate(folder / "output.root") as file:
        file["events"] = {"energy": numpy.arange(1001)}
    values = {
        "https://console.example.org": site.demo.described["console"][0],
        "grid.example.org:8443": site.url.removeprefix("https://"),
        "s3.example.org": site.s3_url.removeprefix("https://"),
    }
    marie = site.pki.voms_proxy(site.pki.ca.issue("/C=FR/O=Grid/CN=Marie Curie"), READER, WRITER)
    variables = site.environment(folder) | {"X509_USER_PROXY": marie, "SSL_CERT_FILE": site.ca_file}
    variables |= {"AWS_CONFIG_FILE": str(folder / "aws"), "GFAL_PYTHONBIN": "/usr/bin/python3"}
    return values, variables | {"AWS_ENDPOINT_URL": site.s3_url, "MUCURA_GRID_URL": site.url}


@pytest.mark.needs("curl")
def test_from_a_proxy_to_a_bucket_a_job_and_uproot(site, issuer, folder):
    values, variables = computer_of(site, home := folder / "home")
    physicist = Terminal("docs/users/grid.md", home, values)
    physicist.environment |= variables
    assert "<Name>user-marie-curie</Name>" in physicist.run_all(but=GFAL)
    output = (home / "output.root").read_bytes()
    assert [site.read(f"/user-marie-curie/job-{job}/output.root") for job in (1, 2)] == [output, output]
    rootrc = dict(line.split(": ") for line in (home / ".rootrc").read_text().splitlines() if line)
    assert site.status("GET", "/", auth=(rootrc["Davix.S3.AccessKey"], rootrc["Davix.S3.SecretKey"])) == 200

    site.store("/group-juno/grid/runs/output.root", output)
    physicist.environment["BEARER_TOKEN"] = issuer.token("storage.read:/runs")
    for example in manual.code_blocks(physicist.page, "python"):
        example = example.replace("s3.example.org", values["s3.example.org"])
        assert physicist.shell(f"python -c {shlex.quote(example)}") == "500500\n"

    administrator = Terminal("docs/operators/grid.md", home)
    administrator.environment |= variables
    port = site.url.split(":")[-1]
    words = shlex.split(administrator.run("mucuractl client-config rucio").replace("\\\n", ""))
    assert (words[words.index("--port") + 1], words[words.index("--prefix") + 1]) == (
        port,
        "/group-juno/grid/rucio/",
    )
    assert json.loads(words[-1])["wan"]["third_party_copy_write"] == 1
    dirac = administrator.run("mucuractl client-config dirac")
    assert f"Port = {port}\n" in dirac and "Path = /group-juno/grid\n" in dirac
    assert "--path" in administrator.shell("mucuractl client-config dirac 2>&1", status=1)


@pytest.mark.needs("gfal-copy", "xrootd", "curl")
def test_the_commands_of_gfal2(site, issuer, folder):
    values, variables = computer_of(site, home := folder / "home")
    with Xrootd(site.pki) as other:
        physicist = Terminal("docs/users/grid.md", home, values | {"other.example.org/data": other.url[8:]})
        physicist.environment |= variables
        assert "regular file" in physicist.run_all()
        assert (other.data / "output.root").read_bytes() == (home / "output.root").read_bytes()


def test_a_key_for_a_phone_and_a_torrent(shared_demo, folder):
    alice = Researcher.invited(shared_demo, folder, "alice")
    (alice.home / "events.root").write_bytes(b"events")
    (alice.home / "aws").write_text(alice.run("client-config", "aws", "--name", "default"))
    terminal = Terminal("docs/users/webdav.md", alice.home, {"user-alice": alice.bucket})
    terminal.environment |= alice.environment | {"AWS_CONFIG_FILE": str(alice.home / "aws")}
    terminal.environment["AWS_ENDPOINT_URL"] = shared_demo.endpoints[0]
    assert "secret key" in terminal.run_all()
    assert b"4:name11:events.root" in (alice.home / "events.torrent").read_bytes()
