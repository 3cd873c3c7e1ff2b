"""Links and drop boxes, for people who have no account."""

import html
import json
import re
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

from harness.browser import Browser
from harness.errors import refused
from harness.people import may
from harness.programs import run
from harness.requirements import skip_without
from harness.researcher import client, unique
from harness.waiting import wait_for

ODD_NAME = "<b>a+b & c?#%.txt"
FILES = {"plots/mass.pdf": b"mass", f"plots/old/{ODD_NAME}": b"odd", "plots-private": b"no"}
PASSWORD = "correct horse battery"


@pytest.fixture(scope="module")
def demo(shared_demo):
    return shared_demo


@pytest.fixture
def ada(invite):
    person = invite("ada")
    s3 = person.s3()
    for key, body in FILES.items():
        s3.put_object(Bucket=person.bucket, Key=key, Body=body, ContentType="text/html")
    return person


def curl(*arguments):
    skip_without("curl")
    return run("curl", "--fail", "--location", "--silent", "--show-error", *arguments, environment={})


def open_as_program(url, **form):
    return Browser().session.post(url, data=form, headers={"Accept": "application/json"}, timeout=60)


def s3_of(demo, visit):
    return client("s3", demo, visit | {"SessionToken": visit["session_token"]})


def test_an_operator_and_the_owner_revoke_a_link_by_its_url(demo, ada):
    for revoke in (
        lambda url: demo.ctl().run("user", "revoke-share", url),
        lambda url: ada.run("share", "revoke", url),
    ):
        made = ada.json("share", "link", f"{ada.bucket}/plots/mass.pdf")
        assert revoke(made["url"]) == f"{made['link']['id']} is revoked.\n"
        assert Browser().open(made["url"]).status_code == 404
    assert (
        "give the owner and the ID" in demo.ctl().attempt("user", "revoke-share", made["link"]["id"]).stderr
    )


def test_a_link_to_a_file_works_with_curl_until_it_is_revoked(ada):
    made = ada.json("share", "link", f"{ada.bucket}/plots/mass.pdf")
    assert made["url"].endswith("/mass.pdf") and curl(made["url"]) == "mass"
    download = Browser().open(made["url"])
    assert download.headers["content-disposition"] == "attachment"
    assert curl(made["url"].replace("mass.pdf", "old/x")) == "mass", "the name at the end selects nothing"
    assert made["url"].split("/")[-2] not in ada.run("share", "list")

    ada.run("share", "revoke", made["link"]["id"])
    assert Browser().open(made["url"]).status_code == 404
    assert Browser().open(download.url).status_code in (400, 403), "presigned URLs end with the link"
    assert "no file or folder" in ada.attempt("share", "link", f"{ada.bucket}/plot").stderr


def test_a_visitor_browses_a_folder_and_reaches_nothing_else(demo, ada):
    url, browser = ada.json("share", "link", f"{ada.bucket}/plots")["url"], Browser()
    browser.open(url)
    assert "private" not in browser.text
    assert "<b>" not in browser.click("old/").text
    assert browser.click(html.escape(ODD_NAME)).content == b"odd"
    assert browser.open(f"{url}..%2Fplots-private").status_code in (403, 404)

    s3, bucket = s3_of(demo, open_as_program(url).json()), ada.bucket
    assert s3.list_objects_v2(Bucket=bucket, Prefix="plots/")["KeyCount"] == 2
    assert not may(s3.list_objects_v2, Bucket=bucket)
    assert not may(s3.list_buckets)
    assert not may(s3.get_object, Bucket=bucket, Key="plots-private")
    assert not may(s3.put_object, Bucket=bucket, Key="plots/x")
    assert not may(s3.delete_object, Bucket=bucket, Key="plots/mass.pdf")


def test_a_link_needs_its_password_and_ends_at_its_time(ada):
    done = ada.attempt(
        "share", "link", f"{ada.bucket}/plots", "--password", "--json", typed=f"{PASSWORD}\r\n"
    )
    url, browser = json.loads(done.stdout)["url"], Browser()
    assert browser.open(f"{url}mass.pdf").status_code == 403 and "mass" not in browser.text
    assert browser.submit(password="a wrong password").status_code == 403
    browser.submit(password=PASSWORD)
    assert browser.click("mass.pdf").content == b"mass"

    brief = ada.json("share", "link", f"{ada.bucket}/plots", "--lifetime", "2s")["url"]
    wait_for(lambda: browser.open(brief).status_code == 404, 30, "the link ends")


def test_visitors_who_race_through_three_nodes_open_a_link_exactly_as_often_as_its_count(demo, ada):
    path = urlsplit(ada.json("share", "link", f"{ada.bucket}/plots", "--count", "5")["url"]).path
    urls = [console + path for console in demo.described["console"]]
    # Mail scanners fetch links, and must not use them up.
    assert all(Browser().open(url).status_code == 403 for url in urls * 2)
    with ThreadPoolExecutor(12) as pool:
        responses = list(pool.map(open_as_program, urls * 4))
    assert sorted(response.status_code for response in responses) == [200] * 5 + [403] * 7
    assert ada.json("share", "list")["given"][0]["openings"] == 5
    visit = next(response for response in responses if response.ok).json()
    assert [curl(f"{visit['url']}mass.pdf") for _ in range(2)] == ["mass"] * 2


def test_the_public_access_block_stops_links(ada):
    url = ada.json("share", "link", ada.bucket)["url"]
    block = {"RestrictPublicBuckets": True}
    ada.s3().put_public_access_block(Bucket=ada.bucket, PublicAccessBlockConfiguration=block)
    assert Browser().open(url).status_code == 404
    assert ada.json("share", "list")["given"][0]["stopped"]
    assert "public access block" in ada.attempt("share", "link", ada.bucket).stderr


def test_a_drop_box_takes_uploads_up_to_its_quota_and_shows_nothing(demo, ada, folder):
    bucket, browser = unique("inbox"), Browser()
    url = ada.json("share", "drop-box", bucket, "--bytes", "50kB")["url"]
    (folder / "report.txt").write_bytes(bytes(20_000))
    for _ in range(2):
        curl("--upload-file", str(folder / "report.txt"), url)

    page = browser.open(url).text
    assert "report" not in page
    fields = {
        name: html.unescape(value) for name, value in re.findall(r'name="([^"]+)" value="([^"]*)"', page)
    }
    action = re.search(r'<form method="post" action="([^"]+)"', page)[1]
    sent = browser.session.post(action, data=fields, files={"file": ("my notes.txt", b"hello")}, timeout=30)
    assert "my notes.txt has arrived" in sent.text
    keys = [listed["Key"].split("/") for listed in ada.s3().list_objects_v2(Bucket=bucket)["Contents"]]
    assert sorted(name for _, name in keys) == ["my notes.txt", "report.txt", "report.txt"]

    visit = open_as_program(url).json()
    s3, own = s3_of(demo, visit), f"{visit['path']}a"
    s3.put_object(Bucket=bucket, Key=own, Body=b"first")
    assert not may(s3.get_object, Bucket=bucket, Key=own)
    assert not may(s3.list_objects_v2, Bucket=bucket, Prefix=visit["path"])
    assert not may(s3.put_object, Bucket=bucket, Key="/".join(keys[0]))
    assert not may(s3.copy_object, Bucket=bucket, Key=f"{own}b", CopySource=f"{ada.bucket}/plots-private")
    with pytest.raises(s3.exceptions.ClientError):
        s3.put_object(Bucket=bucket, Key=own, Body=b"second")
    with refused("QuotaExceeded", 403):
        s3.put_object(Bucket=bucket, Key=f"{own}b", Body=bytes(20_000))
    assert ada.s3().get_object(Bucket=bucket, Key=own)["Body"].read() == b"first"
