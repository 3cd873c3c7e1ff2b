"""Files of several gigabytes in Chromium, behind the proxies of deploy/ and with failures on the way."""

import contextlib
import hashlib
import random
import re
import zipfile

import pytest
from playwright.sync_api import expect

from harness.console import accept_invitation, begin, choose, download, fill_dialog, press, upload
from harness.ports import PortBlock
from harness.proxies import proxy_before_console
from harness.researcher import client
from harness.waiting import FULL_SIZE, WAIT_MAX_S, wait_for

pytestmark = [pytest.mark.full, pytest.mark.disk]

PIECE_BYTES = 10**7
PART_BYTES = 16 << 20
TRANSFER_MS = 600_000


def write_file(path, size):
    """Writes a file in which no part equals another, and returns its SHA-256."""
    generator, digest = random.Random(1), hashlib.sha256()
    with path.open("wb") as file:
        for _ in range(size // PIECE_BYTES):
            piece = generator.randbytes(PIECE_BYTES)
            digest.update(piece)
            file.write(piece)
    return digest.hexdigest()


def sha256(stream):
    digest = hashlib.sha256()
    while piece := stream.read(PIECE_BYTES):
        digest.update(piece)
    return digest.hexdigest()


@pytest.mark.timeout(1800)
@pytest.mark.needs("nginx", "haproxy")
@pytest.mark.parametrize(
    ("proxy", "size"), [("nginx", 5 * 10**9), ("haproxy", (50 if FULL_SIZE else 8) * 10**8)]
)
def test_an_upload_survives_a_reload_a_lost_connection_and_a_killed_node(
    new_demo, new_page, folder, proxy, size
):
    ports, path, sent = PortBlock(), folder / "run.root", []
    digest = write_file(path, size)
    demo = new_demo(
        environment={
            "MUCURA_CONSOLE_URL": f"https://127.0.0.1:{ports.first}",
            "MUCURA_S3_TRUSTED_PROXIES": "127.0.0.1",
        }
    )
    page = new_page(ignore_https_errors=True)
    page.on(
        "response",
        lambda response: response.ok and sent.extend(re.findall(r"partNumber=(\d+)", response.url)),
    )
    bar = page.get_by_role("progressbar", name="run.root")

    def wait_for_progress(fraction):
        wait_for(
            lambda: bar.evaluate("bar => bar.position") > fraction, 2 * WAIT_MAX_S, f"{fraction:.0%} are sent"
        )

    with contextlib.ExitStack() as proxies:
        proxies.enter_context(proxy_before_console(demo, proxy, folder, ports.first))
        accept_invitation(page, demo.ctl().json("user", "invite", "ada")["url"])
        upload(page, path)
        wait_for_progress(0.2)
        page.reload()
        choose(page, lambda: press(page, "Choose the file to continue"), path)
        wait_for_progress(0.4)

        proxies.close()
        expect(page.get_by_text("The connection is lost")).to_be_visible()
        proxies.enter_context(proxy_before_console(demo, proxy, folder, ports.first))
        wait_for_progress(0.6)

        killed = demo.leader()
        demo.kill(killed)
        expect(page.get_by_text("1 file has arrived")).to_be_visible(timeout=TRANSFER_MS)
        path.unlink()
        page.get_by_role("link", name="run.root").click()
        with download(page, "Download").path().open("rb") as downloaded:
            assert sha256(downloaded) == digest
    parts = -(-size // PART_BYTES)
    assert parts - 4 <= len(set(sent)) and len(sent) <= parts + 4, "stored parts are not sent again"


@pytest.mark.long
def test_a_file_beyond_the_limits_of_a_copy_and_of_a_plain_zip_is_moved_and_archived(
    new_demo, new_page, folder
):
    demo, page, path = new_demo(nodes=1, drives=1), new_page(), folder / "run.root"
    s3, digest = client("s3", demo, demo.described), write_file(path, 54 * 10**8)
    headers = {
        "CacheControl": "no-cache",
        "ContentEncoding": "br",
        "ContentDisposition": "inline",
        "ContentLanguage": "fr",
        "ContentType": "text/x-run",
        "Metadata": {"run": "7"},
    }
    for bucket in ("incoming", "runs"):
        s3.create_bucket(Bucket=bucket)
    s3.upload_file(str(path), "incoming", "b.root", headers | {"Tagging": "a=b"})
    s3.put_object(Bucket="runs", Key="last", Body=b"beyond 4 GiB")
    path.unlink()
    page.goto(demo.described["console_url"])
    page.get_by_role("main").get_by_role("link", name="incoming").click()
    page.get_by_label("Select b.root").click()
    begin(page, "Move")
    fill_dialog(page, {"Space": "runs"})
    press(page.get_by_role("dialog"), "Move")
    expect(page.get_by_role("dialog")).to_have_count(0, timeout=TRANSFER_MS)
    page.goto(f"{demo.described['console'][0]}/files/runs/")
    renamed = s3.head_object(Bucket="runs", Key="b.root")
    assert {name: renamed[name] for name in headers} == headers
    assert s3.get_object_tagging(Bucket="runs", Key="b.root")["TagSet"] == [{"Key": "a", "Value": "b"}]
    with zipfile.ZipFile(download(page, "Download as zip").path()) as archive:
        assert archive.namelist() == ["b.root", "last"]
        assert (sha256(archive.open("b.root")), archive.read("last")) == (digest, b"beyond 4 GiB")
