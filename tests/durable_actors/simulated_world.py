"""A seeded history of clients, jobs and watchers on three simulated nodes, with faults or planned changes."""

import asyncio
import itertools
import random
from collections import Counter

import virtual_time
from simulated_ledger import Ledger
from simulated_nodes import KEYS, START_TIME, Network, SimulatedNode, job_attempt, rows_of
from simulated_store import SimulatedStore

from wetware.base.guest_protocol.attempts import WITHHELD
from wetware.durable_actors.caller import OUTAGE_SECONDS, Caller
from wetware.durable_actors.core.records import ClassRecord, Head, Receipt, account_prefix, digest_of, split
from wetware.durable_actors.core.turn import DELETE_METHOD, RECEIPT_SECONDS, Origin, Request
from wetware.errors import BrokenError, LimitError, LocalError, OutcomeUnknownError, WetwareError
from wetware.kv.core.transaction import Lease, Transaction
from wetware.kv.server import RESERVED_PREFIX
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, JOB_PREFIX, AttemptHistory, RecordKey
from wetware.work.node.repeatable_calls import job_claim

RANDOM_FAULTS = (
    *("store error", "late commit", "lost commit response", "lagging watch"),
    *("late request", "lost connection", "lost reply", "abandoned call"),
)
METHODS = ["write"] * 6 + ["read", "read", "inspect", "erase", DELETE_METHOD]
CALLS_PER_CLIENT = 10
MAX_CLOCK_ERROR_SECONDS = 1000
MAX_DELAY_SECONDS = 3 * RECEIPT_SECONDS


def simulate(seed, *, is_planned=False, has_rows=False):
    """Return the ledger of one history. With `is_planned`, the replicas change, but nothing fails."""

    async def main():
        world = World(random.Random(seed), is_planned=is_planned)
        world.has_rows = has_rows
        await world.run()
        return world.ledger

    return virtual_time.run(main())


class World:
    """The nodes, their store, their users and their faults.

    Attributes:
        key_of: the key that each operation is meant for.
        runs: how often a method has run, by operation and claim.
    """

    def __init__(self, chance, *, is_planned):
        self.chance = chance
        self.loop = asyncio.get_running_loop()
        self.store = SimulatedStore(chance, 0.0)
        self.ledger = Ledger(self.store.keyspace, KEYS, self.loop.time)
        self.keys = ["a", "b", "c", "d"][: chance.randint(2, 4)]
        self.key_of = {}
        self.is_upgraded = True
        self.has_rows = False
        self.runs = Counter()
        self.failure_rate = chance.choice([0.05, 0.15, 0.4])
        self.has_events = chance.random() < 0.7  # a key without events leaves no record when it is deleted
        self._is_planned = is_planned
        self._rates = {} if is_planned else {each: chance.choice([0, 0.03, 0.15]) for each in RANDOM_FAULTS}
        self._numbers = itertools.count(1)
        self._tasks = set()
        self._replicas = []
        self._cursors = {}
        self._is_healed = False
        self._outages = {}  # by key: their end
        self.loop.set_exception_handler(lambda _, context: self.ledger.require(False, 8, context))
        self.nodes = {name: SimulatedNode(self, name) for name in "xyz"}
        self.write({KEYS.record: ClassRecord().content()})

    def happens(self, fault):
        has_happened = self.chance.random() < self._rates.get(fault, 0)
        self.ledger.counts[fault] += has_happened
        return has_happened

    def is_dependency_down(self, key):
        return self.loop.time() < self._outages.get(key, 0)

    def long_delay(self):
        return self.chance.uniform(0, self.chance.choice([0.3, 3, MAX_DELAY_SECONDS]))

    def new_name(self, key="", suffix=""):
        name = f"op{next(self._numbers)}{suffix}"
        self.key_of[name] = key
        return name

    def spawn(self, work):
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)
        return task

    def _on_task_done(self, task):
        self._tasks.discard(task)
        if not task.cancelled():
            self.ledger.require(task.exception() is None, 8, f"{task.get_coro()}: {task.exception()!r}")

    def commit(self, transaction, intent=None):
        if self.store.full and transaction.puts:
            raise LimitError("the store is full", limit="store")
        keyspace = self.store.keyspace
        claim = intent and intent.request.origin.claim
        is_current = not claim or keyspace.version(RESERVED_PREFIX + claim.record) == claim.version
        committed = keyspace.commit(transaction)
        self.store._notify_watchers()
        if committed and intent:
            self.ledger.on_commit(intent, transaction, is_current)
        return committed

    def write(self, put, delete=()):
        puts = {RESERVED_PREFIX + key: value for key, value in put.items()}
        deletes = tuple(RESERVED_PREFIX + key for key in delete)
        return self.store.keyspace.commit(Transaction({}, puts, deletes)).revision

    def release(self, account, receipts):
        """Delete receipts at once, which is the hardest case."""
        for each in receipts:
            self.ledger.counts["released " + each.split("/")[1]] += 1
        self.write({}, [account_prefix(account) + each for each in dict.fromkeys(receipts)])

    # --- the whole history
    async def run(self):
        fence = next(self._numbers)  # replicas that are claimed together share it
        for number in range(3):
            self._add_replica(number, self.chance.choice(list(self.nodes.values())), fence)
        self._publish()
        await asyncio.sleep(2)
        watchers = [self.spawn(self._watch(key)) for key in self.keys[:2]]
        changes = self.spawn(self._make_changes())
        sweeps = self.spawn(self._sweep_at_any_time())
        users = [self.spawn(self._client()) for _ in range(4)] + [self.spawn(self._job()) for _ in range(3)]
        await asyncio.wait(users, timeout=60)
        self._is_healed = True
        await changes
        self._heal()
        _, stuck = await asyncio.wait(users, timeout=2 * RECEIPT_SECONDS)
        self.ledger.require(not stuck, 8, f"calls do not end: {stuck}")
        await self._check_watchers(watchers)
        await asyncio.sleep(MAX_DELAY_SECONDS + 2 * MAX_CLOCK_ERROR_SECONDS + 2 * RECEIPT_SECONDS)
        sweeps.cancel()
        await self.nodes["x"].sweep()
        self._check_drained()
        await self._client(self.keys)
        if self._is_planned:
            repeated = [name for (name, _), count in self.runs.items() if count > 1]
            self.ledger.require(not repeated, 7, f"these have run twice: {repeated}")
        self.ledger.finish()
        self.loop.set_exception_handler(lambda *_: None)

    def _heal(self):
        self._rates = {}
        for node in self.nodes.values():
            node.clock_error = 0.0
        self._publish()

    def _check_drained(self):
        ledger = self.ledger
        ledger.compare_messages()
        waiting = [name for name, sent in ledger.pending.items() if not sent.has_failed]
        ledger.require(not waiting, 4, f"these were never delivered: {waiting}")
        for prefix in KEYS.receipts, KEYS.trimmed, KEYS.lock(""):
            ledger.require(not ledger.stored_under(prefix), 8, f"records stay: {ledger.stored_under(prefix)}")
        for item in ledger.stored_under(KEYS.held):  # a failed message can be retried
            ledger.require(ledger.stored(split(Receipt, item.value)[0].claim), 8, f"{item} stays")
        for key in self.keys:
            kept = ledger.last_event[key] - ledger.first_event[key] + 1
            ledger.require(len(ledger.stored_under(KEYS.events(key))) == kept, 8, f"events of {key} stay")
            head = ledger.stored(KEYS.head(key))
            rows = rows_of(split(Head, head.value)[1] if head and self.has_rows else b"")
            ledger.require(len(ledger.stored_under(KEYS.rows(key))) == len(rows), 10, f"rows of {key} stay")
        for node in self.nodes.values():
            is_busy = node.host.waiting or any(each.turns for each in node.host.replicas.values())
            ledger.require(not is_busy, 8, f"{node.name} still has calls")

    # --- users
    def _request(self, key, method):
        name = self.new_name(key)
        return Request(KEYS.name, key, method, name.encode(), digest_of(name))

    def on_lost_call(self, request, error):
        self.ledger.counts[type(error).__name__] += 1
        # The call of a message's turn ends like this if that message is cancelled meanwhile.
        claim = request.origin.claim
        is_cancelled = claim and self.store.keyspace.version(RESERVED_PREFIX + claim.record) != claim.version
        self.ledger.require(is_cancelled or not self._is_planned, 7, f"{request} has failed: {error}")

    async def _client(self, keys_to_read=()):
        chance = self.chance
        ledger = self.ledger
        error = 0 if self._is_planned else chance.choice([0, 0, 0, 100, -500, 1000, -1e6])
        caller = Caller(Network(self), lambda: START_TIME + self.loop.time() + error)
        calls = [(key, "read") for key in keys_to_read]
        for key, method in calls or [
            (chance.choice(self.keys), chance.choice(METHODS)) for _ in range(CALLS_PER_CLIENT)
        ]:
            await asyncio.sleep(chance.uniform(0, 0.5))
            request = self._request(key, method)._replace(stamp=caller.stamp())
            ledger.observed.add(request.arguments.decode())
            called = self.loop.time()
            try:
                async with asyncio.timeout(
                    chance.uniform(0, 0.1) if self.happens("abandoned call") else None
                ):
                    reply = await caller.call(request)
            except (OutcomeUnknownError, TimeoutError) as lost:
                self.on_lost_call(request, lost)
                ledger.record(request, None, called, None)
            except (BrokenError, LimitError) as refusal:
                self.on_lost_call(request, refusal)
                ledger.on_error(request)
            else:
                if reply.raised:
                    ledger.on_error(request)
                else:
                    ledger.on_result(request, reply.result)
                    ledger.record(request, reply.result.decode(), called, self.loop.time())

    async def _job(self):
        """Run a job three times. An attempt may still be running when its claim is taken over."""
        chance = self.chance
        name = self.new_name()
        place = RecordKey(f"work/{KEYS.account}/queue/", JOB_PREFIX, name)
        history = place.sibling(ATTEMPT_HISTORY_PREFIX)
        requests = [self._request(chance.choice(self.keys), chance.choice(METHODS[:-1])) for _ in range(3)]
        has_timestamp = chance.random() < 0.4
        for number in range(3):
            if has_timestamp:
                timed = f"{name}/pay@{number}"
                # It comes first, since a program that has read the key is trusted.
                key = self.key_of[timed] = requests[0].key
                requests[0] = Request(KEYS.name, key, "write", timed.encode(), digest_of(timed))
            version = self.write({str(place): b"claim", history: AttemptHistory(instance=name).content()})
            origin = Origin(job_claim(place, version, name), version)
            attempt = self.spawn(self._attempt([each._replace(origin=origin) for each in requests]))
            await asyncio.wait([attempt], timeout=None if self._is_planned else chance.uniform(0, 3))
        self.write({}, [str(place), history])

    async def _attempt(self, requests):
        node = self.chance.choice(list(self.nodes.values()))
        ledger = self.ledger
        claim = requests[0].origin.claim
        attempt = job_attempt(node, claim)
        last_change = ledger.last_change[claim.run]
        for request in requests:
            name = request.arguments.decode()
            before = ledger.committed_at.get(name)
            try:
                reply = await attempt.call(request, OUTAGE_SECONDS)
            except WetwareError as error:
                self.on_lost_call(request, error)
                return
            if reply.raised == WITHHELD:
                ledger.counts["withheld call"] += 1
                return
            if not reply.raised:
                self.ledger.on_result(request, reply.result)
                if request.method == "inspect" and before and last_change < before < claim.version:
                    is_fresh = ledger.committed_at[name] > before or not attempt.retry._last_change < before
                    ledger.require(
                        is_fresh or ledger.has_changed(request), 9, f"{name} has got a stale reply"
                    )
            elif reply.raised == "ArithmeticError" and request.method != "read":
                self.ledger.on_error(request)
                is_own = int(reply.message) >= request.origin.epoch
                is_made_up_for = any(
                    each[:3] == request[:3] and each is not request and ledger.has_changed(each)
                    for each in requests
                )
                self.ledger.require(
                    is_own or is_made_up_for, 2, f"the retry of {request.arguments} has not run its method"
                )

    async def _watch(self, key):
        ledger = self.ledger
        caller = Caller(Network(self))
        cursor = 0
        while True:
            self._cursors[key] = cursor
            try:
                async for number, value in caller.events(KEYS.name, key, cursor, follow=True):
                    ledger.require(number == cursor + 1, 5, f"{key}: event {number} follows {cursor}")
                    ledger.require(value == ledger.events.get((key, number)), 5, f"{key}: {number} is wrong")
                    ledger.counts["event"] += 1
                    cursor = self._cursors[key] = number
            except LocalError as error:
                ledger.require(ledger.first_event[key] > cursor + 1, 5, f"{key}: after {cursor}: {error}")
                ledger.counts["trimmed stream"] += 1
                cursor = ledger.first_event[key] - 1
                await asyncio.sleep(0.01)
            except BrokenError:
                pass

    async def _check_watchers(self, watchers):
        expected = {key: self.ledger.last_event[key] for key in self._cursors}
        await asyncio.sleep(20)
        for key, last in expected.items():
            self.ledger.require(self._cursors[key] >= last, 5, f"the watcher of {key} is stuck")
        for watcher in watchers:
            watcher.cancel()

    async def _sweep_at_any_time(self):
        while True:
            await asyncio.sleep(self.chance.uniform(0, 400 if self._is_healed else 3))
            await self.chance.choice(list(self.nodes.values())).sweep()

    # --- replicas
    def _add_replica(self, number, node, fence=0):
        self._replicas = sorted([*self._replicas, node.add_replica(number, fence or next(self._numbers))])

    def _publish(self):
        for node in self.nodes.values():
            self.spawn(self._inform(node))

    async def _inform(self, node):
        # Within the handover time, unless there are faults.
        await asyncio.sleep(self.chance.uniform(0, 4 if self._rates else 0.5))
        await node.unfrozen.wait()
        node.see(self._replicas)

    async def _retire(self, replica):
        self._replicas = [each for each in self._replicas if each != replica]
        self._publish()
        host = self.nodes[replica.peer].host
        if replica.run in host.replicas:
            await host.replicas[replica.run].drain()
        if replica.run in host.replicas:
            await host.stop_replica(replica.run)

    async def _make_changes(self):
        changes = [self._update, self._scale]
        if not self._is_planned:
            faults = [self._kill, self._freeze, self._confuse, self._confuse, self._fill, self._set_clock]
            faults.append(self._lose_dependency)
            changes += self.chance.sample(faults, 4)
        while not self._is_healed:
            await asyncio.sleep(self.chance.uniform(0, 2))
            change = self.chance.choice(changes)
            self.ledger.counts[change.__name__.lstrip("_")] += 1
            await change(self.chance.choice(list(self.nodes.values())))

    async def _update(self, node):
        old = self.chance.choice(self._replicas)
        self._add_replica(old.number, node)
        self._publish()
        await asyncio.sleep(self.chance.uniform(0, 1))
        self.spawn(self._retire(old))
        await asyncio.sleep(0)

    async def _scale(self, node):
        if len(self._replicas) > self.chance.randint(1, 3):
            self.spawn(self._retire(self._replicas[-1]))
        else:
            self._add_replica(self._replicas[-1].number + 1, node)
            self._publish()
        await asyncio.sleep(0)

    def _replace_replicas_of(self, node):
        lost = [each for each in self._replicas if each.peer == node.name]
        self._replicas = [each for each in self._replicas if each not in lost]
        for replica in lost:
            others = [each for each in self.nodes.values() if each is not node]
            self._add_replica(replica.number, self.chance.choice(others))
        self._publish()

    async def _kill(self, node):
        await node.kill()
        await asyncio.sleep(self.chance.uniform(0, 2))
        await node.lose_lease()
        self.nodes[node.name] = SimulatedNode(self, node.name)
        self._replace_replicas_of(node)

    async def _freeze(self, node):
        """Its turns continue afterwards, although its keys have new owners."""
        node.unfrozen.clear()
        await asyncio.sleep(self.chance.uniform(0, 2))
        await node.lose_lease()
        self._replace_replicas_of(node)
        await asyncio.sleep(self.chance.uniform(0, 6))
        node.lease = self.store.keyspace.grant_lease(Lease(10))
        node.suspected = self.loop.create_future()
        node.unfrozen.set()

    async def _confuse(self, _node):
        """Let each node believe that it owns every key."""
        for node in self.nodes.values():
            node.see([node.add_replica(0, next(self._numbers))])
        await asyncio.sleep(self.chance.uniform(1, 8))
        self._publish()

    async def _fill(self, _node):
        self.store.full = True
        await asyncio.sleep(self.chance.uniform(0, 2))
        self.store.full = False

    async def _lose_dependency(self, _node):
        """Let the messages to one key fail for minutes."""
        self._outages[self.chance.choice(self.keys)] = self.loop.time() + self.chance.uniform(60, 600)

    async def _set_clock(self, node):
        node.clock_error = self.chance.uniform(-1, 1) * self.chance.choice([2, MAX_CLOCK_ERROR_SECONDS])
        self.ledger.clock_error = max(self.ledger.clock_error, abs(node.clock_error))
