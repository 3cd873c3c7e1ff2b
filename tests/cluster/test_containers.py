"""The image builds, and `compose up` makes a site of it that needs nobody."""

import json
from pathlib import Path

import pytest

from harness.containers import IMAGE, run_with_containers
from harness.demo import REPOSITORY
from harness.installed import CLIENT
from harness.machines import can_have_machines

pytestmark = [pytest.mark.full, pytest.mark.needs("podman")]

TRY = """
compose() { podman-compose --file deploy/container/compose.yaml "$@"; }
all_ready() { for node in 1 2 3; do until podman healthcheck run "mucura_node${node}_1"; do sleep 0.5; done; done; }
client() { (cd "$TESTS" && "$@"); }
trap 'compose logs &>nodes.log' EXIT

compose up --detach
all_ready
until compose exec -T node2 mucuractl status | grep 'on 6 drives'; do sleep 0.5; done
client "$@" put runs
compose stop
[[ $(podman ps --all --format '{{.Status}}' | grep --count 'Exited (0)') == 3 ]]
# This removes the containers, and their addresses with them.
compose down
compose up --detach node3 node2 node1
all_ready
client "$@" get runs >found
# With a certificate, the same site has HTTPS and the console.
compose down
tls=deploy/container/secrets
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=site -addext subjectAltName=IP:127.0.0.1 -keyout $tls/tls.key -out $tls/tls.crt
chown 7400 $tls/*
MUCURA_CONSOLE_URL=https://127.0.0.1:9443 compose up --detach
all_ready
curl --cacert $tls/tls.crt https://127.0.0.1:9002/runs | grep '<Error>'
curl --cacert $tls/tls.crt https://127.0.0.1:9443/sign-in | grep Password
cat found
"""


@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_compose_makes_a_site_that_outlives_its_containers(folder: Path) -> None:
    keys = {"AWS_ACCESS_KEY_ID": "root", "AWS_SECRET_ACCESS_KEY": "a-long-secret", "MUCURA_SECRET_KEY": "a-long-secret"}
    where = {"TESTS": str(REPOSITORY / "tests")}
    output = run_with_containers(folder, IMAGE + TRY, *CLIENT, "http://127.0.0.1:9003", timeout_s=300, **keys, **where)
    assert len(json.loads(output.splitlines()[-1])) == 4
