"""Compiling in a child process: every outcome, and cleanup afterwards."""

import asyncio
import gc
import os
import resource
import signal
import sys
from pathlib import Path

import pytest
import wasmtime
from helper_modules import install_for_helpers
from waiting import until

from wetware.errors import BrokenError, ClosedError, LimitError, LocalError
from wetware.wasm.compiling import processes as compiling
from wetware.wasm.compiling.compiled_cache import CompiledCache, entry_key
from wetware.wasm.compiling.processes import CompileLimitError, CompileLimits, CompilerProcessPool
from wetware.wasm.runtime.engine import InvalidModuleError, compiler_message


@pytest.fixture(autouse=True)
def children(monkeypatch):
    """Let compiler processes import the stubs, and provide the list of those that were started."""

    class Recorded(compiling._Child):
        def __init__(self, **options):
            super().__init__(**options)
            children.append(self)

    children = []
    install_for_helpers(monkeypatch, Path(__file__).parent, "stub_compilers")
    monkeypatch.setattr(compiling, "_Child", Recorded)
    return children


def waiting(children):
    """Return the pids of the children that are in `wait_forever`."""
    alive = [each for each in children if each.is_alive]
    return [each._process.pid for each in alive if os.pread(each._errors.fileno(), 7, 0) == b"started"]


@pytest.fixture
def output(tmp_path):
    path = tmp_path / "output"
    path.touch()
    return path


async def run(output, compiler, bytecode=b"bytecode", processes=None, **limits):
    own = processes or CompilerProcessPool()
    try:
        await own.compile(bytecode, output, CompileLimits(**limits), compiler=f"stub_compilers:{compiler}")
    finally:
        if processes is None:
            await own.close()
    return output.read_bytes()


@pytest.fixture
async def processes():
    processes = CompilerProcessPool()
    yield processes
    await processes.close()


async def whose(output, processes):
    """Return the pid of the current compiler process."""
    return int(await run(output, "who", processes=processes))


def gone(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] in ("Z", "X")
    except FileNotFoundError, ProcessLookupError:  # it can be reaped at any moment
        return True


async def test_compiler_process_writes_its_result_to_the_output_file(output):
    assert await run(output, "reverse") == b"edocetyb"


async def test_compiler_process_receives_both_large_and_empty_inputs_intact(output):
    bytecode = os.urandom(5_000_001)
    assert await run(output, "reverse", bytecode) == bytecode[::-1]
    assert await run(output, "reverse", b"") == b""


async def test_a_real_module_is_compiled_cached_and_run(c_program, tmp_path):
    cache = CompiledCache(tmp_path / "cache")
    key = entry_key(b"", engine="", configuration="", target="")
    scratch = cache.create_scratch_file()
    await run(scratch, "wasmtime", c_program("hello").read_bytes(), memory_bytes=8 << 30, cpu_seconds=60)
    assert cache.store_scratch_file(key, scratch)
    engine = wasmtime.Engine()
    module = cache.load(key, lambda path: wasmtime.Module.deserialize_file(engine, str(path)))
    assert "_start" in [export.name for export in module.exports]


async def test_invalid_module_is_refused_with_a_one_line_error(output):
    good = bytes(wasmtime.wat2wasm("(module (func (drop (i32.const 1))))"))
    binary = good.replace(b"\x41\x01\x1a", b"\x1a\x01\x01")
    with pytest.raises(InvalidModuleError, match=r"cannot be compiled: .*type mismatch") as error:
        await run(output, "wasmtime", binary)
    assert "\n" not in str(error.value)
    assert isinstance(error.value, LocalError)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("compiler", "message"),
    [
        ("refuse", "the program cannot be compiled: the first line: the innermost cause"),
        ("refuse_without_reason", "the program cannot be compiled: the compiler gave no reason"),
    ],
)
async def test_compiler_error_message_is_reported(output, compiler, message):
    with pytest.raises(InvalidModuleError) as error:
        await run(output, compiler)
    assert str(error.value) == message


async def test_long_compiler_output_is_truncated(output):
    with pytest.raises(InvalidModuleError) as error:
        await run(output, "chatter")
    assert len(str(error.value)) < 100_000


async def test_deadline_kills_the_compiler(output, children):
    with pytest.raises(CompileLimitError, match=r"longer than 1\.5 seconds") as error:
        await run(output, "wait_forever", seconds=1.5)
    assert error.value.limit == "compile-seconds"
    assert isinstance(error.value, LimitError)
    assert gone(children[0]._process.pid)


@pytest.mark.slow
async def test_cpu_limit_kills_the_compiler(output):
    with pytest.raises(CompileLimitError, match="1 seconds of CPU") as error:
        await run(output, "compute_forever", cpu_seconds=1)
    assert error.value.limit == "compile-cpu"


@pytest.mark.parametrize("compiler", ["take_memory", "abort"])
async def test_exceeding_the_compiler_memory_limit_raises_compile_limit_error(output, compiler):
    with pytest.raises(CompileLimitError, match="bytes of memory") as error:
        await run(output, compiler, memory_bytes=4 << 30)
    assert (error.value.limit, error.value.allowed) == ("compile-memory", 4 << 30)


@pytest.mark.slow
async def test_wasmtime_running_out_of_memory_raises_compile_limit_error(output):
    """The address space is too small, so the engine aborts, while this process survives."""
    functions = "".join(f"(func (drop (i32.const {n})))" for n in range(60_000))
    binary = bytes(wasmtime.wat2wasm(f"(module {functions})"))
    with pytest.raises(CompileLimitError, match="bytes of memory"):
        await run(output, "wasmtime", binary, memory_bytes=160 << 20)


async def test_compiler_crash_is_reported(output):
    with pytest.raises(BrokenError, match="exited with code -11"):
        await run(output, "crash")


async def test_missing_compiler_is_reported(output):
    with pytest.raises(BrokenError, match="no attribute 'nothing'"):
        await run(output, "nothing")
    with pytest.raises(BrokenError, match="No module named 'no_such_module'"):
        await CompilerProcessPool().compile(b"", output, compiler="no_such_module:f")


async def test_missing_python_is_reported(output, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/nonexistent/python")
    with pytest.raises(BrokenError, match="cannot start the compiler process"):
        await run(output, "reverse")


async def test_cancellation_kills_the_compiler(output, children):
    task = asyncio.create_task(run(output, "wait_forever"))
    await until(lambda: waiting(children))
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert gone(children[0]._process.pid)


async def test_compiler_process_is_reused_for_the_next_module(output, processes):
    first = await whose(output, processes)
    assert await run(output, "reverse", processes=processes) == b"edocetyb"
    with pytest.raises(InvalidModuleError):
        await run(output, "refuse", processes=processes)
    assert await whose(output, processes) == first
    await processes.close()
    assert gone(first)
    with pytest.raises(ClosedError):
        await run(output, "reverse", processes=processes)


@pytest.mark.slow
@pytest.mark.parametrize("compiler", ["crash", "abort", "take_memory", "nothing", "leave"])
async def test_failed_compiler_process_is_not_reused(output, processes, compiler):
    first = await whose(output, processes)
    with pytest.raises((BrokenError, CompileLimitError)):
        await run(output, compiler, processes=processes, memory_bytes=4 << 30)
    assert gone(first)
    assert await whose(output, processes) != first


async def test_compiler_process_killed_while_idle_is_replaced(output, processes, children):
    first = await whose(output, processes)
    os.kill(first, signal.SIGKILL)
    await until(lambda: gone(first))
    await until(lambda: not children[0].is_alive)
    assert await whose(output, processes) != first


async def test_idle_compiler_process_exits(output, processes, monkeypatch):
    monkeypatch.setattr(compiling, "CHILD_IDLE_TIMEOUT_SECONDS", 0.01)
    first = await whose(output, processes)
    await until(lambda: gone(first))
    assert await whose(output, processes) != first


async def test_compiler_process_is_not_reused_after_a_large_module(output, processes, monkeypatch):
    """The child would otherwise keep the memory that it allocated."""
    monkeypatch.setattr(compiling, "MAX_MODULE_BYTES_FOR_CHILD_REUSE", 10)
    first = await whose(output, processes)
    await run(output, "reverse", b"x" * 11, processes=processes)
    assert gone(first)


@pytest.mark.slow
async def test_compile_limits_are_reset_for_each_module(output, processes):
    """One module's CPU time does not count against the next, and no rlimit persists."""
    for _ in range(3):
        await run(output, "compute_a_little", processes=processes, cpu_seconds=1)
    found = await run(output, "limits", processes=processes, memory_bytes=0)
    hard = [resource.getrlimit(which)[1] for which in (resource.RLIMIT_AS, resource.RLIMIT_CPU)]
    assert found == repr(tuple(hard)).encode()


async def test_each_set_of_compile_limits_has_its_own_concurrency_limit(output, processes, children):
    """When one allowance is exhausted, modules under another still compile."""
    tasks = [
        asyncio.create_task(run(output, "wait_forever", processes=processes, concurrency=1, seconds=299.0))
        for _ in range(2)
    ]
    await until(lambda: waiting(children))
    assert await run(output, "reverse", processes=processes) == b"edocetyb"
    assert (len(children), len(waiting(children))) == (2, 1)
    tasks[0].cancel()
    await until(lambda: waiting(children[1:]))
    tasks[1].cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    assert all(gone(each._process.pid) for each in children)


@pytest.mark.usefixtures("real_processes")
async def test_compiler_process_does_not_import_from_the_current_directory(output, tmp_path, monkeypatch):
    """Running a program in an untrusted directory must not run that directory's Python code."""
    hostile = tmp_path / "hostile"
    (hostile / "wetware").mkdir(parents=True)
    (hostile / "wetware" / "__init__.py").write_text("raise SystemExit('hijacked')")
    monkeypatch.chdir(hostile)
    paths = eval(await run(output, "where"))
    assert str(hostile) not in paths
    assert "" not in paths


async def test_untrusted_modules_compile_at_low_priority(output):
    """An idle child is reused only for modules of the same priority."""
    processes = CompilerProcessPool()
    try:
        found = [
            os.getpriority(
                os.PRIO_PROCESS, int(await run(output, "who", processes=processes, low_priority=low_priority))
            )
            for low_priority in (False, True, True, False)
        ]
    finally:
        await processes.close()
    first, second, third, fourth = found
    assert first == fourth == os.getpriority(os.PRIO_PROCESS, 0)
    assert second == third >= 10


def test_compiler_message_is_one_line():
    assert compiler_message("") == "the compiler gave no reason"
    assert compiler_message("one\n") == "one"
    assert (
        compiler_message("failed to parse\n\nCaused by:\n    unexpected end-of-file (at offset 0x9)\n")
        == "failed to parse: unexpected end-of-file (at offset 0x9)"
    )


@pytest.mark.slow
@pytest.mark.parametrize("turns", [*range(0, 12, 2), 50])
async def test_cancelling_at_any_moment_leaves_no_resources_behind(output, turns):
    """This includes cancellation while the child is starting, both once and repeatedly."""
    processes = CompilerProcessPool()
    task = asyncio.create_task(run(output, "compute_forever", processes=processes))
    for _ in range(turns):
        await asyncio.sleep(0)
    while not task.done():
        task.cancel()
        await asyncio.sleep(0)
    assert task.cancelled()
    await processes.close()
    gc.collect()  # leaked resources warn when they are collected
