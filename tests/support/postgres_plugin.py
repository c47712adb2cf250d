"""Runs tests with the stores of their nodes in PostgreSQL: `pytest -p postgres_plugin tests/durable_actors`.

The nodes that a test starts share one new database. Tests of replicas, or of separate stores, cannot pass.
"""

from functools import partial

import node_fleet
import pytest
from postgres_server import postgres_servers

from wetware.kv.cluster_store import ClusterStore

_SERVER = pytest.StashKey()
_PATCH = pytest.StashKey()
_DATABASES = pytest.StashKey()
_INIT = ClusterStore.__init__
_ENVIRONMENT = node_fleet.environment


@pytest.hookimpl(wrapper=True)
def pytest_runtestloop(session):
    with postgres_servers() as another, pytest.MonkeyPatch.context() as patch:
        session.stash[_SERVER] = another().create("-cmax_connections=300")
        session.stash[_PATCH], session.stash[_DATABASES] = patch, []
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item, nextitem):
    """Choose the database before any fixture starts a node, and keep it as long as the file's fixtures."""
    server, patch, databases = (item.session.stash[key] for key in (_SERVER, _PATCH, _DATABASES))
    databases.append(server.new_database())
    default = server.address(databases[-1])

    def init(self, data, blobs, address="", *rest):
        _INIT(self, data, blobs, address or default, *rest)

    patch.setattr(ClusterStore, "__init__", init)
    patch.setattr(node_fleet, "environment", partial(_ENVIRONMENT, WW_START_STORE=default))
    result = yield
    while databases and (nextitem is None or nextitem.path != item.path):
        server.sql(f"drop database {databases.pop()} with (force)")
    return result
