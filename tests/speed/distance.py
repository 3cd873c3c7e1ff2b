"""Measures aws-cli and rclone over a distant link, with their defaults and with the manual's settings.

Run it from `tests` with `python -m speed.distance`, as root.
"""

import argparse
import filecmp
import os
import tempfile
import time
from pathlib import Path

from harness import manual, programs
from harness.fleet import Fleet

from .distant_link import SERVER_ADDRESS, DistantLink
from .network import enter_private_network

PAGE = "docs/users/clients.md"


def recommended(beginning):
    return [command for command in manual.commands(PAGE) if command.startswith(beginning)]


def clients(site, folder):
    """Each client with its command that copies a file, the prefix of remote paths, and its environment."""
    aws = [programs.beside_python("aws"), "s3", "cp", "--quiet", "--endpoint-url", site.endpoints[0]]
    plain = site.environment() | {"AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
    tuned = plain | {"AWS_CONFIG_FILE": str(folder / "aws-config")}
    for command in recommended("aws configure set"):
        programs.run(aws[0], *command.split()[1:], environment=tuned)
    rclone, remotes = ["rclone", "copyto", "--ignore-times"], programs.rclone_environment(site)
    variables = [each.split("=") for command in recommended("export RCLONE_") for each in command.split()[1:]]
    return {
        "aws-cli, defaults": (aws, "s3://", plain),
        "aws-cli, recommended settings": (aws, "s3://", tuned),
        "rclone, defaults": (rclone, "node0:", remotes),
        "rclone, recommended settings": (rclone, "node0:", remotes | dict(variables)),
    }


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--round-trip-ms", type=float, default=250, help="by default 250")
    parser.add_argument(
        "--mbit", type=float, default=500, help="the speed of the link in Mbit/s; by default 500"
    )
    parser.add_argument("--size-mb", type=int, default=1000, help="the size of the file; by default 1000")
    parser.add_argument("--dir", type=Path, help="a directory on the disk to use")
    options = parser.parse_args()
    enter_private_network("speed.distance")
    with (
        tempfile.TemporaryDirectory(dir=options.dir) as scratch,
        DistantLink(options.round_trip_ms / 1000, options.mbit * 1e6) as link,
        Fleet(Path(scratch).resolve() / "site", 1, 1) as fleet,
    ):
        fleet.machines[0].addresses["s3"] = f"{SERVER_ADDRESS}:9000"
        fleet.found(1)
        fleet.client().request("PUT", "/distant")
        original, copy = Path(scratch) / "original", Path(scratch) / "copy"
        original.write_bytes(os.urandom(1_000_000) * options.size_mb)
        print("A cell is the speed of the whole command / the median traffic on the link.\n")
        print("| Client | Upload, Mbit/s | Download, Mbit/s |\n|---|---|---|")
        for name, (command, remote, environment) in clients(fleet.site(), Path(scratch)).items():
            rates, stored = [], f"{remote}distant/file"
            for paths in ((str(original), stored), (stored, str(copy))):
                began = time.monotonic()
                programs.run(*link.at_client, *command, *paths, environment=environment, timeout_s=3600)
                overall = options.size_mb * 8 / (time.monotonic() - began)
                rates.append(f"{overall:.0f} / {link.median_mbit(began):.0f}")
            assert filecmp.cmp(original, copy, shallow=False)
            copy.unlink()
            print(f"| {name} | {rates[0]} | {rates[1]} |", flush=True)


if __name__ == "__main__":
    main()
