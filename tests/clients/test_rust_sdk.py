"""Runs the AWS SDK for Rust, with the program in `rust/`. It takes minutes to build."""

import os
from pathlib import Path

import pytest
import requests

from harness.demo import REPOSITORY
from harness.programs import run
from harness.site import Site

MANIFEST = Path(__file__).with_name("rust") / "Cargo.toml"
# A folder of its own: among our crates, the program would have their dependencies built again.
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target")) / "rust-sdk-client"


@pytest.mark.long
def test_everyday_calls(site: Site, bucket: str, folder: Path) -> None:
    environment = {"CARGO_TARGET_DIR": str(TARGET)}
    run("cargo", "build", "--manifest-path", str(MANIFEST), environment=environment, timeout_s=1800)
    program = TARGET / "debug" / "mucura-rust-sdk-client"
    link = run(str(program), site.endpoints[0], bucket, str(folder), environment=site.environment()).strip()
    assert requests.get(link, timeout=10).content == b"by link"
