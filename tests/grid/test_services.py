"""Runs the recipes for storage dumps, root:// and EGI's probe."""

import re

import pytest

from harness import manual
from harness.grid_computer import DATA, Computer
from harness.grid_site import READER, GridSite
from harness.manual import Terminal
from harness.xrootd import XrootdProxy

pytestmark = pytest.mark.full
PAGE, PROXY_SUBJECT = "docs/operators/grid-services.md", "/C=FR/O=Grid/O=XRootD/CN=localhost"


@pytest.fixture(scope="module")
def site(module_folder):
    with GridSite(module_folder) as running:
        running.support_juno().ctl.run("vo", "set", "juno", "--area", "group-juno/grid")
        # The VO lhcb of the test PKI stands for ops.
        values = {"/C=FR/O=CNRS/CN=xrootd.example.org": PROXY_SUBJECT, "ops": "lhcb"}
        operator = Terminal("docs/operators/grid-services.md", module_folder, values).connect(running.demo)
        operator.run_all(but="xrdcp|mucuractl vo dump")
        yield running


def test_the_monthly_script_publishes_a_dump_only_if_it_succeeds(site, folder):
    operator, (script,) = Terminal(PAGE, folder).connect(site.demo), manual.code_blocks(PAGE, "bash")
    variables = operator.environment | {"AWS_CA_BUNDLE": site.ca_file}
    (folder / "env").write_text("".join(f"{name}='{value}'\n" for name, value in variables.items()))
    (folder / "script").write_text(script.replace("/etc/mucura/juno-dump.env", "./env"))

    def published():
        found = site.root.list_objects_v2(Bucket="group-juno", Prefix="grid/dumps/").get("Contents", [])
        return [entry["Key"] for entry in found]

    assert "there is no folder" in operator.shell("env -i sh script 2>&1", status=1)
    assert not published()
    path = site.store("/group-juno/grid/rucio/mc/file")
    operator.shell("env -i sh script")
    operator.run("mucuractl vo dump")
    (key,) = published()
    assert re.fullmatch(r"grid/dumps/dump_\d{8}", key)
    assert site.read(f"/group-juno/{key}").decode() == (folder / "dump").read_text() == f"{path}\n"


@pytest.mark.needs("xrootd", "xrdcp", "voms-proxy-fake")
def test_only_members_read_through_an_xrootd_proxy_and_nobody_writes(site, folder):
    path, private = site.store("/group-juno/grid/runs/output.root", DATA), site.store("/group-juno/private")
    certificate = site.pki.save(site.pki.ca.issue(PROXY_SUBJECT, host=True))
    computer = Computer(site, folder).make_proxy("-newformat", fqan=READER)
    with XrootdProxy(site, PAGE, certificate) as proxy:
        physicist = Terminal(PAGE, folder, {"root://xrootd.example.org:1094": proxy.url})
        physicist.environment |= computer.environment
        physicist.run("xrdcp")
        assert (folder / "output.root").read_bytes() == DATA
        computer.fails("xrdcp", f"{proxy.url}/{private}", "-")
        computer.fails("xrdcp", str(computer.file), f"{proxy.url}/{path}.new")
        computer.make_proxy("-newformat", fqan=READER, server="lhcb")
        computer.fails("xrdcp", f"{proxy.url}/{path}", str(folder / "stolen"))


def test_the_requests_of_the_egi_probe(site):
    proxy = site.pki.voms_proxy(site.pki.person(), "/lhcb/Role=NULL/Capability=NULL", vo="lhcb")
    folder, file, moved = (f"/group-lhcb/{name}" for name in ("", "probe", "probe_moved"))
    no_properties = '<propfind xmlns="DAV:"><prop/></propfind>'
    for method, path, options, status in [
        ("HEAD", folder, {}, 200),
        ("GET", folder, {}, 200),
        ("PUT", file, {"data": iter([b"in ", b"chunks"])}, 201),
        ("GET", file, {}, 200),
        ("OPTIONS", file, {}, 200),
        ("MOVE", file, {"headers": {"Destination": site.url + moved}}, 201),
        ("HEAD", moved, {}, 200),
        ("HEAD", file, {}, 404),
        ("PROPFIND", moved, {"headers": {"Depth": "1"}, "data": no_properties}, 207),
        ("DELETE", moved, {}, 204),
        ("DELETE", moved, {}, 404),
    ]:
        response = site.request(method, path, cert=proxy, **options)
        assert response.status_code == status, (method, path, response.text)
        assert method != "OPTIONS" or "PUT" in response.headers["Allow"]
