"""Used and free space for the grid: WebDAV's quota properties and the storage resource report."""

import re

from harness.errors import refused
from harness.grid_site import AREA, BUCKET

QUERY = '<propfind xmlns="DAV:"><prop><quota-used-bytes/><quota-available-bytes/></prop></propfind>'


def test_the_area_of_a_vo_reports_its_usage_and_its_quota(site, pki):
    site.ctl.run("quota", "set", "--group", "juno", "--bytes", "1MB")
    site.store(f"{AREA}/run-1", bytes(300_000))
    found = site.request("PROPFIND", f"{AREA}/", auth=site.basic, headers={"Depth": "0"}, data=QUERY).text
    assert dict(re.findall(r"quota-(\w+)-bytes[^>]*>(\d+)<", found)) == {
        "used": "300000",
        "available": "700000",
    }
    too_large = site.request("PUT", f"{AREA}/run-2", auth=site.basic, data=bytes(700_001))
    assert too_large.status_code == 507 and "quota" in too_large.text

    assert site.status("GET", "/.mucura/srr.json") in (401, 403)
    report = site.request("GET", "/.mucura/srr.json", cert=pki.save(pki.person("Accounting"))).json()[
        "storageservice"
    ]
    for service in (report, site.ctl.json("vo", "report")["storageservice"]):
        (share,) = service["storageshares"]
        assert (share["usedsize"], share["totalsize"], share["numberoffiles"]) == (300_000, 1_000_000, 1)
        assert (share["vos"], share["path"]) == (["juno"], [f"/{BUCKET}/area"])
    assert f"{site.url}/" in [endpoint["endpointurl"] for endpoint in report["storageendpoints"]]


def test_a_full_quota_is_507_only_for_webdav_clients_and_no_server_error(site, other):
    user = site.ctl.create_user("full")
    s3, login = site.s3(user), (user["access_key"], user["secret_key"])
    s3.create_bucket(Bucket="full")
    s3.put_object(Bucket="full", Key="a", Body=b"data")
    site.ctl.run("quota", "set", "--user", "full", "--objects", "1")
    other.files["/a"] = b"data"

    with refused("QuotaExceeded", 403):
        s3.put_object(Bucket="full", Key="b", Body=b"data")
    assert site.status("PUT", "/full/b", auth=login, data=b"data") == 507
    assert site.status("MKCOL", "/full/b", auth=login) == 507
    assert site.status("COPY", "/full/a", auth=login, headers={"Destination": "/full/b"}) == 507
    pulled = site.request("COPY", "/full/b", auth=login, headers={"Source": f"{other.url}/a"})
    assert "failure: 507 Insufficient Storage" in pulled.text
    assert not re.search(r'"5xx"} [1-9]', site.request("GET", f"{site.demo.health[0]}/metrics").text)
