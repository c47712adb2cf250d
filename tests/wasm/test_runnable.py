"""The check whether a program can run, compared with the engine's own linking."""

import pytest
import wasmtime

from guests import build
from wetware.errors import LocalError
from wetware.wasm.binary.module import read_module
from wetware.wasm.common.abi import MODULE_NAME
from wetware.wasm.compiling.runnable import (
    PROVIDED_IMPORTS,
    ImportTypeError,
    MissingMemoryError,
    MissingStartError,
    NotACommandError,
    UnknownImportError,
    check_runnable,
    module_requirements,
)


def problems(text):
    return check_runnable(read_module(wasmtime.wat2wasm(text)), PROVIDED_IMPORTS)


@pytest.mark.slow
@pytest.mark.parametrize("name", build.names("wat"))
def test_runnability_check_agrees_with_wasmtime(wat_program, name):
    binary = wasmtime.wat2wasm(wat_program(name).read_text())
    engine = wasmtime.Engine()
    module = wasmtime.Module(engine, binary)
    linker, store = wasmtime.Linker(engine), wasmtime.Store(engine)
    linker.define_wasi()
    store.set_wasi(wasmtime.WasiConfig())
    try:
        for wanted in module.imports:
            given = linker.get(store, wanted.module, wanted.name)
            assert list(map(str, given.type(store).params)) == list(map(str, wanted.type.params))
        start = next(e for e in module.exports if e.name == "_start")
        links = not start.type.params
    except wasmtime.WasmtimeError, AssertionError, StopIteration:
        links = False
    assert (check_runnable(read_module(binary), PROVIDED_IMPORTS) == []) == links


@pytest.mark.parametrize("name", build.names("c"))
def test_c_programs_are_runnable(c_program, name):
    info = read_module(c_program(name).read_bytes())
    assert check_runnable(info, PROVIDED_IMPORTS) == []
    needs = module_requirements(info)
    assert "proc_exit" in needs.wasi
    assert needs.others == ()
    assert needs.has_start
    assert needs.exports_memory
    assert needs.minimum_memory >= 1 << 20


def test_wasi_signatures_match_the_engine():
    imports = "".join(
        f'(import "{MODULE_NAME}" "{name}" '
        f"(func (param {' '.join(ty.params)}) (result {' '.join(ty.results)})))"
        for (_, name), ty in PROVIDED_IMPORTS.items()
    )
    text = f'(module {imports} (memory (export "memory") 1) (func (export "_start")))'
    engine = wasmtime.Engine()
    linker, store = wasmtime.Linker(engine), wasmtime.Store(engine)
    linker.define_wasi()
    store.set_wasi(wasmtime.WasiConfig())
    linker.instantiate(store, wasmtime.Module(engine, wasmtime.wat2wasm(text)))
    assert problems(text) == []
    assert len(PROVIDED_IMPORTS) == 46


CASES = {
    '(module (func (export "f")))': [(MissingStartError, "with a main function")],
    '(module (func (export "_initialize")))': [(MissingStartError, "library")],
    '(module (memory (export "_start") 1))': [(MissingStartError, "is a memory")],
    '(module (func (export "_start") (param i32)))': [(MissingStartError, r"\(i32\) -> \(\)")],
    '(module (import "env" "f" (func)) (func (export "_start")))': [
        (UnknownImportError, "env.f, which this host does not provide")
    ],
    '(module (import "env" "memory" (memory 1)) (func (export "_start")))': [
        (UnknownImportError, "the memory env.memory")
    ],
    '(module (import "gojs" "f" (func)) (func (export "_start")))': [(UnknownImportError, "GOOS=wasip1")],
    '(module (import "wasi_unstable" "f" (func)) (func (export "_start")))': [
        (UnknownImportError, "preview 0")
    ],
    '(module (import "wbg" "f" (func)) (func (export "_start")))': [(UnknownImportError, "browser")],
    '(module (import "wasi" "thread-spawn" (func)) (func (export "_start")))': [
        (UnknownImportError, "threads")
    ],
    '(module (import "x" "f" (func)) (func (export "_start")))': [
        (UnknownImportError, "without this import")
    ],
    f'(module (import "{MODULE_NAME}" "fd_fly" (func)) '
    '(memory (export "memory") 1) (func (export "_start")))': [
        (UnknownImportError, "does not use this call")
    ],
    f'(module (import "{MODULE_NAME}" "sched_yield" (func)) (memory (export "memory") 1) (func (export "_start")))': [  # noqa: E501 - a module in one line
        (ImportTypeError, r"as \(\) -> \(\), but its type is \(\) -> \(i32\)")
    ],
    f'(module (import "{MODULE_NAME}" "sched_yield" (func (result i32))) (func (export "_start")))': [
        (MissingMemoryError, "no memory")
    ],
    f'(module (import "{MODULE_NAME}" "proc_exit" (func (param i32))) (func (export "_start")))': [],
    '(module (import "a" "f" (func)) (import "b" "g" (global i32)))': [
        (UnknownImportError, "a.f"),
        (UnknownImportError, "the global b.g"),
        (MissingStartError, "_start"),
    ],
    "(component)": [(NotACommandError, "component")],
}


@pytest.mark.parametrize("text", CASES)
def test_check_reports_every_reason_why_a_module_cannot_run(text):
    found = problems(text)
    assert [type(problem) for problem in found] == [kind for kind, _ in CASES[text]]
    for problem, (_, message) in zip(found, CASES[text], strict=True):
        assert isinstance(problem, LocalError)
        with pytest.raises(type(problem), match=message):
            raise problem


def test_module_requirements_list_all_imports_in_sorted_order():
    info = read_module(
        wasmtime.wat2wasm(
            f"""(module (import "{MODULE_NAME}" "random_get" (func (param i32 i32) (result i32)))
            (import "{MODULE_NAME}" "args_get" (func (param i32 i32) (result i32)))
            (import "z" "f" (func)) (import "a" "m" (memory 3)) (memory 2))"""
        )
    )
    needs = module_requirements(info)
    assert needs.wasi == ("args_get", "random_get")
    assert needs.others == ("a.m", "z.f")
    assert not needs.has_start
    assert not needs.exports_memory
    assert needs.minimum_memory == 5 * 65536
