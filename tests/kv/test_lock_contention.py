"""Twenty clients contend for a lock on three real nodes, while the holder's node is lost in various ways."""

import asyncio
import contextlib
import itertools

import pytest
from faulty_nodes import FaultyNodes, retried
from waiting import until

from wetware import connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv import LeaseLostError

pytestmark = [pytest.mark.slow, pytest.mark.search, pytest.mark.timeout(1800)]

CLIENTS = 20
LOCK_SECONDS = 2
PAUSE_SECONDS = 0.05


class Contest:
    """Each holder writes from a task that ignores the end of its block, until a write is refused.

    Attributes:
        victim: if set, the next holder resolves it with its node and its token, and never leaves its block.
        tokens: those of all holders.
        refused: the tokens of the holders whose task was refused.
    """

    def __init__(self, tasks):
        self.victim = None
        self.tokens, self.refused = [], set()
        self._tasks = tasks

    async def contend(self, client):
        while True:
            with contextlib.suppress(LeaseLostError, OutcomeUnknownError):
                async with client.store.lock("lock", seconds=LOCK_SECONDS) as lock:
                    self.tokens.append(lock.token)
                    if self.victim is None or self.victim.done():
                        await client.store.put(f"log/{lock.token}/0", "")
                    else:
                        self.victim.set_result((str(client.node), lock.token))
                        self._tasks.create_task(self._write_until_refused(client.store, lock.token))
                        await asyncio.Event().wait()
            await asyncio.sleep(CLIENTS * PAUSE_SECONDS)

    async def _write_until_refused(self, store, token):
        for number in itertools.count():
            try:
                await store.narrowed("log/").put(f"{token}/{number}", "")
            except LeaseLostError:
                self.refused.add(token)
                return
            except BrokenError:
                pass
            await asyncio.sleep(PAUSE_SECONDS)


@contextlib.asynccontextmanager
async def restarted(nodes, number):
    await nodes.stop(number)
    yield
    await nodes.start(number)


def cut_off(nodes, number):
    return nodes.faulty(number, is_cut=True)


async def history_of(store):
    """Return the version and the token of each write, and the versions between which each token was held."""
    writes = [(item.version, int(item.key.split("/")[1])) async for item in store.items("log/")]
    events, since = [], 0
    await store.put("lock/end", "")
    while not events or events[-1].key != "lock/end":
        page, since = await store.changes("lock", since)
        events += page
    return writes, {one.version: following.version for one, following in itertools.pairwise(events)}


@pytest.mark.parametrize(
    "faults",
    [
        pytest.param([restarted, FaultyNodes.frozen, cut_off], id="short"),
        pytest.param(
            [restarted, FaultyNodes.frozen, cut_off, FaultyNodes.killed] * 3,
            marks=pytest.mark.nightly,
            id="long",
        ),
    ],
)
async def test_no_write_of_a_former_holder_is_accepted(fleet, faults):
    async with contextlib.AsyncExitStack() as stack:
        nodes = await stack.enter_async_context(contextlib.aclosing(FaultyNodes(fleet, 3)))
        await nodes.start(*nodes.numbers)
        how = {"runtime": RuntimeDirectory(fleet.folder / "run"), "key": ephemeral_key()}
        clients = [
            await stack.enter_async_context(connect([nodes.processes[number % 3].address], **how))
            for number in range(CLIENTS)
        ]
        async with asyncio.TaskGroup() as tasks:
            contest = Contest(tasks)
            contenders = [tasks.create_task(contest.contend(client)) for client in clients]
            for fault in faults:
                await until(lambda goal=len(contest.tokens) + 3: len(contest.tokens) > goal)  # noqa: B008
                contest.victim = asyncio.get_running_loop().create_future()
                peer, token = await contest.victim
                [number] = [number for number, node in nodes.processes.items() if node.peer == peer]
                async with fault(nodes, number):
                    await until(lambda token=token: contest.tokens[-1] > token)
                await until(lambda token=token: token in contest.refused)
            for task in contenders:
                task.cancel()
        writes, held_until = await retried(lambda: history_of(nodes.remote[0].store))
    assert len({token for _, token in writes}) > 2 * len(faults)
    assert [(version, token) for version, token in writes if not token < version < held_until[token]] == []
    assert not any(b"internal error" in node.errors or b"Traceback" in node.errors for node in fleet.nodes)
