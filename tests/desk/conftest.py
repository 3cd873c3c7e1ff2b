"""Fixtures for the tests of sync clients and network drives."""

import pytest

from harness.desk import Desk
from harness.sync_client import CURRENT, STABLE


@pytest.fixture(params=[STABLE, pytest.param(CURRENT, marks=pytest.mark.full)])
def version(request):
    return request.param


@pytest.fixture
def ada(shared_demo, folder):
    return Desk.new(shared_demo, folder)
