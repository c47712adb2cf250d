"""Linking native modules of Python packages: how they are rewritten, and which are refused."""

import re
from contextlib import suppress

import pytest
import wasmtime

from wetware.errors import LocalError
from wetware.wasm.linking import linked_component
from wetware.wasm.linking.adapters import adapt_functions
from wetware.wasm.linking.exceptions import convert_legacy_exceptions
from wetware.wasm.linking.layout import Interpreter, Layout, is_library_needed
from wetware.wasm.linking.setup import build_address_exports_module
from wetware.wasm.linking.shared_library import EMSCRIPTEN_MARK, SharedLibrary, UnlinkableError
from wetware.wasm.linking.stack_checks import add_stack_checks
from wetware.wasm.linking.start_function import START_EXPORT, export_start_without_zeroing
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.runtime.engine import Engine, wat_to_wasm

BASES = '(import "env" "__memory_base" (global i32)) (import "env" "__table_base" (global i32))'
MEMORY = '(import "env" "memory" (memory 0)) (import "env" "__indirect_function_table" (table 0 funcref))'


def binary(text, *, memory=0, table=0):
    sizes = f"(@dylink.0 (mem-info (memory {memory} 2) (table {table} 0)))"
    return wat_to_wasm(f"(module {sizes} {text})".encode())


def library(text, *, name="/fast.so", **sizes):
    return SharedLibrary.read(name, binary(text, **sizes))


def compiles(found):
    engine = Engine()
    try:
        engine.compile(found.encode_without_data()).close()
    finally:
        engine.close()


def words(*numbers):
    return "".join(f"\\{byte:02x}" for number in numbers for byte in number.to_bytes(4, "little"))


@pytest.mark.parametrize(
    ("flags", "given", "adapted"), [(4, 1, 1), (4, 2, 0), (8, 3, 1), (0x84, 2, 0), (0x93, 1, 0)]
)
def test_c_method_gets_an_adapter_if_its_signature_does_not_match_its_flags(flags, given, adapted):
    """A `PyMethodDef` at 16 has its name at 0, a function, flags, and no docstring."""
    store = "(i32.store (i32.add (global.get 0) (i32.const {})) (i32.add (global.get {}) (i32.const 0)))"
    text = f"""{BASES} {MEMORY} (data (global.get 0) "name{words(0, 0, 0, 0, 0, flags, 0)}")
      (func $method (param {"i32 " * given}) (result i32) (i32.const 7)) (elem (global.get 1) func $method)
      (func (export "__wasm_apply_data_relocs") {store.format(16, 0)} {store.format(20, 1)})"""
    assert adapt_functions(library(text, memory=64, table=1)) == 0, "it does not use Python's API"
    found = library(f'{text} (func (export "PyInit_fast"))', memory=64, table=1)
    assert adapt_functions(found) == adapted
    assert found.elements == [0, 3, 0][: 1 + 2 * adapted]
    assert found.table == (1 + 2 * adapted, 1)
    compiles(found)


@pytest.mark.parametrize("call", ["call_indirect", "return_call_indirect"])
def test_table_that_looks_like_methods_can_be_called_by_python_and_by_the_library(call):
    """Each function returns 10 times its number plus its arguments. Python calls with two of them."""
    counts = [0, 0, 1, 2, 4, 1]
    store = "(i32.store (i32.add (global.get 0) (i32.const {})) (i32.add (global.get {}) (i32.const {})))"
    text = stores = ""
    for n, count in enumerate(counts):
        total = "".join(f" local.get {each} i32.add" for each in range(count))
        signature = f"(param {'i32 ' * count}) (result i32)"
        text += f"""(func {signature} i32.const {10 * n} {total})
          (func (export "Py{n}") (param i32) (result i32)
            ({call} {signature} {"(i32.const 1)" * count} (local.get 0)))"""
        stores += store.format(16 * n + 16, 0, 0) + store.format(16 * n + 20, 1, n)
    found = library(
        f"""{BASES} {MEMORY} (data (global.get 0) "name{words(0, 0, 0, *[0, 0, 4, 0] * 6)}") {text}
          (elem (global.get 1) func 0 2 4 6 8 10) (func (export "__wasm_apply_data_relocs") {stores})""",
        memory=128,
        table=6,
    )
    assert adapt_functions(found) == 5
    engine = wasmtime.Store()
    memory = wasmtime.Memory(engine, wasmtime.MemoryType(wasmtime.Limits(1, None)))
    size = wasmtime.Limits(3 + found.table[0], None)
    table = wasmtime.Table(engine, wasmtime.TableType(wasmtime.ValType.funcref(), size), None)
    bases = [wasmtime.Global(engine, wasmtime.GlobalType(wasmtime.ValType.i32(), False), n) for n in (0, 3)]
    module = wasmtime.Module(engine.engine, found.encode_without_data())
    exports = wasmtime.Instance(engine, module, [*bases, memory, table]).exports(engine)
    exports["__wasm_apply_data_relocs"](engine)
    for n, count in enumerate(counts):
        pointer = memory.read(engine, 16 * n + 20, 16 * n + 21)[0]
        assert table.get(engine, pointer)(engine, 1, 1) == 10 * n + min(count, 2)
        assert exports[f"Py{n}"](engine, pointer) == exports[f"Py{n}"](engine, 3 + n) == 10 * n + count


def test_legacy_try_is_converted_in_a_library_without_tags():
    found = library("(func try nop catch_all unreachable end)")
    convert_legacy_exceptions(found)
    compiles(found)


def test_linking_removes_memory_zeroing_from_the_start_function_of_a_library():
    """A library's start function still sets its addresses, but does not clear variables."""
    text = f"""{BASES} {MEMORY} (global $own (mut i32) (i32.const 0)) (start $start) (func $start
      (global.set $own (i32.add (global.get 0) (i32.const 8)))
      (memory.fill (global.get 0) (i32.const 0) (i32.const 16)) (i64.store (global.get 0) (i64.const 0)))"""
    found = library(text)
    export_start_without_zeroing(found)
    assert found.exports == {START_EXPORT: (0, 0)}
    assert found.start is None
    assert not re.search(rb"\xfc\x0b|\x37", bytes(found.bodies[0]))
    compiles(found)
    with pytest.raises(
        UnlinkableError, match=r"/fast\.so cannot be linked: its start function writes non-zero data"
    ):
        export_start_without_zeroing(library(text.replace("(i64.const 0)", "(i64.const 1)")))


@pytest.mark.parametrize("lowered", ["(i32.sub {} (local.get 0))", "(i32.add {} (i32.const -4000))"])
def test_library_traps_before_it_overflows_its_stack(lowered):
    """The library's own globals keep their values, although the floor takes the index of one."""
    found = library(f"""(import "env" "memory" (memory 1)) (import "env" "__stack_pointer" (global (mut i32)))
      (global $first (mut i32) (i32.const 10)) (global $second i32 (i32.const 7)) (export "first" (global 1))
      (func (export "push") (param i32) (result i32)
        (global.set 0 (local.tee 0 {lowered.format("(global.get 0)")}))
        (i32.store (local.get 0) (i32.const 1))
        (global.set $first (i32.add (global.get $first) (global.get $second)))
        (global.get $first))""")
    add_stack_checks(found)
    store, mutable = wasmtime.Store(), wasmtime.GlobalType(wasmtime.ValType.i32(), True)
    memory = wasmtime.Memory(store, wasmtime.MemoryType(wasmtime.Limits(1, None)))
    pointer, floor = (wasmtime.Global(store, mutable, value) for value in (20_000, 14_000))
    module = wasmtime.Module(store.engine, found.encode_without_data())
    exports = wasmtime.Instance(store, module, [memory, pointer, floor]).exports(store)
    assert exports["push"](store, 4000) == exports["first"].value(store) == 17
    with pytest.raises(wasmtime.Trap, match="out of bounds memory access"):
        exports["push"](store, 4000)
    assert not any(memory.read(store, 0, 14_000))


def test_library_is_rewritten_only_if_no_intact_rewritten_copy_is_on_disk(tmp_path, monkeypatch):
    text = f"""{BASES} {MEMORY} (import "env" "__stack_pointer" (global (mut i32)))
      (data (global.get 0) "data") (elem (global.get 1) func $f) (start $f) (tag $e (param i32))
      (func $f (global.set 2 (i32.const 8))) (func try i32.const 1 throw $e catch $e rethrow 0 end)"""
    content, rewritten = binary(text, memory=4, table=1), []
    monkeypatch.setattr(linked_component, "_support_library", lambda _name: binary(""))
    expected = linked_component._prepare_library("/other.so", content)
    files = linked_component.prepared_files({"/fast.so": content})
    monkeypatch.setattr(linked_component, "adapt_functions", rewritten.append)
    for kept_bytes, rewrites in ((None, 0), (40, 1), (0, 2)):
        for name, prepared in files.items():
            (tmp_path / name).write_bytes(prepared[:kept_bytes])
        found = linked_component._prepare_library("/other.so", content, [tmp_path / "missing", tmp_path])
        assert (found, found.encode_without_data(), len(rewritten)) == (
            expected,
            expected.encode_without_data(),
            rewrites,
        )


def test_unresolved_symbol_is_reported():
    interpreter = Interpreter(library('(func (export "known"))', name="interpreter"), {}, {}, 65536, 10)
    known = '(import "env" "known" (func))'
    placed = Layout(interpreter, [library(f"{BASES} {known}", memory=100), library(known, name="/two.so")])
    assert placed.memory == 65636
    with pytest.raises(UnlinkableError, match=r"/fast\.so needs unknown, which the sandbox does not have"):
        Layout(interpreter, [library('(import "GOT.mem" "unknown" (global (mut i32)))')])


@pytest.mark.parametrize("name", ["unknown", "mistyped"])
def test_function_that_is_missing_or_has_another_type_gets_a_stub_with_its_name(name):
    interpreter = Interpreter(library('(func (export "mistyped"))', name="interpreter"), {}, {}, 65536, 10)
    found = library(f'(import "env" "{name}" (func (param i32))) (import "GOT.func" "{name}" (global i32))')
    layout = Layout(interpreter, [found])
    assert [each.module for each in found.imports] == ["places"] * 2
    assert set(layout.absent.values()) == {(name, found.types[0])}


def empty_interpreter():
    return Interpreter(library("", name="interpreter"), {}, {}, 65536, 10)


def test_emscripten_library_is_not_linked_to_an_unlisted_function_of_the_interpreter():
    names = ("strlen", "PyLong_FromLong", "unlisted", "socket", "_Py_fstat", "load")
    defined = library(" ".join(f'(func (export "{name}"))' for name in names), name="interpreter")
    content = binary(" ".join(f'(import "env" "{name}" (func))' for name in names))
    for mark, sources in (
        (b"", ["interpreter"] * 6),
        (EMSCRIPTEN_MARK, ["interpreter"] * 2 + ["places"] * 3 + ["/two.so"]),
    ):
        found = SharedLibrary.read("/fast.so", content + mark)
        Layout(Interpreter(defined, {}, {}, 0, 0), [found, library('(func (export "load"))', name="/two.so")])
        assert [each.module for each in found.imports] == sources


def test_libraries_share_an_exception_tag_only_if_it_is_exported():
    defining = library('(tag (export "error") (param i32)) (tag (param f64))')
    importing = library('(import "env" "error" (tag (param i32))) (tag (param f64))', name="/two.so")
    layout = Layout(empty_interpreter(), [defining, importing])
    assert defining.imports[0][:2] == importing.imports[0][:2]
    assert defining.imports[1][:2] != importing.imports[1][:2]
    places = SharedLibrary.read("places", build_address_exports_module(layout, 0))
    assert places.exports.keys() >= {each.name for each in (*defining.imports, *importing.imports)}
    compiles(defining)
    conflicting = [library('(tag (export "error"))'), library('(import "env" "error" (tag (param i32)))')]
    with pytest.raises(UnlinkableError, match="its tag error has a different type"):
        Layout(empty_interpreter(), conflicting)


def test_optional_library_is_linked_only_if_no_other_library_provides_a_symbol_that_is_imported():
    optional = library('(func (export "stream")) (func (export "string"))', name="libcxx")
    support = library('(func (export "string"))', name="support")
    for text, needed in (
        ('(import "env" "stream" (func))', True),
        ('(import "env" "string" (func))', False),
        ('(import "env" "stream" (func)) (func (export "stream"))', False),
    ):
        assert is_library_needed(optional, empty_interpreter(), [support, library(text)]) == needed


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('(data "passive")', "unsupported kind of data segment"),
        ("(memory 1)", "section with id 5"),
        ("(tag (type 3))", "type 3 does not exist"),
        ('(import "env" "f" (func (type 3)))', "type 3 does not exist"),
        (f"{BASES} (elem (global.get 1) func 4)", "function 4 does not exist"),
        ('(export "f" (func 4))', "export f does not exist"),
        (f'{BASES} (data (global.get 0) "too long")', "data exceeds its declared memory size"),
        (f'{BASES} (data (global.get 1) "")', "offset is not constant"),
    ],
)
def test_unsupported_modules_are_refused(text, says):
    with pytest.raises(UnlinkableError, match=says):
        library(text)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('(func (export "PyInit_fast"))', "PyInit_fast has the wrong type"),
        ('(func (export "__wasm_call_ctors") (param i32))', "__wasm_call_ctors has the wrong type"),
        ('(func (export "__wasm_apply_data_relocs") (param i32))', "relocs has the wrong type"),
        ("(func $start (param i32)) (start $start)", "ww:begin has the wrong type"),
        ('(global (export "ww:begin") i32 (i32.const 0))', "ww:begin has the wrong type"),
        (f"{BASES} {MEMORY} (func $f) (elem (global.get 1) func $f)", "exceed its declared table size"),
        ("(func)" + "".join(f'(export "e{n}" (func 0))' for n in range(100_001)), "100001 exports"),
    ],
    ids=["init", "constructors", "relocations", "start", "start export", "elements", "limit"],
)
def test_fault_that_would_fail_all_libraries_is_blamed_on_its_own(text, says):
    with pytest.raises(UnlinkableError, match=f"/fast.so cannot be linked: .*{says}"):
        linked_component.prepared_files({"/fast.so": binary(text)})


def test_function_types_are_compared_whatever_their_encoding():
    padded = SharedLibrary.read("/fast.so", b"\0asm\1\0\0\0\1\7\1\x60\x81\0\x7f\x80\0")
    assert padded.types == library("(func (param i32))").types


def test_pointer_to_an_export_of_the_interpreter_that_is_no_function_gets_a_stub():
    defining = library('(global (export "data") i32 (i32.const 0))', name="interpreter")
    layout = Layout(Interpreter(defining, {}, {}, 0, 0), [library('(import "GOT.func" "data" (global i32))')])
    assert [source for source, _ in layout.functions] == ["places"]


@pytest.mark.search
def test_linking_a_corrupted_library_either_succeeds_or_raises_local_error():
    """For any truncation or wrong byte, linking either succeeds or raises a library error."""
    text = f"""{BASES} {MEMORY} (data (global.get 0) "data") (start $f) (func $f (export "PyInit_fast"))
      (tag $e (param i32)) (func try try i32.const 1 throw $e delegate 0 catch $e rethrow 0 end)
      (elem (global.get 1) func $f) (func (export "__wasm_apply_data_relocs")
        (i32.store (global.get 0) (i32.add (global.get 1) (i32.const 0))))"""
    whole = wat_to_wasm(f"(module (@dylink.0 (mem-info (memory 4 2) (table 1 0))) {text})".encode())
    refused = 0
    for at in range(8, len(whole)):
        for damaged in (whole[:at], whole[:at] + bytes([whole[at] ^ 0x55]) + whole[at + 1 :]):
            with suppress(LocalError):
                found = SharedLibrary.read("/fast.so", damaged)
                convert_legacy_exceptions(found)
                adapt_functions(found)
                export_start_without_zeroing(found)
                build_address_exports_module(Layout(empty_interpreter(), [found]), 0)
                found.encode_without_data()
                continue
            refused += 1
    assert refused > len(whole)


def test_separately_compiled_modules_can_share_tags_and_constants():
    code = "(i32.store (i32.const 0) (i32.const 1)) " * 6000
    text = f"""(component
      (core module $places (memory 1) (func {code})
        (tag (export "tag") (param i32)) (global (export "place") i32 (i32.const 1)))
      (core module $code (import "places" "tag" (tag (param i32))) (import "places" "place" (global i32))
        (memory 1) (func {code}))
      (core instance $given (instantiate $places))
      (core instance (instantiate $code (with "places" (instance $given)))))"""
    units = split_into_compilation_units(wat_to_wasm(text.encode()))
    assert len(units.modules) == 2
    engine = Engine()
    engine.compile_component(units.component).close()
    engine.close()


@pytest.mark.parametrize(("source", "stores"), [("places", 1), ("other", 6000)])
def test_only_libraries_and_large_modules_of_a_component_are_compiled_separately(source, stores):
    """A module of addresses differs per program. A code module is shared, so it is extracted."""
    places = " ".join(
        f'(global (export "place {number:030}") i32 (i32.const {number}))' for number in range(900)
    )
    code = "(i32.store (i32.const 0) (i32.const 1)) " * stores
    text = f"""(component (core module $places {places})
      (core module $code (import "{source}" "place {7:030}" (global i32))
        (memory 1) (func (export "f") {code}))
      (core instance $given (instantiate $places))
      (core instance $made (instantiate $code (with "{source}" (instance $given))))
      (func (export "run") (canon lift (core func $made "f"))))"""
    units = split_into_compilation_units(wat_to_wasm(text.encode()))
    assert list(units.modules) == ["module1"]
    engine = Engine()
    engine.compile_component(units.component).close()
    engine.compile(*units.modules.values()).close()
    engine.close()
