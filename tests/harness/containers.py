"""Containers of one test: nobody else reaches them, their files are in memory, and they end with the script that starts them."""

import os
import resource
import shutil
import subprocess
import sys
from pathlib import Path

from .demo import REPOSITORY, binary

# Everything that podman writes is below /run.
BEGIN = """
mount -t tmpfs tmpfs /run
ip link set lo up
"""
STORAGE = """[storage]
driver = "overlay"
graphroot = "/run/containers/images"
runroot = "/run/containers/running"
"""
# Builds our image. As no registry is needed for that, the one that it begins with is made of this machine's own files.
IMAGE = r"""
dpkg --listfiles base-files bash coreutils dash grep hostname libacl1 libattr1 libc-bin libc6 libgcc-s1 libgmp10 libpcre2-8-0 \
        libselinux1 libtinfo6 |
    sed --regexp-extended 's,^/(bin|lib|lib64)/,/usr&,' | grep --extended-regexp '^/(bin|lib|lib64|usr/(bin|lib|lib64)/.*)$' | sort --unique |
    tar --create --no-recursion --files-from - --file /run/base.tar
tar --append --file /run/base.tar /etc/ssl/certs/ca-certificates.crt
podman import --quiet /run/base.tar docker.io/library/debian:stable-slim
podman build --quiet --file deploy/container/Containerfile --tag mucura .
"""


def run_with_containers(folder: Path, script: str, *arguments: str, timeout_s: float, **environment: str) -> str:
    """Runs a script of bash, which can use podman, and must succeed. Gives its output. The folder becomes a checkout as it is after
    `cargo build --release`."""
    shutil.copytree(REPOSITORY / "deploy", folder / "deploy")
    (folder / "target" / "release").mkdir(parents=True)
    for program in ("mucura", "mucuractl"):
        shutil.copy(binary(program), folder / "target" / "release")
    files, processes = (resource.getrlimit(limit)[1] for limit in (resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC))
    (folder / "containers.conf").write_text(f"""[containers]
default_ulimits = ["nofile={files}:{files}", "nproc={processes}:{processes}"]
[engine]
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "/run/containers/networks"
""")
    (folder / "storage.conf").write_text(STORAGE)
    own = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "CONTAINERS_CONF": str(folder / "containers.conf"),
        "CONTAINERS_STORAGE_CONF": str(folder / "storage.conf"),
        "BUILDAH_ISOLATION": "chroot",
        "BUILDAH_FORMAT": "docker",
    }
    alone = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    done = subprocess.run(
        [*alone, "timeout", str(timeout_s), "bash", "-euxc", BEGIN + script, "bash", *arguments],
        cwd=folder,
        env={**os.environ, **own, **environment},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, f"ended with {done.returncode}\n{done.stdout[-6000:]}\n{done.stderr[-6000:]}"
    return done.stdout
