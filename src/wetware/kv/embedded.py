"""The embedded engine: a Raft member whose state machine is a `Keyspace`.

Invariants:

1. Results contain only entries that a quorum has committed. Reads are linearizable: they wait until this
   member has applied all entries committed before them. Events arrive as this member applies their entries.
2. An entry that this version of wetware does not know stops the member. Skipping it would make the member
   diverge from the others.
"""

from __future__ import annotations

import asyncio
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.wire.builder import MessageBuilder, root_template
from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv.changed_items import KEYS_PER_STEP, ChangedItems
from wetware.kv.core.entries import (
    OPEN_RESERVE_ENTRY,
    NewerEntryError,
    apply,
    encode_commit_entry,
    encode_grant_lease_entry,
    encode_revoke_leases_entry,
    encode_skip_entry,
    encode_snapshot_parts,
    outcome_of,
    read_snapshot,
    revision_if_successful,
)
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.core.reserve import needs_reserve
from wetware.kv.watches import AwaitedWatch, Watches
from wetware.raft.core import NO_NODE, EntryType, Snapshot
from wetware.raft.node import CannotApplyError, Options, RaftNode
from wetware.raft.node.core.replica import encode_snapshot_sessions
from wetware.raft.node.deferred_answers import DeferredAnswer
from wetware.raft.node.node import result_of
from wetware.raft.sessions import Sessions, Verdict
from wetware.schema.store_capnp import Store

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence

    from wetware.base.metrics import Histogram
    from wetware.capnp.hooks import Context
    from wetware.errors import WetwareError
    from wetware.kv.core.keyspace import State
    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction
    from wetware.raft.node import Item as RaftItem
    from wetware.raft.node.store import Store as Log
    from wetware.raft.sessions import Answer
    from wetware.schema.raft_capnp import Raft

    Render = Callable[[Answer], dict[str, Any]]

__all__ = [
    "CommitAnswer",
    "EmbeddedEngine",
    "decode_commit_result",
    "describe_failure",
    "encode_initial_snapshot",
]

MAX_SNAPSHOT_BYTES: Final = 4 << 30
"""The snapshot of a full store also holds the reserve, the events, and 30 bytes for each key."""
_COMMIT_RESULTS_PREFIX: Final = root_template(Store.CommitResults.Builder)[0][:16] + (1).to_bytes(8, "little")
_COMMIT_RESULTS_SUFFIX: Final = bytes(8)
"""The constant bytes that precede and follow the revision in a `Store.CommitResults` message."""


class _StoreStateMachine:
    """The Raft state machine of one replica of the key-value store."""

    def __init__(self) -> None:
        self.keyspace = Keyspace()
        self.changed = ChangedItems(self.keyspace)
        self.restored = asyncio.Event()
        self.watches = Watches()
        self.is_discarded = False

    def discard(self) -> None:
        """Free the data. See `EmbeddedEngine.discard`."""
        self.is_discarded = True
        self.keyspace = Keyspace()
        self.changed = ChangedItems(self.keyspace)

    def apply(self, item: RaftItem) -> bytes:
        """See `StateMachine.apply`."""
        try:
            return apply(self.keyspace, item.value)
        except NewerEntryError as error:
            raise CannotApplyError(str(error)) from None

    def answer_watches(self) -> None:
        """Answer the watches that have new events."""
        self.watches.answer_all(self.keyspace)

    def get(self, key: bytes) -> None:
        """Do nothing. Reads bypass this method: they wait for a read barrier and then use the keyspace."""

    def items(self) -> Iterable[tuple[bytes, bytes]]:
        """See `StateMachine.items`."""
        return ((item.key.encode(), item.value) for item in self.keyspace.items())

    def snapshot(self) -> Iterator[bytes]:
        """See `StateMachine.snapshot`."""
        return encode_snapshot_parts(self.keyspace.state())

    async def restore(self, data: bytes) -> None:
        """See `StateMachine.restore`."""
        await self.restore_from(data, 0)

    async def restore_from(self, data: bytes, start: int) -> None:
        """Like `restore`, but read `data` from offset `start`, which avoids a copy."""
        keyspace = Keyspace()
        if start < len(data):
            reading = read_snapshot(data, start)
            try:
                while True:
                    next(reading)
                    await asyncio.sleep(0)
            except StopIteration as end:
                keyspace.restore(end.value)
        self.keyspace, self.changed = keyspace, ChangedItems(keyspace)
        self.restored.set()
        self.answer_watches()


def encode_initial_snapshot(state: State) -> bytes:
    """Encode a keyspace state as the snapshot from which a new store starts (its `content`)."""
    return b"".join([encode_snapshot_sessions(Sessions()), *encode_snapshot_parts(state)])


def _first_write_index(log: Log) -> int:
    """Return the index of the first log entry that may have changed the store; 0 if there is none."""
    index, last = log.first_index(), log.last_index()
    while index <= last:
        for entry in log.entries(index, last + 1, 0):
            if entry.type is EntryType.NORMAL and entry.data:
                return entry.index
            index = entry.index + 1
    return 0


class CommitAnswer(DeferredAnswer):
    """The pending response to a `commit` RPC call.

    Raft treats this object as a future, and sets its result when the commit has finished.

    See `decode_commit_result` for the format of Raft's result.

    Attributes:
        node: the member that received the call.
        latency: records the time since `started`.
    """

    __slots__ = ("latency", "node", "started")

    node: RaftNode
    latency: Histogram
    started: float

    def set_result(self, value: Answer) -> None:
        """Respond to the RPC call. For speed, the response to a successful commit is prebuilt."""
        self.latency.observe(perf_counter() - self.started)
        if value.verdict is Verdict.DONE and (revision := revision_if_successful(value.result)) is not None:
            self._context.finish(
                MessageBuilder(_COMMIT_RESULTS_PREFIX + revision + _COMMIT_RESULTS_SUFFIX), None
            )
        else:
            super().set_result(value)

    def set_exception(self, error: WetwareError) -> None:
        """Fail the call. If this member has failed, include the cause."""
        failure = self.node.failure
        if failure is not None and isinstance(error, OutcomeUnknownError):
            why = describe_failure(failure)
            error = OutcomeUnknownError(f"{why}; the write may or may not have been applied")
        super().set_exception(error)


def describe_failure(failure: BaseException) -> str:
    """Describe a replica failure for the operator.

    The advice to reopen the Raft log is removed from the message, because the node reopens the log
    automatically.
    """
    cause = str(failure.__cause__).removesuffix(", then open the log again")
    return f"this node's replica of the store has failed ({cause}); the node reopens it automatically"


def decode_commit_result(answer: Answer) -> Committed:
    """Decode the outcome of a write from Raft's result. Raises the same errors as `outcome_of`."""
    return outcome_of(result_of(answer))


class EmbeddedEngine:
    """An `Engine` that runs a member of the key-value store's Raft group in this process.

    Args:
        member: the member id.
        lookup: connects to the other members.
        log: the member's durable log.
        founder: whether this member creates a new store.
        content: the initial data of a new store, as returned by `snapshot_bytes`.
        options: the Raft settings.

    Attributes:
        node: the Raft member.
        watches: the watches that wait for changes of `keyspace`.
    """

    def __init__(
        self,
        member: int,
        lookup: Callable[[int], Awaitable[Raft | None]],
        *,
        log: Log,
        founder: bool = False,
        content: bytes = b"",
        options: Options | None = None,
    ) -> None:
        self._machine = _StoreStateMachine()
        if founder and not log.last_index():
            step = log.prepare(snapshot=Snapshot.for_new_cluster((member,), data=content))
            log.flush(step)
            log.publish_batch(step)
        self._first_write_index_at_start = _first_write_index(log)
        options = options or Options(max_snapshot_size=MAX_SNAPSHOT_BYTES)
        self.node = RaftNode(member, lookup, machine=self._machine, store=log, options=options)
        self.node.before_responses = self._machine.answer_watches
        self.watches = self._machine.watches

    @property
    def keyspace(self) -> Keyspace:
        """The state that this member has applied. Callers must not modify it while the member runs."""
        if self._machine.is_discarded:  # the empty keyspace would report that every key is missing
            raise BrokenError("this node has reopened its replica of the store: try again")
        return self._machine.keyspace

    @property
    def has_leader(self) -> bool:
        """Whether this Raft member knows who the current leader is."""
        return self.node.member.core.lead != NO_NODE

    @property
    def empty(self) -> bool:
        """Whether the store has never been written to. Logged but uncommitted entries count as writes."""
        return not self.keyspace.revision and self.node.status().applied >= self._first_write_index_at_start

    async def start(self) -> None:
        """Start the member, and return once it has loaded its snapshot or has failed."""
        await self.node.start()
        waits = {
            asyncio.ensure_future(self._machine.restored.wait()),
            asyncio.ensure_future(self.node.stopped()),
        }
        _, others = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        for other in others:
            other.cancel()

    async def stop(self) -> None:
        """Stop the member; callers that wait for events get a `BrokenError`."""
        await self.node.stop()
        self.watches.stop()

    def discard(self) -> None:
        """Free the data of a member that has stopped. Later reads raise `BrokenError`.

        Dropping the engine is not enough: peers hold its capabilities for a while, and its reference cycles
        last until a full garbage collection, which can be hours away.
        """
        self._machine.discard()

    async def snapshot_bytes(self) -> bytes:
        """Return a snapshot of the applied state, as the initial data of a new store."""
        parts = []
        try:
            next(self.node.member.replica.snapshot())
        except StopIteration as end:  # immediately: this state machine never waits
            for part in end.value:
                parts.append(part)
                await asyncio.sleep(0)
        return b"".join(parts)

    async def _commit_log_entry(self, entry: bytes) -> Committed:
        answer: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        self.node.put_nowait(answer, b"", entry)
        return decode_commit_result(await answer)

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        await self.node.barrier()
        found = [item for key in keys if (item := self.keyspace.get(key)) is not None]
        return found, self.keyspace.revision

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        await self.node.barrier()
        if since:
            return await self._machine.changed.page(prefix, after, limit, since)
        items, more = self.keyspace.page(prefix, after, limit, values=values)
        return items, more, self.keyspace.revision

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        await self.node.barrier()
        count, size, after = 0, 0, ""
        while keys := self.keyspace.keys(prefix, after, KEYS_PER_STEP):
            count, size, after = count + len(keys), size + sum(map(self.keyspace.size_of, keys)), keys[-1]
            await asyncio.sleep(0)
        return count, size

    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        return await self._commit_log_entry(encode_commit_entry(transaction))

    def begin(
        self, transaction: Transaction, context: Context, render: Render, latency: Histogram
    ) -> CommitAnswer:
        """Start a commit without awaiting it. The RPC call in `context` is answered with `render(outcome)`.

        This avoids creating an asyncio task per write, which would cost more than the write itself.
        """
        answer = CommitAnswer(context, Store.CommitResults.Builder, render)
        answer.node, answer.latency, answer.started = self.node, latency, perf_counter()
        self.node.put_nowait(answer, b"", encode_commit_entry(transaction))
        return answer

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        del values  # they are in memory anyway
        watch = AwaitedWatch(prefix, since)
        self.watches.add(watch, self.keyspace)
        try:
            return await watch.future
        finally:
            self.watches.discard(watch)

    async def open_reserve(self) -> None:
        """Open the reserve on all replicas. Every member must support it (`core/reserve.py`)."""
        await self._commit_log_entry(OPEN_RESERVE_ENTRY)

    async def open_reserve_if_alone(self) -> None:
        """Open the reserve if the store needs it, and has no other member that might not support it."""
        status = self.node.status()
        if needs_reserve(self.keyspace) and {*status.voters, *status.learners} == {status.id}:
            await self.open_reserve()

    async def skip_to(self, revision: int) -> None:
        """Advance the store to at least `revision`. See `core/revision_skips.py` for the conditions."""
        await self._commit_log_entry(encode_skip_entry(revision))

    async def grant_lease(self, lease: Lease) -> int:
        """See `Engine.grant_lease`."""
        return (await self._commit_log_entry(encode_grant_lease_entry(lease))).revision

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """See `Engine.revoke_leases`."""
        await self._commit_log_entry(encode_revoke_leases_entry(leases))
