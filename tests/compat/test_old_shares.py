"""The shares and links that the previous release has stored keep their files."""

import pytest
from botocore.exceptions import ClientError

from harness.browser import Browser
from harness.raw import RawS3
from harness.releases import BUILD_TIMEOUT_S, old_programs
from harness.researcher import Researcher
from harness.waiting import wait_for

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]


def test_old_shares_open_their_files_and_follow_a_rename(new_demo, folder, monkeypatch):
    def move(old, new):
        root, destination = RawS3.of(demo.site()), {"Destination": f"/{ada.bucket}/{new}/"}
        assert root.request("MOVE", f"/{ada.bucket}/{old}/", headers=destination).status == 201

    def assert_open(name, link):
        assert bo.s3().get_object(Bucket=ada.bucket, Key=f"{name}/mass")["Body"].read() == b"91"
        assert Browser().open(link).content == b"91"

    with monkeypatch.context() as patch:
        patch.setenv("MUCURA_BIN_DIR", str(old_programs()))
        demo, links = new_demo(nodes=1), {}
        ada, bo = (Researcher.invited(demo, folder, name) for name in ("ada", "bo"))
        s3 = ada.s3()
        s3.put_bucket_versioning(Bucket=ada.bucket, VersioningConfiguration={"Status": "Enabled"})
        private = s3.put_object(Bucket=ada.bucket, Key="plots/private")["VersionId"]
        s3.delete_object(Bucket=ada.bucket, Key="plots/private")
        for name in ("plots", "draft"):
            s3.put_object(Bucket=ada.bucket, Key=f"{name}/mass", Body=b"91")
            ada.run("share", "add", f"{ada.bucket}/{name}", "--with", bo.name)
            links[name] = ada.json("share", "link", f"{ada.bucket}/{name}/mass")["url"]
        move("draft", "paper")
        links["paper"] = links.pop("draft")
        demo.stop()

    demo.start()
    wait_for(lambda: demo.ctl().verdict("upgrade", "check")["level"] >= 15, 60, "the format is raised")
    with pytest.raises(ClientError, match="AccessDenied"):
        bo.s3().get_object(Bucket=ada.bucket, Key="plots/private", VersionId=private)
    for name, link in links.items():
        assert_open(name, link)
        move(name, f"{name}-2")
        assert_open(f"{name}-2", link)
