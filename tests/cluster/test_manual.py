"""Runs the commands of the README, the pages for users and the runbooks, as these pages show them."""

import json
import os
import re
import shutil
import tomllib

import pytest

from harness import layout
from harness.browser import Browser
from harness.clients import boto3_client
from harness.manual import Terminal, code_blocks
from harness.provoked import DRIVE_LOST, NODE_DOWN, NODE_REMOVED
from harness.waiting import wait_for

pytestmark = pytest.mark.full

AWS_KEYS = "AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…"
ADMIN_KEYS = "MUCURA_ACCESS_KEY=… MUCURA_SECRET_KEY=…"


def with_keys(variables, access_key, secret_key):
    return variables.replace("…", access_key, 1).replace("…", secret_key, 1)


@pytest.mark.needs("rclone")
def test_the_readme_and_the_demo_page(folder):
    terminal = Terminal("docs/demo.md", folder)
    with terminal.running("target/release/mucura demo", "Ctrl-C") as printed:
        keys = re.findall(r"(?:access|secret) key +(\S+)", printed)
        endpoint, admin = re.findall(r"S3 (\S+) +admin (\S+)", printed)[0]
        terminal.values = {
            AWS_KEYS: with_keys(AWS_KEYS, *keys),
            ADMIN_KEYS: with_keys(ADMIN_KEYS, *keys),
            "http://127.0.0.1:9000": endpoint,
            "https://127.0.0.1:9003": admin,
        }
        readme = Terminal("README.md", folder, terminal.values | {"s3://first": "s3://readme"})
        assert "README.md" in readme.run_all()
        # The drill is run by drills/test_drills_page.py.
        output = terminal.run_all(but=r"sudo |target/release/mucura demo( |$)")
        assert "healthy   site demo" in output and "docs/README.md" in output
        marie, invitation = Browser(), re.search(r"(http\S+)/invitation/\S+", output)
        marie.open(invitation[0])
        marie.submit(password="twelve letters", again="twelve letters")
        assert "user-marie" in marie.text and f"mucuractl login {invitation[1]}" in printed
        (folder / "example.py").write_text(*code_blocks("docs/demo.md", "python"))
        settings = f"{terminal.values[AWS_KEYS]} AWS_DEFAULT_REGION=us-east-1 AWS_ENDPOINT_URL={endpoint}"
        assert terminal.shell(f"{settings} python example.py") == "b'hello'\n"
    terminal.values = {"/tmp/two-sites": "two-sites"}
    with terminal.running("target/release/mucura demo --sites", "Ctrl-C") as printed:
        assert "2 sites are ready" in printed


def test_two_sites_with_an_emulated_wan_link(folder):
    terminal = Terminal("chaos/README.md", folder)
    with terminal.running("target/release/mucura-chaos up --nodes", "Ctrl-C") as printed:
        assert "running and linked" in printed


def test_the_pages_for_users(new_demo, folder):
    demo = new_demo(nodes=1)
    for name in ("alice", "bob", "carol"):
        demo.ctl().create_user(name)
    keys = with_keys(AWS_KEYS, demo.keys.access_key, demo.keys.secret_key)
    (folder / "a.jpg").write_bytes(os.urandom(20_000))
    values = {AWS_KEYS: keys, "https://s3.example.org": demo.endpoints[0]}
    assert "a.jpg" in Terminal("docs/users/clients.md", folder, values).run_all()

    policy, lifecycle = code_blocks("docs/users/sharing.md", "json")
    (folder / "policy.json").write_text(policy)
    (folder / "lifecycle.json").write_text(lifecycle)
    (folder / "key").write_bytes(os.urandom(32))
    # The object was stored before versioning was enabled, so its version ID is `null`.
    sharing = Terminal("docs/users/sharing.md", folder, {"--version-id ID": "--version-id null"})
    # The commands that need a login are run by accounts/test_storage_manual.py.
    sharing.connect(demo).run_all(but="mucuractl share")
    assert {(folder / name).read_bytes() for name in ("old.jpg", "copy.jpg")} == {
        (folder / "a.jpg").read_bytes()
    }

    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="runs")
    queue = {"QueueArn": "arn:mucura:sqs:us-east-1::uploads", "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="runs", NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    values = {"10.0.0.9:8080": f"127.0.0.1:{demo.spare_port(0)}", "BUCKET": "runs"}
    for page, expected in (
        ("docs/users/two-sites.md", "no conflicts"),
        ("docs/reference/notifications.md", "Shared with: bob, carol"),
        ("docs/reference/configuration.md", "repair.percent is now 20"),
    ):
        assert expected in Terminal(page, folder, values).connect(demo).run_all()


@pytest.mark.needs("curl", "jq")
def test_the_admin_api_with_curl(new_demo, folder):
    demo = new_demo(nodes=1)
    user = demo.ctl().create_user("alice")
    shutil.copy(demo.path(0) / "tls" / "ca.pem", folder)
    values = {"10.0.0.1:9400": demo.admin[0].removeprefix("https://")}
    terminal = Terminal("docs/reference/admin-api.md", folder, values).connect(demo)
    site = tomllib.loads((demo.path(0) / "node.toml").read_text())["site"]
    terminal.environment |= {"SITE": str(site), "no_proxy": "*"}
    assert user["access_key"] in terminal.run_all()
    assert json.loads((folder / "openapi.json").read_text())["openapi"] == "3.1.0"


@pytest.mark.needs("curl")
def test_the_commands_that_check_a_node(new_demo, folder):
    demo = new_demo(nodes=1)
    values = {"/srv/mucura": str(demo.path(0)), "http://10.0.0.1:9401": demo.health[0]}

    def page(name):
        return Terminal(f"docs/{name}.md", folder, values).connect(demo)

    assert '"ready":true' in page("runbooks/node-not-ready").run("curl http://10.0.0.1:9401/health/ready")
    assert "All objects are readable" in page("runbooks/unreadable-data").run("mucuractl unreadable")
    clock = page("runbooks/wrong-clock")
    day = re.findall(r"Time of the site: ([\d-]+)", clock.run("mucuractl clock"))[0]
    assert "has accepted" in clock.run("mucuractl clock accept", typed=f"it is {day}\n")

    upgrade = page("operators/upgrade")
    assert "is valid" in upgrade.run("mucura serve --config /srv/mucura/mucura.toml --check-config")

    demo.terminate(0)
    certificates = page("runbooks/expired-certificates")
    shutil.copy(demo.path(0) / "recovery.pem", folder)
    assert "is renewed" in certificates.run("mucura renew-certificate --config")


def test_the_runbook_for_a_failed_drive(new_demo, folder):
    demo = new_demo(nodes=1, drives=3)
    s3 = boto3_client(demo.site())
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="a", Body=bytes(100_000))
    terminal = Terminal("docs/runbooks/failed-drive.md", folder, {"replace 9": "replace 1"}).connect(demo)
    demo.log.announce(DRIVE_LOST)
    drive = layout.drives(demo.path(0))[0]
    shutil.rmtree(drive)
    failed = "degraded   site demo: 1 drive is out of service"
    wait_for(lambda: demo.ctl().run("status").startswith(failed), 60, "the drive has failed")
    terminal.run("mucuractl jobs run open-drives")
    wait_for(lambda: re.search(r"open-drives +1 +failing", demo.ctl().run("jobs")), 30, "the job fails")
    drive.mkdir(exist_ok=True)
    terminal.run("mucuractl drive replace 9")
    wait_for(lambda: demo.ctl().attempt("status", "--check").returncode == 0, 60, "the site is healthy")


def test_the_runbooks_for_a_dead_and_a_stolen_machine(new_demo, folder):
    demo = new_demo(nodes=5, drives=1)
    for provoked in (NODE_DOWN, NODE_REMOVED):
        demo.log.announce(provoked)
    old_key = demo.ctl().create_user("alice")["access_key"]
    demo.kill(4)
    dead = Terminal("docs/runbooks/dead-machine.md", folder).connect(demo)
    wait_for(lambda: dead.run("mucuractl node remove 5"), 60, "the node counts as down")

    stolen = Terminal("docs/runbooks/stolen-machine.md", folder, {"remove 5": "remove 4", "OLD-KEY": old_key})
    stolen.connect(demo).run("mucuractl node remove 5 --alive")

    def rotate_root_key():
        keys = tomllib.loads(stolen.run("mucuractl rotate root-key").partition("\n")[2])
        stolen.environment |= {f"MUCURA_{name.upper()}": key for name, key in keys.items()}

    rotate_root_key()
    assert "All nodes have the new site key" in stolen.run("mucuractl rotate site-key")
    assert "recovery.pem" in stolen.run("mucuractl rotate ca")
    rotate_root_key()
    stolen.run("mucuractl key create alice")
    stolen.run("mucuractl key delete OLD-KEY")
    healthy = "healthy   site demo: 3 nodes"
    wait_for(
        lambda: stolen.run("mucuractl status --all").startswith(healthy), 90, "only our own nodes are listed"
    )
