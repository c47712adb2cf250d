"""Programs are unpacked, parsed and linked in the compiler process, where accounts take turns."""

import asyncio
import gc
import io
import os
import threading
import zipfile
from functools import partial
from types import SimpleNamespace

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS

from wetware import Node
from wetware.base.system.linux import memfd_create
from wetware.errors import LimitError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.cursor import leb, name_bytes
from wetware.wasm.compiling import child_calls, child_results, compiler, inspection, turns
from wetware.wasm.compiling.compiler import Compiler
from wetware.wasm.compiling.processes import BACKGROUND_LIMITS, UNTRUSTED_PROGRAM_LIMITS, CompilerProcessPool
from wetware.wasm.compiling.turns import Turns, current_turn, on_behalf_of
from wetware.wasm.isolation import code as worker_code
from wetware.wasm.loading import loader
from wetware.wasm.loading.loader import NotRunnableError
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.memory.memory_image import MemoryImage
from wetware.wasm.python import linked_interpreter, preloading, runner, unpacking
from wetware.wasm.python.bundle import BundleError, create_archive
from wetware.wasm.runtime.engine import InvalidModuleError, wat_to_wasm

TINY = b'(module (func (export "_start")))'
SPARSE = TINY[:-1] + b'(memory 16) (memory 1) (data (i32.const 0) "a") (data (i32.const 1000000) "b"))'
LARGE = b'(module (func (export "%s") (export "_start")))' % (b"x" * 70_000)


@pytest.fixture
async def node(tmp_path):
    async with Node(runners=1, cache_dir=tmp_path / "compiled") as running:
        yield running


def forbidden(*_arguments, **_options):
    raise AssertionError("this must not be called")


def with_native_module(static_bytes, text=b"(module)"):
    sizes = leb(static_bytes) + bytes(3)
    custom = name_bytes("dylink.0") + b"\1" + leb(len(sizes)) + sizes
    module = wat_to_wasm(text)
    library = module[:8] + b"\0" + leb(len(custom)) + custom + module[8:]
    return create_archive({"__main__.py": b"", "own.abi3.so": library})


@pytest.mark.slow
async def test_text_modules_and_components_are_parsed_outside_the_node(node, monkeypatch):
    monkeypatch.setattr(inspection, "read_module", forbidden)
    monkeypatch.setattr(inspection, "wat_to_wasm", forbidden)
    monkeypatch.setattr("wetware.wasm.binary.component.read_component", forbidden)
    assert await (await node.spawn(LARGE)).wait() == 0
    with pytest.raises(NotRunnableError, match="missing export: wasi:cli/run"):
        await node.load(wat_to_wasm(b"(component)"))


def test_module_is_parsed_in_the_node_only_if_it_has_few_declarations_and_sections():
    module = wat_to_wasm(b'(module (data "%s"))' % (b"x" * 70_000))
    assert inspection.is_cheap_to_inspect(module)
    assert not inspection.is_cheap_to_inspect(module + b"\0\1\0" * 100)
    assert not inspection.is_cheap_to_inspect(module[:-1])


COSTLY_DECLARATIONS = {
    "memories": b"(memory 300) (memory 300)",
    "table": b"(table 1000000 funcref)",
    "signature": b"(func (param%s))" % (b" i32" * 100),
    "locals": b"(func (local%s))" % (b" i32" * 3000) * 2,
    "globals": b"(global i32 (i32.const 0))" * 1000,
    "segments": b'(data "")' * 1000,
}


@pytest.mark.parametrize("kind", COSTLY_DECLARATIONS)
async def test_small_module_with_costly_declarations_is_compiled_outside_the_node(node, monkeypatch, kind):
    async def refuse(*_arguments, **_options):
        raise NotRunnableError([ValueError("in the child")])

    monkeypatch.setattr(CompilerProcessPool, "compile", refuse)
    with pytest.raises(NotRunnableError, match="in the child"):
        await node.load(wat_to_wasm(TINY[:-1] + COSTLY_DECLARATIONS[kind] + b")"))


async def test_cached_code_of_a_short_program_is_verified_off_the_event_loop(node, monkeypatch):
    own = node._parts[3].compiler
    monkeypatch.setattr(type(own.cache), "load", lambda *_: threading.get_ident())
    assert await own.compile(Cid.of(TINY), TINY) != threading.get_ident()


async def test_native_code_counts_towards_the_size_of_loaded_programs(node, monkeypatch):
    monkeypatch.setattr(loader, "MAX_IDLE_PROGRAM_BYTES", 900_000)
    sparse = TINY[:-1] + b'(memory 16) (data (i32.const 0) "a") (data (i32.const 1000000) "b"))'
    for _ in ("compiled", "cached"):
        program = await node.load(sparse)
        await node.load(TINY)
        assert node._parts[3].get_if_loaded(program.cid) is None


async def test_compilation_for_workers_belongs_to_one_account_and_ends_with_its_spawns(node, monkeypatch):
    async def endless(*_arguments, **_options):
        started.put_nowait(asyncio.current_task())
        await asyncio.Future()

    started, codes, program = asyncio.Queue(), node._parts[3].worker_code_cache, await node.load(TINY)
    monkeypatch.setattr(CompilerProcessPool, "compile", endless)
    # Started together, the spawns could reach the compiler in either order.
    spawns = (asyncio.create_task(on_behalf_of(name, codes.get_or_compile(program))) for name in "ab")
    async with asyncio.timeout(30):
        for spawn, compilation in [(spawn, await started.get()) for spawn in spawns]:
            assert not compilation.done()
            spawn.cancel()
            await asyncio.wait([spawn, compilation])


@pytest.mark.slow
async def test_native_code_of_a_sent_program_is_limited_by_its_size(node, monkeypatch):
    monkeypatch.setattr(compiler, "EXTRA_CODE_BYTES", 500_000)
    with pytest.raises(LimitError, match="compiles to") as caught:
        await on_behalf_of("ada", node.load(SPARSE))
    assert caught.value.limit == "compile-output"
    assert not node._parts[3].compiler.cache.total_bytes
    await on_behalf_of("ada", node.load(SPARSE.replace(b'"a"', b'"%s"' % (b"a" * 60_000))))


async def test_native_modules_count_by_their_compiled_size(node, monkeypatch):
    monkeypatch.setattr(linked_interpreter, "_ORDINARY_CODE_BYTES", 0)
    program = await node.load(SPARSE.replace(b"(memory 1)", b""))
    interpreter = SimpleNamespace(
        component=SimpleNamespace(native_bytes=0),
        modules={"a": await node._parts[3].compiler.cached_module(program.cid)},
        parts=SimpleNamespace(image=SimpleNamespace(size=0)),
    )
    assert linked_interpreter.linked_bytes(interpreter, 0) > 1_000_000
    assert linked_interpreter.linked_bytes(interpreter, 200_000) < 100_000


@pytest.mark.parametrize(
    ("total", "memory", "left"), [(3 << 16, 1 << 30, "bcd"), (1 << 30, 8 << 16, "cd"), (0, 0, "d")]
)
def test_total_size_of_preloaded_images_is_limited(monkeypatch, total, memory, left):
    def set_image(name, _process, image, _inputs=None):
        images[name] = image

    monkeypatch.setattr(preloading, "MAX_KEPT_BYTES", total)
    programs, images = preloading.PreloadedPrograms(forbidden, memory), {}
    file = OwnedFile(memfd_create("image"))
    os.ftruncate(file.descriptor, 1 << 16)
    for name in "abcd":
        programs._keep(
            SimpleNamespace(files=SimpleNamespace(encoded=[]), set_start_image=partial(set_image, name)),
            MemoryImage(file),
            None,
        )
    assert "".join(name for name in images if images[name]) == left


@pytest.mark.parametrize("source", [TINY, b"\0asm\1\0\0\0" + bytes(1 << 20)], ids=["text", "hash"])
async def test_account_identifies_programs_in_one_thread_even_if_it_cancels(node, monkeypatch, source):
    async def in_thread(*_arguments):
        started.append(turns.current_account())
        await finish.wait()
        raise NotRunnableError([ValueError("enough seen")])

    started, finish = [], asyncio.Event()
    with monkeypatch.context() as patch:
        patch.setattr(asyncio, "to_thread", in_thread)
        loads = [asyncio.create_task(on_behalf_of(name, node.load(source))) for name in "aaab"]
        for _ in range(10):
            await asyncio.sleep(0)
            loads[0].cancel()
        at_once = "".join(started)
        finish.set()
        await asyncio.gather(*loads, return_exceptions=True)
    assert (at_once, len(started)) == ("ab", 4)


@pytest.mark.parametrize(
    ("folder", "limits"), [("runners", BACKGROUND_LIMITS), ("linked", UNTRUSTED_PROGRAM_LIMITS)]
)
async def test_background_compilation_trusts_only_the_standard_interpreter(
    node, monkeypatch, tmp_path, folder, limits
):
    async def refuse(_pool, _source, _output, allowance, **options):
        asked.append((allowance.memory_bytes, allowance.cpu_seconds, options["max_bytes"] > 0))
        raise NotRunnableError([ValueError("enough seen")])

    async def spawn():
        codes._compile_in_background(SimpleNamespace(cid=cid, parts=SimpleNamespace(code=cid)))
        await codes._background_compilations[cid]

    asked, cid, codes = [], Cid.of(TINY), node._parts[3].worker_code_cache
    monkeypatch.setattr(runner, "_standard", {cid} if folder == "runners" else set())
    (tmp_path / folder).mkdir()
    (tmp_path / folder / f"{cid}.wasm").touch()
    monkeypatch.setattr(runner, "cache_root", lambda: tmp_path)
    monkeypatch.setattr(runner, "read_compilation_units", lambda _: SimpleNamespace(component=b""))
    monkeypatch.setattr(compiler.Compiler, "call", lambda _, call: asyncio.to_thread(call))
    monkeypatch.setattr(CompilerProcessPool, "compile", refuse)
    monkeypatch.setattr("wetware.wasm.python.interpreters.RECOMPILE_DELAY_SECONDS", 0)
    await on_behalf_of("ada", spawn())
    assert asked == [(limits.memory_bytes, limits.cpu_seconds, folder == "linked")]


async def test_interpreter_that_is_not_on_disk_leaves_no_task_and_no_empty_cache(node, monkeypatch):
    codes = node._parts[3].worker_code_cache
    cid = Cid.of(b"of one session")
    monkeypatch.setattr("wetware.wasm.python.interpreters.RECOMPILE_DELAY_SECONDS", 0)
    monkeypatch.setitem(codes._code_by_cid, "other", None)
    codes._compile_in_background(SimpleNamespace(cid=cid, parts=SimpleNamespace(code=cid)))
    await codes._background_compilations[cid]
    assert (codes._background_compilations, list(codes._code_by_cid)) == ({}, ["other"])


async def test_background_compilation_leaves_no_lock_of_a_removed_interpreter(monkeypatch, tmp_path):
    monkeypatch.setattr(runner, "cache_root", lambda: tmp_path)
    monkeypatch.setattr(runner, "read_compilation_units", str)
    for folder in ("runners", "linked"):
        (tmp_path / folder).mkdir()
    (path := tmp_path / "linked" / "kept.wasm").touch()
    for name in ("kept", "missing"):
        async with runner.cached_compilation_units(name):
            assert len(list(tmp_path.rglob("*.lock"))) == 1
    linked_interpreter.prune(path.parent, path, ".wasm", 0)
    assert not list(tmp_path.rglob("*.lock"))


async def test_loader_knows_the_memory_limit_of_its_node():
    async with Node(runners=1, max_memory=1 << 28) as node:
        assert node._parts[3].memory.allowed == 1 << 28


async def test_few_interpreters_wait_for_background_compilation(node):
    codes = node._parts[3].worker_code_cache
    for name in range(10):
        codes._compile_in_background(SimpleNamespace(cid=name, parts=SimpleNamespace(code=name)))
    cancelled = [task.cancel() for task in codes._background_compilations.values()]
    assert len(cancelled) == worker_code.MAX_BACKGROUND_COMPILATIONS


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_files_that_are_kept_for_workers_are_limited(monkeypatch):
    monkeypatch.setattr(worker_code, "MAX_KEPT_SOURCE_BYTES", 2500)
    monkeypatch.setattr(worker_code, "_FREE_SOURCE_BYTES", 0)
    monkeypatch.setattr(worker_code.WorkerCodeCache, "_compile_in_background", lambda *_: None)
    async with Node(runners=1) as node:
        codes = node._parts[3].worker_code_cache
        in_use = [
            await codes.get_or_compile(
                await node.load(create_archive({"__main__.py": b"", name: bytes(1000)}))
            )
            for name in "abc"
        ]
        assert len(codes._code_by_cid) == 2
        assert 1000 < node._parts[3].memory.committed < 2000, "the first program still has its sealed files"
        for name in "abcabc":
            program = await node.load(create_archive({"__main__.py": b"", name: bytes(1000)}))
            in_use.append(await codes.get_or_compile(program))
        assert 3000 < node._parts[3].memory.committed < 4000, "each file is charged once"
        in_use.clear()
        codes._code_by_cid.clear()  # a file that has returned to the cache stays charged until it is freed
        async with asyncio.timeout(60):  # a thread or a future may still have its last result
            while node._parts[3].memory.committed:
                gc.collect()
                await asyncio.sleep(0.01)


@pytest.mark.guarantee("loading")
async def test_compressed_and_crowded_archives_are_unpacked_outside_the_node(node, monkeypatch):
    def unpack(source):
        return unpacking.unpack(node._parts[3].compiler, Cid.of(source), source)

    monkeypatch.setattr(unpacking, "unbundle", forbidden)
    for method in (zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA):
        with zipfile.ZipFile(out := io.BytesIO(), "w") as archive:
            archive.writestr("__main__.py", b"stored")
            archive.writestr("é/data", bytes(1000), method)
        assert await unpack(out.getvalue()) == {"__main__.py": b"stored", "é/data": bytes(1000)}
    with pytest.raises(BundleError, match="has no __main__"):
        await unpack(create_archive({str(n): b"" for n in range(unpacking.MAX_INLINE_FILES + 1)}))


@pytest.mark.guarantee("loading")
async def test_cached_and_tiny_programs_never_wait_for_the_compiler(node, monkeypatch):
    async def endless(*_arguments, **_options):
        busy.set()
        await asyncio.Future()

    busy = asyncio.Event()
    monkeypatch.setattr(loader, "MAX_IDLE_PROGRAMS", 0)
    await node.load(LARGE)
    monkeypatch.setattr(CompilerProcessPool, "compile", endless)
    blocked = asyncio.create_task(on_behalf_of("ada", node.load(LARGE + b" ")))
    await busy.wait()
    await asyncio.wait_for(on_behalf_of("ada", node.load(LARGE)), 30)
    await asyncio.wait_for(node.load(TINY), 30)
    assert blocked.cancel()
    await asyncio.wait([blocked])
    assert not node._parts[3].compiler.turns._queues


@pytest.mark.guarantee("compiling")
@pytest.mark.parametrize(
    "origin", ["account", "isolated sandbox", pytest.param("isolated spawn", marks=pytest.mark.slow)]
)
async def test_tiny_module_of_a_guest_is_compiled_outside_the_node(node, monkeypatch, origin):
    monkeypatch.setattr(compiler.Compiler, "_compile_in_process", forbidden)
    if origin == "account":
        await on_behalf_of("ada", node.load(TINY))
    elif origin == "isolated sandbox":
        await node._parts[3].worker_code_cache.compile_to_bytecode(wat_to_wasm(TINY))
    else:
        assert await (await node.spawn(TINY, isolation="process")).wait() == 0


@pytest.mark.guarantee("loading")
async def test_accounts_take_turns():
    async def load(account):
        current_turn()
        async with process:
            await asyncio.sleep(0)
            order.append(account)

    queues, process, order = Turns(), asyncio.Lock(), []
    await asyncio.gather(*(on_behalf_of(name, queues.run(partial(load, name))) for name in "aaaabb"))
    assert "".join(order) == "ababaa"


async def test_waiting_programs_of_an_account_are_limited():
    queues, load = Turns(), partial(asyncio.sleep, 0)
    loads = (on_behalf_of(name, queues.run(load, turns.MAX_WAITING_BYTES)) for name in "aab")
    first, second, other = await asyncio.gather(*loads, return_exceptions=True)
    assert (first, second.limit, other) == (None, "loading-bytes", None)


async def test_all_requests_of_one_load_are_limited_together(node, monkeypatch):
    async def load():
        done.append(await own.call(partial(bytes, 600)))
        done.append(await own.call(partial(bytes, 600)))

    own, done = node._parts[3].compiler, []
    monkeypatch.setattr(compiler, "MAX_OUTPUT_BYTES_PER_LOAD", 1000)
    with pytest.raises(LimitError, match="more than 1000 bytes"):
        await on_behalf_of("ada", own.turns.run(load))
    assert len(done) == 1
    monkeypatch.setattr(compiler, "MAX_TIMEOUTS_PER_LOAD", 0)
    with pytest.raises(LimitError, match="more than 0 seconds"):
        await on_behalf_of("ada", own.turns.run(load))


async def test_address_space_for_untrusted_programs_does_not_depend_on_the_cpu_count(node, monkeypatch):
    names = "MALLOC_ARENA_MAX", "RAYON_NUM_THREADS"
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)))
    for name in names:
        monkeypatch.delenv(name, raising=False)
    for name in names:
        assert await on_behalf_of("ada", node._parts[3].compiler.call(partial(os.getenv, name))) == "8"


def test_oversized_result_stays_in_the_compiler_process(tmp_path, monkeypatch):
    monkeypatch.setattr(child_results, "MAX_RESULT_BYTES", 1000)
    (tmp_path / "result").write_bytes(child_calls.run_call(child_calls.encode_call(partial(bytes, 1000))[0]))
    with pytest.raises(LimitError) as caught:
        child_calls.read_result(tmp_path / "result")
    assert (caught.value.limit, caught.value.allowed) == ("compile-output", 1000)


@pytest.mark.guarantee("process-isolation")
async def test_uncached_code_for_workers_is_sealed(node):
    own, source = node._parts[3].compiler, wat_to_wasm(TINY)
    own.cache = None
    program = await node.load(source)
    for file in (
        await own.compile_for_workers(program.cid, source),
        await own.cached_native_code(program.cid, program._module, program.engine),
    ):
        reopened = os.open(f"/proc/self/fd/{file.fileno()}", os.O_RDWR)
        with file, os.fdopen(reopened, "wb", buffering=0) as writer, pytest.raises(PermissionError):
            writer.write(b"x")


@NEEDS_PYTHON_GUESTS
async def test_folders_count_towards_the_size_of_loaded_programs(monkeypatch):
    monkeypatch.setattr(loader, "MAX_IDLE_PROGRAM_BYTES", 100_000)
    async with Node(runners=1) as node:
        deep = await node.load(create_archive({"__main__.py": b"", "a/" * 400 + "b": b""}))
        await node.load(TINY)
        assert node._parts[3].get_if_loaded(deep.cid) is None


@NEEDS_PYTHON_GUESTS
async def test_resident_program_neither_yields_to_others_nor_displaces_them(monkeypatch):
    monkeypatch.setattr(loader, "MAX_IDLE_PROGRAM_BYTES", 100_000)
    async with Node(runners=1) as node:
        own = node._parts[3]
        programs = [await node.load(create_archive({"__main__.py": b"#" * 200_000}))]
        own.share(programs[0].cid, 200_000)
        own.share(Cid.of(b"smaller"), 7)
        programs += [await node.load(create_archive({"__main__.py": b"#" * (40_000 + n)})) for n in range(3)]
        assert [own.get_if_loaded(each.cid) is each for each in programs] == [True, False, True, True]


@pytest.mark.guarantee("loading")
@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_linking_happens_outside_the_node_and_failures_do_not_fill_the_cache(tmp_path, monkeypatch):
    async def refuse_own_module(compiler, cid, source, *more):
        if source.endswith(b"/own.abi3.so"):
            raise InvalidModuleError("it cannot be compiled")
        return await compile_module(compiler, cid, source, *more)

    compile_module = Compiler.compile
    real = runner.cache_path
    monkeypatch.setattr(
        runner,
        "cache_path",
        lambda kind, cid: tmp_path / f"{cid}.wasm" if kind == "linked" else real(kind, cid),
    )
    monkeypatch.setattr("wetware.wasm.python.interpreter_files.link", forbidden)
    monkeypatch.setattr("wetware.wasm.python.linked_interpreter.MAX_CACHED_INTERPRETERS", 1)
    async with Node(runners=1) as node:
        with pytest.raises(NotRunnableError, match="the libraries need"):
            await on_behalf_of("ada", node.load(with_native_module(256 << 20)))
        assert not list(tmp_path.iterdir())
        monkeypatch.setattr(Compiler, "compile", refuse_own_module)
        text = b'(module (import "env" "__memory_base" (global i32)) (func nop nop nop))'
        for size in (1, 2):
            with pytest.raises(NotRunnableError, match=r"module /own\.abi3\.so: it cannot be compiled"):
                await node.load(with_native_module(size, text))
        assert len({path.stem for path in tmp_path.iterdir()}) == 1
