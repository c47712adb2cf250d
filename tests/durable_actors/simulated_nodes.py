"""Nodes in virtual time, with the real hosts, postmen and callers, but without processes or connections."""

import asyncio
import contextlib
import contextvars
import random
from collections import Counter
from types import SimpleNamespace

from simulated_ledger import LISTED_FIELDS, Intent, intended
from simulated_store import SimulatedStore

from wetware.durable_actors.caller import OUTAGE_SECONDS, Caller
from wetware.durable_actors.core.records import MAIL_PREFIX, ClassKeys, digest_of
from wetware.durable_actors.core.turn import (
    MAX_TURN_SECONDS,
    Outcome,
    Outgoing,
    Reply,
    Request,
    Response,
    Status,
    failure,
)
from wetware.durable_actors.deployment import ClassSettings
from wetware.durable_actors.node import sweeper
from wetware.durable_actors.node.account_records import AccountRecords
from wetware.durable_actors.node.attempt import Attempt
from wetware.durable_actors.node.class_data import ClassData
from wetware.durable_actors.node.class_host import ClassHost, LocalReplica, Surroundings
from wetware.durable_actors.node.postman import Postman
from wetware.durable_actors.node.turn_process import ClassRights, TurnCalls
from wetware.errors import BrokenError, OutcomeUnknownError, WetwareError
from wetware.kv.core.transaction import Lease, Transaction
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import RESERVED_PREFIX, StoreService
from wetware.work.core.replicas import ReadyReplica

KEYS = ClassKeys("ada", "Cell")
START_TIME = 1_800_000_000
SETTINGS = ClassSettings(frozenset({"read"}), MAX_TURN_SECONDS)
CALL_TIMEOUT_SECONDS = 5.0

_intent = contextvars.ContextVar("intent", default=None)


class NodeStore(SimulatedStore):
    """A node's view of the store. A commit whose response is lost may be applied much later."""

    def __init__(self, node):
        world = node.world
        super().__init__(world.chance, 0.0, world.store.keyspace)
        self._changed = world.store._changed
        self._node = node
        self._world = world

    async def _wait(self):
        await self._node.unfrozen.wait()
        await super()._wait()
        if self._world.happens("store error"):
            raise BrokenError("the store is out of reach")

    async def get(self, keys):
        found = await super().get(keys)
        await self._node.unfrozen.wait()
        return found

    async def commit(self, transaction):
        await self._wait()
        world = self._world
        if world.happens("late commit"):
            world.spawn(self._apply_later(transaction))
            raise OutcomeUnknownError("the commit is still on its way")
        committed = world.commit(transaction, _intent.get())
        await asyncio.sleep(world.chance.uniform(0.001, 0.01))
        if world.happens("lost commit response"):
            raise OutcomeUnknownError("the response was lost")
        return committed

    async def _apply_later(self, transaction):
        await asyncio.sleep(self._world.long_delay())
        with contextlib.suppress(WetwareError):
            self._world.commit(transaction, _intent.get())

    async def page(self, prefix, after, limit, since=0, *, values=True):
        """Return pages of two messages, so that loading takes many reads."""
        limit = 2 if prefix == RESERVED_PREFIX + MAIL_PREFIX else limit
        return await super().page(prefix, after, limit, since, values=values)

    async def events(self, prefix, since, *, values=True):
        found = await super().events(prefix, since)
        if self._world.happens("lagging watch"):
            await asyncio.sleep(self._chance.uniform(0, 5))
        await self._wait()
        return found


class ObservedHost(ClassHost):
    """Lets the ledger know the turn behind each commit."""

    async def _outcome(self, request, seen, replica):
        began = self._loop.time()
        outcome = await super()._outcome(request, seen, replica)
        _intent.set(Intent(request, outcome, began))
        return outcome

    async def _time_out(self, call):
        _intent.set(None)  # it may be inherited from the calling turn
        return await super()._time_out(call)


def turn_calls(node, turn):
    """Return what attributes awaited calls to a turn."""
    calls = TurnCalls(ClassRights(*KEYS, {}, CALL_TIMEOUT_SECONDS, node.caller, node.host.records))
    calls.set_turn(turn)
    return calls


def awaited_request(calls, key, method, arguments):
    """Return a turn's next call."""
    origin, stamp = calls._origin()
    call_id = calls.next_key(key, method, arguments)
    return Request(KEYS.name, key, method, arguments, call_id, stamp, origin=origin)


async def awaited_call(node, calls, *call):
    """Return the reply to a turn's next call."""
    return await calls._running_attempt().call(awaited_request(calls, *call), OUTAGE_SECONDS)


def job_attempt(node, claim):
    """Return what makes the calls of a job's attempt."""
    return Attempt(node.caller, node.host.records, [KEYS.name], digest_of(claim.record, claim.run))


def rows_of(state):
    """Return the rows that belong to a state: seven units, divided among some of six rows."""
    chance = random.Random(state)
    units = Counter(chance.choices(chance.sample("abcdef", 3), k=7)) if state else {}
    return {row: b"%d" % count for row, count in units.items()}


class Methods:
    """The pool of a replica. Two runs of one call differ in duration, effects and success."""

    def __init__(self, node):
        self._node = node
        self._world = node.world
        self._chance = node.world.chance

    def __len__(self):
        return 1

    async def run(self, turn):
        calls = turn_calls(self._node, turn)
        if not self._world.has_rows:
            return calls.with_awaited(await self._run(turn, calls))
        with contextlib.suppress(WetwareError):  # as a method may
            await self._check_rows(turn)
        outcome = await self._run(turn, calls)
        if outcome.state:
            old, new = rows_of(turn.seen.state), rows_of(outcome.state)
            rows = {row: new.get(row, b"") for row in old | new if old.get(row) != new.get(row)}
            outcome = outcome._replace(rows=rows)
        return calls.with_awaited(outcome)

    async def _check_rows(self, turn):
        """Read the rows slowly, so that other turns commit meanwhile."""
        chance, ledger, rows = self._chance, self._world.ledger, turn.rows
        expected, found, after, reverse = rows_of(turn.seen.state), {}, "", chance.random() < 0.5
        while rows is not None:
            await asyncio.sleep(chance.uniform(0, 0.6 if turn.is_read_only else 0.02))
            row = chance.choice("abcdef")
            ledger.require(await rows.get(row) == expected.get(row, b""), 10, f"row {row} is torn")
            page, after = await rows.scan("", after, 2, reverse=reverse)
            ledger.require(not page.keys() & found.keys(), 10, f"{page} repeats a row")
            found |= page
            ledger.counts["corrected read"] += bool(rows._view.replaced)
            if not after:
                break
        ledger.require(found == expected, 10, f"{turn.seen.state} has the rows {found}, not {expected}")

    async def _run(self, turn, calls):
        request, seen, is_read_only, _ = turn
        world = self._world
        chance = self._chance
        name = request.arguments.decode()
        world.runs[name, request.origin.claim] += 1
        world.ledger.require(world.key_of[name] == request.key, 6, f"{name} has reached {request.key}")
        world.ledger.require(not seen.state or world.key_of[seen.state.decode()] == request.key, 6, name)
        await asyncio.sleep(3.0 if chance.random() < 0.1 else chance.uniform(0, 0.1))
        if request.origin.depth < 2 and chance.random() < (0.3 if request.origin.claim else 0.15):
            try:
                async with asyncio.timeout(MAX_TURN_SECONDS):
                    await self._await_another_key(turn, calls)
            except TimeoutError:
                return failure("too slow", "TimeoutError")
        await self._node.unfrozen.wait()
        if name.endswith("!"):
            return Outcome(Reply(LISTED_FIELDS, "ValueError"))
        if (
            request.message and world.is_dependency_down(request.key)
        ) or chance.random() < world.failure_rate:
            return failure(str(request.origin.epoch), "ArithmeticError")
        reply = Reply(seen.state)
        if is_read_only:  # its node must ignore these
            return Outcome(reply, b"forbidden", events=[b"forbidden"])
        if request.method == "inspect":
            world.ledger.counts["rerun of a stale call"] += name in world.ledger.results
            return Outcome(reply)
        others = [key for key in world.keys if key != request.key]
        if request.method == "erase":
            return Outcome(reply, is_deleted=True, messages=self._messages(request, others))
        return Outcome(
            reply,
            state=request.arguments,
            kept_events=chance.randrange(3) if chance.random() < 0.1 else -1,
            events=[world.new_name().encode() for _ in range(chance.randrange(3) * world.has_events)],
            messages=self._messages(request, world.keys),
            cancelled=["alarm"] if chance.random() < 0.1 else [],
        )

    def _messages(self, request, receivers):
        chance = self._chance
        if chance.random() > (0.1 if request.message else 0.35):
            return []
        key = chance.choice(receivers)
        messages = []
        for label in chance.choice([[""], ["", ""], ["", "", "next"], ["alarm"], ["alarm", ""]]):
            name = self._world.new_name(key, "!" if chance.random() < 0.03 else "")
            delay = chance.uniform(0.01, 8) if label == "alarm" else 0.0
            method = "erase" if chance.random() < 0.1 else "write"
            messages.append(Outgoing(KEYS.name, key, method, name.encode(), delay, label))
        return messages

    async def _await_another_key(self, turn, calls):
        world = self._world
        name = f"{turn.request.arguments.decode()}/awaited"
        key = world.key_of.setdefault(intended(name), self._chance.choice(world.keys))
        if turn.request.origin.claim and self._chance.random() < 0.5:
            name += f"@{turn.seen.revision}"
        world.key_of[name] = key
        request = awaited_request(calls, key, "write", name.encode())
        world.ledger.lost.add(intended(name))
        try:
            reply = await calls._running_attempt().call(request, OUTAGE_SECONDS)
        except WetwareError as error:
            world.on_lost_call(request, error)
        else:
            world.ledger.lost.discard(intended(name))
            world.ledger.counts[f"awaited call: {reply.raised or 'ok'}"] += 1
            if not reply.raised:
                world.ledger.on_result(request, reply.result)


class Network:
    """The `Transport` of a node, or of a client, which then enters through any node."""

    def __init__(self, world, node=None):
        self._world = world
        self._node = node

    def _entry(self):
        return self._node or self._world.chance.choice(list(self._world.nodes.values()))

    async def send(self, next_attempt):
        world = self._world
        request = next_attempt()
        entry = self._entry()
        if entry is self._node:
            await entry.unfrozen.wait()
        if (owner := entry.host.routes.owner(request.key)) is None:
            return Response(Status.NOT_RUN, reason="no replica")
        node = world.nodes[owner.peer]
        is_late = world.happens("late request")
        attempt = world.spawn(self._deliver(node, request, world.long_delay() if is_late else 0.002))
        if is_late or world.happens("lost connection"):
            await asyncio.sleep(world.chance.uniform(0, 0.2))
            if world.chance.random() < (0.2 if is_late else 0.5):
                attempt.cancel()
            return Response(Status.UNKNOWN, reason="the connection was lost")
        try:
            await asyncio.wait([attempt, node.suspected], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            attempt.cancel()
            raise
        if not attempt.done() or world.happens("lost reply"):
            return Response(Status.UNKNOWN, reason="no reply")
        if isinstance(response := attempt.result(), WetwareError):
            raise response
        world.ledger.counts[response.status.name] += 1
        return response

    def release(self, receipts, _size):
        self._world.release(KEYS.account, receipts)

    async def _deliver(self, node, request, delay):
        await asyncio.sleep(delay)
        await node.unfrozen.wait()
        try:
            return await node.host.call(request)
        except WetwareError as error:
            return error

    async def read_events(self, _name, key, after, *, wait):
        node = self._entry()
        page = await ClassData(node.host.records, KEYS).events(
            key, after, (wait and node.internal.changes) or None
        )
        if self._world.happens("lost reply"):
            raise BrokenError("no reply")
        return page


class SimulatedNode:
    """One run of a node.

    Attributes:
        suspected: resolves when the other nodes stop waiting for it.
    """

    def __init__(self, world, name):
        self.world = world
        self.name = name
        self.clock_error = 0.0
        self.unfrozen = asyncio.Event()
        self.unfrozen.set()
        self.suspected = world.loop.create_future()
        self.lease = world.store.keyspace.grant_lease(Lease(10))
        self.store = NodeStore(self)
        service = SimpleNamespace(engine=lambda: self.store)
        records = AccountRecords(service, KEYS.account, lambda: None, self._is_upgraded)
        self.host = ObservedHost(KEYS.name, records, Surroundings(name, self.clock, self._locked))
        self.caller = Caller(Network(world, self), self.clock)
        self.internal = InternalRecords(StoreService(lambda: self.store))
        self.postman = Postman(self.internal, {KEYS: self.host}, self.clock, world.release)
        self.delivering = world.spawn(self.postman.run())

    async def _is_upgraded(self):
        return self.world.is_upgraded

    def clock(self):
        return START_TIME + self.world.loop.time() + self.clock_error

    def add_replica(self, slot, fence):
        replica = ReadyReplica(slot, self.name, fence, self.lease)
        self.host.replicas[replica.run] = LocalReplica(SETTINGS, Methods(self))
        return replica

    def see(self, replicas):
        if self.host.routes.update(replicas, self.world.loop.time()):
            self.host.on_routes_changed()
            self.postman.on_owners_changed(KEYS)

    @contextlib.asynccontextmanager
    async def _locked(self, record):
        key = RESERVED_PREFIX + record
        lease = self.lease
        _intent.set(None)
        self.world.ledger.counts["lock"] += 1
        try:
            await self.store.commit(Transaction({}, {key: self.name.encode()}, (), lease))
            yield
        finally:
            while self.lease == lease and not self.store.cut and not asyncio.current_task().cancelling():
                with contextlib.suppress(BrokenError):
                    for found in (await self.store.get([key]))[0]:
                        if found.lease == lease:
                            await self.store.commit(Transaction({key: found.version}, {}, (key,)))
                    break

    async def sweep(self):
        records = self.host.records
        with contextlib.suppress(WetwareError):
            await sweeper.sweep_receipts(records, KEYS, self.clock())
            await sweeper.sweep_trimmed(records, KEYS)
            await sweeper.sweep_held_receipts(records, KEYS)
            await sweeper.sweep_locks(records, KEYS, self.host.known_locks, self.world.loop.time())

    async def lose_lease(self):
        self.suspected.set_result(None)
        await self.world.store.revoke_leases([self.lease])

    async def kill(self):
        self.store.cut = True
        self.delivering.cancel()
        for run in list(self.host.replicas):
            if run in self.host.replicas:
                await self.host.stop_replica(run)
