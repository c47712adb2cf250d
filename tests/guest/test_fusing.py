"""Fusing the linked modules of a component preserves its behavior."""

import random

import pytest

from wetware.process.reasons import Exited
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.index_spaces import IndexSpaces
from wetware.wasm.python.patches.fusing import merge_core_modules
from wetware.wasm.runtime.engine import wat_to_wasm

# State shared by linked libraries: `late` calls a function that a later library puts into the table.
ENVIRONMENT = """(core module $environment
    (memory (export "memory") 2 3) (table (export "table") 8 funcref)
    (global (export "base") i32 (i32.const 2)) (global (export "address") (mut i32) (i32.const -70000))
    (global (export "stack") (mut i32) (i32.const 1000))
    (func (export "late") (param i32) (result i32)
      (call_indirect (param i32) (result i32) (local.get 0) (i32.const 1))))"""
SHARED = """(import "env" "memory" (memory 1)) (import "env" "table" (table 4 funcref))
    (import "env" "stack" (global $stack (mut i32))) (import "env" "base" (global $base i32))
    (import "env" "address" (global $address (mut i32)))"""
LIBRARY = f"""(core module $library (type $unused (func (param f64)))
    {SHARED} (import "env" "late" (func $late (param i32) (result i32)))
    (global $own i64 (i64.const -5)) (global $place i32 (global.get $base))
    (elem (global.get $base) func $double $pair)
    (func $double (param i32) (result i32) (i32.mul (local.get 0) (i32.const 2)))
    (func $pair (param i32) (result i32 i32) (local.get 0) (global.get $place))
    (func (export "double") (param i32) (result i32) (call $late (call $double (local.get 0))))
    (func (export "push") (param i32)
      (global.set $stack (i32.sub (global.get $stack) (i32.const 4)))
      (i32.store (global.get $stack) (local.get 0)))
    (func (export "own") (result i64) (global.get $own)))"""
MAIN = f"""(core module $main
    {SHARED} (import "library" "double" (func $double (param i32) (result i32)))
    (import "library" "push" (func $push (param i32))) (import "library" "own" (func $own (result i64)))
    (import "shim" "0" (func $shimmed (param i32) (result i32)))
    (func $check (param i32) (if (i32.eqz (local.get 0)) (then unreachable)))
    (func (export "more") (param i32) (result i32) (i32.add (local.get 0) (i32.const 1)))
    (func (export "run") (result i32) (local $n i32)
      (call $check (i32.eq (call $double (i32.const 20)) (i32.const 41)))
      (call $check (i32.eq (call $shimmed (i32.const 6)) (i32.const 7)))
      (call $push (i32.const 77))
      (call $check (i32.eq (global.get $stack) (i32.const 996)))
      (call $check (i32.eq (i32.load (i32.const 996)) (i32.const 77)))
      (call $check (i64.eq (call $own) (i64.const -5)))
      (call $check (i32.eq (global.get $address) (i32.const -70000)))
      (call_indirect (param i32) (result i32 i32) (i32.const 9) (i32.add (global.get $base) (i32.const 1)))
      (block $sum (param i32 i32) (result i32) i32.add)
      (call $check (i32.eq (i32.const 11)))
      (call $check (i32.eq (memory.grow (i32.const 1)) (i32.const 2)))
      (call $check (i32.eq (memory.grow (i32.const 1)) (i32.const -1)))
      (call $check (ref.is_null (table.get (i32.const 7))))
      (block $two (block $one (block $none (br_table $none $one $two (i32.const 1))) unreachable)
        (local.set $n (select (result i32) (i32.const 0) (i32.const 1) (i32.const 1)))
        (return (local.get $n)))
      unreachable))"""
LINKED = """(core module $shims (table (export "$imports") 1 1 funcref)
      (func (export "0") (param i32) (result i32)
        (call_indirect (param i32) (result i32) (local.get 0) (i32.const 0))))
    (core module $fixup (import "" "0" (func (param i32) (result i32)))
      (import "" "$imports" (table 1 1 funcref)) (elem (i32.const 0) func 0))
    (core module $first (import "env" "table" (table 4 funcref))
      (import "main" "more" (func $more (param i32) (result i32))) (elem (i32.const 1) func $more))
    (core instance $shim (instantiate $shims))
    (alias core export $shim "0" (core func $shimmed)) (core instance $calls (export "0" (func $shimmed)))
    (core instance $env (instantiate $environment))
    (core instance $lib (instantiate $library (with "env" (instance $env))))
    (core instance $i (instantiate $main
      (with "env" (instance $env)) (with "library" (instance $lib)) (with "shim" (instance $calls))))
    (core instance (instantiate $first (with "env" (instance $env)) (with "main" (instance $i))))
    (alias core export $i "more" (core func $more))
    (alias core export $shim "$imports" (core table $table))
    (core instance $given (export "$imports" (table $table)) (export "0" (func $more)))
    (core instance (instantiate $fixup (with "" (instance $given))))
    (func $run (result (result)) (canon lift (core func $i "run")))
    (instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown))"""


def linked(*changes):
    text = f"(component {ENVIRONMENT} {LIBRARY} {MAIN} {LINKED})"
    for old, new in changes:
        assert old in text
        text = text.replace(old, new, 1)
    return wat_to_wasm(text.encode())


async def test_merging_the_modules_of_a_component_preserves_its_result(node):
    source = linked()
    fused = merge_core_modules(source)
    assert len(IndexSpaces(source).modules) == 6
    assert len(IndexSpaces(fused).modules) == 3
    assert read_component(fused).exports == read_component(source).exports
    for component in (source, fused):
        process = await node.spawn(component)
        assert await process.monitor() == Exited(0)


async def test_sample_component_traps_on_a_wrong_result_so_that_the_other_tests_can_fail(node):
    wrong = linked(("(i32.const 41)", "(i32.const 40)"))
    process = await node.spawn(merge_core_modules(wrong))
    assert (await process.monitor()).kind == "trapped"


@pytest.mark.parametrize(
    "change",
    [
        ('(func (export "own")', '(start 0) (func (export "own")'),
        ('(func (export "own")', '(memory 1) (func (export "own")'),
        ('(func (export "own")', '(data (i32.const 0) "a") (func (export "own")'),
        ('(func (export "own")', '(elem func 0) (func (export "own")'),
        ('(func (export "own")', '(tag) (func (export "own")'),
        ('(export "$imports") 1 1', '(export "$other") 1 1'),
    ],
)
def test_unrecognized_component_is_left_unchanged(change):
    changes = [change]
    if "$other" in change[1]:
        changes.append(('$shim "$imports"', '$shim "$other"'))
    source = linked(*changes)
    assert merge_core_modules(source) is source


@pytest.mark.search
@pytest.mark.slow
def test_merging_the_modules_of_a_corrupted_component_raises_no_error():
    source, chosen = linked(), random.Random(3)
    for _ in range(300):
        damaged = bytearray(source)
        for _ in range(chosen.randrange(1, 4)):
            damaged[chosen.randrange(8, len(damaged))] = chosen.randrange(256)
        assert isinstance(merge_core_modules(bytes(damaged)), bytes)
        assert isinstance(merge_core_modules(source[: chosen.randrange(8, len(source))]), bytes)
