"""A module instrumented to report refused table growth stays valid and computes the same."""

import random

import pytest

from wetware import Limits, Node
from wetware.process.reasons import Exited, Limit, Trapped
from wetware.wasm.binary.module import read_module
from wetware.wasm.compiling.rewrites.refused_tables import report_refused_table_growth
from wetware.wasm.runtime.engine import wat_to_wasm

SMALL = Limits(memory=1 << 20)
UNREACHABLE = Trapped("unreachable instruction executed")
GROW = """(module {before} (func (export "_start")
    (if (i32.eq (table.grow {name} (ref.null {type}) (i32.const {count})) (i32.const -1)) (then {then}))))"""


def growing(before="(table $t 1 funcref)", name="$t", type="func", count=1_000_000, then="unreachable"):  # noqa: A002
    return GROW.format(before=before, name=name, type=type, count=count, then=then).encode()


COMPONENT = b"""(component
    (@custom "odd" "x") (type $main (func (result (result))))
    (core module $main (table $t 1 funcref) (func (export "run") (result i32)
        (if (i32.eq (table.grow $t (ref.null func) (i32.const 1000000)) (i32.const -1)) (then unreachable))
        (i32.const 0)))
    (core instance $i (instantiate $main))
    (func $run (type $main) (canon lift (core func $i "run")))
    (instance $command (export "run" (func $run)))
    (export "wasi:cli/run@0.2.0" (instance $command)))"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node, runners=1, cache=False) as node:
        yield node


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        growing(),
        growing("(memory 3) (table $t 1 funcref)"),
        growing("(table 5 funcref) (table $t 1 externref)", type="extern"),
        growing("(table $t 1 1000002 funcref)"),
        growing("(memory 1) (memory 1) (global i32 (i32.const 7)) (table $t 1 funcref)"),
        COMPONENT,
    ],
    ids=["no memory", "a memory", "another type", "a maximum beyond the limit", "two memories", "component"],
)
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_crash_after_a_failed_grow_is_reported_as_the_memory_limit(node, source, isolation):
    process = await node.spawn(source, limits=SMALL, isolation=isolation)
    assert await process.monitor() == Limit("memory", None, SMALL.memory, str(UNREACHABLE))


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (growing(then=""), Exited(0)),
        (growing(count=100), Exited(0)),
        (growing("(table $t 1 1000 funcref)"), UNREACHABLE),
        (growing(count=100, then="")[:-2] + b" unreachable))", UNREACHABLE),
    ],
    ids=["survived", "granted", "beyond its own maximum", "granted, and then another end"],
)
async def test_exit_unrelated_to_table_growth_is_not_reported_as_the_memory_limit(node, source, reason):
    process = await node.spawn(source, limits=SMALL)
    assert await process.monitor() == reason


async def test_permitted_growth_works_for_all_table_types(node):
    """Each function reads back what it stored, in tables of several types and index widths."""
    source = b"""(module (type $f (func)) (table $a 1 externref)
        (table $b 1 (ref null $f)) (table $c i64 1 funcref)
        (elem declare func $g) (func $g (type $f))
        (func (export "_start")
        (if (i32.ne (table.grow $a (ref.null extern) (i32.const 64)) (i32.const 1)) (then unreachable))
        (if (i32.ne (table.grow $b (ref.func $g) (i32.const 64)) (i32.const 1)) (then unreachable))
        (if (i64.ne (table.grow $c (ref.func $g) (i64.const 15)) (i64.const 1)) (then unreachable))
        (call_ref $f (table.get $b (i32.const 64)))
        (call_indirect $c (type $f) (i64.const 15))
        (if (i64.ne (table.size $c) (i64.const 16)) (then unreachable))))"""
    process = await node.spawn(source)
    assert await process.monitor() == Exited(0)


def test_module_without_table_growth_is_unchanged():
    for text in (
        "(module (memory 1) (func (drop (memory.grow (i32.const 1)))))",
        "(module (table 1 funcref))",
    ):
        source = wat_to_wasm(text.encode())
        assert report_refused_table_growth(source) is source


def test_instrumenting_table_growth_keeps_existing_indices_unchanged():
    source = wat_to_wasm(
        growing('(memory 1) (global i32 (i32.const 7)) (table $t 1 funcref) (export "t" (table 0))')
    )
    before, after = read_module(source), read_module(report_refused_table_growth(source))
    assert (after.imports, after.exports, after.tables) == (before.imports, before.exports, before.tables)
    assert after.functions[: len(before.functions)] == before.functions
    assert after.types[: len(before.types)] == before.types
    assert after.memories[:-1] == before.memories


@pytest.mark.search
def test_instrumenting_a_corrupted_module_raises_no_error():
    source, draw = wat_to_wasm(growing()), random.Random(7)
    for _ in range(2000):
        damaged = bytearray(source)
        for _ in range(draw.randint(1, 4)):
            damaged[draw.randrange(8, len(damaged))] = draw.randrange(256)
        cut = bytes(damaged[: draw.randint(8, len(damaged))])
        assert isinstance(report_refused_table_growth(cut), bytes)
