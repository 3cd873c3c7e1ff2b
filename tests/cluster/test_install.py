"""Three machines become a site by what the page on installing says, line by line."""

import re
from pathlib import Path

import pytest

from harness.demo import REPOSITORY
from harness.installed import InstalledSite, Page
from harness.machines import Machines, can_have_machines

pytestmark = pytest.mark.full


def test_what_the_page_installs_is_there() -> None:
    files = re.findall(r"(deploy/\S+) /", " ".join(Page("install").commands))
    assert len(files) == 2 and all((REPOSITORY / file).is_file() for file in files)


@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_three_machines_become_a_site(folder: Path) -> None:
    with Machines(folder, 3) as machines:
        site = InstalledSite(machines).install()
        assert len(site.ctl("mucuractl drive list")["drives"]) == 6
