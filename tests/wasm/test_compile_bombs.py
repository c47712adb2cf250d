"""Small programs that would take minutes to compile are refused or cancelled, and leak nothing."""

import asyncio
import contextlib
import os
from pathlib import Path

import pytest
from compile_bombs import loops_over_many_variables, nested_loops

from wetware import Node
from wetware.wasm.compiling import compiler as compiler_module
from wetware.wasm.compiling import processes as compiling
from wetware.wasm.compiling.inspection import MAX_INLINE_CODE_BYTES, MAX_INLINE_MODULE_BYTES
from wetware.wasm.compiling.processes import CompileLimitError, CompileLimits
from wetware.wasm.loading.loader import NotRunnableError

BOMB = loops_over_many_variables(64 * 1024)


@pytest.fixture
async def node(tmp_path):
    async with Node(runners=1, cache_dir=tmp_path / "cache") as node:
        yield node


def children():
    """Return the live children of this process."""
    found = set()
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            with contextlib.suppress(OSError):
                state, parent = (entry / "stat").read_text().rsplit(")", 1)[1].split()[:2]
                if int(parent) == os.getpid() and state != "Z":
                    found.add(int(entry.name))
    return found


async def compiling_now(before):
    """Wait for a child that is compiling."""
    async with asyncio.timeout(60):
        while not children() - before:  # noqa: ASYNC110 - another process tells no one
            await asyncio.sleep(0.01)
    return children() - before


async def none_but(before):
    async with asyncio.timeout(60):
        while children() - before:  # noqa: ASYNC110 - as above
            await asyncio.sleep(0.01)


@pytest.mark.slow
async def test_compile_bomb_hits_the_deadline(node, monkeypatch):
    before = children()
    monkeypatch.setattr(compiling, "TRUSTED_PROGRAM_LIMITS", CompileLimits(seconds=0.5))
    with pytest.raises(CompileLimitError, match=r"longer than 0\.5 seconds"):
        await node.load(BOMB)
    assert children() <= before
    assert await (await node.spawn(nested_loops(30))).wait() == 0


@pytest.mark.slow
async def test_compile_deadline_is_configurable():
    async with Node(cache=False, load_seconds=0.5) as node:
        message = r"longer than 0\.5 seconds; try again when the node's machine is less busy, raise the limit"
        with pytest.raises(CompileLimitError, match=message):
            await node.load(BOMB)


async def test_compile_progress_is_reported(node):
    before = children()
    assert node.compile_progress is None
    loading = asyncio.create_task(node.load(BOMB))
    await compiling_now(before)
    async with asyncio.timeout(60):
        while not node.compile_progress:  # noqa: ASYNC110 - as above
            await asyncio.sleep(0.01)
    assert 0 < node.compile_progress < 1
    loading.cancel()
    await asyncio.gather(loading, return_exceptions=True)
    assert node.compile_progress is None


@pytest.mark.slow
async def test_compile_bomb_hits_the_memory_limit(node, monkeypatch):
    monkeypatch.setattr(compiling, "TRUSTED_PROGRAM_LIMITS", CompileLimits(memory_bytes=160 << 20))
    with pytest.raises(CompileLimitError, match="bytes of memory"):
        await node.load(BOMB)


async def test_compilation_stops_when_its_last_waiter_cancels(node):
    """Two loads wait for one program, and are cancelled in turn."""
    before = children()
    waiting = [asyncio.create_task(node.load(BOMB)) for _ in range(2)]
    child = await compiling_now(before)
    waiting[0].cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting[0]
    assert children() >= child
    waiting[1].cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting[1]
    await none_but(before)


async def test_loading_a_program_again_after_a_cancellation_starts_a_new_compilation(node):
    before = children()
    first = asyncio.create_task(node.load(BOMB))
    await compiling_now(before)
    first.cancel()
    second = asyncio.create_task(node.load(BOMB))
    with pytest.raises(asyncio.CancelledError):
        await first
    await compiling_now(before)
    assert not second.done()
    second.cancel()
    with pytest.raises(asyncio.CancelledError):
        await second


async def test_closing_the_node_stops_compilation():
    before = children()
    async with asyncio.timeout(60), Node(runners=1, cache=False) as node:
        waiting = [asyncio.ensure_future(node.load(nested_loops(60_000 + n))) for n in range(4)]
        await compiling_now(before)
    for task in waiting:
        with pytest.raises(asyncio.CancelledError):
            await task
    assert children() <= before


async def test_compiler_waits_for_the_thread_of_a_cancelled_load_before_it_closes(node, monkeypatch):
    """A compiling thread uses the engine, which must not be closed meanwhile."""
    done = []
    compile_here = compiler_module.Compiler._compile_in_process

    def slowly(*arguments):
        code = compile_here(*arguments)
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0.05), loop).result()
        done.append(code)
        return code

    loop = asyncio.get_running_loop()
    monkeypatch.setattr(compiler_module.Compiler, "_compile_in_process", slowly)
    task = asyncio.create_task(node.load(nested_loops(10)))
    await asyncio.sleep(0.01)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    await node._parts[3].close()
    assert all(code.closed for code in done)


@pytest.mark.slow
@pytest.mark.parametrize("bomb", [nested_loops, loops_over_many_variables])
async def test_only_tiny_programs_are_compiled_without_a_child_process(node, bomb, monkeypatch):
    """The threshold is the code size. Anything larger compiles in a child process."""
    asked = []

    async def compile_(_self, bytecode, *_, **__):
        asked.append(len(bytecode))
        raise NotRunnableError([ValueError("enough seen")])

    monkeypatch.setattr(compiling.CompilerProcessPool, "compile", compile_)
    await node.load(bomb(MAX_INLINE_CODE_BYTES - 80))
    assert asked == []
    with pytest.raises(NotRunnableError, match="enough seen"):
        await node.load(bomb(MAX_INLINE_CODE_BYTES + 80))
    padding = b"\0" + bytes(
        [
            0x80 | MAX_INLINE_MODULE_BYTES & 0x7F,
            0x80 | MAX_INLINE_MODULE_BYTES >> 7 & 0x7F,
            MAX_INLINE_MODULE_BYTES >> 14,
        ]
    )
    padded = bomb(100) + padding + b"\1x" + bytes(MAX_INLINE_MODULE_BYTES - 2)
    with pytest.raises(NotRunnableError, match="enough seen"):
        await node.load(padded)
    assert len(asked) == 2
