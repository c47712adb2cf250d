"""Nodes that start together compile their interpreter once."""

import asyncio
from unittest.mock import Mock

import pytest

from wetware.wasm.compiling import compiler
from wetware.wasm.compiling.compiled_cache import entry_key
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.python import interpreters, sent_interpreter


@pytest.mark.parametrize(("waits", "compilations"), [(True, 1), (False, 2)])
async def test_compiler_takes_the_result_of_another_if_it_may_wait(
    tmp_path, monkeypatch, waits, compilations
):
    key, compiled = entry_key(bytes(32), engine="", configuration="", target=""), []

    async def compile_in_child(self, *_, **__):
        compiled.append(self)
        await (asyncio.sleep(0.05) if waits else both_compile.wait())
        self.cache.store(key, b"code")
        return b"code"

    both_compile = asyncio.Barrier(2)
    monkeypatch.setattr(compiler.Compiler, "waits_for_others", waits)
    monkeypatch.setattr(compiler.Compiler, "cache_key", lambda *_, **__: key)
    monkeypatch.setattr(compiler.Compiler, "_compile_in_child", compile_in_child)
    compilers = [compiler.Compiler(None, compiler.open_cache(tmp_path / "cache")) for _ in range(2)]
    loading = (
        each._load_or_compile(None, b"", lambda path: path.read_bytes()[:4], None) for each in compilers
    )
    assert (await asyncio.gather(*loading), len(compiled)) == ([b"code"] * 2, compilations)
    assert not list((tmp_path / "cache").glob("*.lock"))


async def test_sessions_that_resume_together_compile_once_and_wait_for_no_account(monkeypatch):
    compiled = []

    async def make_runner(_compiler, _linkage, component, _image):
        compiled.append(component)
        await asyncio.sleep(0)
        return component

    monkeypatch.setattr(sent_interpreter, "make_runner", make_runner)
    monkeypatch.setattr(interpreters, "ComponentLinkage", Mock())
    load = interpreters.Interpreters(Mock(), Mock(), Mock()).from_snapshot
    own = [load("name", "own", None) for _ in range(3)]
    await asyncio.gather(on_behalf_of("ada", load("name", "ada", None)), *own)
    assert compiled == ["ada", "own"]
