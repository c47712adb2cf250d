"""A single-program node, whose code detects traps with signals, keeps all process guarantees."""

import asyncio
import subprocess
import sys

import pytest

from wetware import Limits, Node
from wetware.process.reasons import Exited, Killed, Limit, Trapped
from wetware.sandbox.replies import SNIPPET_RUNNER_PROGRAM

START = '(module (memory (export "memory") 1) (func $deep (call $deep)) (func (export "_start") %s))'
COMPONENT = b"""(component
  (core module $m (func (export "run") (result i32) (i32.const 0)))
  (core instance $i (instantiate $m))
  (func $run (result (result)) (canon lift (core func $i "run")))
  (instance $cli (export "run" (func $run)))
  (export "wasi:cli/run@0.2.0" (instance $cli)))"""
SPIN = START % "(loop $l (br $l))"


@pytest.fixture
async def command_node():
    async with Node(command=True, cache=False) as node:
        yield node


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("", Exited(0)),
        ("(drop (i32.div_s (i32.const 1) (memory.grow (i32.const 0))))", Exited(0)),
        ("(drop (i32.div_s (i32.const 1) (i32.load (i32.const 0))))", Trapped("integer division by zero")),
        ("(i32.store (i32.const 65536) (i32.const 0))", Trapped("out-of-bounds memory access")),
        ("(call $deep)", Trapped("call stack exhausted")),
        ("unreachable", Trapped("unreachable instruction executed")),
    ],
)
async def test_node_with_guard_pages_reports_the_expected_exit_reasons(command_node, body, reason):
    process = await command_node.spawn((START % body).encode())
    assert await process.monitor() == reason


async def test_process_ends_when_it_is_killed_or_reaches_its_deadline(command_node):
    program = await command_node.load(SPIN.encode())
    process = await command_node.spawn(program)
    process.kill()
    assert await process.monitor() == Killed()
    process = await command_node.spawn(program, limits=Limits(deadline=0.05))
    assert isinstance(await process.monitor(), Limit)


async def test_memory_grows_only_to_its_limit(command_node):
    grow = (
        START
        % """(loop $more (br_if $more (i32.ne (memory.grow (i32.const 1)) (i32.const -1))))
        (if (i32.ne (memory.size) (i32.const 32)) (then unreachable))"""
    )
    process = await command_node.spawn(grow.encode(), limits=Limits(memory=2 << 20))
    assert await process.monitor() == Exited(0)


async def test_native_code_is_cached_separately_for_nodes_with_and_without_guard_pages(tmp_path):
    for command in (False, True, False, True):
        async with Node(command=command, cache_dir=tmp_path / "cache") as node:
            assert await (await node.spawn((START % "").encode())).wait() == 0
            await asyncio.sleep(0)
    assert len(list((tmp_path / "cache").glob("*.cwasm"))) == 2


@pytest.mark.slow
async def test_node_with_guard_pages_can_run_a_component_with_process_isolation(tmp_path):
    """The worker process uses the native code that the node has compiled."""
    async with Node(command=True, cache_dir=tmp_path / "cache") as node:
        assert await (await node.spawn(COMPONENT, isolation="process")).wait() == 0


@pytest.mark.nightly
@pytest.mark.timeout(900)
async def test_node_in_command_mode_runs_python_and_resumes_existing_sessions(tmp_path, monkeypatch):
    """Existing sessions still resume and save, alongside those of the faster interpreter."""
    monkeypatch.setattr("wetware.wasm.python.interpreters.RECOMPILE_DELAY_SECONDS", 3600)
    where = {"command": True, "cache_dir": tmp_path / "cache", "blob_dir": tmp_path / "blobs"}
    async with Node(**where) as node, node.interpreter() as before:
        await before.run("x = 6")
        assert not node.find(node.ps()[0].pid).fiber.program.engine.command
        await node.prepare()
        saved = await before.save()
        assert (await before.run("x * 7")).value == 42
        async with node.interpreter() as after:
            assert (await after.run("while True: pass", timeout=0.1)).reason.which == "deadline"
            assert node.find(node.ps()[-1].pid).fiber.program.engine.command
    async with Node(**where) as node, node.interpreter(start=saved.cid) as resumed:
        assert (await resumed.run("x")).value == 6
        assert (await node.load(SNIPPET_RUNNER_PROGRAM)).engine.command
        assert (await node.run("6 * 7", isolation="process")).value == 42
        assert "MemoryError" in (await node.run("bytes(1 << 30)")).stderr
        deep = "x = []\nfor _ in range(10**6): x = [x]\nrepr(x)"
        assert "RecursionError" in (await node.run(deep)).stderr


LIMITED = """
import asyncio, resource
from wetware import Node
resource.setrlimit(resource.RLIMIT_AS, (8 << 30, 8 << 30))
async def main():
    async with Node(command=True, cache=False) as node:
        processes = [await node.spawn(%r) for _ in range(5)]
        print([await process.wait() for process in processes])
asyncio.run(main())
"""


@pytest.mark.slow
def test_node_runs_with_limited_address_space():
    command = [sys.executable, "-c", LIMITED % (START % "").encode()]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ended.stdout == "[0, 0, 0, 0, 0]\n", ended.stderr
