"""Writes to a full stdin keep their order."""

import asyncio
from types import SimpleNamespace

import pytest

from wetware.host.process_capability import ProcessFacade
from wetware.wasm.streams.inputs import INPUT_BUFFER_BYTES, InputWriter, PipeInput

GUEST = SimpleNamespace(wake=lambda: None)
FIRST = b"a" * (3 * INPUT_BUFFER_BYTES)


@pytest.mark.parametrize("turns", range(4))
async def test_neither_a_write_nor_eof_overtakes_a_write_that_waits(turns):
    pipe = PipeInput()
    stdin = InputWriter(pipe)
    view = SimpleNamespace(owner=None, client_session=None, guests=SimpleNamespace(owner_of=lambda _: None))
    process = ProcessFacade(view, SimpleNamespace(stdin=stdin, entry=None, root=None, payers=()))
    first = asyncio.create_task(process.write_stdin(content=FIRST, context=None))
    await asyncio.sleep(0)
    received = pipe.read(GUEST, INPUT_BUFFER_BYTES)
    for _ in range(turns):
        assert not stdin.write_nowait(b"!")
        await asyncio.sleep(0)
    later = asyncio.gather(process.write_stdin(content=b"b", context=None), process.close_stdin(context=None))
    while (part := pipe.read(GUEST, 5000)) != b"":
        received += part or b""
        await asyncio.sleep(0)
    await asyncio.gather(first, later)
    assert (len(received), received.find(b"b")) == (len(FIRST) + 1, len(FIRST))
