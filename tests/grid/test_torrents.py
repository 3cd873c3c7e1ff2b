"""GetObjectTorrent, and aria2 as its client."""

import hashlib
import json
import os

import pytest
from botocore.exceptions import ClientError

from harness import programs
from harness.grid_site import fresh_name

PIECE = 256 << 10
DATA = os.urandom(5 * PIECE + 1)


@pytest.fixture
def bucket(site):
    name = f"open-{fresh_name()}"
    site.root.create_bucket(Bucket=name)
    return name


def torrent_of(site, bucket, key):
    return site.root.get_object_torrent(Bucket=bucket, Key=key)["Body"].read()


def expected_torrent(name, data, seed):
    pieces = b"".join(
        hashlib.sha1(data[start : start + PIECE]).digest() for start in range(0, len(data), PIECE)
    )
    info = b"d6:lengthi%de4:name%d:%s12:piece lengthi%de" % (len(data), len(name), name, PIECE)
    return b"d4:info%s6:pieces%d:%se8:url-listl%d:%see" % (
        info,
        len(pieces),
        pieces,
        len(seed),
        seed.encode(),
    )


def test_only_a_public_object_has_a_torrent_and_it_follows_the_object(site, bucket):
    site.root.put_object(Bucket=bucket, Key="runs/a b.root", Body=DATA)
    url = f"{site.s3_url}/{bucket}/runs/a%20b.root"
    with pytest.raises(ClientError, match="only public objects"):
        torrent_of(site, bucket, "runs/a b.root")
    assert site.status("GET", f"{url}?torrent") == 403
    for data in (DATA, DATA[: 2 * PIECE]):
        site.root.put_object(Bucket=bucket, Key="runs/a b.root", Body=data, ACL="public-read")
        response = site.request("GET", f"{url}?torrent")
        assert response.headers["Content-Type"] == "application/x-bittorrent"
        assert (
            response.content
            == torrent_of(site, bucket, "runs/a b.root")
            == expected_torrent(b"a b.root", data, url)
        )
    with pytest.raises(ClientError, match="NoSuchKey"):
        torrent_of(site, bucket, "missing")


@pytest.mark.full
@pytest.mark.needs("aria2c")
def test_aria2_downloads_the_version_of_its_torrent_from_the_web_seed(site, bucket, folder):
    site.root.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    actions = ["s3:GetObject", "s3:GetObjectVersion"]
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": actions,
        "Resource": f"arn:aws:s3:::{bucket}/*",
    }
    site.root.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    site.root.put_object(Bucket=bucket, Key="runs/é 1.root", Body=DATA)
    (folder / "a.torrent").write_bytes(torrent_of(site, bucket, "runs/é 1.root"))
    site.root.put_object(Bucket=bucket, Key="runs/é 1.root", Body=b"overwritten")
    alone = [
        "--enable-dht=false",
        "--enable-dht6=false",
        "--enable-peer-exchange=false",
        "--bt-enable-lpd=false",
    ]
    options = ["--no-conf", "--interface=127.0.0.1", "--seed-time=0", f"--ca-certificate={site.ca_file}"]
    programs.run("aria2c", *alone, *options, f"--dir={folder}", str(folder / "a.torrent"), environment={})
    assert (folder / "é 1.root").read_bytes() == DATA
