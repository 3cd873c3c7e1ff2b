"""Uploads and copies of files with several gigabytes."""

import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from harness import processes
from harness.grid_computer import Computer, davs
from harness.grid_pki import Pki
from harness.grid_site import AREA, GridSite, grid_settings
from harness.researcher import client
from harness.waiting import wait_for
from harness.xrootd import Xrootd

SIZE, BLOCK = 5_000_000_000, 50_000_000


def write_marked(path, size):
    """A sparse file in which every block begins with its position. Returns its Adler-32."""
    adler32 = 1
    with path.open("wb") as file:
        file.truncate(size)
        for position in range(0, size, BLOCK):
            file.seek(position)
            file.write(mark := b"block at %d" % position)
            adler32 = zlib.adler32(mark.ljust(BLOCK, b"\0"), adler32)
    return adler32


@pytest.mark.alone
@pytest.mark.needs("xrootd")
def test_5_gb_survive_the_death_of_another_node_and_need_no_more_memory_than_500_mb(new_demo, folder):
    pki = Pki(folder / "pki")
    demo = new_demo(environment=grid_settings(pki))
    s3, serving = client("s3", demo, vars(demo.keys)), demo.pid(0)
    s3.create_bucket(Bucket="runs")

    def copy(key, **headers):
        link = s3.generate_presigned_url("get_object", {"Bucket": "runs", "Key": key}, HttpMethod="COPY")
        return requests.request("COPY", link, headers=headers, timeout=300).text.splitlines()[-1]

    with Xrootd(pki) as xrootd, ThreadPoolExecutor() as pool:
        write_marked(xrootd.data / "small", SIZE // 10)
        assert copy("small", Source=f"{xrootd.url}/small") == "success: Created"
        assert copy("small", Destination=f"{xrootd.url}/small.back") == "success: Created"
        peak_after_small = processes.peak_rss_bytes(serving)

        adler32, before = write_marked(xrootd.data / "large", SIZE), xrootd.bytes_sent()
        pulled = pool.submit(copy, "large", Source=f"{xrootd.url}/large", RequireChecksumVerification="true")
        wait_for(lambda: pulled.done() or xrootd.bytes_sent() > before + SIZE // 3, 600, "a third is copied")
        assert not pulled.done(), pulled.result()
        demo.kill(demo.leader() or 1)
        assert pulled.result() == "success: Created"

        body, read_back = s3.get_object(Bucket="runs", Key="large")["Body"], 1
        for piece in body.iter_chunks(1 << 20):
            read_back = zlib.adler32(piece, read_back)
        assert read_back == adler32
        print(
            f"peak memory: {peak_after_small >> 20} MiB, then {processes.peak_rss_bytes(serving) >> 20} MiB"
        )
        assert processes.peak_rss_bytes(serving) < peak_after_small + (100 << 20)


@pytest.mark.alone
@pytest.mark.needs("xrootd", "gfal-copy", "voms-proxy-fake")
@pytest.mark.parametrize(
    ("way", "size"), [("upload", 13 * 10**9), ("pull", 13 * 10**9), ("copy", 54 * 10**8)]
)
def test_a_file_of_several_parts_has_one_checksum_and_needs_no_more_memory(folder, way, size):
    with GridSite(folder) as site, Xrootd(site.pki) as xrootd:
        computer, path = Computer(site.support_juno(), folder).make_proxy(), f"{AREA}/file"
        command = ["gfal-copy", "--checksum", "ADLER32", xrootd.data / "file"]
        if way == "pull":
            command = [*computer.third_party("pull"), davs(f"{xrootd.url}/file")]

        def transfer(size):
            adler32 = write_marked(xrootd.data / "file", size)
            computer.run(*command, davs(f"{site.url}{path}-{size}"))
            headers = {"Destination": site.url + path}
            assert site.request(
                "COPY" if way == "copy" else "MOVE", f"{path}-{size}", cert=computer.proxy, headers=headers
            ).ok
            return adler32, processes.peak_rss_bytes(site.demo.pid(0))

        (_, before), (adler32, after) = transfer(SIZE // 10), transfer(size)
        print(f"peak memory: {before >> 20} MiB, then {after >> 20} MiB")
        assert after < before + (100 << 20)
        response, read_back = (
            site.request("GET", path, cert=computer.proxy, headers={"Want-Digest": "adler32"}, stream=True),
            1,
        )
        for piece in response.iter_content(1 << 20):
            read_back = zlib.adler32(piece, read_back)
        assert read_back == adler32 and response.headers["Digest"] == f"adler32={adler32:08x}"
