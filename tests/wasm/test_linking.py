"""Linking native modules of Python packages: how they are rewritten, and which are refused."""

import re
from contextlib import suppress

import pytest

from wetware.errors import LocalError
from wetware.wasm.engine import Engine, wat_to_wasm
from wetware.wasm.linking.adapters import adapt_functions
from wetware.wasm.linking.exceptions import remove_exceptions
from wetware.wasm.linking.layout import Interpreter, Layout
from wetware.wasm.linking.shared_library import SharedLibrary, UnlinkableError
from wetware.wasm.linking.starting import BEGIN, begin_without_clearing
from wetware.wasm.linking.units import units_of

BASES = '(import "env" "__memory_base" (global i32)) (import "env" "__table_base" (global i32))'
MEMORY = '(import "env" "memory" (memory 0)) (import "env" "__indirect_function_table" (table 0 funcref))'


def library(text, *, memory=0, table=0, name="/fast.so"):
    sizes = f"(@dylink.0 (mem-info (memory {memory} 2) (table {table} 0)))"
    return SharedLibrary.read(name, wat_to_wasm(f"(module {sizes} {text})".encode()))


def compiles(found):
    engine = Engine()
    try:
        engine.compile(found.encoded()).close()
    finally:
        engine.close()


def test_exception_handlers_are_rewritten_to_plain_blocks():
    """Blocks keep their depth, catch clauses are removed, and a throw ends the program."""
    text = """(import "env" "__cpp_exception" (tag $e (param i32)))
      (func (export "f") (param i32) (result i32)
        block $out (result i32)
          try $t (result i32)
            local.get 0 if i32.const 1 throw $e end
            i32.const 5 local.get 0 br_if $out drop try nop delegate $t i32.const 2
          catch $e
            drop block try rethrow 2 catch_all end end i32.const 4
          catch_all
            loop br 0 end i32.const 3
          end
        end)"""
    found = library(text)
    remove_exceptions(found)
    compiles(found)
    expected = """(func (param i32) (result i32)
        block $out (result i32)
          block (result i32)
            local.get 0 if i32.const 1 unreachable end
            i32.const 5 local.get 0 br_if $out drop block nop end i32.const 2
          end
        end)"""
    assert found.bodies[0] == library(expected).bodies[0]


def words(*numbers):
    return "".join(f"\\{byte:02x}" for number in numbers for byte in number.to_bytes(4, "little"))


@pytest.mark.parametrize(
    ("flags", "given", "adapted"), [(4, 1, 1), (4, 2, 0), (8, 3, 1), (0x84, 2, 0), (0x93, 1, 0)]
)
def test_method_with_a_different_signature_gets_an_adapter(flags, given, adapted):
    """A `PyMethodDef` at 16 has its name at 0, a function, flags, and no docstring."""
    store = "(i32.store (i32.add (global.get 0) (i32.const {})) (i32.add (global.get {}) (i32.const 0)))"
    text = f"""{BASES} {MEMORY} (data (global.get 0) "name{words(0, 0, 0, 0, 0, flags, 0)}")
      (func $method (param {"i32 " * given}) (result i32) (i32.const 7)) (elem (global.get 1) func $method)
      (func (export "__wasm_apply_data_relocs") {store.format(16, 0)} {store.format(20, 1)})"""
    found = library(text, memory=64, table=1)
    assert adapt_functions(found) == adapted
    assert found.elements == [0, 2][: 1 + adapted]
    assert found.table == (1 + adapted, 1)
    compiles(found)


def test_start_function_no_longer_clears_memory():
    """A library's start function still sets its addresses, but does not clear variables."""
    text = f"""{BASES} {MEMORY} (global $own (mut i32) (i32.const 0)) (start $start) (func $start
      (global.set $own (i32.add (global.get 0) (i32.const 8)))
      (memory.fill (global.get 0) (i32.const 0) (i32.const 16)) (i64.store (global.get 0) (i64.const 0)))"""
    found = library(text)
    begin_without_clearing(found)
    assert found.exports == {BEGIN: (0, 0)}
    assert found.start is None
    assert not re.search(rb"\xfc\x0b|\x37", bytes(found.bodies[0]))
    compiles(found)
    with pytest.raises(
        UnlinkableError, match=r"/fast\.so cannot be linked: its start function writes non-zero data"
    ):
        begin_without_clearing(library(text.replace("(i64.const 0)", "(i64.const 1)")))


def test_unresolved_symbol_is_reported():
    interpreter = Interpreter(library('(func (export "known"))', name="interpreter"), {}, {}, 65536, 10)
    known = '(import "env" "known" (func))'
    placed = Layout(interpreter, [library(f"{BASES} {known}", memory=100), library(known, name="/two.so")])
    assert placed.memory == 65636
    with pytest.raises(UnlinkableError, match=r"/fast\.so needs unknown, which the sandbox does not have"):
        Layout(interpreter, [library('(import "env" "unknown" (func))')])


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('(data "passive")', "unsupported kind of data segment"),
        ("(memory 1)", "section with id 5"),
        (f'{BASES} (data (global.get 0) "too long")', "data exceeds its declared memory size"),
        (f'{BASES} (data (global.get 1) "")', "offset is not constant"),
    ],
)
def test_unsupported_modules_are_refused(text, says):
    with pytest.raises(UnlinkableError, match=says):
        library(text)


def test_corrupted_library_raises_a_library_error():
    """For any truncation or wrong byte, linking either succeeds or raises a library error."""
    text = f"""{BASES} {MEMORY} (data (global.get 0) "data") (start $f) (func $f (export "PyInit_fast"))
      (elem (global.get 1) func $f) (func (export "__wasm_apply_data_relocs")
        (i32.store (global.get 0) (i32.add (global.get 1) (i32.const 0))))"""
    whole = wat_to_wasm(f"(module (@dylink.0 (mem-info (memory 4 2) (table 1 0))) {text})".encode())
    refused = 0
    for at in range(8, len(whole)):
        for damaged in (whole[:at], whole[:at] + bytes([whole[at] ^ 0x55]) + whole[at + 1 :]):
            with suppress(LocalError):
                found = SharedLibrary.read("/fast.so", damaged)
                remove_exceptions(found)
                adapt_functions(found)
                begin_without_clearing(found)
                found.encoded()
                continue
            refused += 1
    assert refused > len(whole)


def test_only_large_modules_become_separate_units():
    """A module of addresses differs per program. A code module is shared, so it is extracted."""
    places = " ".join(
        f'(global (export "place {number:030}") i32 (i32.const {number}))' for number in range(900)
    )
    code = "(i32.store (i32.const 0) (i32.const 1)) " * 6000
    text = f"""(component (core module $places {places})
      (core module $code (import "places" "place {7:030}" (global i32)) (memory 1) (func (export "f") {code}))
      (core instance $given (instantiate $places))
      (core instance $made (instantiate $code (with "places" (instance $given))))
      (func (export "run") (canon lift (core func $made "f"))))"""
    units = units_of(wat_to_wasm(text.encode()))
    assert [len(module) > 40_000 for module in units.modules.values()] == [True]
    engine = Engine()
    engine.compile_component(units.component).close()
    engine.compile(*units.modules.values()).close()
    engine.close()
