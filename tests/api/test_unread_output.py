"""A background command keeps its newest output, however the node has divided it."""

import pytest

from wetware.api import handles
from wetware.sandbox.commands import Output


@pytest.mark.parametrize(
    ("sizes", "kept"), [([5000], [5000]), ([5000, 5], [5000, 5]), ([7, 5000], [5000]), ([600] * 5, [600] * 2)]
)
async def test_only_chunks_that_are_wholly_beyond_the_limit_are_dropped(monkeypatch, sizes, kept):
    async def command():
        for size in sizes:
            yield Output(b"x" * size, b"")

    monkeypatch.setattr(handles, "MAX_UNREAD_BYTES", 1000)
    unread = handles._UnreadOutput(command())
    if dropped := sum(sizes) - sum(kept):
        assert b" %d bytes" % dropped in (await unread.next()).stderr
    assert [len((await unread.next()).stdout) for _ in kept] == kept
    assert await unread.next() is None
