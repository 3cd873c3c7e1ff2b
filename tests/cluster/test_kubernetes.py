"""The manifests are what Kubernetes takes, and the pods that they describe become a site."""

import shlex
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.containers import IMAGE, run_with_containers
from harness.demo import REPOSITORY
from harness.machines import can_have_machines

pytestmark = pytest.mark.full

FOLDER = REPOSITORY / "deploy" / "kubernetes"
TRY = """
podman network create pods
trap 'for pod in 0 1 2; do podman logs "mucura-$pod"; done &>nodes.log' EXIT
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=site -keyout tls.key -out tls.crt
for pod in 0 1 2; do install -D --group 7400 --mode 440 --target-directory "/run/volumes/mucura-$pod/tls" tls.*; done
sh -e pods.sh
# A node that still waits to be let in ends at once.
podman stop mucura-2
podman start mucura-2
podman exec mucura-0 mucura-node found lyon
until podman exec mucura-1 mucuractl status | grep 'on 6 drives'; do sleep 0.5; done
# Neither a second call nor a restart makes another site.
podman exec mucura-1 mucura-node found other
podman restart mucura-0
until podman healthcheck run mucura-0; do sleep 0.5; done
podman exec mucura-0 mucuractl status | grep 'site lyon'
curl --insecure "https://$(podman exec mucura-0 hostname -i | cut -d' ' -f1):9001/status.php" | grep installed
"""


def manifests() -> list[dict[str, Any]]:
    return [manifest for name in ("mucura.yaml", "public.yaml") for manifest in yaml.safe_load_all((FOLDER / name).read_text())]


def test_the_manifests_are_valid() -> None:
    # The default tier collects this file too, and does not install the package.
    import kubernetes_validate

    for manifest in manifests():
        kubernetes_validate.validate(manifest, "1.37", strict=True)
    (file,) = yaml.safe_load((FOLDER / "kustomization.yaml").read_text())["resources"]
    assert file == "mucura.yaml"


@pytest.mark.long
@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_the_pods_become_a_site(folder: Path) -> None:
    (stateful_set,) = (manifest["spec"] for manifest in manifests() if manifest["kind"] == "StatefulSet")
    (folder / "pods.sh").write_text("\n".join(line for pod in range(3) for line in as_podman_runs_it(stateful_set, pod)))
    run_with_containers(folder, IMAGE + TRY, timeout_s=120)


def as_podman_runs_it(stateful_set: dict[str, Any], number: int) -> list[str]:
    """Shell lines that prepare the volumes of a pod as Kubernetes does, and start the pod."""
    pod = stateful_set["template"]["spec"]
    (container,) = pod["containers"]
    user, name = pod["securityContext"], f"mucura-{number}"
    assert container["securityContext"]["readOnlyRootFilesystem"] and container["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    host = f"{name}.{stateful_set['serviceName']}"
    options = ["--name", name, "--hostname", host, "--network", "pods", "--network-alias", host]
    options += ["--read-only", "--read-only-tmpfs=false", "--cap-drop", "all", "--security-opt", "no-new-privileges"]
    options += ["--user", f"{user['runAsUser']}:{user['runAsGroup']}"]
    environment = {variable["name"]: variable["value"] for variable in container["env"]}
    for variable, value in {**environment, "MUCURA_ACCESS_KEY": "root", "MUCURA_SECRET_KEY": "a-long-secret"}.items():
        options += ["--env", f"{variable}={value}"]
    lines = []
    for mount in container["volumeMounts"]:
        volume = f"/run/volumes/{name}/{mount['name']}"
        lines.append(f"mkdir -p {volume}/lost+found && chown root:{user['fsGroup']} {volume} && chmod 2775 {volume}")
        options += ["--volume", f"{volume}:{mount['mountPath']}"]
    return [*lines, shlex.join(["podman", "run", "--detach", *options, container["image"]])]
