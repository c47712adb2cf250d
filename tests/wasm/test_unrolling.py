"""A module with unrolled loops stays valid, computes the same, and can still be interrupted."""

import random

import pytest
from wasmtime import Engine, Instance, Module, Store

from wetware import Node
from wetware.wasm.compiling.rewrites import unrolling
from wetware.wasm.compiling.rewrites.unrolling import MAX_BODY_BYTES, SMALL_MODULE_BYTES, unroll
from wetware.wasm.runtime.engine import wat_to_wasm

FUNCTIONS = 12
"""The number of generated functions per module."""


class Generated:
    """Generates a random function with loops of every shape. Each loop consumes fuel, so all terminate."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.names = 0

    def function(self, name, parts=1):
        body = " ".join(
            f"(global.set $fuel (i32.const 300)) (block $part{part} {self.statements(0, [f'$part{part}'])})"
            for part in range(parts)
        )
        return f"""(func (export "{name}") (result i32) (local $a i32) (local $v v128) (local $i i32) {body}
            (i32.add (local.get $a) (i32x4.extract_lane 1 (local.get $v))))"""

    def statements(self, depth, labels):
        return " ".join(self.statement(depth, labels) for _ in range(self.random.randint(1, 6 - depth)))

    def label(self):
        self.names += 1
        return f"$l{self.names}"

    def statement(self, depth, labels):
        number = self.random.randint(0, 1 << 30)
        test = f"(i32.and (local.get $a) (i32.const {1 << self.random.randint(0, 6)}))"
        kind = self.random.choice(SHAPES if depth < 5 else SHAPES[:9])
        name = self.label()
        match kind:
            case "mix":
                return (
                    f"(local.set $a (i32.add (i32.mul (local.get $a) (i32.const 31)) (i32.const {number})))"
                )
            case "vector":
                return "(local.set $v (i32x4.add (local.get $v) (i32x4.splat (local.get $a))))"
            case "memory":
                place = "(i32.and (local.get $a) (i32.const 1020))"
                return f"(i32.store {place} (i32.add (i32.load offset=8 {place}) (local.get $a)))"
            case "fill":
                return "(memory.fill (i32.const 64) (local.get $a) (i32.const 9))"
            case "call":
                return "(local.set $a (call $helper (local.get $a)))"
            case "branch" if labels:
                return f"(br_if {self.random.choice(labels)} {test})"
            case "leave" if labels:
                return f"(if {test} (then (br {self.random.choice(labels)})))"
            case "table" if labels:
                chosen = " ".join(self.random.choice(labels) for _ in range(self.random.randint(1, 5)))
                return f"(if {test} (then (br_table {chosen} (i32.and (local.get $a) (i32.const 3)))))"
            case "return":
                last = "(i32.and (local.get $a) (i32.const 1023))"
                return f"(if (i32.eq {last} (i32.const 77)) (then (return (local.get $a))))"
            case "block":
                return f"(block {name} {self.statements(depth + 1, [*labels, name])})"
            case "typed":
                inner = self.statements(depth + 1, labels)
                return f"(local.set $a (block (result i32) {inner} (local.get $a)))"
            case "if":
                inner = self.statements(depth + 1, labels), self.statements(depth + 1, labels)
                return f"(if {test} (then {inner[0]}) (else {inner[1]}))"
            case "loop" | "again":
                again = f"(br_if {name} {test})" if kind == "again" else f"(br {name})"
                return f"""(loop {name}
                    (br_if {labels[0]} (i32.eqz (global.get $fuel)))
                    (global.set $fuel (i32.sub (global.get $fuel) (i32.const 1)))
                    {self.statements(depth + 1, [*labels, name])} {again})"""
        return "(nop)"


SHAPES = (
    *("mix", "vector", "memory", "fill", "call", "branch", "leave", "table", "return"),
    *("block", "typed", "if", "loop", "again", "again"),
)


def module(seed, parts=1):
    made = (Generated(f"{seed} {number}").function(f"f{number}", parts) for number in range(FUNCTIONS))
    functions = " ".join(made)
    helper = "(func $helper (param i32) (result i32) (i32.rotl (local.get 0) (i32.const 5)))"
    return wat_to_wasm(
        f"""(module (memory (export "memory") 1) (global $fuel (mut i32) (i32.const 0))
        {helper} {functions})""".encode()
    )


def results(engine, bytecode):
    store = Store(engine)
    exports = Instance(store, Module(engine, bytecode), []).exports(store)
    found = [exports[f"f{number}"](store) for number in range(FUNCTIONS)]
    return found, bytes(exports["memory"].read(store, 0, 1100))


def check(seeds, parts=1):
    engine, unrolled = Engine(), 0
    for seed in seeds:
        before = module(seed, parts)
        after = unroll(before)
        unrolled += after is not before
        assert results(engine, after) == results(engine, before), f"the module of seed {seed}"
    assert unrolled > len(seeds) / 2


@pytest.mark.slow
def test_generated_functions_give_the_same_results_after_unrolling():
    check(range(40))


@pytest.mark.soak
def test_many_generated_functions_give_the_same_results_after_unrolling():
    check(range(40, 3_000))


@pytest.mark.nightly
def test_very_large_functions_give_the_same_results_after_unrolling():
    assert len(module(0, parts=300)) > FUNCTIONS * 100_000
    check(range(4), parts=300)


LOOP = """(loop $again (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 1)))
    (br_if $again (i32.lt_u (i32.load (i32.const 0)) (i32.const 1000))))"""


def with_code(body, size=SMALL_MODULE_BYTES):
    return wat_to_wasm(f'(module (memory 1) (func (export "_start") {body} {"(nop)" * size}))'.encode())


@pytest.mark.parametrize(
    "body",
    [
        "",
        LOOP.replace("(loop $again", "(loop $again (memory.fill (i32.const 0) (i32.const 0) (i32.const 9))"),
        LOOP.replace("(loop $again", "(loop $again" + "(nop)" * MAX_BODY_BYTES),
        "(drop (loop (result i32) (i32.const 1)))",
    ],
    ids=["no loop", "one that fills memory", "a long one", "one with a result"],
)
def test_loops_that_cannot_be_unrolled_are_left_unchanged(body):
    source = with_code(body)
    assert unroll(source) is source


def test_loops_of_a_small_module_are_not_unrolled():
    assert unroll(with_code(LOOP, size=10)) == with_code(LOOP, size=10)
    assert len(unroll(with_code(LOOP))) > len(with_code(LOOP))


async def test_unrolled_loop_can_be_preempted_and_killed():
    source = with_code("(loop $again (br $again))")
    assert len(unroll(source)) > len(source) + 2 * unrolling.MIN_UNROLL_FACTOR
    async with Node(runners=1, cache=False) as node:
        process = await node.spawn(source)
        process.pause()
        process.resume()
        other = await node.spawn(with_code(LOOP))
        assert await other.wait() == 0
        process.kill()
        assert str(await process.monitor()) == "killed"
