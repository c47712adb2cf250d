"""A node that runs each process in its own OS process, unless a test specifies otherwise."""

import pytest

from wetware import Node
from wetware.spawn.options import Options

__all__ = ["BOTH_WAYS", "IN_THE_NODE", "NODES", "ON_BOTH_NODES", "IsolatedNode"]


class IsolatedNode(Node):
    async def _spawn(self, program, options):  # runs and interpreters also start here
        return await super()._spawn(program, Options(**{"isolation": "process", **options.given}))

    @property
    def is_forking(self):
        """Whether the node is waiting for workers that it has requested."""
        workers = self._parts[2]._workers
        return workers is not None and workers._requested_count > 0


NODES = {"shared": Node, "process": IsolatedNode}
BOTH_WAYS = ["shared", pytest.param("process", marks=pytest.mark.slow)]
"""Parameters for tests that apply to both isolation modes."""
ON_BOTH_NODES = pytest.mark.parametrize(
    "node_class",
    [
        pytest.param(Node, id=pytest.HIDDEN_PARAM),
        pytest.param(IsolatedNode, id="process", marks=pytest.mark.slow),
    ],
)
"""Runs one test in both modes, in a file whose other tests are not isolated."""
IN_THE_NODE = pytest.mark.parametrize("node", ["shared"], indirect=True)
"""Marks a test that applies only to processes that share the node's OS process."""
