"""`init` and `serve --check-config` fail when the node could not work, and read files as people save them."""

import shutil
import subprocess
from pathlib import Path

import pytest

from harness.fleet import Fleet
from harness.requirements import skip_without

BOM = "\ufeff"


@pytest.fixture
def machine(folder):
    with Fleet(folder, 1, 2) as fleet:
        fleet.mount_disks(fleet.machines[0])
        yield fleet.machines[0]


@pytest.fixture
def node(machine):
    machine.make_node("init", "--site=lyon")
    machine.environment = {name: value for name, value in machine.environment.items() if "ROOT" not in name}
    return machine


def attempt(machine, *arguments, **variables):
    command = [machine.program, *arguments]
    done = subprocess.run(
        command, env=machine.environment | variables, capture_output=True, text=True, timeout=60, check=False
    )
    return done.returncode, done.stdout + done.stderr


def check(machine, **variables):
    return attempt(
        machine, "serve", "--config", machine.folder / "mucura.toml", "--check-config", **variables
    )


def certificates(folder: Path) -> dict[str, str]:
    """A CA, and a valid and an expired certificate that it has issued for the key `leaf.key`."""
    skip_without("openssl")
    new = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    sign = "x509 -req -in leaf.csr -CA ca.pem -CAkey ca.key -copy_extensions copy"
    for command in (
        f"req -x509 {new} -keyout ca.key -out ca.pem -subj /CN=ca",
        f"req {new} -keyout leaf.key -out leaf.csr -subj /CN=localhost -addext subjectAltName=DNS:localhost",
        f"{sign} -days 30 -out leaf.pem",
        f"{sign} -days -1 -out expired.pem",
    ):
        subprocess.run(["openssl", *command.split()], cwd=folder, capture_output=True, check=True)
    return {name: (folder / f"{name}.pem").read_text() for name in ("ca", "leaf", "expired")}


def test_certificates_are_read_as_they_are_saved_and_an_expired_one_is_refused(node, folder):
    pem, chain = certificates(folder), folder / "chain.pem"
    variables = {
        "MUCURA_S3_TLS_CERTIFICATE": str(chain),
        "MUCURA_S3_TLS_KEY": str(folder / "leaf.key"),
        "MUCURA_S3_URL": f"https://{node.addresses['s3']}",
    }
    for text in (
        BOM + pem["leaf"] + BOM + pem["ca"],
        pem["leaf"].strip() + pem["ca"],
        pem["ca"] + pem["leaf"],
    ):
        chain.write_text(text.replace("\n", "\r\n"))
        code, said = check(node, **variables)
        assert code == 0, said
    chain.write_text(pem["expired"] + pem["ca"])
    code, said = check(node, **variables)
    assert code != 0 and "expired" in said


def test_the_root_key_is_checked_in_any_encoding(node):
    key = node.folder / "root.key"
    for encoding in ("utf-8-sig", "utf-16"):
        key.write_bytes("# The root key.\r\nEXAMPLEROOT\r\nexample-secret\r\n".encode(encoding))
        assert check(node)[0] == 0
    key.unlink()
    code, said = check(node)
    assert code != 0 and "root.key" in said


def test_a_copied_drive_and_a_missing_one_are_noticed(node):
    first, second = node.drives
    shutil.rmtree(second)
    code, said = check(node)
    assert code != 0 and "mounted" in said
    shutil.copytree(first, second)
    code, said = check(node)
    assert code != 0 and "same drive" in said


def test_init_refuses_one_directory_as_two_drives(machine):
    machine.drives[1].rmdir()
    machine.drives[1].symlink_to(machine.drives[0])
    code, said = attempt(machine, "init", "--site=lyon", *machine.options())
    assert code != 0 and "same directory" in said and not list(machine.drives[0].iterdir())


def test_init_takes_host_names(machine):
    machine.addresses = {
        kind: address.replace("127.0.0.1", "localhost") for kind, address in machine.addresses.items()
    }
    machine.make_node("init", "--site=lyon")
    assert f'advertise = "{machine.addresses["mesh"]}"' in (machine.folder / "mucura.toml").read_text()
    machine.start()


@pytest.mark.parametrize(
    "key", ["storage.gc_grace_s", "storage.scrub_days", "lifecycle.enabled", "lifecycle.looks_per_s"]
)
def test_a_key_that_has_moved_is_refused_with_its_replacement(machine, folder, key):
    (folder / "old.toml").write_text(f"{key} = 1\n")
    code, said = attempt(machine, "serve", "--config", folder / "old.toml", "--check-config")
    assert code != 0 and "mucuractl" in said


def test_the_variables_that_kubernetes_sets_for_services_are_ignored(node):
    variables = {"MUCURA_S3_PORT": "tcp://10.0.0.1:9000", "MUCURA_ADMIN_SERVICE_HOST": "10.0.0.1"}
    assert check(node, **variables)[0] == 0
    assert check(node, MUCURA_S3_PORTS="9000")[0] != 0


def test_a_log_filter_that_would_silence_the_node_is_understood_or_refused(node):
    assert check(node, MUCURA_LOG_FILTER="warning")[0] == 0
    assert check(node, MUCURA_LOG_FILTER="quite")[0] != 0


def test_the_check_warns_of_what_users_would_meet(node, folder):
    (folder / "empty").mkdir()
    console = {"MUCURA_CONSOLE_LISTEN": "127.0.0.1:1", "MUCURA_CONSOLE_URL": "https://console.example.org/"}
    status, said = check(node, MUCURA_GRID_CA_DIR=str(folder / "empty"), **console)
    assert status == 0 and "set s3.url" in said and "no usable CA" in said, said
    assert "Warning" not in check(node, MUCURA_S3_URL="https://s3.example.org", **console)[1]


@pytest.mark.root
def test_root_checks_the_files_as_the_owner_of_the_node_directory(node, folder):
    subprocess.run(["chown", "-R", "nobody", folder], check=True)
    password = node.folder / "password"
    password.touch(0o600)
    mail = {
        "SERVER": "127.0.0.1:1",
        "SECURITY": "STARTTLS",
        "FROM": "s@example.org",
        "USER": "s",
        "PASSWORD_FILE": "password",
    }
    mail = {f"MUCURA_MAIL_{name}": value for name, value in mail.items()}
    status, said = check(node, **mail)
    assert status == 1 and "as the user nobody" in said and f"{password}: Permission denied" in said, said
    subprocess.run(["chown", "nobody", password], check=True)
    assert check(node, **mail)[0] == 0
    (folder / "id").write_text("#!/bin/sh\nexec /usr/bin/tail -f /dev/null\n")
    (folder / "id").chmod(0o755)
    assert check(node, PATH=str(folder))[0] == 0, "a lookup of the user that hangs is given up"
    node.drives[0].chmod(0o500)
    assert "is not writable" in check(node)[1]
