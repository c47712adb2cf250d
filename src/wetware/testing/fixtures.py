"""The pytest fixtures. They need the extra `testing`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from wetware.base.distribution.extras import extra_command
from wetware.node import Node
from wetware.testing.cluster import LocalCluster
from wetware.testing.fakes import Fake
from wetware.testing.functions import FunctionRun, run_function

try:
    import pytest_asyncio
except ModuleNotFoundError:
    raise pytest.UsageError(
        f"the fixtures of wetware.testing need pytest-asyncio: {extra_command('testing')}"
    ) from None

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Coroutine

__all__ = ["ww_cluster", "ww_fake", "ww_node", "ww_run_function"]


@pytest_asyncio.fixture
async def ww_node(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Node]:
    """Provide a node in the test's process, with an empty store and no blobs."""
    folder = tmp_path_factory.mktemp("ww_node")
    async with Node(data=folder / "data", blob_dir=folder / "blobs") as node:
        yield node


@pytest_asyncio.fixture
async def ww_cluster(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[LocalCluster]:
    """Provide a cluster of the nodes anna, bert and cleo. A failed test's report shows their logs."""
    async with LocalCluster(
        tmp_path_factory.mktemp("ww_cluster"), options=("--serve", "127.0.0.1:*")
    ) as cluster:
        yield cluster
        for name, node in cluster.nodes.items():
            print(f"node {name}:", *node.log, sep="\n")  # noqa: T201 - pytest captures it


@pytest.fixture
def ww_fake() -> type[Fake]:
    """Provide `Fake`, which creates capabilities that record their calls."""
    return Fake


@pytest.fixture
def ww_run_function(ww_node: Node) -> partial[Coroutine[object, object, FunctionRun]]:
    """Provide `run_function` for the node `ww_node`."""
    return partial(run_function, ww_node)
