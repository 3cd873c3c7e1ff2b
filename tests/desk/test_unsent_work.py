"""No change at the site destroys unsent work, and no slip on a computer destroys the files of others."""

import json
import os
from types import SimpleNamespace

import pytest

from harness.desk import UNTOUCHED, Desk, synchronise
from harness.interrupter import Interrupter
from harness.sync_client import CURRENT, STABLE

pytestmark = pytest.mark.full

PAPER = {"paper/main.tex": b"main", "paper/figures/mass.py": b"plot"}


class LineWithoutDownloads(Interrupter):
    """While it is broken, it closes the connection of each download."""

    is_broken = False

    def note(self, method, head):
        if self.is_broken and method == "GET":
            raise ConnectionResetError


@pytest.fixture
def paper(ada, folder, version):
    """Bo has Ada's paper on his laptop, with an edit and a new file that he has not sent."""
    bo = Desk.new(ada.demo, folder, "bo")
    ada.put(PAPER)
    share, laptop = ada.share("paper", bo, write=True), bo.own_computer(version)
    mount = f"Shared/paper ({ada.name})"
    synchronise(laptop)
    work = {f"{mount}/figures/mass.py": b"an edit", f"{mount}/figures/width.py": b"a new file"}
    for name, data in work.items():
        laptop.write(name, data)
    return SimpleNamespace(bo=bo, laptop=laptop, mount=mount, share=share, work=set(work.values()))


def run(laptop, times=3):
    for _ in range(times):
        laptop.sync()


def on_drive(user, method, path, to=None):
    headers = {"Destination": user.drive_url + to} if to else {}
    response = user.browser.session.request(method, user.drive_url + path, auth=user.login, headers=headers)
    assert response.ok, response.text


def test_work_outlasts_the_end_of_a_share_and_follows_the_renames_of_that_time(ada, paper):
    ada.call("RevokeOwnShare", id=paper.share["id"])
    run(paper.laptop)
    assert paper.work <= set(paper.laptop.files().values())
    assert ada.files() == PAPER | UNTOUCHED

    assert ada.rename("paper/figures/", "paper/plots/").ok
    ada.share("paper", paper.bo, write=True)
    run(paper.laptop)
    assert [ada.get("paper/plots/mass.py"), ada.get("paper/plots/width.py")] == [b"an edit", b"a new file"]


@pytest.mark.parametrize("fate", ["deleted", "unshared", "another bucket", "a file", "a reused name"])
def test_work_is_uploaded_after_its_folder_has_gone(ada, paper, fate):
    if fate == "unshared":
        on_drive(ada, "MOVE", "paper/figures", "private")
    elif fate == "another bucket":
        ada.job.create_bucket(Bucket=f"runs-{ada.name}")
        on_drive(ada, "MOVE", "paper/figures", f"Shared/runs-{ada.name}/figures")
    elif fate == "a reused name":
        ada.put({"paper/old/a": b"old"})
        on_drive(ada, "MOVE", "paper/old", "paper/older")
        on_drive(ada, "MOVE", "paper/figures", "paper/old")
    else:
        on_drive(ada, "DELETE", "paper/figures")
        ada.put({"paper/figures": b"a file"} if fate == "a file" else {})
    run(paper.laptop)
    assert paper.work <= set(paper.laptop.files().values())
    if fate == "a file":
        assert b"a file" in paper.laptop.files().values()
    else:
        assert paper.work <= set(ada.files().values())


@pytest.mark.parametrize("new", ["drawings", "plots", "old/figures"])
@pytest.mark.parametrize("obstacle", ["a new local folder", "an exclusion"])
@pytest.mark.parametrize("version", [CURRENT])
def test_work_is_uploaded_if_the_client_does_not_follow_a_rename(ada, paper, folder, new, obstacle):
    """The client meets the names in alphabetical order, and takes other steps if the new one comes first."""
    if obstacle == "an exclusion":
        (folder / "exclusions").write_text(f"{paper.mount}/{new}/\n")
        paper.laptop.options = ["--unsyncedfolders", str(folder / "exclusions")]
    else:
        paper.laptop.write(f"{paper.mount}/{new}/sketch", b"a sketch")
        paper.work.add(b"a sketch")
    assert ada.rename("paper/figures/", f"paper/{new}/").ok
    run(paper.laptop)
    synchronise(paper.laptop)
    assert paper.work <= set(paper.laptop.files().values())
    assert paper.work | {b"plot"} <= set(ada.files().values())


@pytest.mark.parametrize("new", ["drawings", "plots", "old/figures"])
def test_a_client_that_follows_a_rename_keeps_no_old_folder_and_can_take_the_rename_back(ada, paper, new):
    assert ada.rename("paper/figures/", f"paper/{new}/").ok
    synchronise(paper.laptop)
    assert not (paper.laptop.folder / paper.mount / "figures").exists()
    paper.laptop.rename(f"{paper.mount}/{new}", f"{paper.mount}/figures")
    synchronise(paper.laptop, paper.laptop)
    work = {"paper/figures/mass.py": b"an edit", "paper/figures/width.py": b"a new file"}
    assert ada.files() == PAPER | UNTOUCHED | work


@pytest.mark.parametrize("fate", ["moved", "deleted"])
def test_a_share_follows_a_move_into_a_folder_that_has_the_old_name_of_another(ada, folder, version, fate):
    bo, laptop = Desk.new(ada.demo, folder, "bo"), ada.own_computer(version)
    ada.put({"report/text": b"text"})
    ada.share("report", bo)
    synchronise(laptop)
    ada.put({"new/plot": b"plot"})
    assert ada.rename("new/", "plots/").ok
    if fate == "moved":
        laptop.rename("report", "new/report")
    else:
        laptop.remove("report")
    synchronise(laptop, laptop)
    moved = {"new/report/text": b"text"} if fate == "moved" else {}
    assert laptop.files() == ada.files() == {"plots/plot": b"plot"} | moved | UNTOUCHED
    assert {key: ada.get(key, bo.job) for key in moved} == moved


def test_work_survives_in_a_folder_that_is_renamed_just_after_it_was_dragged_into_a_share(ada, paper):
    laptop = paper.laptop
    laptop.write("mine/sub/a", b"a")
    synchronise(laptop, laptop)
    laptop.rename("mine", f"{paper.mount}/mine")
    synchronise(laptop)
    laptop.write(f"{paper.mount}/mine/sub/b", b"unsent")
    assert ada.rename("paper/mine/", "paper/ours/").ok
    run(laptop)
    assert b"unsent" in ada.files().values()


@pytest.mark.parametrize("slip", ["into Shared", "into a read-only share", "renamed entry"])
def test_work_survives_a_move_that_the_site_refuses(ada, paper, slip):
    laptop = paper.laptop
    ada.put({"list/a": b"a"})
    ada.share("list", paper.bo)
    laptop.write("mine/a", b"sent")
    synchronise(laptop)
    old, new = {
        "into Shared": ("mine", "Shared/mine"),
        "into a read-only share": ("mine", f"Shared/list ({ada.name})/mine"),
        "renamed entry": (paper.mount, "Shared/my paper"),
    }[slip]
    laptop.write(f"{old}/new", b"unsent")
    before = ada.files()
    laptop.rename(old, new)
    run(laptop)
    assert {b"sent", b"unsent"} <= {*laptop.files().values(), *paper.bo.files().values()}
    assert before.items() <= ada.files().items()


@pytest.mark.parametrize("decision", ["--keep-files", "--allow-deletions"])
def test_a_mass_deletion_waits_for_its_user(ada, paper, decision):
    laptop, data = paper.laptop, {f"paper/data/{number}": b"%d" % number for number in range(10)}
    ada.put(data)
    synchronise(laptop)
    laptop.remove_as_user(f"{paper.mount}/data")
    status, output = laptop.sync()
    assert status != 0 and (laptop.client is STABLE or "many files of other users" in output)
    assert data.items() <= ada.files().items()

    bo = paper.bo.log_in()
    assert f"10 of 13 files in paper ({ada.name})" in bo.run("account", "computers")
    changed = bo.run("--json", "account", "change-computer", laptop.user, decision, "--yes")
    assert json.loads(changed)["held_deletions"] == []
    run(laptop)
    expected = 10 if decision == "--keep-files" else 0
    assert [sum("/data/" in name for name in it.files()) for it in (ada, laptop)] == [expected] * 2


def test_deleting_a_folder_spares_what_a_job_has_added_since_the_last_run(ada, version):
    laptop = ada.own_computer(version)
    ada.put({"run/old": b"old"})
    laptop.write("run/mine", b"mine")
    synchronise(laptop)
    laptop.remove("run")
    ada.put({"run/new": b"new"})
    synchronise(laptop, laptop)
    assert laptop.files() == ada.files() == {"run/new": b"new"} | UNTOUCHED


@pytest.mark.parametrize("new", ["run/new", "run/sub/new", "run/other/new", "run/sub/old"])
def test_deleting_a_folder_spares_what_an_interrupted_run_has_not_fetched(ada, version, new):
    with LineWithoutDownloads(ada.demo.described["sync_url"]) as line:
        ada.put({"run/plot": b"plot", "run/sub/old": b"old"})
        synchronise(laptop := ada.computer(version, line.url))
        ada.put({new: b"new"})
        line.is_broken = True
        laptop.sync()
        line.is_broken = False
        assert b"new" not in laptop.files().values()

        laptop.remove("run")
        # This run can fail, because the client also tries to download into the folder that it deletes.
        laptop.sync()
        synchronise(laptop)
        assert laptop.files() == ada.files() == {new: b"new"} | UNTOUCHED
        laptop.remove("run")
        synchronise(laptop)
        assert ada.files() == UNTOUCHED


def test_a_conflicted_copy_is_uploaded_and_an_equal_adler32_hides_no_change(ada, version):
    def store(data):
        ada.job.put_object(Bucket=ada.bucket, Key="fit", Body=data, Metadata={"mtime": "1600000000"})

    store(b"mass=131")
    ada.put({"thesis": b"first"})
    synchronise(laptop := ada.computer(version))
    laptop.write("thesis", b"mine")
    ada.put({"thesis": b"theirs"})
    store(b"mass=212")
    run(laptop, 2)
    assert laptop.files() == ada.files() and {b"mine", b"theirs"} <= set(ada.files().values())


def test_files_under_odd_keys_arrive_and_can_be_edited(ada, version):
    odd = {"out//a": b"1", "out/./b": b"2", "both": b"3", "both/c": b"4", "shared/d": b"5"}
    ada.put(odd)
    laptop = ada.computer(version)
    laptop.environment["OWNCLOUD_TEST_CASE_PRESERVING"] = "1"
    synchronise(laptop)
    for name, data in laptop.files().items():
        laptop.write(name, data * 2)
    synchronise(laptop)
    assert ada.files() == {key: data * 2 for key, data in (odd | UNTOUCHED).items()}


def test_a_refused_upload_after_a_restore_is_tried_again(new_demo, folder, version):
    ada = Desk.new(new_demo(nodes=1), folder)
    laptop, ctl = ada.own_computer(version), ada.demo.ctl()
    laptop.write("chapter", chapter := os.urandom(2000))
    synchronise(laptop)
    ada.job.delete_object(Bucket=ada.bucket, Key="chapter")
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "1kB")
    ctl.run("hold", "start")
    for _ in range(2):
        assert laptop.sync(retry_failed=False).status != 0
    ctl.run("quota", "set", "--user", ada.name, "--bytes", "1MB")
    synchronise(laptop)
    assert ada.get("chapter") == chapter


def test_the_share_of_a_file_outlasts_a_sync_in_the_middle_of_a_save(ada, folder, version):
    bo, laptop = Desk.new(ada.demo, folder, "bo"), ada.own_computer(version)
    ada.put({"main.tex": b"first"})
    ada.share("main.tex", bo)
    synchronise(laptop)
    laptop.rename("main.tex", "main.tex~")
    laptop.sync()
    laptop.write("main.tex", b"second")
    laptop.sync()
    assert ada.get("main.tex", bo.job) == b"second"
