"""Output of several processes on one descriptor is never lost silently."""

import asyncio
import os

import pytest

from wetware.wasm.streams.shared_output import SharedOutput


@pytest.fixture
def pipe():
    """Provide both ends of a pipe that is not being read yet."""
    ends = os.pipe()
    yield ends
    for end in ends:
        os.close(end)


async def test_slow_reader_receives_all_output(pipe):
    output, content = SharedOutput(pipe[1]), b"a line\n" * 30_000
    output.put(self := object(), content)
    draining = asyncio.ensure_future(output.drain())
    got = b""
    while len(got) < len(content):
        got += await asyncio.to_thread(os.read, pipe[0], 1 << 16)
    await draining
    assert (got, output.failed) == (content, None)
    output.forget_process(self, None)
    await output.close(1.0)


async def test_unread_output_at_close_is_reported_as_lost(pipe):
    output = SharedOutput(pipe[1])
    output.put(object(), b"a line\n" * 30_000)
    await output.close(0.0)
    assert isinstance(output.failed, TimeoutError)


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="no /dev/full on this system")  # noqa: PTH110
async def test_writing_output_to_a_full_disk_raises_os_error(pipe):
    descriptor = os.open("/dev/full", os.O_WRONLY)
    output = SharedOutput(descriptor)
    with pytest.raises(OSError, match="No space left on device"):
        output.put(object(), b"a line\n")
    assert output.failed is not None
    await output.close(1.0)
    os.close(descriptor)
