"""Watches of a store in etcd.

Invariants:

1. A call of `events` continues the stream that served the previous call, which saves a round trip.
2. etcd splits large responses into fragments, so a watch far behind takes little memory. The events of one
   revision are still returned together.
3. After a failover the watch resumes at another member. It never skips events: it raises `CompactedError`.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import BrokenError, RemoteError
from wetware.kv.core.transaction import CompactedError, Event
from wetware.kv.etcd.connection import RETRY_INTERVAL_SECONDS
from wetware.kv.etcd.member import import_etcd_libraries
from wetware.kv.etcd.numbering import INTERNAL_PREFIX, NUMBERING_KEY

if TYPE_CHECKING:
    from wetware.kv.etcd.keyspace import EtcdKeyspace
    from wetware.kv.etcd.member import Member
    from wetware.kv.etcd.numbering import VersionNumbering

__all__ = ["Watches"]

IDLE_STREAM_SECONDS: Final = 30.0
MAX_IDLE_STREAMS: Final = 256


@dataclass(slots=True, eq=False)
class _WatchStream:
    """An open watch stream. `partial` buffers a revision's events until its last fragment arrives."""

    call: Any
    member: Member
    numbering: VersionNumbering
    partial: list[Any] = field(default_factory=list)


class Watches:
    """The watch streams of one engine."""

    def __init__(self, keyspace: EtcdKeyspace) -> None:
        self._keyspace = keyspace
        self._grpc: Any = import_etcd_libraries()[0]
        self._idle: dict[_WatchStream, tuple[tuple[tuple[str, ...], int], asyncio.TimerHandle]] = {}

    def close(self) -> None:
        """Cancel the idle streams."""
        for stream in list(self._idle):
            self._drop(stream)

    def _drop(self, stream: _WatchStream) -> None:
        self._idle.pop(stream)[1].cancel()
        stream.call.cancel()

    async def events(self, prefix: tuple[str, ...], since: int) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        stream = next((stream for stream, (at, _) in self._idle.items() if at == (prefix, since)), None)
        if stream is not None:
            self._idle.pop(stream)[1].cancel()
        found: list[Event] = []
        rejected = False
        try:
            while not found:
                stream = stream or await self._open(prefix, since)
                try:
                    found, complete = await self._receive(stream)
                    found = [each for each in found if each.key.startswith(prefix)]
                    since = max(since, complete)
                except CompactedError:
                    raise
                except (BrokenError, RemoteError) as error:
                    if rejected and not isinstance(error, BrokenError):
                        raise
                    rejected = not isinstance(error, BrokenError)  # the token may just have expired
                    stream.call.cancel()
                    stream = None
                    await asyncio.sleep(RETRY_INTERVAL_SECONDS)
        except BaseException:
            if stream is not None:
                stream.call.cancel()
            raise
        assert stream is not None, "it has delivered the events"
        if len(self._idle) >= MAX_IDLE_STREAMS:
            self._drop(next(iter(self._idle)))
        timer = asyncio.get_running_loop().call_later(IDLE_STREAM_SECONDS, self._drop, stream)
        self._idle[stream] = (prefix, since), timer
        return found, since

    async def _open(self, prefix: tuple[str, ...], since: int) -> _WatchStream:
        keyspace, rpc = self._keyspace, self._keyspace.rpc
        highest = keyspace.highest_revision
        response, numbering = await keyspace.run([])
        revision = since - numbering.offset
        if since < numbering.version_at_restore or response.header.revision < revision <= highest:
            raise CompactedError(f"the store was restored after version {since}: read the items again")
        if 0 < revision < response.header.revision:
            # Raises if compacted. A watch that starts exactly at the compacted revision would not, and
            # older etcd releases leave out that revision's deletions.
            await keyspace.run([keyspace.read(NUMBERING_KEY, revision=revision)])
        create = rpc.WatchCreateRequest(
            # One range for all prefixes: etcd does not order the events of separate watches.
            key=min(map(keyspace.key, prefix)),
            range_end=max(map(keyspace.prefix_range_end, prefix)),
            start_revision=revision + 1,
            fragment=True,
            progress_notify=True,  # without it, a quiet watch could not resume after a compaction
        )

        async def start(member: Member) -> _WatchStream:
            call = member.watches.Watch(metadata=member.metadata)
            try:
                with contextlib.suppress(asyncio.InvalidStateError):  # the next read reports the cause
                    await call.write(rpc.WatchRequest(create_request=create))
            except BaseException:
                call.cancel()
                raise
            return _WatchStream(call, member, numbering)

        return await keyspace.connection.call(start)

    async def _receive(self, stream: _WatchStream) -> tuple[list[Event], int]:
        """Read one watch response. Return its events and the last fully received version, or 0 if none."""
        keyspace, offset = self._keyspace, stream.numbering.offset
        if stream.member is not keyspace.connection.current or stream.numbering != keyspace.numbering:
            raise BrokenError("the watch stream is outdated after a failover or a restore")
        try:
            async with keyspace.connection.call_deadline():
                response = await stream.call.read()
        except self._grpc.aio.AioRpcError as error:
            raise BrokenError(f"the watch failed: {error.details()}") from None
        if response is self._grpc.aio.EOF or await keyspace.current_numbering(fresh=True) != stream.numbering:
            raise BrokenError("the watch stream has ended")
        if response.compact_revision:
            raise CompactedError("etcd has compacted changes that this watch needs: read the items again")
        if response.canceled:
            raise RemoteError(f"etcd rejected the watch: {response.cancel_reason}")
        events = [*stream.partial, *response.events]
        if not events:
            return [], 0 if response.created else response.header.revision + offset
        last = events[-1].kv.mod_revision
        stream.partial = [each for each in events if response.fragment and each.kv.mod_revision == last]
        complete = events[: len(events) - len(stream.partial)]
        found = [
            Event(key, None if each.type == each.DELETE else each.kv.value, each.kv.mod_revision + offset)
            for each in complete
            if not (key := keyspace.name(each.kv)).startswith(INTERNAL_PREFIX)
        ]
        return found, complete[-1].kv.mod_revision + offset if complete else 0
