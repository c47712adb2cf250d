"""Instances count towards the memory limit, and a kill stops a guest within and between long host calls."""

from types import SimpleNamespace

import pytest

from wetware import Dir, Node
from wetware.process.reasons import Exited
from wetware.wasm.component.reader import read_component
from wetware.wasm.engine import wat_to_wasm
from wetware.wasm.python.resumed import _until_ended
from wetware.wasm.traps import EndOfProcess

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
      (memory (export "memory") 1000) (func (export "_start") {code}))""".encode()


@pytest.mark.slow
@pytest.mark.parametrize("call", ["$random", "$unlink (i32.const 3)"])
async def test_cpu_limit_stops_a_long_row_of_large_calls_without_a_loop(call, tmp_path):
    program = calling(f"(drop (call {call} (i32.const 0) (i32.const 20000000)))" * 1000)
    async with Node(runners=1, features=False) as node:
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


def test_restoring_files_stops_when_the_process_is_asked_to_end():
    files = _until_ended(caller := SimpleNamespace(ending=None), ["a", "b"])
    assert next(files) == "a"
    caller.ending = Exited(1)
    with pytest.raises(EndOfProcess):
        next(files)
