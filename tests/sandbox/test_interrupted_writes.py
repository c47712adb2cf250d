"""`files.write` leaves the old content or the new one, whatever interrupts it."""

import asyncio
import errno
import random

import pytest

from wetware import AsyncSandbox, Dir
from wetware.api.handles import SandboxFiles
from wetware.errors import BrokenError, ClosedError
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES

MIB = 1 << 20


async def stream(size, error=None):
    for _ in range(size // CHUNK_BYTES):
        yield b"n" * CHUNK_BYTES
    if error:
        raise error


async def contents(files, folder):
    return {each.name: await files.read(f"{folder}/{each.name}") for each in await files.list(folder)}


@pytest.fixture
async def box(tmp_path):
    (granted := tmp_path / "granted").mkdir()
    async with AsyncSandbox(limits={"files": "2MiB"}, dirs={"/granted": Dir(granted, writable=True)}) as made:
        await made.files.mkdir("memory")
        yield made


@pytest.mark.parametrize("folder", ["memory", "/granted"])
async def test_failed_or_cancelled_stream_leaves_the_folder_as_it_was(box, folder):
    async def stalling(stalled):
        yield b"new"
        stalled.set()
        await asyncio.Future()

    before = {"old": b"old", "empty": b""}
    for name, content in before.items():
        await box.files.write(f"{folder}/{name}", content)
    for path in (f"{folder}/{name}" for name in ("old", "empty", "new")):
        for error in ConnectionResetError("the client left"), ClosedError("another sandbox has ended"):
            with pytest.raises(type(error), match=str(error)):
                await box.files.write(path, stream(MIB, error))
        writing = asyncio.create_task(box.files.write(path, stalling(stalled := asyncio.Event())))
        await stalled.wait()
        writing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await writing
        assert await contents(box.files, folder) == before


@pytest.mark.parametrize("first", [b"", b"the start", b"a start that is longer than the retry"])
@pytest.mark.parametrize("exists", [False, True])
async def test_abandoned_stream_spares_a_later_write_of_the_same_file(box, exists, first):
    async def stalling():
        yield first
        stalled.set()
        await asyncio.Future()

    stalled = asyncio.Event()
    if exists:
        await box.files.write("memory/a", b"")
    abandoned = asyncio.create_task(box.files.write("memory/a", stalling()))
    await stalled.wait()
    await box.files.write("memory/a", "the whole retry")
    abandoned.cancel()
    with pytest.raises(asyncio.CancelledError):
        await abandoned
    assert await contents(box.files, "memory") == {"a": b"the whole retry"}


async def test_temporary_copy_of_a_private_file_is_private(box, tmp_path):
    async def secret():
        yield b"new"
        modes.extend(each.stat().st_mode & 0o777 for each in path.parent.iterdir())

    modes, path = [], tmp_path / "granted" / "key"
    path.write_text("old")
    path.chmod(0o600)
    await box.files.write("/granted/key", secret())
    assert modes == [0o600, 0o600]


async def test_cancellation_is_raised_even_if_the_node_is_lost_during_the_undoing(box, monkeypatch):
    async def lost(*_arguments):
        raise BrokenError("the node was lost")

    async def stalling():
        yield b"new"
        monkeypatch.setattr(SandboxFiles, "_call", lost)
        timeout.reschedule(0)
        await asyncio.Future()

    with pytest.raises(TimeoutError):
        async with asyncio.timeout(None) as timeout:
            await box.files.write("memory/a", stalling())


async def test_stream_beyond_the_limit_keeps_the_old_content_and_one_within_it_is_written(box):
    await box.files.write("memory/a", "old")
    with pytest.raises(OSError, match="'memory/a'") as caught:
        await box.files.write("memory/a", stream(3 * MIB))
    assert caught.value.errno == errno.ENOSPC
    assert await contents(box.files, "memory") == {"a": b"old"}
    await box.run("import os; os.chmod('memory/a', 0o750)")
    await box.files.write("memory/a", stream(3 * MIB // 2))  # it does not fit twice
    assert await contents(box.files, "memory") == {"a": b"n" * (3 * MIB // 2)}
    assert (await box.files.stat("memory/a")).mode & 0o777 == 0o750


@pytest.mark.parametrize("sizes", [(1, 6), (6, 7), (7, 3)])
async def test_stream_that_fits_only_in_place_of_the_old_content_is_written_and_links_remain(box, sizes):
    await box.files.write("memory/a", b"o" * (sizes[0] * CHUNK_BYTES))
    assert (await box.run("import os; os.link('memory/a', 'memory/hard')")).ok
    new = random.Random(0).randbytes(sizes[1] * CHUNK_BYTES)

    async def parts():
        for start in range(0, len(new), 100_000):
            yield new[start : start + 100_000]

    await box.files.write("memory/a", parts())
    assert await contents(box.files, "memory") == {"a": new, "hard": new}


async def test_stream_replaces_a_file_in_a_read_only_folder_whole_or_not_at_all(box):
    await box.files.write("memory/a", "old")
    assert (await box.run("import os; os.chmod('memory', 0o555)")).ok
    with pytest.raises(ConnectionResetError):
        await box.files.write("memory/a", stream(MIB, ConnectionResetError()))
    assert await contents(box.files, "memory") == {"a": b"old"}
    await box.files.write("memory/a", stream(MIB))
    assert await contents(box.files, "memory") == {"a": b"n" * MIB}


@pytest.mark.parametrize("folder", ["memory", "/granted"])
async def test_stream_can_read_the_file_that_it_replaces_and_links_remain(box, folder):
    size = CHUNK_BYTES + 5
    await box.files.write(f"{folder}/a", b"a" * size)
    source = f"import os; os.symlink('a', '{folder}/soft'); os.link('{folder}/a', '{folder}/hard')"
    assert (await box.run(source)).ok
    upper = (chunk.upper() async for chunk in box.files.read_chunks(f"{folder}/a"))
    await box.files.write(f"{folder}/soft", upper)
    assert await contents(box.files, folder) == dict.fromkeys(("a", "soft", "hard"), b"A" * size)
    assert await box.files.readlink(f"{folder}/soft") == "a"


@pytest.mark.parametrize("old_size", [None, 3, 3 * CHUNK_BYTES, 5 * CHUNK_BYTES])
async def test_cancelled_write_of_large_bytes_leaves_no_mixture(box, monkeypatch, old_size):
    write_at = SandboxFiles._write_at

    async def cancelling(*arguments):
        await write_at(*arguments)
        writing.cancel()
        await asyncio.sleep(0)

    before = {} if old_size is None else {"a": b"o" * old_size}
    for content in before.values():
        await box.files.write("memory/a", content)
    monkeypatch.setattr(SandboxFiles, "_write_at", cancelling)
    new = b"n" * (4 * CHUNK_BYTES)
    writing = asyncio.create_task(box.files.write("memory/a", new))
    with pytest.raises(asyncio.CancelledError):
        await writing
    assert await contents(box.files, "memory") in (before, {"a": new})
