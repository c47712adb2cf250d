"""Refused memory growth in components, and the resulting exit reasons."""

import pytest

from wetware import Limits
from wetware.process.reasons import Exited, Limit, Trapped

RUN = '(func $run (result (result)) (canon lift (core func $i "run")))'
SHOWN = '(instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown))'
SMALL = Limits(memory=1 << 20)
PLAIN = "(core instance $i (instantiate $m))"

GROW = """(memory 1) (func (export "run") (result i32)
    (if (i32.eq (memory.grow (i32.const 1000)) (i32.const -1)) (then %s)) %s)"""


def component(core, instances=PLAIN, before="", after=""):
    return f"(component {before} (core module $m {core}) {instances} {RUN} {SHOWN} {after})".encode()


def growing(then, result, **parts):
    return component(GROW % (then, result), **parts)


async def ended(node, source, limits=SMALL):
    process = await node.spawn(source, limits=limits)
    return await process.monitor()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("then", "result", "how"),
    [
        ("unreachable", "(i32.const 0)", "trapped: unreachable instruction executed"),
        ("", "(i32.const 1)", "exited with code 1"),
    ],
)
async def test_crash_after_memory_growth_was_refused_is_attributed_to_the_memory_limit(
    node, then, result, how
):
    assert await ended(node, growing(then, result)) == Limit("memory", None, SMALL.memory, how)


async def test_guest_that_handles_a_failed_memory_grow_exits_normally(node):
    assert await ended(node, growing("", "(i32.const 0)")) == Exited(0)


async def test_crash_keeps_its_exit_reason_if_no_memory_growth_was_refused(node):
    roomy = Limits(memory=128 << 20)
    assert await ended(node, growing("unreachable", "(i32.const 1)"), roomy) == Exited(1)
    assert await ended(node, growing("", "unreachable"), roomy) == Trapped("unreachable instruction executed")


async def test_growing_past_the_declared_maximum_is_not_reported_as_the_memory_limit(node):
    source = growing("unreachable", "(i32.const 0)").replace(b"(memory 1)", b"(memory 1 2)")
    assert await ended(node, source) == Trapped("unreachable instruction executed")


async def test_crash_after_table_growth_was_refused_is_attributed_to_the_memory_limit(node):
    core = """(table $t 1 funcref) (func (export "run") (result i32)
        (if (i32.eq (table.grow $t (ref.null func) (i32.const 1000000)) (i32.const -1)) (then unreachable))
        (i32.const 0))"""
    reason = await ended(node, component(core))
    assert reason == Limit("memory", None, SMALL.memory, "trapped: unreachable instruction executed")


async def test_refused_memory_growth_is_detected_in_any_module_of_a_component(node):
    """Three modules grow and one does not. The refused one is neither the first nor the last."""
    grow = '(memory 1) (func (export "grow") (result i32) (memory.grow (i32.const %d)))'
    instances = f"""
        (core module $quiet (func (export "nothing")))
        (core module $n {grow % 1} (func))
        (core module $p {grow % 1000})
        (core instance (instantiate $quiet))
        (core instance $a (instantiate $n))
        (core instance $b (instantiate $p))
        (core instance $i (instantiate $m (with "a" (instance $a)) (with "b" (instance $b))))"""
    core = """(import "a" "grow" (func $a (result i32))) (import "b" "grow" (func $b (result i32)))
        (memory 1)
        (func (export "run") (result i32)
          (if (i32.eq (call $a) (i32.const -1)) (then unreachable))
          (if (i32.eq (memory.grow (i32.const 1)) (i32.const -1)) (then unreachable))
          (i32.eq (call %s) (i32.const -1)))"""
    assert await ended(node, component(core % "$a", instances=instances)) == Exited(0)
    reason = await ended(node, component(core % "$b", instances=instances))
    assert reason == Limit("memory", None, SMALL.memory, "exited with code 1")


async def test_growth_instrumentation_keeps_existing_indices_valid(node):
    """Types, aliases, imports and functions of every kind precede the growth."""
    before = """
        (import "wasi:clocks/monotonic-clock@0.2.0" (instance $clock (export "now" (func (result u64)))))
        (type $pair (tuple u32 u32))
        (alias export $clock "now" (func $now))
        (core func $core_now (canon lower (func $now)))
        (core module $other (func (export "seven") (result i32) (i32.const 7)) (table (export "t") 1 funcref))
        (core instance $o (instantiate $other))
        (alias core export $o "t" (core table $table))
        (alias core export $o "seven" (core func $seven))"""
    instances = """
        (core instance $given (export "now" (func $core_now)) (export "seven" (func $seven)))
        (core instance $i (instantiate $m (with "given" (instance $given))))"""
    core = """(import "given" "now" (func $now (result i64)))
        (import "given" "seven" (func $seven (result i32)))
        (memory 1)
        (func (export "run") (result i32)
          (if (i64.eqz (call $now)) (then unreachable))
          (if (i32.ne (call $seven) (i32.const 7)) (then unreachable))
          (i32.eq (memory.grow (i32.const 1000)) (i32.const -1)))"""
    after = '(func $again (result u64) (canon lift (core func $i "seven64")))'
    source = component(
        core.replace("(func (export", '(func (export "seven64") (result i64) (i64.const 7)) (func (export'),
        instances=instances,
        before=before,
        after=after + '(export "again" (func $again))',
    )
    assert await ended(node, source, Limits(memory=128 << 20)) == Exited(0)
    assert isinstance(await ended(node, source), Limit)


@pytest.mark.slow  # building and compiling the component takes 40 seconds
async def test_python_component_that_allocates_too_much_ends_at_the_memory_limit(node, py_component):
    """The component has many linked modules, one of which contains the allocator."""
    command = py_component("command")
    small = Limits(memory=64 << 20)
    process = await node.spawn(command, args=["hoard"], limits=small, stderr="null")
    reason = await process.monitor()
    assert isinstance(reason, Limit)
    assert reason.which == "memory"
    assert process.info().memory > 1 << 20
    process = await node.spawn(command, args=["fail"], limits=small, stderr="null")
    assert await process.monitor() == Exited(1)
