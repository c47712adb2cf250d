"""Random reads, writes and seeks leave a guest's files and positions as they leave those of Linux."""

import runpy

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Dir

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

SOURCE = """
import os, random

def history(folder, seed):
    chance, seen = random.Random(seed), []
    for mode in ("rb", "r+b", "wb", "ab", "a+b"):
        path = f"{folder}/{mode}"
        with open(path, "ab", 0) as other, open(path, mode, 0) as file:
            steps = [
                lambda: file.read(chance.randrange(1, 6)),
                lambda: file.write(chance.randbytes(3)),
                lambda: file.seek(chance.choice([0, 0, 2, -2, -1000]), chance.randrange(3)),
                lambda: other.write(b"other"),
            ] * 4 + [lambda: other.truncate(4)]
            for _ in range(120):
                try:
                    seen.append(repr((mode, chance.choice(steps)(), file.tell())))
                except OSError:
                    seen.append(repr((mode, "error", file.tell())))
        with open(path, "rb") as file:
            seen.append(file.read().hex())
    return seen
"""


@pytest.mark.seeds(range(50), quick=1)
@pytest.mark.parametrize("folder", ["/tmp", "/granted"])
async def test_positions_equal_those_of_linux(node, tmp_path, folder, seed):
    (script := tmp_path / "history.py").write_text(SOURCE)
    (granted := tmp_path / "granted").mkdir()
    dirs = [Dir(granted, "/granted", writable=True)]
    result = await node.run(f"{SOURCE}\nhistory({folder!r}, {seed})", dirs=dirs, timeout=250)
    assert result.value == runpy.run_path(script)["history"](tmp_path, seed), result.stderr
