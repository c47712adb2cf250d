"""Packages with native modules for WASI, which are linked to the interpreter."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tiny_wheels import make_wheel

from wetware.errors import ClosedError, LocalError
from wetware.wasm.engine import wat_to_wasm

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SOURCE = """
import importlib.metadata, shapes
from shapes import _area
there = _area.__file__.endswith("shapes/_area.cpython-314-wasm32-wasi.so")
text = open(shapes.here + "/text").read()
(shapes.area(6, 7), _area.called(), there, text, importlib.metadata.version("shapes"))
"""
VALUE = [42, 1, True, "words", "1.0"]


async def test_native_module_is_linked_and_importable(node, tmp_path, python_extension):
    library = "shapes/_area.cpython-314-wasm32-wasi.so"
    files = {
        "shapes/__init__.py": "import os\nfrom shapes._area import area\nhere = os.path.dirname(__file__)",
        library: python_extension("_area").read_bytes(),
        "shapes/text": "words",
    }
    make_wheel(tmp_path, "shapes", files=files, tag="cp314-cp314-wasi_0_0_0_wasm32")
    for more in ({}, {}, {"isolation": "process"}, {"imports": ["shapes"]}, {"imports": ["shapes"]}):
        result = await node.run(SOURCE, packages=["shapes", tmp_path], **more)
        assert (result.value, result.stderr) == (VALUE, ""), more


def native_wheel(folder, name, text):
    """Build a wheel like those on the index, with a native module written in WebAssembly text."""
    module = wat_to_wasm(f"(module (@dylink.0 (mem-info (memory 16 2) (table 1 0))) {text})".encode())
    files = {f"{name}/__init__.py": "", f"{name}/_fast.cpython-314-wasm32-emscripten.so": module}
    make_wheel(folder, name, files=files, tag="cp314-cp314-pyemscripten_2026_0_wasm32")


async def test_native_exception_traps_only_that_snippet(node, tmp_path):
    """The exit reason names the module that threw. The node and other snippets continue."""
    throwing = """(import "env" "__cxa_throw" (func $throw (param i32 i32 i32)))
      (import "env" "__cxa_allocate_exception" (func $allocate (param i32) (result i32)))
      (import "GOT.mem" "_ZTISt9bad_alloc" (global $type (mut i32)))
      (func (export "PyInit__fast") (result i32)
        (call $throw (call $allocate (i32.const 4)) (global.get $type) (i32.const 0)) (i32.const 0))"""
    native_wheel(tmp_path, "throwing", throwing)
    result = await node.run("import throwing._fast", packages=["throwing", tmp_path])
    assert result.reason.kind == "trapped"
    assert "native module throwing/_fast.cpython-314-wasm32-wasi.so" in str(result.reason)
    assert "C++ exception St9bad_alloc" in result.stderr
    assert (await node.run("1 + 1")).value == 2
    async with node.interpreter(packages=["throwing", tmp_path]) as python:
        await python.run("x = 1")
        result = await python.run("import throwing._fast")
        assert "native module throwing/_fast" in str(result.reason)
        assert "C++ exception St9bad_alloc" in result.stderr
        with pytest.raises(ClosedError, match=r"throwing/_fast.* make another one"):
            await python.run("x")


async def test_unresolved_symbol_is_named_in_the_error(node, tmp_path):
    native_wheel(tmp_path, "lacking", '(import "env" "epoll_wait" (func)) (func (export "PyInit__fast"))')
    with pytest.raises(
        LocalError, match=r"lacking/_fast\S+ needs epoll_wait, which the sandbox does not have"
    ):
        await node.run("import lacking", packages=["lacking", tmp_path])
