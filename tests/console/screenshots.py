"""Takes the pictures of the manual from a real console, with example data.

Run it with `tests/run console -- console/screenshots.py`. It writes to docs/images.
"""

import numpy
import uproot
from playwright.sync_api import expect

from harness.console import store
from harness.demo import REPOSITORY

IMAGES = REPOSITORY / "docs" / "images"


def test_take_screenshots(ada, folder, new_page, demo_of_module):
    random = numpy.random.default_rng(1)
    with uproot.recreate(folder / "dimuon.root") as file:
        mass = numpy.concatenate([random.normal(91, 3, 60_000), random.uniform(60, 120, 40_000)])
        file["mass"] = numpy.histogram(mass, bins=60)
        file.mktree("events", {"mass": "float64"}).extend({"mass": mass})
    names = ["calibration.csv", "events.parquet", "fit.ipynb", "fit.py", "job-logs/1.log", "plots/mass.png"]
    files = {name: random.bytes(random.integers(2_000, 900_000)) for name in names}
    files["dimuon.root"] = (folder / "dimuon.root").read_bytes()
    store(ada, {f"analysis/{name}": body for name, body in files.items()})
    ada.page.goto(f"{ada.console}/files/{ada.bucket}/analysis/?file=dimuon.root")
    expect(ada.page.frame_locator("iframe").locator(".canvas svg text").first).to_be_attached()
    ada.page.screenshot(path=IMAGES / "console-files.png")

    page = new_page(color_scheme="dark")
    page.goto(demo_of_module.described["console_url"])
    page.get_by_role("link", name="Operate").click()
    expect(page.get_by_role("region", name="Requests")).to_contain_text("At most")
    page.screenshot(path=IMAGES / "console-overview.png")
