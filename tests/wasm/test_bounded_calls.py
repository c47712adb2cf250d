"""Instances count towards the memory limit, and a kill stops a guest within and between long host calls."""

from types import SimpleNamespace

import pytest
from isolated_node import ON_BOTH_NODES

from wetware import Dir, Node
from wetware.process.reasons import Exited
from wetware.wasm.binary.component import read_component
from wetware.wasm.common.abi import ENAMETOOLONG
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.python.resumed import _until_ended
from wetware.wasm.runtime.engine import wat_to_wasm

GLOBALS = 1000
TWICE = "(core instance (instantiate $m))" * 2


@pytest.mark.parametrize(
    ("definitions", "count"),
    [
        ("", 0),
        (TWICE, 2),
        ('(export $e "e" (core module $m)) (core instance (instantiate $e))', 1),
        (f"(component $c {TWICE})" + "(instance (instantiate $c))" * 3, 6),
        (
            f'(component $c (import "m" (core module $m)) {TWICE})'
            + '(instance (instantiate $c (with "m" (core module $m))))' * 2,
            4,
        ),
        ('(instance $i (export "m" (core module $m))) (core instance (instantiate (module $i "m")))', 1),
    ],
    ids=["unused", "twice", "exported", "nested", "imported", "aliased"],
)
def test_every_instantiation_of_a_module_is_counted(definitions, count):
    module = "(global (mut i32) (i32.const 1))" * GLOBALS
    text = f"(component (core module) (core module $m {module}) {definitions})"
    assert read_component(wat_to_wasm(text.encode())).instance_bytes // (16 * GLOBALS) == count


def calling(code):
    return f"""(module
      (import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "path_unlink_file" (func $unlink (param i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "environ_get" (func $environ (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "environ_sizes_get" (func $sizes (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (memory (export "memory") 1000) (func (export "_start") {code}))""".encode()


@pytest.mark.guarantee("termination")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize("call", ["$random", "$args"])
async def test_cpu_limit_stops_a_long_row_of_large_calls_without_a_loop(node_class, call, tmp_path):
    program = calling(f"(drop (call {call} (i32.const 0) (i32.const 20000000)))" * 1000)
    async with node_class(runners=1, features=False) as node:
        process = await node.spawn(
            program,
            args=["a"] * 100_000 * (call == "$args"),
            limits={"cpu": "50ms"},
            dirs=[Dir(tmp_path, writable=True)],
        )
        assert (await process.monitor()).which == "cpu"
        assert process.info().cpu < 2


@ON_BOTH_NODES
async def test_huge_path_is_refused_by_its_length_alone(node_class, tmp_path):
    """The path reaches beyond the memory, so reading it would give EFAULT."""
    errno = "(call $unlink (i32.const 3) (i32.const 0) (i32.const 100000000))"
    program = calling(f"(if (i32.ne {errno} (i32.const {ENAMETOOLONG})) (then unreachable))")
    async with node_class(runners=1, features=False) as node:
        assert (await node.run(program, dirs=[Dir(tmp_path, writable=True)])).ok


@ON_BOTH_NODES
@pytest.mark.slow
async def test_cpu_limit_stops_a_long_row_of_file_calls_without_a_loop(node_class, tmp_path):
    (tmp_path / "30").mkdir()
    for number in range(30):  # the kernel takes milliseconds to follow these
        (tmp_path / str(number)).symlink_to("30/../" * 600 + str(number + 1))
    path = f"(i32.store (i32.const 0) (i32.const {int.from_bytes(b'0/x', 'little')}))"
    program = calling(path + "(drop (call $unlink (i32.const 3) (i32.const 0) (i32.const 3)))" * 10_000)
    async with node_class(runners=1, features=False) as node:
        process = await node.spawn(program, limits={"cpu": "50ms"}, dirs=[Dir(tmp_path, writable=True)])
        assert (await process.monitor()).which == "cpu"
        assert process.info().cpu < 2


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_random_bytes_fill_exactly_a_buffer_of_many_chunks(isolation):
    program = calling("""(if (call $random (i32.const 0) (i32.const 1000000)) (then unreachable))
        (if (i64.eqz (i64.load (i32.const 999992))) (then unreachable))
        (if (i32.load (i32.const 1000000)) (then unreachable))""")
    async with Node(runners=1, features=False) as node:
        process = await node.spawn(program, isolation=isolation, limits={"deadline": 60})
        assert await process.monitor() == Exited(0)


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_long_arguments_have_the_same_layout_as_in_wasmtime(isolation, monkeypatch):
    program = calling("""(drop (call $sizes (i32.const 8) (i32.const 12)))
        (drop (call $args (i32.const 100) (i32.const 1000)))
        (drop (call $environ (i32.const 600) (i32.const 2000)))
        (i32.store (i32.const 4) (i32.const 3000))
        (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 16)))""")
    options = {"args": ["é", ""] * 50, "env": {"A": "b=c", "D": ""}, "stdout": "capture"}
    async with Node(runners=1, features=False) as node:
        ours = await (await node.spawn(program, isolation=isolation, **options)).stdout.read()
        monkeypatch.setattr("wetware.wasm.runtime.wasi_setup.WasiSetup.is_long", False)
        assert ours == await (await node.spawn(program, **options)).stdout.read()
    assert b"A=b=c\0" in ours


@pytest.mark.slow
async def test_hard_links_that_would_exceed_the_output_limit_are_not_sent():
    source = "import os\nopen('a', 'w').truncate(1 << 20)\nfor n in range(100): os.link('a', str(n))"
    async with Node(runners=1, features=False) as node:
        result = await node.run(source)
    assert (result.reason.which, result.reason.used >> 20, result.files) == ("output", 101, {})


def test_restoring_files_stops_when_the_process_is_asked_to_end():
    files = _until_ended(caller := SimpleNamespace(ending=None), ["a", "b"])
    assert next(files) == "a"
    caller.ending = Exited(1)
    with pytest.raises(EndOfProcess):
        next(files)
