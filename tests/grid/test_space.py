"""Used and free space for the grid: WebDAV's quota properties and the storage resource report."""

import re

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
    assert too_large.status_code in (403, 507) and "quota" in too_large.text

    assert site.status("GET", "/.mucura/srr.json") in (401, 403)
    report = site.request("GET", "/.mucura/srr.json", cert=pki.save(pki.person("Accounting"))).json()[
        "storageservice"
    ]
    for service in (report, site.ctl.json("vo", "report")["storageservice"]):
        (share,) = service["storageshares"]
        assert (share["usedsize"], share["totalsize"], share["numberoffiles"]) == (300_000, 1_000_000, 1)
        assert (share["vos"], share["path"]) == (["juno"], [f"/{BUCKET}/area"])
    assert f"{site.url}/" in [endpoint["endpointurl"] for endpoint in report["storageendpoints"]]
