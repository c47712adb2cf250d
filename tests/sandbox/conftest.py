"""Fixtures that the sandbox tests share."""

import pytest

from wetware import Node


@pytest.fixture
async def node():
    async with Node() as running:
        yield running
        assert running.ps() == [], "something was left running"
