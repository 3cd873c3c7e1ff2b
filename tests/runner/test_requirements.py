"""A test cannot come to depend on a program that a newcomer lacks."""

import subprocess

import pytest

from harness.requirements import INSTALLABLE

COMMANDS = [["rclone", "version"], ["/bin/sh", "-c", "true && A=b rclone version"]]


@pytest.mark.parametrize("command", COMMANDS)
def test_a_missing_program_skips_the_test_and_is_named(tmp_path, command):
    with pytest.raises(pytest.skip.Exception, match="needs rclone"):
        subprocess.run(command, env={"PATH": str(tmp_path)}, check=True)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_program_that_is_present_must_be_declared(tmp_path, request, command):
    (tmp_path / "rclone").write_text("#!/bin/sh\n")
    (tmp_path / "rclone").chmod(0o755)
    with pytest.raises(pytest.fail.Exception, match="does not require rclone"):
        subprocess.run(command, env={"PATH": str(tmp_path)}, check=True)
    request.applymarker(pytest.mark.needs("rclone"))
    subprocess.run(command, env={"PATH": str(tmp_path)}, check=True)


def test_the_programs_of_both_tiers_are_recognised_in_scripts():
    assert {"git", "curl", "openssl", "nextcloudcmd", "jq", "ssh"} <= INSTALLABLE
