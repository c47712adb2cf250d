"""The prebuilt interpreter that ships with the package."""

import shutil
from contextlib import closing
from importlib import metadata

import pytest

from wetware import Node
from wetware.base.system.private_directory import cache_root
from wetware.process.reasons import Exited
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.compiler import Compiler, open_cache
from wetware.wasm.python import runner
from wetware.wasm.python.interpreter_files import SUFFIXES, read_interpreter_files
from wetware.wasm.python.packaged import compile_into
from wetware.wasm.runtime.engine import Engine, wat_to_wasm

RETURNS_7 = b'(module (func (export "run") (result i32) (i32.const 7)))'


def test_portable_compiled_code_loads_in_an_engine_with_default_settings(tmp_path):
    portable, ordinary = Engine(portable=True), Engine()
    compiled = portable.compile(wat_to_wasm(RETURNS_7))
    (tmp_path / "code").write_bytes(compiled.serialize())
    ordinary.load(tmp_path / "code").close()
    compiled.close()
    portable.close()
    ordinary.close()


@pytest.mark.parametrize("obstacle", [None, "interpreted", "rejected", "missing"])
async def test_workers_get_packaged_code_only_if_they_can_run_it(tmp_path, monkeypatch, obstacle):
    monkeypatch.setattr(runner, "PACKAGED_INTERPRETER_DIRECTORY", tmp_path)
    monkeypatch.setenv("WW_CACHE", str(tmp_path / "empty"))
    component, module = wat_to_wasm(b"(component)"), wat_to_wasm(RETURNS_7)
    for_nodes = compile_into(tmp_path, [component], [module])
    for_workers = [tmp_path / f"{Cid.of(each)}{runner.WORKER_CODE_SUFFIX}" for each in (component, module)]
    for each in for_workers:  # a worker's engine would install signal handlers in this process
        each.touch()
    if obstacle == "rejected":
        for_nodes[1].write_bytes(b"the code of another engine")
    elif obstacle == "missing":
        for_workers[1].unlink()
    async with Node() as node:
        with (
            closing(Engine(interpreted=obstacle == "interpreted")) as engine,
            closing(engine.compile(module)) as code,
        ):
            codes = [(Cid.of(component), None), (Cid.of(module), code)]
            files = await node._parts[3].worker_code_cache._open_cached_worker_code(codes, engine)
    for file in files:
        file.close()
    assert [file.name for file in files] == ([] if obstacle else list(map(str, for_workers)))


@pytest.mark.slow
async def test_packaged_interpreter_runs_programs_without_a_build(run_python, tmp_path, monkeypatch):
    assert (await run_python("print(1)"))[:2] == (Exited(0), "1\n")
    package = tmp_path / "package"
    package.mkdir()
    kept = cache_root() / "runners" / f"{runner.cid_of(runner.sources())}.wasm"
    for suffix in SUFFIXES:
        shutil.copy(kept.with_suffix(suffix), package)
    engine = Engine()
    compiler = Compiler(engine, open_cache(None))
    parts = read_interpreter_files(kept)
    shutil.copy(
        compiler.cache.find(compiler.cache_key(parts.code)), package / f"{parts.code}{runner.CODE_SUFFIX}"
    )
    for cid in parts.modules.values():
        shutil.copy(
            compiler.cache.find(compiler.cache_key(cid, core=True)), package / f"{cid}{runner.CODE_SUFFIX}"
        )
    engine.close()

    def missing(_name):
        raise metadata.PackageNotFoundError

    monkeypatch.setenv("WW_CACHE", str(tmp_path / "empty"))
    monkeypatch.setattr("importlib.metadata.version", missing)  # prevents building it, too
    assert not runner.is_interpreter_cached()
    monkeypatch.setattr(runner, "PACKAGED_INTERPRETER_DIRECTORY", package)
    async with Node() as node:
        process = await node.spawn(tmp_path / "app.py", stdout="capture")
        assert await process.monitor() == Exited(0)
        assert await process.stdout.read() == b"1\n"
    assert not (tmp_path / "empty" / "runners").exists()
