"""The commands that pages for operators show, each of which some test must run."""

import re
from typing import Any

from . import exercised
from .demo import REPOSITORY, Demo
from .fleet import Fleet


class Pages:
    """The `mucuractl` commands that these pages show in lines of their own."""

    def __init__(self, *pages: str):
        texts = [(REPOSITORY / "docs" / "operators" / f"{page}.md").read_text() for page in pages]
        self._shown = {command for text in texts for command in re.findall(r"^    mucuractl (.+)$", text, re.M)}
        self._left = set(self._shown)

    def run(self, demo: Demo | Fleet, command: str, *more: str, **values: str) -> Any:
        """Runs a command as a page shows it, but with these values in place of words in it."""
        return demo.ctl().verdict(*(values.get(word, word) for word in self.shown(command).split()), *more)

    def shown(self, command: str) -> str:
        """A command that cannot answer with JSON, which the caller runs."""
        assert command in self._shown, f"no page shows {command}"
        self._left.discard(command)
        exercised.note(exercised.COMMAND, f"mucuractl {command}")
        return command

    def check(self, *elsewhere: str) -> None:
        """Fails if the pages show a command that was not run, apart from those that another test runs."""
        left = self._left - set(elsewhere)
        assert not left, f"the pages also show: {sorted(left)}"
