"""Bytecode of a program's Python modules is compiled once and cached. A cache failure never fails a run."""

import asyncio

import pytest

from wetware.errors import BrokenError, LimitError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.compiled_cache import CompiledCache
from wetware.wasm.python import module_code
from wetware.wasm.python.module_code import ModuleBytecodeCache, code_cache_key

FILES = {"a.py": b"a = 1", "b.py": b"b = 2", "c.py": "c = 'é'".encode()}
KEY = code_cache_key(Cid.of(b"program"), Cid.of(b"interpreter"))


class Process:
    """A process that requests code as the engine's threads do."""

    def __init__(self):
        self.woken = asyncio.Event()
        self.cpu_ns = 0

    def wake(self):
        self.woken.set()

    def call_on_loop(self, callback):
        asyncio.get_running_loop().call_soon(callback)

    async def ask(self, code, path):
        while (found := code.request_code(self, path)) is None:
            await self.woken.wait()
            self.woken.clear()
        return found


class Compiler:
    """A fake compiler that uppercases the source."""

    def __init__(self):
        self.started = []
        self.sources = []
        self.closed = 0
        self.cpu_seconds = 0.0
        self.takes = 0.0
        self.refuses = False
        self.dies_at = None
        self.gate = None
        self.waits = asyncio.Event()

    def start(self, seconds, isolated, spawner):
        if self.refuses:
            raise LimitError("full", limit="processes", used=1, allowed=1)
        self.started.append(seconds)
        return self

    async def compile(self, source):
        self.sources.append(source)
        if self.gate is not None:
            self.waits.set()
            await self.gate.wait()
        if source == self.dies_at:
            raise BrokenError("ended")
        self.cpu_seconds += self.takes
        return source.upper()

    async def close(self):
        self.closed += 1


@pytest.fixture
def compiler(monkeypatch):
    monkeypatch.setattr(module_code, "COMPILER_IDLE_TIMEOUT_SECONDS", 600)  # tests count the starts
    return Compiler()


@pytest.fixture
def cache(tmp_path):
    return CompiledCache(tmp_path / "cache")


@pytest.fixture
def open_code(cache, compiler):
    """Open the program's code cache, as a newly started node would."""
    return lambda key=KEY: ModuleBytecodeCache(cache, key, compiler.start, set(), FILES)


async def test_concurrent_requests_compile_a_module_once(open_code, compiler):
    code = open_code()
    answers = await asyncio.gather(*(Process().ask(code, "a.py") for _ in range(5)))
    assert answers == [b"A = 1"] * 5
    assert await Process().ask(code, "c.py") == "c = 'é'".encode("latin-1").upper()
    assert compiler.sources == [b"a = 1", "c = 'é'".encode("latin-1")]
    assert len(compiler.started) == 1
    await code.close()


async def test_module_cache_written_by_one_node_is_reused_and_extended_by_the_next(open_code, compiler):
    for paths, compiled in ((["a.py"], 1), (["a.py", "b.py"], 2), (["b.py", "a.py"], 2)):
        code = open_code()
        for path in paths:
            assert await Process().ask(code, path) == FILES[path].upper()
        await code.close()
        assert len(compiler.sources) == compiled
    assert compiler.closed == 2


async def test_idle_compiler_is_closed_and_its_results_are_saved(open_code, compiler, monkeypatch):
    monkeypatch.setattr(module_code, "COMPILER_IDLE_TIMEOUT_SECONDS", 0)
    code = open_code()
    assert await Process().ask(code, "a.py") == b"A = 1"
    while code._work is not None:
        await asyncio.gather(code._work, return_exceptions=True)
    assert compiler.closed == 1
    assert await Process().ask(open_code(), "a.py") == b"A = 1"
    assert await Process().ask(code, "b.py") == b"B = 2"
    assert compiler.sources == [b"a = 1", b"b = 2"]
    await code.close()


async def test_each_combination_of_program_and_interpreter_has_its_own_bytecode_cache(open_code, compiler):
    code = open_code()
    await Process().ask(code, "a.py")
    await code.close()
    others = [(b"program", b"other"), (b"other", b"interpreter"), (b"interpreter", b"program")]
    for program, interpreter in others:
        other = open_code(code_cache_key(Cid.of(program), Cid.of(interpreter)))
        await Process().ask(other, "a.py")
        await other.close()
    assert compiler.sources == [b"a = 1"] * 4


@pytest.mark.parametrize("damage", ["byte", "cut", "gone"])
async def test_damaged_entry_is_recompiled(open_code, compiler, cache, damage):
    code = open_code()
    await Process().ask(code, "a.py")
    await code.close()
    (entry,) = cache.directory.glob("*.cwasm")
    content = bytearray(entry.read_bytes())
    content[len(content) // 3] ^= 1
    entry.unlink()
    if damage != "gone":
        entry.write_bytes(content if damage == "byte" else content[:20])
        entry.chmod(0o600)
    again = open_code()
    assert await Process().ask(again, "a.py") == b"A = 1"
    await again.close()
    assert compiler.sources == [b"a = 1"] * 2


async def test_module_that_crashes_the_compiler_is_not_retried(open_code, compiler):
    compiler.dies_at = b"a = 1"
    code = open_code()
    assert [await Process().ask(code, path) for path in ("a.py", "b.py", "a.py")] == [b"", b"", b""]
    assert compiler.sources == [b"a = 1"]
    await code.close()
    again = open_code()
    assert [await Process().ask(again, path) for path in ("a.py", "b.py")] == [b"", b"B = 2"]
    assert compiler.sources == [b"a = 1", b"b = 2"]
    await again.close()


async def test_module_that_exceeds_one_spawners_limits_is_compiled_for_the_next(open_code, compiler):
    code = open_code()
    code.spawner, compiler.dies_at = object(), b"a = 1"
    assert await Process().ask(code, "a.py") == b""
    code.spawner = compiler.dies_at = None
    assert await Process().ask(code, "a.py") == b"A = 1"
    await code.close()


async def test_shared_compiler_is_replaced_once_a_process_is_isolated(open_code, compiler):
    code = open_code()
    await Process().ask(code, "a.py")
    code.isolated = object()
    assert await Process().ask(code, "b.py") == b"B = 2"
    assert (len(compiler.started), compiler.closed) == (2, 1)
    await code.close()


async def test_request_returns_no_code_while_the_compiler_is_unavailable_and_succeeds_later(
    open_code, compiler
):
    compiler.refuses = True
    code = open_code()
    assert await Process().ask(code, "a.py") == b""
    compiler.refuses = False
    assert await Process().ask(code, "a.py") == b"A = 1"
    await code.close()


async def test_compile_time_is_charged_to_the_first_process_that_requests_the_module(open_code, compiler):
    compiler.takes = 0.25
    code, first, second = open_code(), Process(), Process()
    for process in (first, second):
        await process.ask(code, "a.py")
    await first.ask(code, "b.py")
    await code.close()
    assert (first.cpu_ns, second.cpu_ns) == (500_000_000, 0)


async def test_bytecode_compilation_stops_when_a_program_exceeds_its_cpu_time_or_code_size_limit(
    open_code, compiler, monkeypatch
):
    monkeypatch.setattr(module_code, "COMPILER_IDLE_TIMEOUT_SECONDS", 0)
    code = open_code()
    compiler.cpu_seconds = module_code.MAX_COMPILE_CPU_SECONDS
    assert await Process().ask(code, "a.py") == b"A = 1"
    await code.close()
    assert await Process().ask(code, "b.py") == b""
    monkeypatch.setattr(module_code, "MAX_CODE_BYTES", 8)
    compiler.cpu_seconds = 0.0
    other = open_code()
    assert [await Process().ask(other, path) for path in ("a.py", "b.py")] == [b"A = 1", b""]
    await other.close()


async def test_bytecode_request_for_an_unknown_path_returns_nothing_and_starts_no_compiler(
    open_code, compiler
):
    assert open_code().request_code(Process(), "../secret") == b""
    assert not compiler.started


async def test_closing_ends_pending_requests_and_saves_the_modules_already_compiled(open_code, compiler):
    code = open_code()
    await Process().ask(code, "a.py")
    compiler.gate = asyncio.Event()
    waiting = asyncio.create_task(Process().ask(code, "b.py"))
    await compiler.waits.wait()
    await code.close()
    assert await waiting == b""
    assert await Process().ask(open_code(), "a.py") == b"A = 1"
    assert compiler.sources == [b"a = 1", b"b = 2"]


async def test_code_is_kept_in_memory_without_a_disk_cache(compiler):
    code = ModuleBytecodeCache(None, KEY, compiler.start, set(), FILES)
    assert [await Process().ask(code, "a.py") for _ in range(2)] == [b"A = 1"] * 2
    await code.close()
    assert compiler.sources == [b"a = 1"]
