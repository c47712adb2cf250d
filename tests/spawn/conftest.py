"""A node, shared by the tests of a file."""

import pytest

from wetware import Node


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running
        assert running.ps() == [], "something was left running"
