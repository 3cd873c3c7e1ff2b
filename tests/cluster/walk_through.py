"""What the administrator and a researcher do in test_production.py, which runs this in its namespaces."""

import re
import shutil
import subprocess
from pathlib import Path

import yaml
from cryptography.x509.oid import ExtendedKeyUsageOID
from playwright.sync_api import expect, sync_playwright

from cluster.test_production import PAGE
from harness import console
from harness.grid_pki import Pki
from harness.manual import commands
from harness.waiting import wait_for

TOP, CONSOLE = Path.cwd(), "https://console.lyon.example.org"
COPY = "cp -r deploy/ansible ~/lyon && cp mucura_*.deb ~/lyon"
COPY_SECRETS = "cp -r ~/certificates ~/lyon/secrets && cd ~/lyon"
PLAY = "ansible-playbook --inventory inventory.yml playbook.yml"
PROFILE = "export MUCURA_PROFILE=~/lyon/secrets/kept/profile.toml"
DOCTOR, INVITE, CHECK = "mucuractl doctor", "mucuractl user invite alice", f"{PLAY} --check --diff"


def shell(command, status=0, folder="lyon"):
    done = subprocess.run(
        ["bash", "-ec", command], cwd=TOP / folder, capture_output=True, text=True, check=False
    )
    with (TOP / "terminal.log").open("a") as log:
        log.write(f"$ {command}\n{done.stdout}{done.stderr}")
    assert done.returncode == status, f"{command}\n{done.stdout[-3000:]}\n{done.stderr[-1500:]}"
    return done.stdout


def on(machine, command):
    return subprocess.check_output([TOP / "ssh", f"10.0.0.{machine}", f"set -e; {command}"], text=True)


def changes(command):
    return [int(count) for count in re.findall(r" changed=(\d+)", shell(command))]


def describe_site(pki):
    (TOP / "certificates").mkdir()
    for files in (("https.pem", "https.key"), ("hostcert.pem", "hostkey.pem")):
        issued = pki.ca.issue(
            "/C=FR/O=Grid/CN=lyon", ExtendedKeyUsageOID.SERVER_AUTH, host=True, name="*.lyon.example.org"
        )
        for name, tool in zip(files, ("x509", "pkey"), strict=True):
            shell(f"openssl {tool} -in {pki.save(issued)} -out {name}", folder="certificates")
    for name in ("certificates", "vomsdir"):
        shutil.copytree(pki.folder / name, TOP / "certificates/grid-security" / name)
    shutil.copy(pki.ca.file("0"), TOP / "certificates/ca.pem")
    (TOP / "certificates/hook").write_text("secret")
    shell(f"{COPY}\n{COPY_SECRETS}", folder=".")

    # This network has a private CA, and neither a mail server nor an identity provider.
    inventory, settings = TOP / "lyon/inventory.yml", TOP / "lyon/site.toml"
    described = yaml.safe_load(inventory.read_text())
    variables = described["all"]["vars"]
    del variables["mucura_settings"]["mail"]
    variables |= {"mucura_ca_file": "secrets/ca.pem", "mucura_grid_security_dir": "secrets/grid-security"}
    variables["mucura_backend_dirs"] = ["/lustre/unmounted"]
    inventory.write_text(yaml.safe_dump(described))
    webhook = '[webhooks.hook]\nurl = "http://127.0.0.1:1"\nsecret_file = "secrets/hook"\n'
    settings.write_text(settings.read_text().partition("[issuers")[0] + webhook)


def install():
    assert all(changes(CHECK))
    on(1, "test ! -e /usr/bin/mucura")
    shell(PLAY)
    assert "addresses" not in shell(f"{PROFILE}; {DOCTOR}")


def upload_and_read(pki):
    invitation = shell(f"{PROFILE}; {INVITE}").split()[-1]
    shell(f"{PROFILE}; mucuractl group add juno alice --role writer")
    (TOP / "events.root").write_text("events" * 500_000)
    with sync_playwright() as playwright:
        expect.set_options(timeout=60_000)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium-headless-shell"))
        page = browser.new_page(ignore_https_errors=True)
        console.accept_invitation(page, invitation)
        page.goto(f"{CONSOLE}/files/group-juno/")
        console.upload(page, TOP / "events.root")
        console.expect_names(page, ["events.root"])
        headers = {"Origin": CONSOLE, "X-Mucura-Request": "1"}
        key = page.request.post(
            f"{CONSOLE}/api/v1/CreateOwnKey", data={"name": "laptop"}, headers=headers
        ).json()

    access, secret = key["access_key"], key["secret_key"]
    sync = f"nextcloudcmd --trust --silent --non-interactive -u {access} -p {secret} laptop {CONSOLE}"
    shell(f"mkdir laptop; {sync}", folder=".")
    (fetched,) = (TOP / "laptop").rglob("events.root")
    fetched.with_name("notes.txt").write_text("notes")
    shell(sync, folder=".")
    get = f"davix-get -E {pki.voms_proxy(pki.person(), '/juno')} --capath {pki.ca_dir} https://grid.lyon.example.org:8443"
    assert shell(f"{get}/group-juno/notes.txt") == "notes"
    assert shell(f"{get}/group-juno/events.root") == (TOP / "events.root").read_text()
    aws = f"AWS_ACCESS_KEY_ID={access} AWS_SECRET_ACCESS_KEY={secret} aws --region us-east-1"
    assert "user-alice" in shell(
        f"{aws} --ca-bundle secrets/ca.pem --endpoint-url https://s3.lyon.example.org s3 ls"
    )


def check_firewall_and_backups():
    shell("ip address add 10.0.0.50/32 dev lo; curl -sf http://10.0.0.1:9401/metrics")
    shell("curl -sk --interface 10.0.0.50 https://s3.lyon.example.org")
    for port in (8443, 9000, 9001, 9400, 9401):
        shell(f"curl --interface 10.0.0.50 http://10.0.0.1:{port}", status=7)
    on(100, "systemctl is-active mucura-backup-follow; systemctl start mucura-backup")
    assert len(on(100, "ls /var/lib/mucura-backup/*-lyon-*.snap").split()) == 3
    shell("../ssh 10.0.0.100 'tar -cC /var/lib mucura-backup' | tar -x")
    shell("mucuractl metadata restore mucura-backup --verify --kept secrets/kept --dir .")


def check_further_runs():
    assert changes(PLAY) == [0, 0, 0, 0]
    shell("sed -i s/500GB/2TB/ site.toml")
    assert changes(CHECK) == [0, 1, 0, 0]
    assert "500GB" in shell(f"{PROFILE}; mucuractl export")


def check_unit_and_package():
    about = "systemctl show --value mucura --property"
    process = on(3, f"{about} MainPID")
    on(3, "sed -i s/RestartSec=5/RestartSec=9/ /lib/systemd/system/mucura.service; systemctl daemon-reload")
    on(3, "dpkg --install /var/cache/mucura.deb")
    assert (on(3, f"{about} MainPID"), on(3, f"{about} RestartUSec")) == (process, "5s\n")

    on(3, "chown root /srv/mucura/grid.pem; ! systemctl restart mucura")
    errors = wait_for(lambda: on(3, "journalctl --quiet -t mucura -p err"), 30, "the error is logged")
    assert "grid.pem" in errors and "INFO" not in errors
    on(3, "chown mucura /srv/mucura/grid.pem; sed -i s/:9000/:443/ /srv/mucura/mucura.toml")
    on(3, "systemctl restart mucura; systemctl reload mucura")
    shell("curl -sk https://10.0.0.3:443")

    on(3, "apt-get remove --yes mucura; test -e /srv/mucura/node.toml; ! pgrep -x mucura")


if __name__ == "__main__":
    assert commands(PAGE) == [COPY, COPY_SECRETS, PLAY, PROFILE, DOCTOR, INVITE, CHECK]
    grid = Pki(TOP / "pki")
    describe_site(grid)
    install()
    upload_and_read(grid)
    check_firewall_and_backups()
    check_further_runs()
    check_unit_and_package()
