"""Three machines become a site by what the page on installing says, line by line."""

from pathlib import Path

import pytest

from harness.installed import InstalledSite
from harness.machines import Machines, can_have_machines

pytestmark = pytest.mark.full


@pytest.mark.root
@pytest.mark.skipif(not can_have_machines(), reason="needs root")
def test_three_machines_become_a_site(folder: Path) -> None:
    with Machines(folder, 3) as machines:
        site = InstalledSite(machines).install()
        assert len(site.ctl("mucuractl drive list")["drives"]) == 6
