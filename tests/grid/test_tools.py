"""The real tools of the grid against a site: VOMS, Globus, gfal2, davix, XRootD and Rucio."""

import os
import shutil
import sys

import pytest

from harness.grid_computer import DATA, Computer, davs
from harness.grid_site import AREA, WRITER, fresh_name
from harness.researcher import Researcher
from harness.waiting import wait_for
from harness.xrootd import Xrootd

pytestmark = [
    pytest.mark.full,
    pytest.mark.needs("voms-proxy-fake", "grid-proxy-init", "gfal-copy", "davix-get", "xrootd"),
]
MODES = pytest.mark.parametrize("mode", ["pull", "push"])


@pytest.fixture
def computer(site, folder):
    return Computer(site, folder)


@pytest.fixture(scope="module")
def xrootd(site):
    with Xrootd(site.pki) as running:
        yield running


def test_the_proxies_of_voms_and_globus_get_the_same_verdicts(site, computer, place):
    def status():
        return site.status("PUT", f"{place}/a", cert=computer.proxy)

    for options in (["-newformat"], [], ["-limited"]):
        assert computer.make_proxy(*options) and status() == 201, options
    assert site.credentials(computer.proxy)
    again = ["grid-proxy-init", "-rfc", "-cert", computer.proxy, "-key", computer.proxy, "-hours", "1"]
    computer.run(*again, "-limited")
    assert status() == 201
    computer.make_proxy().run(*again, "-independent")
    assert status() == 403
    for options in (["-target", "other.test"], ["-pastac", "24:00", "-vomslife", "1"]):
        assert computer.make_proxy(*options) and status() == 403, options
    assert computer.make_proxy(server="lhcb") and status() == 403


def use_files(computer, folder_url):
    url = f"{folder_url}/deep/file"
    computer.run("gfal-copy", "--parent", "--checksum", "ADLER32", computer.file, url)
    computer.run("gfal-copy", "--force", computer.file, url)
    computer.run("gfal-rename", url, f"{url}.done")
    assert f"{len(DATA)} " in computer.run("gfal-ls", "--long", f"{folder_url}/deep")
    computer.run("gfal-copy", "--checksum", "ADLER32", f"{url}.done", computer.folder / "back")
    assert (computer.folder / "back").read_bytes() == DATA
    computer.run("gfal-rm", "--recursive", folder_url)
    assert "No such file" in computer.fails("gfal-stat", folder_url)


def test_gfal2_and_davix_with_a_proxy(site, computer, place):
    use_files(computer.make_proxy(), davs(site.url + place))
    davix = ["--capath", site.ca_dir, "--cert", computer.proxy]
    computer.run("davix-mkdir", *davix, davs(site.url + place))
    computer.run("davix-put", *davix, computer.file, davs(f"{site.url}{place}/by davix".replace(" ", "%20")))
    assert "davix" in computer.run("davix-ls", *davix, davs(site.url + place))
    assert site.read(f"{place}/by davix") == DATA


@pytest.mark.long
def test_gfal2_renames_a_file_that_is_too_large_for_a_copy(site, computer, place):
    s3, (_, bucket, key) = site.s3(site.demo.described), f"{place}/upload".split("/", 2)
    os.truncate(computer.file, 6 * 10**9)
    s3.upload_file(str(computer.file), bucket, key)
    url = davs(f"{site.url}{place}/upload")
    checksum = computer.make_proxy().run("gfal-sum", url, "ADLER32").split()[-1]

    computer.run("gfal-rename", url, f"{url}.done")

    assert computer.run("gfal-sum", f"{url}.done", "ADLER32").split()[-1] == checksum
    assert "No such file" in computer.fails("gfal-stat", url)
    got = s3.get_object(Bucket=bucket, Key=f"{key}.done", Range=f"bytes=0-{len(DATA) - 1}")
    assert got["Body"].read() == DATA and got["ContentRange"].endswith("/6000000000")


def test_gfal2_with_a_token_on_the_s3_port(site, issuer, computer, place):
    path = place.removeprefix(AREA)
    del computer.environment["X509_USER_PROXY"]
    computer.environment["BEARER_TOKEN"] = issuer.token(f"storage.read:{path} storage.modify:{path}")
    use_files(computer, davs(site.s3_url + place))


@MODES
@pytest.mark.parametrize("credential", ["proxy", "token"])
def test_copies_with_xrootd_in_both_directions(site, issuer, computer, xrootd, place, mode, credential):
    name, here = fresh_name(), davs(f"{site.url}{place}/file")
    (xrootd.data / name).write_bytes(DATA)
    computer.make_proxy(fqan=WRITER if credential == "proxy" else "/juno/none")
    if credential == "token":
        token = issuer.token("storage.read:/ storage.modify:/")
        computer.environment["BEARER_TOKEN"] = token
    computer.run(*computer.third_party(mode), "--parent", davs(f"{xrootd.url}/{name}"), here)
    assert site.read(f"{place}/file") == DATA
    computer.run(*computer.third_party(mode), here, davs(f"{xrootd.url}/{name}.back"))
    assert (xrootd.data / f"{name}.back").read_bytes() == DATA
    assert "exists" in computer.fails(*computer.third_party(mode), davs(f"{xrootd.url}/{name}"), here)


@MODES
def test_gfal2_copies_to_s3_with_the_configuration_of_mucuractl(site, computer, xrootd, folder, mode):
    person, name = Researcher.invited(site.demo, folder, "ada"), fresh_name()
    shutil.copytree("/etc/gfal2.d", folder / "gfal2.d")
    (folder / "gfal2.d/mucura.conf").write_text(person.run("client-config", "gfal"))
    computer.make_proxy().environment["GFAL_CONFIG_DIR"] = str(folder / "gfal2.d")
    there = f"{site.s3_url.replace('https', 's3s')}/{person.bucket}"
    computer.run("gfal-copy", computer.file, f"{there}/uploaded")
    (xrootd.data / name).write_bytes(DATA)
    computer.run(*computer.third_party(mode), davs(f"{xrootd.url}/{name}"), f"{there}/copied")
    computer.run(*computer.third_party(mode), f"{there}/uploaded", davs(f"{xrootd.url}/{name}.back"))
    assert site.read(f"/{person.bucket}/copied") == (xrootd.data / f"{name}.back").read_bytes() == DATA


def test_an_xrootd_that_dies_half_way_leaves_nothing_visible(site, place):
    with Xrootd(site.pki) as doomed:
        with (doomed.data / "big").open("wb") as big:
            big.truncate(2 << 30)
        headers = {"Source": f"{doomed.url}/big"}
        with site.request("COPY", f"{place}/big", auth=site.basic, headers=headers, stream=True) as response:
            wait_for(lambda: doomed.bytes_sent() > 10 << 20, 120, "the copy has begun")
            doomed.kill()
            assert response.text.splitlines()[-1].startswith("failure: the connection to localhost broke")
        assert site.read(f"{place}/big") is None


RUCIO = """
import sys
from rucio.rse.protocols import webdav

port, prefix, folder, proxy = sys.argv[1:]
attributes = {"scheme": "https", "hostname": "127.0.0.1", "port": int(port), "prefix": prefix + "/"}
attributes |= {"auth_token": None, "extended_attributes": None}
rse = {"rse": "SITE", "deterministic": False, "sign_url": None, "protocols": [attributes], "domain": ["wan"]}
protocol = webdav.Default(attributes, rse)
protocol.connect({"cert": (proxy, proxy)})
temporary, final = (protocol.path2pfn("scope/ab/cd/file" + end) for end in (".rucio.upload", ""))
assert not protocol.exists(final)
protocol.put("file", temporary, folder)
protocol.rename(temporary, final)
assert protocol.exists(final) and not protocol.exists(temporary)
assert protocol.ls(protocol.path2pfn("scope/ab/cd")) == [final]
protocol.get(final, folder + "/back")
print(protocol.stat(final)["filesize"])
# This method alone takes the certificate from the session, where `connect` does not put it.
protocol.session.cert = protocol.cert
total, free = protocol.get_space_usage()
assert total - int(free) >= protocol.stat(final)["filesize"] and int(free) > 0, (total, free)
protocol.delete(final)
assert not protocol.exists(final)
"""


def test_the_webdav_protocol_of_rucio(site, computer, folder):
    (folder / "rucio.cfg").write_text("[client]\n")
    computer.make_proxy().environment |= {"RUCIO_CONFIG": str(folder / "rucio.cfg")}
    site.ctl.run("quota", "set", "--group", "juno", "--bytes", "1TB")
    site.store(f"{AREA}/", b"")
    printed = computer.run(sys.executable, "-c", RUCIO, site.url.split(":")[-1], AREA, folder, computer.proxy)
    assert int(printed) == len(DATA) and (folder / "back").read_bytes() == DATA
