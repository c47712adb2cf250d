"""Legacy exception handling in native modules is converted to the standard instructions."""

import pytest
import wasmtime

from wetware.errors import LocalError
from wetware.wasm.linking.exceptions import convert_legacy_exceptions
from wetware.wasm.linking.shared_library import SharedLibrary
from wetware.wasm.runtime.engine import wat_to_wasm

THROW_A, THROW_B = "i32.const 7 throw $a", "i32.const 8 throw $b"
CASES = {
    "no throw": ("try (result i32) i32.const 1 catch $a end", 1),
    "payload": (f"try (result i32) {THROW_A} catch $a end", 7),
    "second clause": (f"try (result i32) {THROW_B} catch $a catch $b i32.const 10 i32.add end", 18),
    "catch all": (f"try (result i32) {THROW_B} catch $a catch_all i32.const 2 end", 2),
    "other tag passes": (
        f"try (result i32) try (result i32) {THROW_B} catch $a drop i32.const 0 end catch $b end",
        8,
    ),
    "rethrow": (f"try (result i32) try (result i32) {THROW_A} catch_all rethrow 0 end catch $a end", 7),
    "rethrow of the outer exception": (
        f"""try (result i32)
              try (result i32) {THROW_A} catch $a
                drop try {THROW_B} catch_all local.get 0 if rethrow 1 end rethrow 1 end i32.const 0
              end
            catch $a catch $b end""",
        7,
    ),
    "delegate skips a handler": (
        f"""try $outer (result i32)
              try (result i32) try (result i32) {THROW_A} delegate $outer catch_all i32.const 0 end
            catch $a end""",
        7,
    ),
    "delegate to the caller": ("try (result i32) call $delegating i32.const 0 catch $a end", 7),
    "branch out of a handler": (
        f"block $out (result i32) try {THROW_A} catch $a br $out catch_all end i32.const 0 end",
        7,
    ),
    "branch table out of a body": (
        """block $out (result i32)
             try $try (result i32) i32.const 4 i32.const 1 br_table $try $out
             catch $a catch_all i32.const 0 end
             drop i32.const 0
           end""",
        4,
    ),
    "branch to the function": ("try i32.const 3 br 1 catch_all end i32.const 0", 3),
}


def library_with(code):
    text = f"""(module (tag $a (param i32)) (tag $b (param i32))
      (func $delegating try try {THROW_A} delegate 1 catch_all end)
      (func (export "f") (param i32) (result i32) {code}))"""
    return wat_to_wasm(text.encode())


@pytest.mark.parametrize(("code", "expected"), CASES.values(), ids=CASES)
def test_converted_function_has_the_same_result(code, expected):
    library = SharedLibrary.read("/fast.so", library_with(code))
    convert_legacy_exceptions(library)
    store = wasmtime.Store()
    instance = wasmtime.Instance(store, wasmtime.Module(store.engine, library.encode_without_data()), [])
    assert instance.exports(store)["f"](store, 0) == expected


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("try catch 9 end", "catches tag 9, which does not exist"),
        ("try (type 9) end", "uses type 9, which does not exist"),
        ("try br 5 end", "branches to a label that does not exist"),
        ("try rethrow 0 end", "rethrow instruction outside a handler"),
        ("try try_table end end", "mixes legacy and standard"),
    ],
)
def test_invalid_code_is_reported_with_the_library_name(code, message):
    with pytest.raises(LocalError, match=rf"a function of /fast\.so .*{message}"):
        convert_legacy_exceptions(SharedLibrary.read("/fast.so", library_with(code)))
