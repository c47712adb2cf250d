"""Loading programs from files: change detection, and errors for unusable files."""

import errno
import os
from pathlib import Path

import pytest

from wetware import Node, NotFoundError, NotRunnableError
from wetware.node import UnreadableError
from wetware.wasm.loading import loader


def exiting(code):
    return b'(module (import "wasi_snapshot_preview1" "proc_exit" (func $e (param i32)))' + (
        b'(func (export "_start") (call $e (i32.const %03d))))' % code
    )


@pytest.mark.slow
async def test_file_rewritten_within_one_clock_tick_is_reloaded(tmp_path):
    """The file is rewritten in place with the same size, so only its content changes."""
    path = tmp_path / "program.wat"
    async with Node(runners=1, cache=False) as node:
        for round_ in range(200):
            path.write_bytes(exiting(round_ % 2))
            program = await node.load(path)
            assert program.cid == (await node.load(path.read_bytes())).cid, round_


async def test_program_file_is_not_read_again_while_its_modification_time_is_old_and_unchanged(
    tmp_path, monkeypatch
):
    path = tmp_path / "program.wat"
    path.write_bytes(exiting(3))
    monkeypatch.setattr(loader, "MTIME_GRANULARITY_SECONDS", -3600.0)
    async with Node(runners=1, cache=False) as node:
        program = await node.load(path)

        async def read(_source, _compiler):
            raise AssertionError("it was read again")

        monkeypatch.setattr(loader, "program_bytes", read)
        assert await node.load(path) is program
        os.utime(path, (1, 1))
        with pytest.raises(AssertionError):
            await node.load(path)


async def test_file_with_a_backdated_mtime_is_reloaded(tmp_path, monkeypatch):
    """`cp -p` and archive tools set the mtime to an earlier time."""
    path = tmp_path / "program.wat"
    path.write_bytes(exiting(3))
    os.utime(path, (1, 1))
    monkeypatch.setattr(loader, "MTIME_GRANULARITY_SECONDS", -3600.0)
    async with Node(runners=1, cache=False) as node:
        first = await node.load(path)
        before = path.stat().st_ctime_ns
        while path.stat().st_ctime_ns == before:
            path.write_bytes(exiting(4))
            os.utime(path, (1, 1))
        assert (await node.load(path)).cid != first.cid


async def test_missing_file_raises_not_found(tmp_path):
    (tmp_path / "file").write_bytes(exiting(0))
    async with Node(runners=1, cache=False) as node:
        for path in (tmp_path / "nothing", tmp_path / "file" / "below"):
            with pytest.raises(NotFoundError, match="there is no file"):
                await node.load(path)


async def test_unreadable_file_raises_unreadable_error(tmp_path, monkeypatch):
    loop = tmp_path / "loop"
    loop.symlink_to(loop)
    denied = tmp_path / "denied"
    denied.write_bytes(exiting(0))

    def refuse(path, flags):
        if Path(path) == denied:  # file permissions do not apply to root
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))
        return os.open(path, flags)

    monkeypatch.setattr(loader, "open_host_path", refuse)
    async with Node(runners=1, cache=False) as node:
        for path, why in ((loop, "symbolic links"), (denied, "Permission denied")):
            with pytest.raises(UnreadableError, match=f"cannot be read: .*{why}") as caught:
                await node.load(path)
            assert isinstance(caught.value, NotRunnableError)
