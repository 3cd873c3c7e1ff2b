"""Runs command-line clients as a user runs them."""

import os
import subprocess
import sys
from pathlib import Path

from .site import Site
from .waiting import WAIT_MAX_S


def run(*command: str, environment: dict[str, str], timeout_s: float = WAIT_MAX_S) -> str:
    """Runs a program that must succeed, and gives its output."""
    return pipe(*command, given=b"", environment=environment, timeout_s=timeout_s).decode()


def pipe(*command: str, given: bytes, environment: dict[str, str], timeout_s: float = WAIT_MAX_S) -> bytes:
    """Runs a program that must succeed with `given` as its input, and gives its output."""
    return finished(*command, given=given, environment=environment, timeout_s=timeout_s).stdout


def finished(
    *command: str,
    given: bytes = b"",
    environment: dict[str, str],
    within: Path | None = None,
    timeout_s: float = WAIT_MAX_S,
) -> "subprocess.CompletedProcess[bytes]":
    """Runs a program in the folder `within`. It must succeed."""
    done = subprocess.run(
        command,
        cwd=within,
        env=environment_for(environment),
        input=given,
        capture_output=True,
        timeout=timeout_s,
        check=False,
    )
    output = f"{done.stdout[-3000:].decode(errors='replace')}\n{done.stderr[-3000:].decode(errors='replace')}"
    assert done.returncode == 0, f"{' '.join(command)}: {done.returncode}\n{output}"
    return done


def environment_for(settings: dict[str, str]) -> dict[str, str]:
    """The environment of this process with `settings`, and without variables that steer clients."""
    # A bundle of certificate authorities that is set for other purposes would stop rclone.
    steers = ("AWS_", "RCLONE_", "RESTIC_", "S3_")
    return {name: value for name, value in os.environ.items() if not name.startswith(steers)} | settings


def beside_python(name: str) -> str:
    """The path of a program that is installed with the Python of the tests."""
    return str(Path(sys.executable).with_name(name))


def aws(site: Site, node: int, *arguments: str, timeout_s: float = WAIT_MAX_S) -> str:
    """Runs aws-cli against one node."""
    return aws_pipe(site, node, *arguments, given=b"", timeout_s=timeout_s).decode()


def aws_pipe(site: Site, node: int, *arguments: str, given: bytes, timeout_s: float = WAIT_MAX_S) -> bytes:
    """Runs aws-cli with `given` as its input."""
    environment = {**site.environment(), "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null"}
    # A retry would hide a wrong or missing answer.
    environment["AWS_MAX_ATTEMPTS"] = "1"
    waits = ("--cli-read-timeout", "20", "--cli-connect-timeout", "5")
    command = (beside_python("aws"), "--endpoint-url", site.endpoints[node], *waits, *arguments)
    return pipe(*command, given=given, environment=environment, timeout_s=timeout_s)


def rclone(site: Site, *arguments: str, timeout_s: float = WAIT_MAX_S) -> str:
    """Runs rclone, which knows every node as a remote: `node0:`, `node1:` and so on."""
    return run("rclone", *arguments, environment=rclone_environment(site), timeout_s=timeout_s)


def rclone_environment(site: Site) -> dict[str, str]:
    """Configures the remotes with nothing but their addresses and keys."""
    environment = {"RCLONE_CONFIG": "/dev/null", "RCLONE_RETRIES": "1", "RCLONE_LOW_LEVEL_RETRIES": "1"}
    if site.ca_certificate:
        environment["RCLONE_CA_CERT"] = site.ca_certificate
    for node, endpoint in enumerate(site.endpoints):
        options = {
            "TYPE": "s3",
            "PROVIDER": "Other",
            "ENDPOINT": endpoint,
            "ACCESS_KEY_ID": site.keys.access_key,
            "SECRET_ACCESS_KEY": site.keys.secret_key,
            "REGION": site.region,
        }
        environment.update({f"RCLONE_CONFIG_NODE{node}_{name}": value for name, value in options.items()})
    return environment
