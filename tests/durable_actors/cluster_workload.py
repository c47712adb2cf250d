"""Clients that use durable actors on three real nodes while a test disturbs those, and the final checks."""

import asyncio
import contextlib
import itertools
import random
import time
from collections import Counter

from cluster_account import OPENING_BALANCE
from store_voters import until_three_vote
from waiting import until

from wetware import connect
from wetware.cluster.keys.key_file import load_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.durable_actors.core.records import FAILING_ATTEMPTS
from wetware.errors import BrokenError, LimitError, OutcomeUnknownError
from wetware.raft.testing.linearizability import Operation, check

HOT_KEY = "hot"
COLD_KEYS = [f"cold{number}" for number in range(12)]
BANK_KEYS = [f"bank{number}" for number in range(5)]
PAUSE_SECONDS = 0.05
JOB = """
import time
await accounts["charges"].trace(f"{item}/direct", "")
await accounts[item].forward(f"{item}/forwarded", time.time() if item == "timed" else "")
assert await accounts["dependency"].is_up()
"""


class ThreeNodes:
    """Nodes with data directories, on loopback or on the hosts of a private network."""

    def __init__(self, fleet, *words, hosts=()):
        self.fleet = fleet
        self.running = {}
        self._words = words
        self._hosts = hosts
        fleet.ww("cluster", "key", "create", code=0)
        fleet.ww("whoami", "--id", code=0)

    async def start(self, *numbers):
        for number in numbers:
            data = self.fleet.folder / f"node{number}"
            words = ["--data", str(data), "--no-multicast", *self._words]
            if self._hosts:  # a shared runtime directory would let them bypass the network
                host = self._hosts[number]
                words += ["--listen", f"{host.address}:0"]
                words += [word for node in self.running.values() for word in ("--peer", node.address)]
                place = {"prefix": host.prefix, "env": {"WW_RUNTIME": f"{data}-run"}}
            else:
                words += ["--listen", "127.0.0.1:0"]
                place = {}
            self.running[number] = await asyncio.to_thread(self.fleet.start, *words, **place)
        await asyncio.to_thread(self.fleet.meet, list(self.running.values()))
        async with self.client(numbers[0]) as client:
            await until(lambda: _can_write(client))
            if "--store" not in self._words:
                await until_three_vote(client.store)

    def client(self, number):
        """Connect to a node. The client can fail over to the others."""
        folder = self.fleet.folder
        return connect(
            [self.running[number].address],
            key=load_key(folder / "data" / "account.key"),
            ring=load_ring(folder / "data" / "cluster.key"),
            runtime=RuntimeDirectory(folder / "run"),
        )

    def check_logs(self):
        """End the nodes, none of which may have logged a traceback or an internal error."""
        self.fleet.close()
        for node in self.fleet.nodes:
            assert b"Traceback" not in node.errors, node.errors.decode()
            assert b"internal error" not in node.errors, node.errors.decode()


async def _can_write(client):
    with contextlib.suppress(BrokenError):
        return await client.store.put("ready", "yes")


class LastName:
    """The sequential behaviour of `Account.write` and `Account.read`."""

    def initial(self):
        return ""

    def step(self, state, operation):
        _, *name = operation.input
        return operation.returned is None or operation.output == state, name[0] if name else state

    def reads(self, operation):
        return operation.input == ("read",)


class Workload:
    """Calls through several clients at once.

    Attributes:
        errors: those that calls have raised, apart from the methods' own.
    """

    def __init__(self, clients):
        self.errors = []
        self._classes = [client.actors["Account"] for client in clients]
        self._chance = random.Random(1)
        self._names = map("op{}".format, itertools.count())
        self._history = []
        self._finished = Counter()
        self._acknowledged = Counter()
        self._unknown = Counter()
        self._worked = []
        self._watched = [[] for _ in clients]
        self._is_stopping = False

    @contextlib.asynccontextmanager
    async def running(self, *, with_slow_turns=False):
        """Make calls during the block, and check their effects afterwards."""
        steps = [self._use_hot_key, self._use_cold_key, self._use_bank, self._use_rows]
        steps += [self._work] * with_slow_turns
        async with asyncio.TaskGroup() as tasks:
            watchers = [
                tasks.create_task(self._watch(*each))
                for each in zip(self._classes, self._watched, strict=True)
            ]
            users = [
                tasks.create_task(self._repeat(*each)) for each in itertools.product(steps, self._classes)
            ]
            await self.progress()
            yield self
            await self.progress()
            self._is_stopping = True
            await asyncio.wait(users)
            await self._check_registers()
            await self._check_bank()
            for watcher in watchers:
                watcher.cancel()

    async def progress(self, *numbers):
        """Wait until each user of these clients, by default of all, has started and finished a call."""
        classes = [self._classes[number] for number in numbers] or self._classes
        await asyncio.sleep(0)
        before = {user: count for user, count in self._finished.items() if user[1] in classes}
        await until(
            lambda: all(self._finished[user] >= count + 2 for user, count in before.items()), seconds=120
        )

    async def _repeat(self, step, accounts):
        self._finished[step, accounts] = 0
        while not self._is_stopping:
            try:
                await step(accounts)
            except (BrokenError, LimitError) as error:
                self.errors.append(error)
            else:
                self._finished[step, accounts] += 1
            await asyncio.sleep(PAUSE_SECONDS)

    async def _use_hot_key(self, accounts):
        await self._use_register(accounts, HOT_KEY)

    async def _use_cold_key(self, accounts):
        await self._use_register(accounts, self._chance.choice(COLD_KEYS))

    async def _use_register(self, accounts, key):
        method = self._chance.choice(["write", "write", "write", "read", "read", "fail"])
        call = (method,) if method == "read" else (method, next(self._names))
        called = time.monotonic()
        try:
            output = await getattr(accounts[key], method)(*call[1:])
        except ArithmeticError:  # its name must never be seen
            return
        except OutcomeUnknownError:
            if method == "write":
                self._history.append(Operation(call, key, call, None, called, None))
            raise
        self._history.append(Operation(call, key, call, output, called, time.monotonic()))

    async def _use_bank(self, accounts):
        sender, receiver = self._chance.sample(BANK_KEYS, 2)
        is_alarm = self._chance.random() < 0.3
        try:
            await (accounts[sender].set_alarm() if is_alarm else accounts[sender].transfer(receiver, 7))
        except OutcomeUnknownError:
            self._unknown[is_alarm] += 1
            raise
        self._acknowledged[is_alarm] += 1

    async def _use_rows(self, accounts):
        if self._chance.random() < 0.6:
            await accounts["rows"].move(*self._chance.sample(range(5), 2))
        else:
            assert await accounts["rows"].sums_of_rows(5) == [0, 0]

    async def _work(self, accounts):
        name = next(self._names)
        await accounts[name].work(name, 3.0)
        self._worked.append(name)

    async def _watch(self, accounts, seen):
        async for event in accounts[HOT_KEY].events():
            seen.append(event)

    async def _check_registers(self):
        accounts = self._classes[0]
        for key in HOT_KEY, *COLD_KEYS:
            called = time.monotonic()
            last = await accounts[key].read()
            self._history.append(Operation("last", key, ("read",), last, called, time.monotonic()))
            # The events are the writes, in the order in which they have replaced each other.
            names = ["", *[name async for _, name in accounts[key].events(follow=False)]]
            writes = [each for each in self._history if each.key == key and each.input[0] == "write"]
            replaced = {(each.output, each.input[1]) for each in writes if each.returned}
            assert replaced <= set(itertools.pairwise(names))
            assert (names[-1], len(names)) == (last, len(set(names)))
        violation = check(self._history, LastName())
        assert violation is None, str(violation)
        stored = [event async for event in accounts[HOT_KEY].events(follow=False)]
        await until(lambda: min(map(len, self._watched)) >= len(stored))
        assert self._watched == [stored] * len(self._watched)

    async def _check_bank(self):
        accounts = self._classes[0]

        async def messages():
            return [each async for each in accounts.messages()]

        await until(messages, lambda found: not found)
        states = [await accounts[key].summary() for key in BANK_KEYS]
        assert sum(state["balance"] for state in states) == len(states) * OPENING_BALANCE
        assert all(state["is_in_order"] and state["alarms_set"] == state["alarms_rung"] for state in states)
        transfers = sum(sum(state["sent"].values()) for state in states)
        assert transfers == sum(sum(state["received"].values()) for state in states)
        for is_alarm, count in (False, transfers), (True, sum(state["alarms_set"] for state in states)):
            assert 0 <= count - self._acknowledged[is_alarm] <= self._unknown[is_alarm]

    async def check_that_no_turn_was_repeated(self):
        traces = Counter([text async for _, text in self._classes[0]["traces"].events(follow=False)])
        expected = Counter(f"{name} {end}" for name in self._worked for end in ("began", "ended"))
        assert self._worked
        assert (traces - expected, expected - traces) == ({}, {})


class Outage:
    """Jobs, messages and a repeating alarm that make a change, and then fail until a dependency is back."""

    JOBS = ("first", "second", "timed")
    SENDERS = ("shop0", "shop1", "shop2")
    COUNT = 3

    def __init__(self, client):
        self._client = client
        self._accounts = client.actors["Account"]

    async def start(self):
        """Take the dependency down, and start the work."""
        accounts = self._accounts
        await accounts["dependency"].set_down(True)
        await accounts["clock"].start_ticking(self.COUNT)
        for sender in self.SENDERS:
            await accounts[sender].order(f"for {sender}", self.COUNT)
        jobs = await self._client.jobs("orders")
        retries = {"max_attempts": 1000, "backoff": 1, "max_backoff": 10, "limits": {"deadline": "10m"}}
        await jobs.use(JOB, capabilities={"accounts": accounts}, **retries)
        await jobs.add(self.JOBS)

    async def end(self):
        """Bring the dependency back once every lane is failing, and check what the work has done."""
        accounts = self._accounts
        jobs = await self._client.jobs("orders")

        async def failing():
            return [each async for each in accounts.messages(failed=True) if each.attempts > FAILING_ATTEMPTS]

        found = await until(failing, lambda found: len(found) > len(self.SENDERS), seconds=600)
        assert [each for each in found if each.has_failed] == []
        assert "with other arguments" in (await jobs.result("timed", wait="10m")).attempts[-1].error
        await accounts["dependency"].set_down(False)
        for key in self.JOBS[:-1]:
            assert (await jobs.result(key, wait="10m")).ok
        await until(accounts["clock"].summary, lambda state: state["alarms_rung"] == self.COUNT, seconds=600)
        expected = [f"{key}/{way}" for key in self.JOBS for way in ("direct", "forwarded")]
        for sender in self.SENDERS:
            done = {sender: self.COUNT}
            summary = accounts[f"for {sender}"].summary
            state = await until(summary, lambda state, done=done: state["received"] == done, seconds=600)
            assert state["is_in_order"]
            expected += [f"{sender}/{number + 1}" for number in range(self.COUNT)]
        charges = [name async for _, name in accounts["charges"].events(follow=False)]
        assert sorted(charges) == sorted(expected)
