import pytest

from wetware.kv import store_neighbours


@pytest.fixture(autouse=True)
def _found_the_store_quickly(monkeypatch):
    monkeypatch.setattr(store_neighbours, "DISCOVERY_TIMEOUT_SECONDS", 0.1)
