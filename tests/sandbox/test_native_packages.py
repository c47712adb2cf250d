"""Packages with native modules for WASI, which are linked to the interpreter."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import DEFAULT_MODE_ONLY, ISOLATED_TOO, OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.errors import ClosedError
from wetware.wasm.runtime.engine import wat_to_wasm

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

SOURCE = """
import importlib.metadata, shapes
from shapes import _area
there = _area.__file__.endswith("shapes/_area.cpython-314-wasm32-wasi.so")
assert (_area.patch(), open("/tmp/patched").read()) == (0, "Abc")
text = open(shapes.here + "/text").read()
(shapes.area(6, 7), _area.called(), there, text, importlib.metadata.version("shapes"))
"""
VALUE = 42, 1, True, "words", "1.0"


async def test_native_module_is_linked_and_importable(node, tmp_path, python_extension):
    library = "shapes/_area.cpython-314-wasm32-wasi.so"
    files = {
        "shapes/__init__.py": "import os, unit\nfrom ._area import area\nhere = os.path.dirname(__file__)",
        library: python_extension("_area").read_bytes(),
        "shapes/text": "words",
        "unit.py": "",
    }
    make_wheel(tmp_path, "shapes", files=files, tag="cp314-cp314-wasi_0_0_0_wasm32")
    for more in ({}, {}, {"isolation": "process"}, {"imports": ["shapes"]}, {"imports": ["shapes"]}):
        result = await node.run(SOURCE, packages=["shapes", tmp_path], **more)
        assert (result.value, result.stderr) == (VALUE, ""), more
    child = "import os; os.waitpid(os.posix_spawnp('python', ['python', '-c', code], {}), 0)"
    code = "import shapes; print(shapes.area(6, 7))"  # a subprocess's smaller tables must fit the module
    result = await node.run(child, values={"code": code}, packages=["shapes", tmp_path])
    assert (result.stdout, result.stderr) == ("42\n", "")
    spec = {"values": {"code": code}, "packages": ["shapes", tmp_path], "imports": ["shapes"]}
    result = await node.run(child, files={"unit.py": ""}, **spec)
    assert result.stdout == "42\n"
    assert "shapes uses the granted copy of unit, and not yours" in result.stderr


def native_wheel(folder, name, text):
    """Build a wheel like those on the index, with a native module written in WebAssembly text."""
    module = wat_to_wasm(f"(module (@dylink.0 (mem-info (memory 16 2) (table 1 0))) {text})".encode())
    files = {f"{name}/__init__.py": "", f"{name}/_fast.cpython-314-wasm32-emscripten.so": module}
    make_wheel(folder, name, files=files, tag="cp314-cp314-pyemscripten_2026_0_wasm32")


async def test_modules_may_together_have_more_function_pointers_than_a_module_has_imports(node, tmp_path):
    pointers = "".join(f'(import "GOT.func" "f{n}" (global (mut i32)))' for n in range(5500))
    functions = "".join(f'(export "f{n}" (func $fail))' for n in range(5500))
    text = f"""(import "env" "__indirect_function_table" (table 0 funcref)) {pointers}
      (import "env" "PyErr_NoMemory" (func $raise (result i32)))
      (func $fail (result i32) (call $raise)) {functions}
      (func (export "PyInit__fast") (result i32) (call_indirect (result i32) (global.get 5499)))"""
    for name in "one", "two":
        native_wheel(tmp_path, name, text)
    result = await node.run("import two._fast", packages=["one", "two", tmp_path])
    assert result.error.name == "MemoryError"


async def test_uncaught_cpp_exception_ends_the_snippet_but_not_the_node(node, tmp_path):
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
    assert "uncaught C++ exception St9bad_alloc" in str(result.reason)
    assert (await node.run("1 + 1")).value == 2
    async with node.interpreter(packages=["throwing", tmp_path]) as python:
        await python.run("x = 1")
        result = await python.run("import throwing._fast")
        assert "St9bad_alloc, in the native module throwing/_fast" in str(result.reason)
        with pytest.raises(ClosedError, match=r"throwing/_fast.* create a new one"):
            await python.run("x")


CARELESS_MODULE = """(import "env" "memory" (memory 0))
  (import "env" "malloc" (func $malloc (param i32) (result i32)))
  (func (export "PyInit__fast") (result i32)
    (i32.store offset=8 (call $malloc (i32.const 0x20000000)) (i32.const 1)) (i32.const 0))"""
CARELESS_IMPORT = "try: import careless._fast\nexcept SystemError: pass\n"
HANDLED_MEMORY_ERROR = """
import json
try: json.loads("[" * 1_000_000)  # uses the C stack down to its reserve
except RecursionError: pass
try: bytearray(1 << 29)
except MemoryError: print("handled")
"""


@pytest.mark.parametrize("more", [{"isolation": "process"}, {}], ids=["isolated", "shared"])
@DEFAULT_MODE_ONLY  # it has a case for each
async def test_native_code_that_writes_through_the_null_result_of_a_failed_allocation_ends_the_process(
    node, tmp_path, more
):
    native_wheel(tmp_path, "careless", CARELESS_MODULE)
    more = {"packages": ["careless", tmp_path], **more}
    buffering = "for _ in range(9): print(flush=True)\n"

    def check(result):
        assert str(result.reason).startswith("reached its memory limit of 256 MiB, then was ended because")
        assert (result.value, result.stdout.strip()) == (None, "")

    assert (await node.run(CARELESS_IMPORT + "7", limits={"memory": "1GiB"}, **more)).value == 7
    spinning = [] if "isolation" in more else ["while True: pass"]  # a worker has no time slices
    for ending in ("7", "print(7, flush=True)", "import os; os._exit(0)", *spinning):
        check(await node.run(CARELESS_IMPORT + ending, **more))
    for before, ending in (("", "7"), (buffering, "print(7, flush=True); [7]")):
        async with node.interpreter(limits={"memory": "256MiB"}, **more) as python:
            result = await python.run(HANDLED_MEMORY_ERROR + "7")
            assert (result.value, result.stdout) == (7, "handled\n")
            check(await python.run(before + CARELESS_IMPORT + ending))
            assert not python.alive


def throwing_wheel(folder, module):
    files = {"_throwing.cpython-314-wasm32-wasi.so": module.read_bytes()}
    make_wheel(folder, "cxx", files=files, tag="cp314-cp314-wasi_0_0_0_wasm32")
    return ["cxx", folder]


async def test_exceptions_longjmp_and_weak_symbols_work_in_native_code(node, tmp_path, python_extension):
    expected = {
        "own": "own error",
        "library": "logic: stoi: no conversion",
        "memory": "std::bad_alloc",
        "stored": "stored error",
        "longjmp": "5",
        "weak": "null",
    }
    packages = throwing_wheel(tmp_path, python_extension("_throwing"))
    source = f"import _throwing\n{{what: _throwing.caught(what) for what in {list(expected)}}}"
    for more in ({}, {"isolation": "process"}):
        assert (await node.run(source, packages=packages, **more)).value == expected, more
        # A destructor throws and catches a double on the way, which must not be reported instead.
        result = await node.run("import _throwing; _throwing.uncaught('own')", packages=packages, **more)
        assert "uncaught C++ exception 8OwnError" in str(result.reason), more
    async with node.interpreter(packages=packages, limits={"memory": "256MiB"}) as python:
        await python.run(source)
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        assert (await python.run(source)).value == expected


@pytest.mark.nightly
async def test_cpp_iostreams_are_linked_if_a_module_needs_them(node, tmp_path, python_extension):
    packages = throwing_wheel(tmp_path, python_extension("_throwing", "-DSTREAMS"))
    result = await node.run("import _throwing; _throwing.caught('streams')", packages=packages)
    assert result.value == "1.5 ff"


@ISOLATED_TOO
async def test_missing_function_blocks_nothing_and_is_named_when_it_is_called(node, tmp_path):
    calling = (
        '(import "env" "epoll_wait" (func)) (func (export "PyInit__fast") (result i32) call 0 i32.const 0)'
    )
    native_wheel(tmp_path, "lacking", calling)
    result = await node.run("print('runs', flush=True); import lacking._fast", packages=["lacking", tmp_path])
    assert result.stdout == "runs\n"
    assert "unsupported C function epoll_wait, in the native module lacking/_fast" in str(result.reason)
