"""A rewritten module gives the same results, and passes a check however it leaves a function."""

import pytest
import wasmtime

from wetware.wasm.compiling.rewrites.preemption_checks import add_preemption_checks
from wetware.wasm.compiling.rewrites.preparation import prepare
from wetware.wasm.runtime.engine import InvalidModuleError, wat_to_wasm

PAIR = "(i32.const 7) (i64.const 15)"


def module(results, body):
    return wat_to_wasm(
        f"""(module (import "" "tick" (func $tick)) (memory 1) (tag $error)
        (table funcref (elem $tick)) (type $plain (func))
        (func (export "f") (result {results}) (local i32) {body}))""".encode()
    )


def run(content, *, ticks):
    """Call a module's export. With `ticks`, its time slice ends during its call to the host."""
    config = wasmtime.Config()
    config.epoch_interruption = config.wasm_exceptions = True
    engine = wasmtime.Engine(config)
    store = wasmtime.Store(engine)
    store.set_epoch_deadline(1 if ticks else 2)
    tick = wasmtime.Func(store, wasmtime.FuncType([], []), engine.increment_epoch)
    return wasmtime.Instance(store, wasmtime.Module(engine, content), [tick]).exports(store)["f"](store)


@pytest.mark.guarantee("termination")
@pytest.mark.parametrize(
    ("results", "body", "expected"),
    [
        ("", "(call $tick)", None),
        ("", "(call_indirect (i32.const 0))", None),
        ("", "(call_ref $plain (ref.func $tick))", None),
        ("i32", "(call $tick) (br 0 (i32.const 15))", 15),
        (
            "i32",
            "(call $tick) (block (block) (if (i32.const 1) (then (return (i32.const 3))))) unreachable",
            3,
        ),
        ("i32 i64", f"(call $tick) {PAIR} (block (param i32 i64) (try_table) (return)) unreachable", [7, 15]),
        ("i32 i64", f"(call $tick) (block (br_table 1 1 {PAIR} (local.get 0))) unreachable", [7, 15]),
        ("f64", "(call $tick) (try_table (return (f64.const 2))) unreachable", 2),
    ],
)
def test_function_passes_a_check_however_it_returns(results, body, expected):
    original = module(results, body)
    checked = prepare(add_preemption_checks(original))
    assert run(original, ticks=True) == run(checked, ticks=False) == expected
    with pytest.raises(wasmtime.Trap, match="interrupt"):
        run(checked, ticks=True)


@pytest.mark.parametrize("instruction", ["(memory.grow (i32.const 0))", "(throw $error)"])
def test_check_precedes_growth_and_exceptions(instruction):
    with pytest.raises(wasmtime.Trap, match="interrupt"):
        run(add_preemption_checks(module("", f"(call $tick) {instruction} unreachable")), ticks=True)


def test_branch_that_only_the_rewrite_would_make_valid_is_refused():
    with pytest.raises(InvalidModuleError, match="unknown label"):
        add_preemption_checks(module("", "(call $tick) (br 1)"))


def test_atomic_instructions_are_accepted():
    body = "(call $tick) (drop (i32.atomic.rmw.add (i32.const 8) (i32.const 7))) (i32.load (i32.const 8))"
    assert run(add_preemption_checks(module("i32", body)), ticks=False) == 7
