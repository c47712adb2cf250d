"""All processes that repeat the same work hash strings alike, and no others do."""

import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Cluster, Node
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.guarantee("string-hash")]

REPORT = """
import os, subprocess
def report():
    assert "WW_HASH_SEED" not in os.environ
    child = subprocess.check_output(["python", "-c", "print(hash(str(7**40)))"], env={})
    print(hash(str(7**40)), int(child))
"""
FUNCTION = f"""{REPORT}
async def run(waits):
    report()
    if waits:
        await checkpoint()
        report()
    raise ValueError
"""


class Hasher:
    def report(self):
        return hash(str(7**40))

    def leave(self):
        __import__("os")._exit(3)


@pytest.fixture
def started(tmp_path):
    """Return a function that starts a node, on the store with a name."""
    where = {"key": ephemeral_key(), "runtime": RuntimeDirectory(tmp_path / "run")}

    @contextlib.asynccontextmanager
    async def start(store, *, in_cluster=True):
        async with (
            Node(data=tmp_path / store) as node,
            Cluster(node, **where) if in_cluster else contextlib.nullcontext(),
        ):
            yield node

    return start


def only_hash(result):
    assert not result.ok
    assert "AssertionError" not in str(result.error)
    (found,) = set(result.stdout.split())
    return int(found)


async def test_retried_job_and_function_keep_their_secret_on_a_later_node(started):
    async def hashes(node, *, is_retry=False):
        jobs, functions = await node.jobs("q"), node.functions
        if is_retry:
            await jobs.retry()
            for name in "fg":
                await functions.retry(name)
        else:
            await jobs.use(f"{REPORT}report(); 1 / 0")
            await jobs.add(["a", "b"])
            for name in "fg":
                await functions.start(FUNCTION, name == "g", name=name)
        results = [await jobs.result(key, wait=200) for key in "ab"]
        return [*map(only_hash, [*results, await functions.wait("f"), await functions.wait("g")])]

    async with started("first") as node:
        first = await hashes(node)
    async with started("first") as node:
        assert await hashes(node, is_retry=True) == first
    async with started("second") as node:
        assert len({*first, *await hashes(node)}) == 8


async def test_variable_takes_precedence_in_a_job(started):
    source, env = "hash(str(7**40))", {"PYTHONHASHSEED": "7"}
    async with started("first") as node:
        jobs = await node.jobs("q")
        await jobs.use(source, env=env)
        await jobs.add(["a"])
        assert (await jobs.result("a", wait=200)).value == (await node.run(source, env=env)).value


@pytest.mark.parametrize("in_cluster", [True, False])
async def test_all_processes_of_an_actor_class_share_one_secret(started, in_cluster):
    hashes = []
    for store in "first", "first", "second":
        async with started(store, in_cluster=in_cluster) as node:
            await node.actors.register(Hasher)
            hashes.append(await node.actors[Hasher]["a"].report())
            with pytest.raises(RuntimeError, match="its process has failed"):
                await node.actors[Hasher]["a"].leave()
            assert await node.actors[Hasher]["b"].report() == hashes[-1]
    assert hashes[0] == hashes[1] != hashes[2]
