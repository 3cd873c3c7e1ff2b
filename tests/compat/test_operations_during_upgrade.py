"""While some nodes run the previous release, an operation on files runs within its request."""

import shutil

import pytest

from harness.demo import binary
from harness.releases import BUILD_TIMEOUT_S, old_programs
from harness.researcher import Researcher

pytestmark = [pytest.mark.full, pytest.mark.timeout(BUILD_TIMEOUT_S)]


def test_files_are_moved_copied_and_deleted_without_a_record(new_demo, folder, monkeypatch):
    programs = shutil.copytree(old_programs(), folder / "programs")
    with monkeypatch.context() as patch:
        patch.setenv("MUCURA_BIN_DIR", str(programs))
        patch.setattr("harness.demo.ENGINES", ())
        demo = new_demo(nodes=3)
    # The demo starts a node from the path that it was itself started from.
    (programs / "mucura").unlink()
    (programs / "mucura").symlink_to(binary("mucura"))
    demo.terminate(0)
    demo.start_node(0)
    ada = Researcher.invited(demo, folder, "ada")
    s3, archive = ada.s3(), f"{ada.name}-archive"
    s3.create_bucket(Bucket=archive)
    for key in ("runs/1", "runs/2", "draft"):
        s3.put_object(Bucket=ada.bucket, Key=key, Body=b"x")

    for action, *paths in (
        ("move", f"{ada.bucket}/runs", f"{ada.bucket}/data"),
        ("copy", f"{ada.bucket}/data", f"{archive}/copy"),
        ("move", f"{ada.bucket}/data", archive),
        ("delete", f"{ada.bucket}/draft"),
    ):
        done = ada.json("files", action, *paths, "--yes")
        assert (done["id"], done["state"], done["can_undo"]) == (None, "done", False)

    assert s3.list_objects_v2(Bucket=ada.bucket)["KeyCount"] == 0
    keys = [found["Key"] for found in s3.list_objects_v2(Bucket=archive)["Contents"]]
    assert keys == ["copy/1", "copy/2", "data/1", "data/2"]
    assert demo.running() == [0, 1, 2]
