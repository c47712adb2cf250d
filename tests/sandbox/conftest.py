"""Fixtures that the sandbox tests share."""

import pytest
from isolation_modes import isolation_fixture

from wetware import Node

isolation = isolation_fixture("process")


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running
        assert running.ps() == [], "something was left running"
