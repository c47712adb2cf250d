"""A cluster of mixed architectures: programs share a CID, and each machine compiles its own native code.

A node with an interpreting engine stands in for another architecture. Neither kind can run code compiled for
the other.
"""

import asyncio

import pytest
from memory_cluster import EXIT_7, SLEEP, WAIT_SECONDS, Cluster, Member

from wetware import Node
from wetware.errors import LocalError
from wetware.process.reasons import Killed, Linked, Trapped
from wetware.wasm.runtime.engine import Engine, InvalidModuleError, wat_to_wasm


@pytest.fixture
async def mixed():
    """Provide a native and an interpreting node, as clients see them."""
    cluster = Cluster(1)
    cluster.nodes.append(Node(runners=1, interpreted=True))
    cluster.members.append(Member(cluster, cluster.nodes[1], "node 1"))
    async with asyncio.timeout(WAIT_SECONDS), cluster:
        yield cluster, [(await cluster.client(number)).node for number in range(2)]


async def test_same_cid_runs_on_nodes_with_different_cpu_architectures(mixed):
    cluster, (native, other) = mixed
    one = await native.spawn(EXIT_7)
    two = await other.spawn(one.cid)  # fetches the bytecode from the first node, but compiles it itself
    assert (await one.wait(), await two.wait()) == (7, 7)
    assert one.cid == two.cid
    assert cluster.nodes[1].bytecode.get(one.cid) == wat_to_wasm(EXIT_7)


async def test_code_compiled_for_another_engine_is_refused(tmp_path):
    engines = [Engine(), Engine(interpreted=True)]
    module = wat_to_wasm(EXIT_7)
    try:
        for maker, user in (engines, engines[::-1]):
            path = tmp_path / maker.target.split()[0]
            compiled = maker.compile(module)
            path.write_bytes(compiled.serialize())
            maker.load(path).close()
            with pytest.raises(InvalidModuleError, match="compiled"):
                user.load(path)
            compiled.close()
    finally:
        for engine in engines:
            engine.close()
    assert engines[0].target != engines[1].target


async def test_program_output_is_the_same_on_both_cpu_architectures(mixed, c_program):
    """Like all large remote programs, this one is compiled in a child process."""
    _, nodes = mixed
    said = []
    for node in nodes:
        process = await node.spawn(c_program("compute"), args=["12"], stdout="pipe")
        said.append((await process.stdout.read(), await process.wait()))
    assert said[0] == said[1]
    assert said[0][1] == 12


async def test_exit_reasons_are_the_same_on_both_cpu_architectures(mixed):
    _, nodes = mixed
    for node in nodes:
        trapped = await node.spawn(b'(module (func (export "_start") unreachable))')
        assert await trapped.monitor() == Trapped("unreachable instruction executed")
        spinning = await node.spawn(b'(module (func (export "_start") (loop $l (br $l))))')
        await spinning.pause(force=True)
        assert (await spinning.info()).state == "paused"
        await spinning.kill()
        assert await spinning.monitor() == Killed()


async def test_links_work_between_nodes_with_different_cpu_architectures(mixed):
    _, (native, other) = mixed
    one, two = await native.spawn(SLEEP), await other.spawn(SLEEP)
    await one.link(two)
    await two.kill()
    assert await one.monitor() == Linked(two.address, two.address)


async def test_node_refuses_to_spawn_a_program_object_that_another_node_loaded(mixed):
    cluster, _ = mixed
    program = await cluster.nodes[0].load(EXIT_7)
    with pytest.raises(LocalError, match="loaded by another node"):
        await cluster.nodes[1].spawn(program)
