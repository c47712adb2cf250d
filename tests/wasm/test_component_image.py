"""Extracting the initial memory content from a component."""

import pytest

from wetware.wasm.binary.component import read_component
from wetware.wasm.python.patches.image import split_data_segments
from wetware.wasm.runtime.engine import wat_to_wasm

PAGE = 65536


def component(*modules):
    return wat_to_wasm(f"(component {' '.join(f'(core module {module})' for module in modules)})".encode())


def test_data_segments_are_moved_from_the_component_into_a_memory_image():
    """Each segment is placed at its offset, later ones overwrite earlier ones, and the rest is unchanged."""
    function = '(func (export "f") (result i32) (i32.load (i32.const 8)))'
    data = '(data (i32.const 8) "hello") (data (i32.const 65530) "end") (data (i32.const 9) "EL")'
    found = split_data_segments(
        component(f"(memory 2 3) {function} {data}", function.replace("i32.load", "i32.eqz"))
    )
    assert found is not None
    source, content = found
    assert source == component(f"(memory 2 3) {function}", function.replace("i32.load", "i32.eqz"))
    assert len(content) == 2 * PAGE
    assert content[:16] == b"\0" * 8 + b"hELlo" + b"\0" * 3
    assert content[65530:65533] == b"end"
    assert read_component(source).memories == read_component(component("(memory 2 3)")).memories


@pytest.mark.parametrize(
    "modules",
    [
        ['(memory 1) (data "passive")'],
        ['(memory 1) (data "a") (func (memory.init 0 (i32.const 0) (i32.const 0) (i32.const 1)))'],
        ['(import "a" "b" (global i32)) (memory 1) (data (global.get 0) "a")'],
        ['(memory 1) (data (i32.const 65535) "ab")'],
        ['(memory 1) (data (i32.const 0) "a")', "(memory 1)"],
        ["(func)"],
    ],
)
def test_unsupported_data_layout_is_left_in_place(modules):
    assert split_data_segments(component(*modules)) is None


def test_size_field_of_a_module_is_updated_after_its_data_segments_are_removed():
    """The size is re-encoded in as many bytes as it needs."""
    code = " ".join(["(func (nop))"] * 200)
    found = split_data_segments(component(f'(memory 1) {code} (data (i32.const 0) "{"x" * 20000}")'))
    assert found is not None
    assert found[0] == component(f"(memory 1) {code}")
