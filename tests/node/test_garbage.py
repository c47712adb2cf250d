"""Ended processes and refused programs are freed at once. A reference cycle would keep them, uncharged."""

import asyncio
import gc

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS

from wetware import Node, WetwareError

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


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_failed_file_call_does_not_keep_the_files_of_its_process(marked_garbage):
    source = f"import os\nfor _ in range(2): os.symlink({MARK[::-1]!r}[::-1], '/tmp/link')"
    async with Node() as node:
        assert not (await node.run(f"try: exec({source!r})\nexcept FileExistsError: exit(1)")).ok
        assert not marked_garbage()


async def test_refused_program_is_not_kept(marked_garbage):
    async with Node() as node:
        with pytest.raises(WetwareError):
            await node.load(b"\0asm\1\0\0\0" + MARK.encode())
        await asyncio.sleep(0)
        assert not marked_garbage()
