"""Random file operations and locks give the results of Linux, also with saves and forks in between."""

import ctypes
import errno
import random
from contextlib import AsyncExitStack
from pathlib import Path

import file_operations
import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir
from wetware.wasm.files import confined_paths

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SOURCE = Path(file_operations.__file__).read_text()
PATHS = [*"abc" * 6, "a/", "a/b", "a/c", "b/a", "a/../b"]
NAMES = [*file_operations.OPERATIONS, *["write", "mkdir", "send", "seek"], *["open", "lockf", "flock"] * 3]
ROUNDS = 6


def unknown_system_call(*_arguments):
    ctypes.set_errno(errno.ENOSYS)
    return -1


@pytest.fixture(autouse=True)
def no_native_descriptors():
    file_operations.close_all()
    yield
    file_operations.close_all()


@pytest.mark.seeds(range(60), quick=2)
@pytest.mark.parametrize("place", ["memory", "above a grant", "grant", "grant with the walker"])
async def test_random_operations_match_linux_across_saves_and_forks(node, tmp_path, monkeypatch, place, seed):
    for name in "native", "granted":
        (tmp_path / name).mkdir()
    is_granted = place.startswith("grant")
    root = {"memory": "/tmp", "above a grant": "/work"}.get(place, "/work/granted")
    dirs = [] if place == "memory" else [Dir(tmp_path / "granted", "/work/granted", writable=True)]
    if place.endswith("walker"):
        monkeypatch.setattr(confined_paths, "_syscall", unknown_system_call)
    chance = random.Random(seed)
    async with AsyncExitStack() as stack:
        python = await stack.enter_async_context(node.interpreter(dirs=dirs))
        assert (await python.run(SOURCE)).ok
        for number in range(ROUNDS):
            steps = [
                [chance.choice(NAMES), *chance.choices(PATHS, k=2), chance.randrange(1000)] for _ in range(40)
            ]
            values = {"root": root, "steps": steps, "closes": is_granted}
            result = await python.run("one_round(root, steps, closes=closes)", values=values)
            assert result.ok, result.stderr
            expected = file_operations.one_round(tmp_path / "native", steps, closes=is_granted)
            for step, found, wanted in zip(["locks before", *steps], result.value, expected, strict=True):
                assert found == wanted, f"round {number}: {step}"
            if chance.random() < 0.5:
                python = await stack.enter_async_context((await python.fork(1))[0])
            else:
                python = await stack.enter_async_context(
                    node.interpreter(start=await python.save(), dirs=dirs)
                )
