"""Runs the current graphical Nextcloud client on a virtual screen, and operates it with mouse and keyboard.

Buttons are found by their text, with OCR, because their positions change with each version and font.
"""

import os
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TypeVar

import pytest

from . import programs
from .requirements import skip_without
from .sync_client import CURRENT, JOURNAL, LIBRARIES, LocalFolder, require_loopback
from .waiting import Final, wait_for

T = TypeVar("T")

STEP_TIMEOUT_S = 60
# OCR takes a dark button for a picture. These filters remove the window's background, and invert the label.
LIGHT_TEXT = ("-threshold", "70%", "-fill", "black", "-draw", "color 5,5 floodfill", "-negate")
# The client normally polls the server every 30 s. Proxy type 2 means no proxy.
SETTINGS = """[General]
skipUpdateCheck=true
autoUpdateCheck=false

[Nextcloud]
remotePollInterval=5000

[Proxy]
type=2
"""
# Stands in for the browser, and records the address that it is asked to open.
BROWSER = """#!/bin/sh
printf %s "$1" >"$HOME/opening" && mv "$HOME/opening" "$HOME/opened"
"""


class Desktop(LocalFolder):
    """The running client, its screen, and the folder that it synchronises."""

    def __init__(self, home: Path, display: str, process: subprocess.Popen[bytes]) -> None:
        super().__init__(home / "Nextcloud")
        self.home, self.display, self.process = home, display, process

    def add_account(self, url: str, approve: Callable[[str], object]) -> None:
        """Goes through the wizard, and accepts its defaults."""
        self.click("https://")
        self._run("xdotool", "type", url)
        self._run("xdotool", "key", "Return")
        if url.startswith("https:"):
            # The client does not know the CA of a test, and offers to "Trust this certificate anyway".
            self.click("anyway")
            self._run("xdotool", "key", "Tab", "space")
        approve(self.wait_for((self.home / "opened").read_text, "the client opens the browser"))
        self.click("Done")
        self.wait_for(lambda: any(self.folder.glob(JOURNAL)), "the client creates its journal")

    def wait_for(self, condition: Callable[[], T], what: str, deadline_s: float = STEP_TIMEOUT_S) -> T:
        """Waits for a condition, but fails at once if the client exits."""

        def check() -> T:
            if self.process.poll() is not None:
                raise Final(f"{what}: the client exited with status {self.process.returncode}")
            return condition()

        return wait_for(check, deadline_s, what)

    def click(self, start: str) -> None:
        """Waits for a word that begins with `start`, and clicks on it."""
        x, y = self.wait_for(lambda: self._find(start), f"the screen shows {start!r}")
        self._run("xdotool", "mousemove", str(x), str(y))
        # There is no window manager that would give the window the keyboard focus.
        window = self._run("xdotool", "getmouselocation").decode().partition("window:")[2].strip()
        self._run("xdotool", "windowfocus", "--sync", window)
        self._run("xdotool", "click", "1")

    def log(self) -> str:
        return (self.home / "client.log").read_text(errors="replace")

    def screenshot(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._run("import", "-silent", "-window", "root", str(path))

    def _find(self, start: str) -> tuple[int, int] | None:
        """The centre of the first word on the screen that begins with `start`."""
        screen = self._run("import", "-silent", "-window", "root", "-depth", "8", "pgm:-")
        for filters in ((), LIGHT_TEXT):
            image = self._run("convert", "pgm:-", *filters, "pgm:-", given=screen)
            table = self._run("tesseract", "-", "-", "--psm", "11", "tsv", given=image).decode()
            for row in table.splitlines()[1:]:
                *_, left, top, width, height, _confidence, word = row.split("\t")
                if word.startswith(start):
                    return int(left) + int(width) // 2, int(top) + int(height) // 2
        return None

    def _run(self, *command: str, given: bytes = b"") -> bytes:
        environment = {"DISPLAY": self.display, "OMP_THREAD_LIMIT": "1"}
        return programs.pipe(*command, given=given, environment=environment, timeout_s=STEP_TIMEOUT_S)


@contextmanager
def desktop(
    home: Path, url: str, approve: Callable[[str], object], screenshot: Path | None = None
) -> Iterator[Desktop]:
    """Starts the client in the new folder `home`, and adds an account at `url` in its wizard.

    `approve` gets the login URL that the client opens in the browser. The block may start before the first
    sync ends. If the wizard or the block fails, the screen is saved as `screenshot`, by default in `home`.
    """
    require_loopback(url)
    command = [*CURRENT.command("nextcloud"), "--logfile", "-", "--logflush"]
    skip_without("Xvfb", "xdotool", "import", "tesseract")
    _prepare_home(home)
    with ExitStack() as stack:
        display = stack.enter_context(_virtual_screen(home))
        # A path in `home` could be too long for a Unix socket.
        sockets = stack.enter_context(TemporaryDirectory(prefix="mucura-desktop."))
        environment = _environment(home, display, sockets)
        process = stack.enter_context(_running(command, environment, home / "client.log"))
        client = Desktop(home, display, process)
        try:
            client.add_account(url, approve)
            yield client
        except (Exception, pytest.fail.Exception) as error:
            screenshot = screenshot or home / "failure.png"
            client.screenshot(screenshot)
            error.add_note(f"screenshot: {screenshot}; log of the client: {home / 'client.log'}")
            raise


def _prepare_home(home: Path) -> None:
    home.mkdir(parents=True)
    (home / "bin").mkdir()
    (home / "bin/xdg-open").write_text(BROWSER)
    (home / "bin/xdg-open").chmod(0o755)
    (home / ".config/Nextcloud").mkdir(parents=True)
    (home / ".config/Nextcloud/nextcloud.cfg").write_text(SETTINGS)


def _environment(home: Path, display: str, sockets: str) -> dict[str, str]:
    return CURRENT.environment(home) | {
        "DISPLAY": display,
        "PATH": f"{home / 'bin'}:{os.environ['PATH']}",
        "XDG_RUNTIME_DIR": sockets,
        "TMPDIR": sockets,
        "QML_IMPORT_PATH": str(LIBRARIES / "qt6/qml"),
        "QT_QUICK_BACKEND": "software",
        "QT_XCB_GL_INTEGRATION": "none",
        # OCR misreads text of the normal size.
        "QT_SCALE_FACTOR": "2",
    }


@contextmanager
def _virtual_screen(home: Path) -> Iterator[str]:
    """Starts Xvfb, which chooses a free display and prints its number when it is ready."""
    command = ["Xvfb", "-displayfd", "1", "-screen", "0", "2000x1600x24", "-nolisten", "tcp", "-noreset"]
    log = home / "screen.log"
    with _running(command, dict(os.environ), log):
        ready = wait_for(lambda: re.search(r"^(\d+)\n", log.read_text(), re.M), STEP_TIMEOUT_S, "Xvfb starts")
        yield f":{ready[1]}"


@contextmanager
def _running(command: list[str], environment: dict[str, str], log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("wb") as output:
        process = subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        yield process
    finally:
        process.terminate()
        try:
            process.wait(STEP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
