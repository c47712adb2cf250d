"""Ended processes and refused programs are freed at once. A reference cycle would keep them, uncharged."""

import asyncio
import contextlib
import gc

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS

from wetware import Node, WetwareError
from wetware.base.uninterrupted import uninterrupted
from wetware.wasm.compiling.compiler import Compiler
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.sent_interpreter import InvalidInterpreterError, make_runner

pytestmark = pytest.mark.slow

MARK = "held for a guest"


@pytest.fixture
def marked_garbage():
    """Provide a function that counts the strings with the mark that only reference cycles keep."""

    def count():
        gc.collect()
        held = gc.get_referents(*gc.garbage)
        return sum(MARK in repr(each[:100]) for each in held if type(each) in (str, bytes, bytearray))

    gc.collect()
    gc.set_debug(gc.DEBUG_SAVEALL)
    yield count
    gc.set_debug(0)
    gc.garbage.clear()


@NEEDS_PYTHON_GUESTS
async def test_failed_file_call_does_not_keep_the_files_of_its_process(marked_garbage):
    source = f"import os\nfor _ in range(2): os.symlink({MARK[::-1]!r}[::-1], '/tmp/link')"
    async with Node() as node:
        assert not (await node.run(f"try: exec({source!r})\nexcept FileExistsError: exit(1)")).ok
        assert not marked_garbage()


@pytest.mark.parametrize("account", [None, "ada"])
@pytest.mark.parametrize("padding", [0, pytest.param(1 << 17, marks=pytest.mark.slow)])
@pytest.mark.parametrize("start", [b"\0asm\1\0\0\0", b"(module ", b"PK\3\4"], ids=["binary", "text", "zip"])
async def test_refused_program_is_not_kept(marked_garbage, start, padding, account):
    async with Node() as node:
        loading = node.load(start + MARK.encode() + b" " * padding)
        with pytest.raises(WetwareError):
            await (loading if account is None else on_behalf_of(account, loading))
        await asyncio.sleep(0)
        assert not marked_garbage()


@pytest.mark.parametrize("cancel", [False, True])
async def test_uninterrupted_work_that_fails_keeps_no_input(marked_garbage, cancel):
    async def refuse(_content, caller):
        if cancel:
            caller.cancel()
        raise ValueError

    with pytest.raises(asyncio.CancelledError if cancel else ValueError):
        await uninterrupted(refuse(MARK.encode(), asyncio.current_task()))
    await asyncio.sleep(0)
    assert not marked_garbage()


async def test_refused_interpreter_of_a_session_is_not_kept(marked_garbage, tmp_path):
    async def resume(compiler, content):
        (path := tmp_path / "file").write_bytes(content)
        await make_runner(compiler, None, OwnedFile(path), OwnedFile(path))

    async with contextlib.AsyncExitStack() as cleanup:
        compiler = Compiler(None, None)
        cleanup.push_async_callback(compiler.close)
        with pytest.raises(InvalidInterpreterError):
            await resume(compiler, MARK.encode())
    assert not marked_garbage()
