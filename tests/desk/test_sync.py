"""The Nextcloud clients against a site, beside S3 clients and the console."""

import os

import pytest

from harness.desk import UNTOUCHED, Desk, synchronise
from harness.manual import Terminal
from harness.requirements import skip_without
from harness.researcher import PASSWORD
from harness.sync_client import STABLE, LocalFolder
from harness.sync_desktop import desktop

TREE = {f"run/sub{number % 2}/{number}.dat": bytes([65 + number]) * 1000 for number in range(4)}


def test_files_of_any_name_and_size_reach_the_other_computer_and_s3_with_their_dates(ada, version):
    one, other = ada.own_computer(version), ada.computer(version)
    one.set_chunk_size(40_000)
    files = {"new/é 数据+%20#&.txt": b"new", "empty": b"", "new/é 100% (1).root": os.urandom(100_000)}
    dates = {name: one.write(name, data) for name, data in files.items()}
    (one.folder / "no files").mkdir()
    ada.put(TREE)
    synchronise(one, other)
    assert one.files() == other.files() == ada.files() == files | TREE | UNTOUCHED
    assert {name: (other.folder / name).stat().st_mtime for name in files} == dates
    assert (other.folder / "no files").is_dir()

    edits = {name: os.urandom(90_000) for name in files}
    for name, data in edits.items():
        one.write(name, data)
    one.remove("run")
    synchronise(one, other, one)
    assert other.files() == ada.files() == edits | UNTOUCHED
    assert (other.folder / "run").exists() and not (one.folder / "run").exists()


def test_unsent_work_survives_a_rename_in_the_console_and_one_by_copying(ada, version):
    computer = ada.computer(version)
    ada.put(TREE)
    synchronise(computer)
    inode = (computer.folder / "run/sub1/1.dat").stat().st_ino
    computer.write("run/sub0/0.dat", b"edit")
    computer.write("run/sub0/new", b"new")
    assert ada.rename("run/", "moved/").ok
    synchronise(computer, computer)
    assert [ada.get("moved/sub0/0.dat"), ada.get("moved/sub0/new")] == [b"edit", b"new"]
    assert (computer.folder / "moved/sub1/1.dat").stat().st_ino == inode

    computer.write("moved/sub0/0.dat", b"second edit")
    for key in ada.listing().keys() - UNTOUCHED.keys():
        ada.job.delete_object(Bucket=ada.bucket, Key=key)
    synchronise(computer)
    assert computer.files() == ada.files() == {"moved/sub0/0.dat": b"second edit"} | UNTOUCHED


@pytest.mark.full
def test_unsent_work_survives_a_rename_to_the_name_of_a_folder_that_s3_has_emptied(ada, version):
    ada.put({"run/a": b"a", "old/b": b"b"})
    synchronise(computer := ada.computer(version))
    ada.job.delete_object(Bucket=ada.bucket, Key="old/b")
    computer.write("run/a", b"edit")
    computer.write("run/new", b"new")
    assert ada.rename("run/", "old/").ok
    synchronise(computer)
    assert {b"edit", b"new"} <= set(ada.files().values())


def test_a_first_sync_keeps_both_of_two_files_of_equal_size_and_date(ada, version):
    computer = ada.computer(version)
    mtime = computer.write("thesis", b"local")
    ada.job.put_object(Bucket=ada.bucket, Key="thesis", Body=b"other", Metadata={"mtime": str(mtime)})
    computer.sync()
    assert {b"local", b"other"} <= set(computer.files().values())


def test_a_share_is_written_through_follows_a_rename_and_cannot_be_deleted_by_its_recipient(
    ada, folder, version
):
    bo = Desk.new(ada.demo, folder, "bo")
    computer, mount = bo.computer(version), f"Shared/run ({ada.name})"
    computer.set_chunk_size(40_000)
    ada.put(TREE)
    ada.share("run", bo)
    synchronise(computer)
    ada.share("run", bo, write=True)
    synchronise(computer)
    computer.write(f"{mount}/sub0/0.dat", edit := os.urandom(90_000))
    assert ada.rename("run/", "final/").ok
    synchronise(computer, computer)
    assert ada.get("final/sub0/0.dat") == edit

    before = ada.files()
    computer.remove_as_user(mount.replace("run", "final"))
    computer.sync()
    assert ada.files() == before
    computer.remove_as_user("Shared")
    computer.sync()
    assert ada.files() == before


def test_files_that_the_site_cannot_take_stay_on_the_computer(ada, folder, version):
    bo = Desk.new(ada.demo, folder, "bo")
    bo.put(TREE)
    bo.share("run", ada)
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "1kB")
    computer = ada.computer(version)
    ada.put({"run/old": b"x"})
    files = {"run/large": bytes(2000), "Shared/mine": b"1", "Shared/my folder/mine": b"2"}
    for name, data in files.items():
        computer.write(name, data)
    for _ in range(2):
        status, output = computer.sync()
        assert status != 0 and "quota" in output.lower()
        assert files.items() <= computer.files().items()
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "1MB")
    computer.sync()
    assert ada.get("run/large") == files["run/large"]


@pytest.mark.full
def test_the_client_does_not_remember_a_full_quota(ada, version):
    ada.put(TREE)
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "1")
    synchronise(computer := ada.computer(version))
    ada.demo.ctl().run("quota", "set", "--user", ada.name, "--bytes", "1MB")
    computer.write("run/sub0/new", b"new")
    synchronise(computer)
    assert ada.get("run/sub0/new") == b"new"


@pytest.mark.full
def test_after_a_new_fingerprint_the_client_uploads_what_the_site_has_lost(new_demo, folder, version):
    ada = Desk.new(new_demo(nodes=1), folder)
    computer = ada.computer(version)
    computer.write("thesis/main.tex", b"thesis")
    synchronise(computer)
    assert ada.browser.session.delete(f"{ada.drive_url}thesis", auth=ada.login).ok
    ada.demo.ctl().run("hold", "start")
    synchronise(computer)
    assert computer.files() == ada.files() == {"thesis/main.tex": b"thesis"} | UNTOUCHED


def test_the_command_of_the_manual(ada):
    skip_without("nextcloudcmd")
    (ada.home / ".netrc").write_text("machine 127.0.0.1 login {} password {}\n".format(*ada.login))
    terminal = Terminal("docs/users/sync.md", ada.home, {"https://console.example.org": ada.console})
    terminal.environment |= STABLE.environment(ada.home)
    terminal.run_all()
    assert LocalFolder(ada.home / "Mucura").files() == UNTOUCHED


@pytest.mark.full
def test_the_graphical_client_signs_in_through_the_browser_and_stays_in_step(ada, folder):
    def approve(url):
        ada.browser.session.cookies.clear()
        ada.browser.open(url)
        ada.browser.submit(name=ada.name, password=PASSWORD)
        assert "Linux" in ada.browser.text
        ada.browser.submit()

    with desktop(folder / "desktop", ada.demo.described["sync_url"], approve) as client:
        client.wait_for(lambda: client.files() == UNTOUCHED, "the first sync")
        client.write("notes.txt", b"from the desk")
        client.wait_for(lambda: ada.get("notes.txt") == b"from the desk", "the upload")
        ada.put(TREE)
        client.wait_for(lambda: client.files() == ada.files(), "the output of a job arrives")
    assert "Sync: Linux" in ada.log_in().run("account", "keys")
