"""Deep recursion works as in CPython, is counted as memory, and never corrupts the heap."""

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.process.reasons import Exited, Limit, Trapped
from wetware.wasm.memory.memory_budget import without_allowance

pytestmark = OTHER_MODE_NIGHTLY

MIB = 1 << 20
DESCEND = """
import functools, sys
sys.setrecursionlimit(1_000_000)
@functools.cache
def descend(levels, then):
    return descend(levels - 1, then) if levels else then()
"""
ENDLESS_JSON = """
import json
def parse():
    try:
        json.loads('[' * 200_000)
    except RecursionError:
        return 'too deep'
"""


@pytest.mark.nightly
async def test_deep_recursion_through_c_uses_extra_stack_segments_and_frees_them(node):
    async with node.interpreter() as python:
        await python.run(DESCEND)
        first = await python.run("descend(5000, lambda: 'bottom')")
        assert first.value == "bottom"
        endless = await python.run("descend(-1, None)", timeout="4m")  # formatting the traceback is slow
        assert "RecursionError" in endless.stderr
        again = await python.run(
            "[descend(5000, lambda: 1) + (descend.cache_clear() or 0) for _ in range(20)]"
        )
        assert again.value == [1] * 20
        assert again.memory < endless.memory + 10 * MIB


async def test_endless_c_recursion_raises_recursion_error_on_the_last_stack_segment(node):
    result = await node.run(f"{DESCEND}{ENDLESS_JSON}descend(7000, parse)")
    assert (result.value, result.reason) == ("too deep", Exited(0))


@pytest.mark.slow
@pytest.mark.parametrize("link", ["(0, chain)", "[chain]"])
async def test_a_long_chain_of_containers_is_freed(node, link):
    result = await node.run(f"chain = None\nfor _ in range(1_000_000): chain = {link}\ndel chain\n'freed'")
    assert (result.value, result.reason) == ("freed", Exited(0))


@pytest.mark.slow
async def test_deep_recursion_inside_isinstance_raises_recursion_error(node):
    result = await node.run("kinds = ()\nfor _ in range(700_000): kinds = (kinds,)\nisinstance(1, kinds)")
    assert "RecursionError" in result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("levels", [0, 3000], ids=["first stack", "segment"])
async def test_stack_overflow_that_cpython_does_not_detect_causes_a_trap(node, levels):
    """The buffers fill the heap below the segment, where an overflow would otherwise go unnoticed."""
    source = f"""{DESCEND}
nested = iter([1])
for _ in range(60_000):
    nested = map(abs, nested)
buffers = [bytearray(1 << 20) for _ in range(20)]
descend({levels}, lambda: next(nested))
"""
    assert (await node.run(source)).reason == Trapped("out-of-bounds memory access")


@pytest.mark.slow
@pytest.mark.parametrize("isolation", [None, pytest.param("process", marks=pytest.mark.slow)])
async def test_the_native_stack_counts_against_the_memory_limit(node, isolation):
    options = {"isolation": isolation} if isolation else {}
    plain = await node.run(ENDLESS_JSON, **options)
    deep = await node.run(f"{ENDLESS_JSON}parse()", **options)
    assert deep.value == "too deep"
    tight = Limits(memory=without_allowance(plain.memory) + 9 * MIB)
    assert (await node.run(ENDLESS_JSON, limits=tight, **options)).ok
    ended = await node.run(f"{ENDLESS_JSON}parse()", limits=tight, **options)
    assert isinstance(ended.reason, Limit)
    assert (ended.reason.which, ended.reason.allowed) == ("memory", tight.memory)


@pytest.mark.slow
async def test_stack_memory_used_by_one_snippet_is_available_to_the_next(node):
    async with node.interpreter(limits=Limits(memory="128MiB")) as python:
        # The interpreter's size varies between builds. This leaves 5 of the 120 MiB that memories and stacks
        # get, and the recursion uses 10.
        size = 115 * MIB - (await python.run(ENDLESS_JSON)).memory
        assert (await python.run("parse()")).value == "too deep"
        assert (await python.run(f"len(bytearray({size}))")).value == size
