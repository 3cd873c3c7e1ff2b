"""Fixtures for the tests of the grid."""

import pytest

from harness.grid_servers import OtherStorage, TokenIssuer
from harness.grid_site import AREA, GridSite, fresh_name


@pytest.fixture(scope="module")
def issuer():
    with TokenIssuer() as running:
        yield running


@pytest.fixture(scope="module")
def site(module_folder, issuer):
    """Members of /juno/users get an account at once, and members of /juno/guests after approval."""
    with GridSite(module_folder, MUCURA_S3_TRUSTED_PROXIES="127.0.0.1") as running:
        rules = ["--admit", "/juno/users", "--approve", "/juno/guests"]
        yield running.support_juno("--issuer", issuer.url, *rules)


@pytest.fixture
def pki(site):
    return site.pki


@pytest.fixture
def place():
    """The path of a folder in the VO's area that no other test uses."""
    return f"{AREA}/{fresh_name()}"


@pytest.fixture
def other(pki):
    with OtherStorage(pki.host) as running:
        yield running
