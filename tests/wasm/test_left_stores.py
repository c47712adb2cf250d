"""The wasmtime stores of ended interpreters are deleted soon after the result is returned."""

import pytest

from wetware.wasm import capi
from wetware.wasm.engine import MAX_DEFERRED_STORES, Engine
from wetware.wasm.image_memory import ImageMemories


@pytest.fixture
def deleted(monkeypatch):
    stores = []
    monkeypatch.setattr(capi, "store_delete", stores.append)
    return stores


def test_only_a_limited_number_of_wasmtime_stores_can_await_deletion(deleted):
    engine = Engine()
    other = engine.create_companion_engine(ImageMemories())
    for number in range(MAX_DEFERRED_STORES):
        other.defer_store_deletion(number, None)
    assert deleted == []
    engine.reclaim_memories()
    assert deleted == [*range(MAX_DEFERRED_STORES)]
    for number in range(MAX_DEFERRED_STORES + 1):
        other.defer_store_deletion(number, None)
    assert len(deleted) == 2 * MAX_DEFERRED_STORES + 1
    other.defer_store_deletion(-1, None)
    engine.close()
    assert deleted[-1] == -1
