"""Fixtures for the tests of accounts."""

import pytest

from harness.identity_provider import IdentityProvider
from harness.researcher import Researcher


@pytest.fixture(scope="module")
def demo(demo_of_module):
    return demo_of_module


@pytest.fixture(scope="module")
def provider(demo):
    """Members of /juno are admitted at once, and members of /guests after approval."""
    with IdentityProvider(demo) as running:
        demo.ctl().run("group", "create", "hosts")
        running.register(demo, "--admit", "/juno", "--approve", "/guests", "--approvers", "hosts")
        yield running


@pytest.fixture
def invite(demo, folder):
    return lambda name, *options: Researcher.invited(demo, folder, name, *options)
