"""A memory limit leaves a Python program at least as much as it did in 0.3.0, and little more."""

import json
from typing import NamedTuple

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of

from wetware import Node
from wetware.errors import LimitError
from wetware.wasm.memory.memory_budget import INTERPRETER_ALLOWANCE_BYTES

pytestmark = PYTHON_GUESTS

MIB = 1 << 20
REMEDIES = {
    "memory": (
        "the interpreter has outgrown its allowance: make it smaller, for example by importing less in the "
        "guest SDK, or raise INTERPRETER_ALLOWANCE_BYTES (wasm/memory/memory_budget.py) and its figure in "
        "docs/reference/"
    ),
    "total_memory": (
        "a Python process has more private memory than in 0.3.0: make it modify or allocate less as it "
        "starts, or charge it no more than before (`PythonProgram.initial_memory_charge`)"
    ),
}

ONE_BLOCK = "block = bytes({size})"
SMALL_BLOCKS = """
import asyncio, dataclasses, decimal, gc, json, logging, sqlite3, ssl, time, urllib.request
gc.collect()
blocks = [bytes(60_000) for _ in range({size} // 60_000)]
while time.process_time() < 0.1:  # until the node has counted the modified pages
    pass
"""
IN_A_SUBPROCESS = """
import subprocess, sys
subprocess.run([sys.executable, "-c", "bytes({size})"], check=True)
"""
FILL = """
blocks = []
try:
    while True:
        blocks.append(b"x" * 60_000)
except MemoryError:
    del blocks[-8:]
len(blocks)
"""


class Figure(NamedTuple):
    """What `source` could allocate in 0.3.0 under a limit, both in MiB. Never lower a figure.

    If `allocated` is 0, `limit` is the smallest with which `source` ran. Otherwise it is the most that fitted
    in shared mode, to within a quarter of a MiB. `tests/compat/versions.py` runs a program with 0.3.0.
    """

    name: str
    limit: float
    allocated: float
    source: str = ONE_BLOCK

    def __str__(self):
        kind = {ONE_BLOCK: "one-block", SMALL_BLOCKS: "small-blocks", IN_A_SUBPROCESS: "subprocess"}
        return f"{self.name}-{self.limit}-{kind[self.source]}"


QUICK_FIGURES = [
    Figure("memory", 45.5, 0),
    Figure("memory", 64, 14.5),
    Figure("total_memory", 4.3125, 0),
    Figure("total_memory", 64, 59.625),
]
FURTHER_FIGURES = [
    Figure("memory", 46, 0.9375),
    Figure("memory", 47, 0.9375),
    Figure("memory", 256, 194.5),
    Figure("memory", 64, 15.375, SMALL_BLOCKS),
    Figure("memory", 54.0625, 0, IN_A_SUBPROCESS),
    Figure("memory", 64, 9.25, IN_A_SUBPROCESS),
    Figure("memory", 256, 189.25, IN_A_SUBPROCESS),
    Figure("total_memory", 46, 41.625),
    Figure("total_memory", 46, 42.5, SMALL_BLOCKS),
    Figure("total_memory", 9.5625, 0, IN_A_SUBPROCESS),
    Figure("total_memory", 64, 54.375, IN_A_SUBPROCESS),
]


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path / "blobs") as running:
        yield running


@pytest.mark.parametrize("isolation", BOTH_WAYS)
@pytest.mark.parametrize(
    "figure",
    [*QUICK_FIGURES, *(pytest.param(each, marks=pytest.mark.slow) for each in FURTHER_FIGURES)],
    ids=str,
)
async def test_limit_leaves_as_much_memory_as_in_0_3_0(node, figure, isolation):
    source = figure.source.format(size=int(figure.allocated * MIB))
    try:
        result = await node.run(source, limits={figure.name: int(figure.limit * MIB)}, isolation=isolation)
    except LimitError as error:
        pytest.fail(f"{error}\n{REMEDIES[figure.name]}")
    assert result.ok, f"{result.reason}\n{result.stderr}\n{REMEDIES[figure.name]}"


async def test_refused_start_names_the_given_limit_and_one_that_suffices(node):
    with pytest.raises(LimitError, match="is allowed 32 MiB") as refused:
        await node.run("1", limits={"memory": 32 * MIB})
    assert refused.value.allowed == 32 * MIB
    assert (await node.run("1", limits={"memory": refused.value.used})).value == 1
    with pytest.raises(LimitError):
        await node.run("1", limits={"memory": refused.value.used - 1})


@pytest.mark.guarantee("resources")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_reported_memory_includes_the_allowance(node, isolation):
    limit = 47 * MIB
    async with node.interpreter(limits={"memory": limit}, isolation=isolation) as python:
        assert limit < (await python.run(FILL)).memory <= limit + INTERPRETER_ALLOWANCE_BYTES
        reason = (await python.run(f"bytes({INTERPRETER_ALLOWANCE_BYTES})")).reason
    assert (reason.which, reason.allowed) == ("memory", limit)


@pytest.mark.guarantee("resources")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_subprocess_adds_no_allowance_to_its_sandbox(node, isolation):
    options = {"limits": {"memory": 64 * MIB}, "isolation": isolation}
    alone = (await node.run(FILL, **options)).value
    child = f"{FILL}print(len(blocks))"
    source = f"import subprocess, sys\nint(subprocess.check_output([sys.executable, '-c', {child!r}]))"
    assert 0 < (await node.run(source, **options)).value < alone - 4 * MIB // 60_000


@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
@pytest.mark.parametrize("limit", [46 * MIB, 64 * MIB])
async def test_session_that_has_filled_its_limit_is_saved_and_resumed(node, limit, isolation):
    async with node.interpreter(limits={"memory": limit}, isolation=isolation) as python:
        count = (await python.run(FILL)).value
        saved = await python.save()
    for mode in "shared", "process":
        async with node.interpreter(start=saved.cid, isolation=mode) as python:
            assert (await python.run("sum(block.count(b'x') for block in blocks)")).value == count * 60_000


@pytest.mark.guarantee("resources")
@pytest.mark.slow
async def test_forged_saved_session_gets_no_larger_allowance(node, tmp_path):
    limit = 64 * MIB
    async with node.interpreter(limits={"memory": limit}) as python:
        saved = await python.save()
    copy = await node.blobs.save(saved.cid, tmp_path / "copy")
    description = json.loads((copy / "session.json").read_text())
    description["memory"] = limit + INTERPRETER_ALLOWANCE_BYTES
    (copy / "session.json").write_text(json.dumps(description))
    with pytest.raises(LimitError, match="the limit is 64 MiB"):
        await node.interpreter(start=await node.blobs.put(copy)).__aenter__()


@pytest.mark.slow
async def test_kept_sandbox_wakes_under_a_lowered_limit_that_fits_with_the_allowance(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "x = 7")
        await box.pause()
        cluster.templates[""] = {"limits": {"memory": 46 * MIB}}
        assert (await box.run("x")).value == 7
