"""Generated durable functions, crashed at their stored writes and during their replays."""

import asyncio
import random
import re
import textwrap
from collections import defaultdict

import pytest
from guests_fixtures import PYTHON_GUESTS
from interrupted_functions import function_node
from web_server import WebServer

import wetware
from wetware.work.node import function_runner
from wetware.work.node.call_journal import CallJournal

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.search]

PRELUDE = """
import asyncio, random, time, urllib.request, uuid
begun, done = {{}}, {{}}

def new_value(step):
    begun[step] = f"{{step}} {{len(begun)}} {{len(done)}} {{uuid.uuid4()}} {{random.random()}}"
    return begun[step]

async def call(step, seconds, stamp=""):
    done[step] = await app.effect(new_value(step) + stamp, seconds)
    return step

async def blocking_post(step):
    done[step] = urllib.request.urlopen("http://{host}/", new_value(step).encode()).read().decode()

async def post(step):
    body = new_value(step).encode()
    reader, writer = await asyncio.open_connection(*"{host}".split(":"))
    try:
        writer.write(b"POST / HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n")
        writer.write(b"Content-Length: %d\\r\\n\\r\\n%b" % (len(body), body))
        done[step] = (await reader.read()).decode().rpartition("\\n")[2]
    finally:
        writer.close()

async def in_turn(*steps):
    for step in steps:
        await step()

async def together(*steps):
    await asyncio.gather(*(step() for step in steps))

async def limited(seconds, work, fallback):
    try:
        await asyncio.wait_for(work(), seconds)
    except TimeoutError:
        await fallback()

async def as_completed(step, *steps):
    tasks = [asyncio.ensure_future(each()) for each in steps]
    try:
        await call(step, 0, str([await each for each in asyncio.as_completed(tasks)]))
    finally:
        for task in tasks:
            task.cancel()

async def race(step, *steps):
    tasks = [asyncio.create_task(each(), name=str(number)) for number, each in enumerate(steps)]
    try:
        first, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
    await call(step, 0, str([task.get_name() for task in (*first, *rest)]))

async def twins(step):
    for reply in await asyncio.gather(app.count(step), app.count(step)):
        done[f"{{step}} #{{reply}}"] = reply

async def f():
    try:
        await {program}
    except asyncio.CancelledError:
        await call("cleanup", 0)
    return begun, done
"""


def generate(chance, size):
    """Return an expression that makes about `size` calls."""
    names = iter(range(1000))

    def seconds():
        return chance.choice([0, 0.005, 0.02, 0.08])

    def step(size):
        name = f"'s{next(names)}'"
        if size <= 1:
            return chance.choice(
                [
                    f"call({name}, {seconds()})",
                    f"call({name}, {seconds()}, f' {{time.time()}} {{time.monotonic()}}')",
                    f"in_turn(lambda: asyncio.sleep({seconds()}), lambda: call({name}, 0))",
                    *(f"{kind}({name})" for kind in ("post", "blocking_post", "twins")),
                ]
            )
        first = chance.randrange(1, size)
        both = f"lambda: {step(first)}, lambda: {step(size - first)}"
        return chance.choice(
            [
                f"in_turn({both})",
                f"together({both})",
                f"limited({seconds()}, {both})",
                f"as_completed({name}, {both})",
                f"race({name}, {both})",
            ]
        )

    return step(size)


class World:
    """The worker and the web server. Each reply is new, so that one which is sent again stands out."""

    def __init__(self):
        self.effects = defaultdict(dict)  # each step's arguments, by key
        self.replies = {}  # the call of each reply
        self.completed, self.violations = set(), []

    def _reply(self, step, key, value):
        if (step, key) in self.completed:
            self.violations.append(f"{value} was sent again")
        self.effects[step][key] = value
        self.replies[reply := f"reply{len(self.replies)}."] = step, key
        return reply

    async def effect(self, value, seconds):
        reply = self._reply(value.split()[0], wetware.idempotency_key(), value)
        await asyncio.sleep(seconds)
        return reply

    def count(self, step):
        return self._reply(f"{step} twins", wetware.idempotency_key(), step)

    async def _post(self, request):
        return self._reply((value := request.body.decode()).split()[0], value, value)

    def _check(self, begun, done):
        assert self.violations == []
        for step, effects in self.effects.items():
            if step.endswith("twins"):
                assert len(effects) <= 2, step
            else:
                [value] = effects.values()
                assert value.startswith(begun[step]), "the function does not know of an effect"
        assert len({self.replies[reply] for reply in done.values()}) == len(done)
        assert all(self.replies[reply][0].split()[0] == step.split()[0] for step, reply in done.items())


class Crashes:
    """Ends attempts before or after a write, or at a stored reply. A crashed attempt does nothing more."""

    def __init__(self, rig, world, chance, rate, monkeypatch):
        self.count, self.cancel_at = 0, chance.choice([0, 0, chance.randrange(2, 9)])
        self._rig, self._dead, self._tasks = rig, set(), []
        write, replay, call = CallJournal._write, CallJournal.replay, CallJournal.call
        self._was_early = False

        async def crashing_write(journal, key, entry, content):
            is_due = chance.random() < rate
            # By turns, or the function would never get further.
            await self._pass(journal, is_due and not self._was_early, is_early=True)

            async def write_and_note():
                if is_written := await write(journal, key, entry, content):
                    world.completed.update(
                        world.replies[each.decode()] for each in re.findall(rb"reply\d+\.", content)
                    )
                return is_written

            is_written = await asyncio.shield(write_and_note())
            await self._pass(journal, is_due)
            return is_written

        async def crashing_replay(journal, name):
            reply = await replay(journal, name)
            await self._pass(journal, reply is not None and chance.random() < 0.03)
            return reply

        async def call_unless_dead(journal, *args, **named):
            await self._pass(journal, False)
            return await call(journal, *args, **named)

        monkeypatch.setattr(CallJournal, "_write", crashing_write)
        monkeypatch.setattr(CallJournal, "replay", crashing_replay)
        monkeypatch.setattr(CallJournal, "call", call_unless_dead)

    async def _pass(self, journal, crashes, *, is_early=False):
        if crashes and journal not in self._dead:
            self._dead.add(journal)
            self.count, self._was_early = self.count + 1, is_early
            self._tasks.append(asyncio.create_task(self._rig.interrupt(cancel=self.count == self.cancel_at)))
        if journal in self._dead:
            await asyncio.Event().wait()


async def check_seed(tmp_path, monkeypatch, seed, size, rate):
    monkeypatch.setattr(function_runner, "MAX_ATTEMPTS_PER_TURN", 10_000)
    chance, world = random.Random(seed), World()
    program = generate(chance, size)
    print(textwrap.fill(program, 200))
    async with (
        WebServer({"/": world._post}) as web,
        function_node(tmp_path, world, seconds=600, http=web.at) as rig,
    ):
        crashes = Crashes(rig, world, chance, rate, monkeypatch)
        await rig.start(PRELUDE.format(host=web.at, program=program), network=True)
        result = await rig.functions.wait("f")
        assert result.ok, (result.reason, result.stderr)
        world._check(*result.value)
        assert await rig.warnings() == []
    assert crashes.count or rate < 1


@pytest.mark.guarantee("stored-replies")
@pytest.mark.parametrize(("seed", "size", "rate"), [(2, 6, 0.3), (106, 14, 0.15)])
async def test_each_effect_happens_once_and_agrees_with_the_result(tmp_path, monkeypatch, seed, size, rate):
    await check_seed(tmp_path, monkeypatch, seed, size, rate)


@pytest.mark.nightly
@pytest.mark.parametrize("seed", range(100, 124))
async def test_each_effect_happens_once_for_many_seeds(tmp_path, monkeypatch, seed):
    """An odd seed crashes both before and after every write. An even one leaves time for races."""
    await check_seed(tmp_path, monkeypatch, seed, *((4, 1) if seed % 2 else (14, 0.2)))
