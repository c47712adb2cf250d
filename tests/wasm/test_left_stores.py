"""The wasmtime stores of ended interpreters are deleted soon after the result is returned."""

import weakref
from functools import partial
from types import SimpleNamespace

from memory_cluster import until

from wetware import Node
from wetware.wasm.runtime.engine import MAX_DEFERRED_STORES, Engine
from wetware.wasm.runtime.image_memory import ImageMemories


async def test_closed_node_leaves_no_engine_behind():
    async with Node(runners=1) as node:
        await (await node.spawn(b'(module (memory 1) (func (export "_start")))')).wait()
        memories = weakref.ref(node._parts[0].memories)
    del node
    await until(lambda: memories() is None)  # the thread that closed the engine may still be returning


def test_only_a_limited_number_of_wasmtime_stores_can_await_deletion():
    deleted = []

    def store(number):
        return SimpleNamespace(close=partial(deleted.append, number))

    engine = Engine()
    other = engine.create_companion_engine(ImageMemories())
    for number in range(MAX_DEFERRED_STORES):
        other.defer_store_deletion(store(number))
    assert deleted == []
    engine.reclaim_memories()
    assert deleted == [*range(MAX_DEFERRED_STORES)]
    for number in range(MAX_DEFERRED_STORES + 1):
        other.defer_store_deletion(store(number))
    assert len(deleted) == 2 * MAX_DEFERRED_STORES + 1
    other.defer_store_deletion(store(-1))
    engine.close()
    assert deleted[-1] == -1
