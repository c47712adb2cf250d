"""A node in each isolation mode."""

import pytest
from isolated_node import BOTH_WAYS, NODES


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    """Provide a node in each isolation mode, since both give the same guarantees."""
    async with shared_node(NODES[request.param], runners=2) as node:
        yield node


@pytest.fixture(scope="session", autouse=True)
def _faults_are_told():
    """Enable faulthandler, so that an engine crash names its test."""
    import faulthandler

    if not faulthandler.is_enabled():
        faulthandler.enable()
