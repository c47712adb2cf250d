"""Durable functions on a simulated cluster whose nodes die between calling, saving and answering."""

import asyncio
import contextlib
import contextvars
import random
from collections import Counter
from types import SimpleNamespace

import pytest
import virtual_time
from simulated_store import SimulatedStore

import wetware.capnp.rpc.vat  # noqa: F401 - it makes capabilities of servers
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.kv.client import Store
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.process.reasons import Exited
from wetware.sandbox.result import Result
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.work.access import NodeAccess
from wetware.work.core.functions import RESULT_PREFIX, RESULT_RETENTION_SECONDS
from wetware.work.function_questions import FunctionQuestions
from wetware.work.functions import Functions
from wetware.work.node import call_journal, function_runner, function_turn, function_turn_records
from wetware.work.node import claimer as claimer_module
from wetware.work.node.claimer import Claimer
from wetware.work.node.function_runner import FunctionRunner

pytestmark = [pytest.mark.slow, pytest.mark.search]

NODES = 3
FUNCTIONS = 6
WAITS = 4
EXPECTED_TURN = 3
"""The turn that waits for a program instead of a person. Its answer may arrive at any time."""
CRASH_POINTS = (
    "before the call",
    "after its effect",
    "before the write",
    "during it",
    "after it",
    "delivered",
)
"""The points between a call and the function's use of its stored reply."""
CURRENT_NODE = contextvars.ContextVar("node")


class Cluster:
    """The state that outlives the nodes: saved sessions, and the functions' side effects."""

    def __init__(self, chance):
        self.chance = chance
        self.saved = {}  # by CID: the name, the turn and the answers so far
        self.done = {}  # the side effects, by idempotency key
        self.calls = Counter()
        self.received = {}  # each reply that a function has received, by its name, turn and method
        self.charges = {}  # the name, the turn and the amount, by idempotency key
        self.crashes = Counter()
        self.violations = []  # a failed assertion in a turn would become the function's result


class Session:
    """A fake interpreter. Its function pays at each turn, and waits alternately for an answer and a timer."""

    def __init__(self, cluster, start, next_key, journal):
        self.cluster, self.start, self.next_key, self.journal = cluster, start, next_key, journal
        self.name, self.turn, self.got = cluster.saved.get(start, ("", 0, ()))

    async def __aenter__(self):
        await asyncio.sleep(self.cluster.chance.expovariate(20))
        if self.cluster.chance.random() < 0.05:
            raise LimitError("no room", limit="processes")
        return self

    async def __aexit__(self, *_error):
        pass

    async def prepare(self, _source):
        pass

    async def run(self, source, *, values=None, timeout):  # noqa: ASYNC109 - the signature of `Interpreter.run`
        await asyncio.sleep(self.cluster.chance.expovariate(20))
        values = values or {}
        if source == function_turn.RESULT_SNIPPET:
            return _result(list(self.got))
        if "__arguments" in values:
            [self.name] = values["__arguments"].plain
        answers = values.get("__answers", {})
        moved = "__arguments" in values
        if (
            self.turn % 2 and str(self.turn) in answers
        ):  # it was waiting for the answer whose number is its turn
            self.got = (*self.got, answers[str(self.turn)].plain)
            moved = True
        elif not self.turn % 2 and self.turn and self.cluster.now() >= self.until():
            moved = True
        if moved:
            self.turn += 1
            self.pay()
            await self.call("charge", await self.call("quote"))
            await asyncio.sleep(self.cluster.chance.expovariate(20))
        if self.turn > WAITS:
            return _result({"done": True})
        person = "" if self.turn == EXPECTED_TURN else "ada"
        asks = {str(self.turn): [person, f"{self.name} {self.turn}"]} if self.turn % 2 else {}
        until = None if asks else self.until()
        return _result({"until": until, "asks": asks, "rests": True, "stays": [], "lines": ["line 1"]})

    def until(self):
        return 1e9 + 5 * self.turn

    def pay(self):
        number = self.next_key("shop", "pay", str(self.turn).encode())
        self.cluster.calls[self.name, self.turn] += 1
        assert self.cluster.done.setdefault(number, (self.name, self.turn)) == (self.name, self.turn)

    async def call(self, method, amount=""):
        """Call a worker through the journal. It never replies the same twice, and sometimes with an error."""
        cluster, call = self.cluster, (self.name, self.turn, method)
        key, name = self.journal.keys.next_call("shop", method, f"{self.turn} {amount}".encode())
        cluster.crashes["replayed"] += call in cluster.received

        async def send():
            await cluster.crash_at("before the call")
            if call in cluster.received:
                cluster.violations.append(f"{call} was sent again")
            if method == "charge":
                cluster.charges[key] = self.name, self.turn, amount
            await cluster.crash_at("after its effect")
            reply = str(cluster.chance.random())
            if cluster.chance.random() < 0.2:
                raise BrokenError(reply)
            return {"result": reply.encode()}

        try:
            reply = (await self.journal.call(name, method, send))["result"].decode()
        except BrokenError as error:
            reply = f"error {error}"
        if cluster.received.setdefault(call, reply) != reply:
            cluster.violations.append(f"{call} got two different replies")
        await cluster.crash_at("delivered")
        return reply

    async def kill(self, _reason):
        pass

    def last_sleep_source_line(self):
        return ""

    async def import_built_ins(self, _names):
        pass

    async def save_provisionally(self, _sessions, _account, _previous):
        await asyncio.sleep(self.cluster.chance.expovariate(20))
        if self.cluster.chance.random() < 0.2:
            raise LimitError("the disk is nearly full", limit="blob-space")
        cid = BlobCid.of(b"%d" % len(self.cluster.saved))
        self.cluster.saved[str(cid)] = self.name, self.turn, self.got
        return cid


def _result(value):
    return Result(stdout_bytes=b"", stderr_bytes=b"", reason=Exited(0), value=value)


async def history(seed, monkeypatch, crash_points=CRASH_POINTS, crash_chance=0.02, faults_per_second=4):
    chance, loop = random.Random(seed), asyncio.get_running_loop()
    engine = SimulatedStore(chance, trouble=0.02)
    service = StoreService(lambda: engine)

    async def named(_keys, _cids, _writer):
        return {}, {}

    service.keep = named
    cluster = Cluster(chance)
    cluster.now = lambda: 1e9 + loop.time()
    clock = SimpleNamespace(time=cluster.now)
    for module in (function_turn, function_turn_records, function_runner, claimer_module, call_journal):
        monkeypatch.setattr(module, "time", clock)
    monkeypatch.setattr(function_runner, "MAX_ATTEMPTS_PER_TURN", 1000)

    async def succeed(*_arguments):
        pass

    monkeypatch.setattr(function_turn, "AccountSpawner", lambda *_: SimpleNamespace(find=succeed))
    monkeypatch.setattr(function_turn, "probe_capacity", succeed)

    async def key_maker(_node, _given, next_key, journal, **_options):
        return SimpleNamespace(keys=(next_key, journal), env=None)

    monkeypatch.setattr(function_turn, "resolve_spec", key_maker)
    monkeypatch.setattr(function_turn, "changed", lambda spec, **_: spec.keys)
    monkeypatch.setattr(function_turn, "Session", lambda _node, keys, start: Session(cluster, start, *keys))

    async def release(cid, _account):
        cluster.saved[str(cid)] = None  # resuming from a released state fails the function

    sessions = SimpleNamespace(release=release)

    def node(number):
        def runner(claimer):
            return FunctionRunner(
                claimer, lambda _account: SimpleNamespace(must_reuse_workers=False), sessions, room=4
            )

        claimer = Claimer(InternalRecords(service), f"node {number}", [runner])
        claimer._random = chance
        context = contextvars.copy_context()
        context.run(CURRENT_NODE.set, number)
        return asyncio.create_task(claimer.run(), context=context)

    nodes = [node(number) for number in range(NODES)]
    crashed = []

    def crash_node(which):
        crashed.append(nodes[which])
        nodes[which].cancel()
        nodes[which] = node(which)

    def is_crash_due(point):
        return point in crash_points and chance.random() < crash_chance

    async def crash_at(point):
        if is_crash_due(point):
            cluster.crashes[point] += 1
            crash_node(CURRENT_NODE.get())
            await asyncio.Event().wait()

    async def commit_late(transaction):
        await asyncio.sleep(chance.expovariate(2))
        with contextlib.suppress(BrokenError):
            await commit(transaction)

    async def commit_with_crashes(transaction):
        if not any("/reply/" in key for key in transaction.puts):
            return await commit(transaction)
        await crash_at("before the write")
        if is_crash_due("during it"):  # the write arrives later, perhaps after another node's claim
            cluster.crashes["during it"] += 1
            crashed.append(asyncio.create_task(commit_late(transaction)))
            crash_node(CURRENT_NODE.get())
            await asyncio.Event().wait()
        committed = await commit(transaction)
        await crash_at("after it")
        return committed

    commit, engine.commit, cluster.crash_at = engine.commit, commit_with_crashes, crash_at

    async def disturb():
        while True:
            await asyncio.sleep(chance.expovariate(faults_per_second))
            which = chance.randrange(NODES)
            if chance.random() < 0.5 and engine.leases:  # presumed dead while it is alive
                await engine.revoke_leases([chance.choice(sorted(engine.leases))])
            else:
                crash_node(which)

    answered = {}

    async def answer():
        questions = FunctionQuestions(lambda: Store(service.internal_handle("")))
        while True:
            await asyncio.sleep(chance.expovariate(1))
            with contextlib.suppress(BrokenError):
                for question in await questions.list():
                    said = chance.randrange(1000)
                    answered.setdefault(question.what, set()).add(said)
                    await questions.answer(question.id, said)

    others = [asyncio.create_task(disturb()), asyncio.create_task(answer())]
    service.home = "ada/1"
    functions = Functions(NodeAccess(service, None))
    names = [f"f{number}" for number in range(FUNCTIONS)]
    for name in names:
        await _until_done(functions.start, refund, name, name=name)

    async def answer_early(name):
        await asyncio.sleep(chance.choice([0, chance.expovariate(0.2)]))
        answered[f"{name} {EXPECTED_TURN}"] = {name}
        with contextlib.suppress(LocalError):  # the retry of an answer whose response was lost
            await _until_done(functions.answer, f"{name}/{EXPECTED_TURN}", name)

    async with asyncio.timeout(36000):
        await asyncio.gather(*map(answer_early, names))
        results = {name: await _until_done(functions.wait, name) for name in names}
    for name in names:
        events = (await _until_done(functions.details, name)).history
        warnings = {each.text for each in events if each.kind == "warning"}
        assert warnings <= {"cannot save the function: the disk is nearly full"}  # the simulation causes that
    for task in others:
        task.cancel()
    await asyncio.wait(others)

    # Results expire with all that was kept for them.
    clock.time = lambda: cluster.now() + RESULT_RETENTION_SECONDS + 1
    calls, done = Counter(cluster.calls), dict(cluster.done)
    charges, crash_points = list(cluster.charges.values()), ()
    await _until_done(functions.start, refund, "later", name="later")
    await asyncio.sleep(60)
    for task in nodes:
        task.cancel()
    await asyncio.wait([*nodes, *crashed])
    records = [item.key for item in engine.keyspace.page("\0work/ada/", "", 1000)[0]]
    assert [key for key in records if "/later" not in key] == []

    for name, result in results.items():
        assert result.ok, result
        assert (result.attempts[-1].error, result.attempts[-1].ended is None) == ("", False)
        expected = [answered[f"{name} {turn}"] for turn in range(1, WAITS + 1, 2)]
        assert len(result.value) == len(expected)
        assert all(said in given for said, given in zip(result.value, expected, strict=True))
    # A receiver that deduplicates by idempotency key sees each side effect exactly once.
    assert Counter(done.values()) == dict.fromkeys(calls, 1)
    assert calls.keys() == {(name, turn) for name in names for turn in range(1, WAITS + 2)}
    assert cluster.violations == []
    # Each payment has the amount that its function had received, and there is no other.
    assert sorted(charges) == sorted((*turn, cluster.received[*turn, "quote"]) for turn in calls)
    written = Counter(key for key in engine.written if f"/{RESULT_PREFIX}" in key)
    assert set(written.values()) == {1}, "a result was overwritten"
    return calls, sum("/early/" in key and "/at-" not in key for key in engine.written), cluster.crashes


async def refund(name):
    return name


async def _until_done(function, *arguments, **named):
    while True:
        try:
            return await function(*arguments, **named)
        except BrokenError:
            await asyncio.sleep(0.1)


def test_simulated_faults_lose_neither_functions_nor_answers(monkeypatch):
    calls, early_answers, _ = virtual_time.run(history(1, monkeypatch))
    assert early_answers
    assert max(calls.values()) > 1  # some turns were repeated


@pytest.mark.parametrize("point", CRASH_POINTS)
@pytest.mark.seeds(range(50))
def test_crash_between_a_call_and_its_stored_reply_repeats_no_completed_call(point, seed, monkeypatch):
    *_, crashes = virtual_time.run(
        history(seed, monkeypatch, [point], crash_chance=0.2, faults_per_second=0.5)
    )
    assert crashes[point]
    assert crashes["replayed"]


@pytest.mark.seeds(range(100, 300))
def test_simulated_faults_lose_neither_functions_nor_answers_for_many_seeds(seed, monkeypatch):
    virtual_time.run(history(seed, monkeypatch))
