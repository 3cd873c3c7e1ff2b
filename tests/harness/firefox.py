"""Drives Debian's Firefox through Marionette. Playwright needs a patched build, which no distribution has."""

import contextlib
import json
import subprocess

from marionette_driver import By
from marionette_driver.marionette import Marionette

from .programs import environment_for
from .waiting import wait_for


@contextlib.contextmanager
def firefox(folder):
    """Runs a headless Firefox that keeps its profile and its downloads in `folder`."""
    preferences = {
        "marionette.port": 0,
        "browser.download.folderList": 2,
        "browser.download.dir": str(folder),
        # Every name resolves to loopback, so the browser's own services reach nothing.
        "network.dns.forceResolve": "127.0.0.1",
        "network.dns.native_https_query": False,
        "network.proxy.type": 0,
        "network.trr.mode": 5,
    }
    (profile := folder / "profile").mkdir()
    lines = [f'user_pref("{name}", {json.dumps(value)});\n' for name, value in preferences.items()]
    (profile / "user.js").write_text("".join(lines))
    command = ["firefox-esr", "--headless", "--marionette", "--profile", profile]
    with subprocess.Popen(command, env=environment_for({"HOME": str(folder)})) as process:
        try:
            port = profile / "MarionetteActivePort"
            wait_for(lambda: port.exists() and port.read_text(), 120, "Firefox listens")
            driver = Marionette("127.0.0.1", port=int(port.read_text()))
            driver.start_session({"strictFileInteractability": False})
            driver.timeout.implicit = 30
            try:
                yield Window(driver)
            finally:
                driver.delete_session()
        finally:
            process.kill()


class Window:
    def __init__(self, driver):
        self.driver = driver

    def find(self, path):
        """Waits for the element with this XPath."""
        return self.driver.find_element(By.XPATH, path)

    def click(self, name, within=""):
        """Clicks a control by its name, as soon as it is enabled and nothing covers it."""
        control = "*[self::a or self::button or self::option or @role='menuitem'][not(@disabled)]"
        path = f"{within}//{control}[normalize-space()='{name}' or @aria-label='{name}']"
        wait_for(lambda: self.find(path).click() is None, 30, f"{name} can be clicked")

    def expect_preview(self, text):
        self.driver.switch_to_frame(self.find("//iframe"))
        self.find(f"//canvas[normalize-space()='{text}']")
        self.driver.switch_to_frame()
