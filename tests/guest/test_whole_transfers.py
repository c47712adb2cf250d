"""Calls on regular files transfer all that was asked, and open listings survive a snapshot."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir, Node

pytestmark = PYTHON_GUESTS
FOLDERS = pytest.mark.parametrize("folder", ["/tmp", "/g"])

LARGE_CALLS = """
import os, random
data = random.randbytes(3_500_001)
f = os.open(folder + '/f', os.O_RDWR | os.O_CREAT)
assert os.pwrite(f, b'', 1000) == os.fstat(f).st_size == 0
assert os.pwrite(f, data, 7) == len(data)
assert os.pread(f, len(data) - 1, 8) == data[1:]
assert os.pread(f, 1 << 22, 7) == data
assert os.read(f, 1 << 20) == bytes(7) + data[: (1 << 20) - 7]
assert os.read(f, 1 << 22) == data[(1 << 20) - 7 :]
assert os.read(f, 1 << 22) == os.pread(f, 1 << 20, 1 << 22) == b''
"""

TOO_MANY_FILES = """
import errno, os
held, found = [], []
for call in (lambda: open(folder + '/f', 'w'), lambda: os.scandir(folder)):
    try:
        while True: held.append(call())
    except OSError as error:
        found.append(errno.errorcode[error.errno])
held.clear()
found
"""

OPEN_LISTINGS = """
import os
for n in range(40): os.mkdir(f'{folder}/{n:0200}')
unread, begun, closed, dropped = [os.scandir(folder) for _ in range(4)]
first = next(begun)
"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


@pytest.fixture
def options(tmp_path, folder):
    return {"dirs": {"/g": Dir(tmp_path, writable=True)}, "values": {"folder": folder}}


@FOLDERS
async def test_large_reads_and_writes_are_whole(node, options):
    result = await node.run(LARGE_CALLS, **options)
    assert result.ok, result.stderr


@pytest.mark.parametrize("folder", ["/g"])
async def test_limit_on_descriptors_has_its_own_error(node, options):
    result = await node.run(TOO_MANY_FILES, **options)
    assert result.value == ["EMFILE", "EMFILE"], result.stderr


@pytest.mark.slow
@FOLDERS
async def test_open_listing_continues_after_a_snapshot(node, options):
    source = (
        "closed.close(); del dropped\n"
        "len({first.name, *(e.name for e in begun)}), sum(e.is_dir() for e in unread), [*closed]"
    )
    async with node.interpreter(**options) as python:
        await python.run(OPEN_LISTINGS)
        saved = await python.save()
        assert (await python.run(source)).value == (40, 40, [])
    async with node.interpreter(start=saved, dirs=options["dirs"]) as resumed:
        result = await resumed.run(source)
        assert result.value == (40, 40, []), result.stderr
