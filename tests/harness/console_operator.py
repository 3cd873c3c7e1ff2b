"""An operator in the web console, who checks for every action what the manual promises of all actions."""

import shlex

from playwright.sync_api import expect

from .console import begin, fill_dialog, show_plan, sign_in_with_key, submit
from .ctl import Ctl
from .demo import binary
from .site import Keys

USAGE_ERROR = 2


class Operator:
    def __init__(self, page, demo, key=None):
        self.page, self.demo = page, demo
        # The text of the last plan.
        self.plan = ""
        sign_in_with_key(page, demo, key)
        expect(page.get_by_role("region", name="Health")).to_be_visible()

    def open(self, screen):
        self.page.get_by_role("navigation").get_by_role("link", name=screen).click()
        return self

    def card(self, title):
        return self.page.get_by_role("region", name=title, exact=True)

    def line(self, name):
        return self.page.get_by_role("row").filter(has=self.page.get_by_role("cell", name=name, exact=True))

    def do(self, action, fields=None, on=None, within=None):
        """Returns the result of an action. It must show a valid command, and a plan if it is dangerous."""
        dialog = self.page.get_by_role("dialog")
        begin(within or self.page, action, on)
        fill_dialog(self.page, fields or {})
        show_plan(self.page)
        self.plan = "".join(dialog.get_by_role("region", name="Plan").all_inner_texts())
        assert self.plan or not dialog.locator(".danger").count(), f"{action} shows no plan"
        self.check_command(
            dialog.get_by_role("figure", name="The same on the command line").locator("code").inner_text()
        )
        return submit(self.page)

    def check_command(self, command):
        """Runs the command with a wrong key, so that it is parsed and changes nothing."""
        program, *arguments = shlex.split(command)
        done = Ctl(binary(program), self.demo.admin[0], Keys("nobody", "wrong")).attempt(*arguments)
        assert done.returncode not in (0, USAGE_ERROR), f"{command}: {done.stderr}"
