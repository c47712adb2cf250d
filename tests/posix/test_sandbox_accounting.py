"""Subprocesses multiply neither their sandbox's allowances nor its share of the CPU."""

import pytest
from isolated_node import ON_BOTH_NODES
from waiting import until

from wetware import Node
from wetware.wasm.runtime.engine import PULLEY_STACK_BYTES, wat_to_wasm
from wetware.wasm.runtime.fiber import Fiber

PARENT = """
import errno, os, subprocess
os.chmod("program", 0o755)
wait, go = os.pipe()
children = []
def start(count, command=("./program",)):
    for _ in range(count):
        children.append(subprocess.Popen(command, stdin=wait, stdout=subprocess.PIPE))
        children[-1].stdout.read(1)
"""


def program(depth=0, back="", then="", more=""):
    """Return the file of a program that recurses, closes its output, and waits for the end of its input."""
    text = rf"""(module
      (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
      (memory (export "memory") 1) (data (i32.const 0) "\10\00\00\00\01") {more}
      (func $down (param i32)
        (if (local.get 0) (then (call $down (i32.sub (local.get 0) (i32.const 1))))) {back})
      (func (export "_start") (call $down (i32.const {depth})) (drop (call $close (i32.const 1)))
        (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8))) {then}))"""
    return {"program": wat_to_wasm(text.encode())}


def fibers(node):
    return [node.find(each.pid).fiber for each in node.ps()]


@pytest.mark.guarantee("allowances")
@pytest.mark.slow
@pytest.mark.parametrize("held", [{"depth": 30_000}, {"more": "(global i32 (i32.const 0))" * 30_000}])
async def test_subprocess_pays_for_the_stack_and_instance_that_are_free_for_a_root(held):
    async with Node() as node, node.interpreter() as session:
        await session.run(PARENT + "start(3)", files=program(**held))
        root, *children = fibers(node)
        await until(lambda: all(each.state == "waiting" for each in children))
        assert root.posix.sandbox.usage.subprocess_bytes > 3 * 30_000 * 16
        assert sum(each.committed for each in children) > 3 * 30_000 * 16
        await session.run("os.close(go); [child.wait() for child in children]")
        assert root.posix.sandbox.usage.subprocess_bytes == 0


async def test_exit_statuses_are_charged_until_they_are_collected():
    async with Node() as node, node.interpreter() as session:
        await session.run(PARENT + "start(3)", files=program())
        sandbox = fibers(node)[0].posix.sandbox
        await session.run("os.close(go)")
        await until(lambda: not sandbox.has_subprocesses)
        with sandbox.lock:
            assert sum(sandbox._held.values()) >= 3 * 500
        await session.run("[child.wait() for child in children]")
        assert not sandbox._held


@pytest.mark.slow
async def test_no_subprocess_starts_while_an_exit_status_exceeds_the_memory_limit(monkeypatch):
    monkeypatch.setattr("wetware.wasm.posix.sandbox._EXIT_STATUS_BYTES", 1 << 40)
    async with Node() as node, node.interpreter() as session:
        await session.run(PARENT + "start(1)", files=program())
        sandbox = fibers(node)[0].posix.sandbox
        await session.run("os.close(go)")
        await until(lambda: not sandbox.has_subprocesses)
        refused = await session.run(
            "try: start(1)\nexcept OSError as error: number = error.errno\nnumber == errno.ENOMEM"
        )
        assert refused.value is True, refused
        again = await session.run("children[0].wait(); start(1); children[1].wait()")
        assert again.value == 0, again


@pytest.mark.guarantee("allowances")
async def test_only_the_root_has_free_host_memory_and_tables():
    async with Node() as node, node.interpreter() as session:
        python = ["python", "-uc", "print(); input()"]
        await session.run(PARENT + f"start(1, {python})", files=program())
        root, child = fibers(node)
        await until(lambda: root.state == child.state == "waiting")
        assert child.committed - child.counted > 8 * child.program.budget(child.limits.memory).table_elements
        for fiber in (root, child):
            before = fiber.memory_bytes
            assert fiber.handles.memory.hold("buffer", 500_000)
            assert (fiber.memory_bytes - before > 400_000) == (fiber is child)


@pytest.mark.guarantee("termination")
@ON_BOTH_NODES
@pytest.mark.slow
async def test_cpu_limit_stops_a_subprocess_that_returns_from_a_recursion(node_class):
    # A worker interprets the program, whose stack then holds fewer calls.
    depth, steps = (500_000, 1000) if node_class is Node else (50_000, 10_000)
    work = "global.get 0 " + "f64.sqrt f64.const 3 f64.add " * steps + "global.set 0"
    files = program(depth, work, more="(global (mut f64) (f64.const 3))")
    async with node_class() as node:
        await node.load(files["program"])  # this caches code without the checks
        result = await node.run(PARENT + "start(1); children[0].wait()", files=files, limits={"cpu": 0.3})
    assert result.reason.which == "cpu"
    assert result.cpu < 1.3


@pytest.mark.guarantee("allowances")
@pytest.mark.slow
async def test_neighbour_of_many_busy_subprocesses_gets_every_second_turn(monkeypatch):
    turns, run = [], Fiber.run_time_slice
    async with Node(runners=1) as node, node.interpreter() as session:
        await session.run(PARENT + "start(10); os.close(go)", files=program(then="(loop (br 0))"))
        neighbour = await node.spawn(b'(module (func (export "_start") (loop (br 0))))')
        monkeypatch.setattr(Fiber, "run_time_slice", lambda fiber: turns.append(fiber) or run(fiber))
        await until(lambda: len(turns) > 60)
        assert turns[-30:].count(neighbour.fiber) >= 12


@pytest.mark.guarantee("allowances")
@pytest.mark.slow
async def test_idle_programs_fill_an_isolated_sandbox_without_ending_it():
    fill = "try: start(100)\nexcept OSError as error: assert error.errno == errno.ENOMEM\n"
    finish = "os.close(go)\n[child.wait() for child in children]"
    async with Node() as node:
        result = await node.run(PARENT + fill + finish, files=program(50_000), isolation="process")
    assert set(result.value) == {0}
    assert 40 <= len(result.value) < (256 << 20) // PULLEY_STACK_BYTES


RECURSE_AND_START_THREADS = """
import contextlib, json, threading
with contextlib.suppress(RecursionError):
    json.loads("[" * 200_000)
done = threading.Event()
with contextlib.suppress(RuntimeError):
    for _ in range(70):
        threading.Thread(target=done.wait).start()
count = threading.active_count() - 1
done.set()
count
"""


@pytest.mark.nightly
async def test_interpreted_root_keeps_its_deep_stack_and_its_threads():
    async with Node(interpreted=True) as node:
        result = await node.run(RECURSE_AND_START_THREADS, limits={"deadline": 200})
    assert result.value == 70, result


@pytest.mark.nightly
async def test_interpreted_worker_holds_many_threads_and_python_children(monkeypatch):
    monkeypatch.setattr("wetware.wasm.isolation.shell_code.shell_commands", dict)  # slow to compile
    source = """
import subprocess, threading
together = threading.Barrier(17)
for _ in range(16):
    threading.Thread(target=together.wait).start()
together.wait()
children = [subprocess.Popen(["python", "-c", "input()"], stdin=subprocess.PIPE) for _ in range(6)]
[child.communicate(b"line") and child.wait() for child in children]"""
    async with Node(interpreted=True) as node:
        result = await node.run(source, isolation="process", limits={"deadline": 300})
    assert result.value == [0] * 6, result
