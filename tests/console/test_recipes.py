"""The commands of "Connect a computer" work as the console shows them, and the manual shows the same."""

import re

import pytest
from playwright.sync_api import expect

from harness import manual
from harness.console import perform
from harness.rclone_computer import PAGE, terminal_in

pytestmark = pytest.mark.full


def commands_with_a_new_key(person, tab):
    page = person.page
    page.goto(f"{person.console}/account/connect?for={tab}")
    servers = page.get_by_role("region", name="Servers and S3 clients")
    perform(servers, "Create a key", {"Name of the computer": "server"})
    expect(page.locator(".recipe")).not_to_contain_text(re.compile("SECRET_KEY|BUCKET"))
    return page.locator(".recipe code").all_inner_texts()


def test_the_manual_shows_the_commands_of_the_console(ada):
    shown = []
    for tab in ("mount", "sync"):
        ada.page.goto(f"{ada.console}/account/connect?for={tab}")
        expect(ada.page.locator(".recipe")).to_contain_text(ada.bucket)
        for text in ada.page.locator(".recipe code").all_inner_texts():
            shown += (
                text.replace(ada.bucket, "user-alice")
                .replace(ada.demo.endpoints[0], "https://s3.example.org")
                .splitlines()
            )
    # Both tabs begin with the same setup, which the manual shows once.
    setup, *others = manual.commands(PAGE)
    assert shown[0] == setup
    assert [line for line in shown if line != setup] == others


def test_aws_cli_and_s3cmd_work_with_what_the_console_shows(ada, folder):
    (aws,), (s3cmd,) = (commands_with_a_new_key(ada, tab) for tab in ("aws", "s3cmd"))
    assert ada.bucket in terminal_in(folder).shell(aws)
    (folder / ".s3cfg").write_text(s3cmd)
    assert ada.bucket in terminal_in(folder).shell("s3cmd ls")
