"""Splitting chunked streams into lines."""

import io

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.base.lines import lines


async def collected(pieces):
    rest = iter(pieces)

    async def read():
        return next(rest, b"")

    return [line async for line in lines(read)]


@pytest.mark.slow
@given(st.lists(st.text("a\r\n\x0b", min_size=1).map(str.encode)))
def test_chunks_are_split_into_the_same_lines_as_a_binary_file(pieces):
    import asyncio

    assert asyncio.run(collected(pieces)) == list(io.BytesIO(b"".join(pieces)))


@pytest.mark.parametrize("count", [1, 100_000])
async def test_line_spanning_many_chunks_is_joined(count):
    assert await collected([b"x"] * count + [b"\ny"]) == [b"x" * count + b"\n", b"y"]
