"""Repeatedly saving and resuming a session leaks nothing."""

import os
import statistics
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from resident_memory import anonymous_bytes

from wetware import Node

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

TURNS = int(os.environ.get("WW_TEST_TURNS", "2000"))
MAX_OPEN_SESSION_FILES = 3 * 80
"""A session has up to 80 files, which stay open while it is in use. Their number varies from save to save."""
BEGIN = """
turns, recent = 0, []
def turn():
    global turns
    turns += 1
    recent.append(bytes(100_000))
    del recent[:-3]
    return turns
"""


def held(folder):
    """Return this process's resident bytes, other open files and memory maps, and the bytes on disk."""
    with Path("/proc/self/maps").open() as maps:
        count = sum(1 for _ in maps)
    disk = sum(path.stat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())
    opened = [each.resolve() for each in Path("/proc/self/fd").iterdir()]
    of_sessions = sum(each.is_relative_to(folder.resolve()) for each in opened)
    assert of_sessions < MAX_OPEN_SESSION_FILES
    return anonymous_bytes(), len(opened) - of_sessions, count, disk


@pytest.mark.soak
@pytest.mark.timeout(3600)
async def test_repeated_save_and_resume_does_not_leak(tmp_path):
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter() as python:
            await python.run(BEGIN)
            saved = await python.save()
        seen = []
        for number in range(1, TURNS + 1):
            async with node.interpreter(start=str(saved) if number % 2 else saved) as python:
                assert (await python.run("turn()")).value == number
                before, saved = saved, await python.save()
            await node.sessions.remove(before)
            if number % (TURNS // 10) == 0:
                seen.append(held(tmp_path))
                print(number, seen[-1])
    _, files, maps, disk = (last - first for first, last in zip(seen[1], seen[-1], strict=True))
    # Single samples differ by tens of megabytes. Leaking each turn's buffer would add 120 MB between these.
    resident = [sample[0] for sample in seen]
    assert statistics.median(resident[-3:]) - max(resident[:3]) < 32 << 20
    assert files < 20
    assert maps < 200
    assert disk < 8 << 20
