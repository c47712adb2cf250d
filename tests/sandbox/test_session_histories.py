"""Random sessions give the same result with and without saves, forks and moves at random points."""

import random

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY, pytest.mark.search]

BEGIN = """
import asyncio, collections, contextvars, dataclasses, decimal, heapq, itertools, random, sqlite3, weakref
rng = random.Random(seed)
random.seed(seed)

@dataclasses.dataclass
class Node:
    name: int
    next: object = None

def walk(limit):
    total = 0
    try:
        for number in itertools.count():
            total += yield total * 31 % 1009 + number
            if total > limit:
                return total
    finally:
        log.append("walked")

async def wait(number):
    for _ in range(number % 7):  # and not for a time, which is another one in each run
        await asyncio.sleep(0)
    async with lock:
        log.append(number)
    return number

async def eat():
    while True:
        log.append(await food.get())

async def answered(questions):
    return sum(await asyncio.gather(*questions))

log, heap, nodes = [], [], {}
walks, tasks, answers = [], [], []
lock, food, questions = asyncio.Lock(), asyncio.Queue(), []
eating = asyncio.create_task(eat())
seen = weakref.WeakValueDictionary()
number_of = contextvars.ContextVar("number", default=0)
database = sqlite3.connect("a.db")
database.execute("create table t (n)")
notes = open("notes", "w+")
data = bytearray()
"""
STEPS = (
    "nodes[k] = Node(k, nodes.get(k - 1)); seen[k] = nodes[k]",
    "nodes.pop(rng.choice(sorted(nodes)), None) if nodes else None",
    "heapq.heappush(heap, (rng.random(), k))",
    "log.append(heapq.heappop(heap)[1]) if heap else None",
    "walks.append(walk(k * 5)); next(walks[-1])",
    "log.extend(next((w.send(k) for w in [walks[k % len(walks)]]), 0) for _ in 'a') if walks else None",
    "walks.pop(0).close() if walks else None",
    "tasks.append(asyncio.ensure_future(wait(k)))\nawait asyncio.sleep(0)",
    "log.append(await tasks.pop(0)) if tasks else None",
    "food.put_nowait(k)\nawait asyncio.sleep(0)",
    "questions.append(asyncio.get_event_loop().create_future())",
    "answers.append(asyncio.create_task(answered(questions[-2:])))",
    "for each in questions[k % 5:][:1]: each.done() or each.set_result(k)",
    "number_of.set(number_of.get() + k)",
    "decimal.getcontext().prec = 5 + k % 9; log.append(str(decimal.Decimal(k) / 7))",
    "database.execute('insert into t values (?)', (k,)); database.commit()",
    "_ = notes.write(f'{k} ')",
    "data += rng.randbytes(k * 977); del data[: k * 400]",
    "fun = (lambda base: lambda x: base + x)(k); log.append(fun(random.randrange(99)))",
    "import json.tool, csv; log.append(csv.__name__)",
    "1 / 0",
)
END = """
for question in questions: question.done() or question.set_result(0)
await asyncio.sleep(0)
notes.seek(0)
[log, sorted(nodes), sorted(seen.keys()), heap, len(walks), number_of.get(), notes.read(), len(data),
 sum(data), str(decimal.Decimal(1) / 3), database.execute("select count(*), sum(n) from t").fetchone()[0],
 random.random(), rng.random(), sorted([await task for task in [*tasks, *answers]])]
"""


async def straight(node, seed, steps):
    async with node.interpreter(values={"seed": seed}) as python:
        assert (await python.run(BEGIN)).ok
        for step in steps:
            await python.run(step)
        return await python.run(END)


async def with_moves(nodes, seed, steps, rng):
    """Run the steps while the session is forked, saved, and resumed on either node."""
    python = nodes[0].interpreter(values={"seed": seed})
    await python.__aenter__()
    try:
        assert (await python.run(BEGIN)).ok
        for step in steps:
            how, before = rng.randrange(7), python
            if how == 0:
                [python] = await before.fork(same_random=True)
            elif how == 1:
                python = rng.choice(nodes).interpreter(start=await before.save())
                await python.__aenter__()
            elif how == 2:
                await python.save()
            elif how == 3:
                saved = await before.save()
                python = rng.choice(nodes).interpreter(start=saved, isolation="process")
                await python.__aenter__()
            if python is not before:
                await before.close()
            await python.run(step)
        return await python.run(END)
    finally:
        await python.close()


@pytest.mark.nightly
@pytest.mark.seeds(range(1, 40))
async def test_saving_forking_and_moving_preserve_session_state(tmp_path, seed):
    rng = random.Random(seed)
    steps = [f"k = {number}\n{rng.choice(STEPS)}" for number in range(1, 26)]
    async with Node(blob_dir=tmp_path / "one") as one, Node(blob_dir=tmp_path / "other") as other:
        expected = await straight(one, seed, steps)
        assert expected.ok, expected.stderr
        result = await with_moves([one, other], seed, steps, rng)
        assert result.ok, result.stderr
        assert result.value == expected.value
