"""Runs tests with their stores in an existing etcd: `pytest -p etcd_plugin --etcd=etcd://…`.

Each test gets a key prefix of its own below `wetware/`.
"""

import secrets

import pytest

from wetware.kv.cluster_store import ClusterStore
from wetware.kv.etcd import EtcdEngine


def pytest_addoption(parser):
    parser.addoption("--etcd", required=True, help="the address of the etcd that keeps all stores")


@pytest.fixture(autouse=True)
def store_in_etcd(request, monkeypatch):
    address, prefix = request.config.getoption("--etcd"), secrets.token_hex(4)
    store, engine = ClusterStore.__init__, EtcdEngine.__init__
    monkeypatch.setattr(
        ClusterStore,
        "__init__",
        lambda self, data, blobs, _etcd="", *rest: store(self, data, blobs, address, *rest),
    )
    monkeypatch.setattr(EtcdEngine, "__init__", lambda self, place, ns: engine(self, place, f"{prefix}-{ns}"))
