"""Serves the routing table (the list of cluster nodes) over RPC, as `cluster.capnp:View`.

Invariants:

1. Each call sees one state of the table from its beginning to its end; `snapshot` gives a view of which all
   calls see the same state (test_snapshot_view_ignores_later_changes).
2. An invalid query is rejected before anything is sent (test_invalid_query_fails_without_sending_records).
3. `iter` applies backpressure with a window of streaming calls, and a handler's failure ends the call with
   that failure (test_iterating_over_a_view_fails_if_the_handler_raises_an_error).
4. Reversing twice restores the order (test_reversed_view_inverts_the_order).
5. A `to` or a selector without its index, or with one that is unknown, is an error: nothing is guessed.
6. Only `unaccepted` lists the members that the policy does not accept as nodes. Clients and guests of every
   version choose nodes from a view, so none of them can place work on such a member.

The named tests are in `tests/cluster/test_view.py`.
"""

# ruff: noqa: ARG002 - a server's methods take what their schema names

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.stream import drained
from wetware.cluster.core.query import AllNodes, FromKey, Index, Limit, Match, UpToKey, first, query
from wetware.errors import LimitError, LocalError
from wetware.schema.cluster_capnp import View_Server

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.cluster.core.query import Constraint, Selector
    from wetware.cluster.core.routing_table import Record, Snapshot
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.cluster_capnp import (
        View_Constraint,
        View_Handler,
        View_Index,
        View_Selector,
        View_UnacceptedResults_Fields,
    )

__all__ = ["DeniedViewServer", "ViewServer", "record_fields"]

MAX_CONSTRAINTS: Final = 16


class _Acceptance(Protocol):
    @property
    def restricts_nodes(self) -> bool: ...

    def is_accepted(self, peer: PeerId) -> bool: ...


class ViewServer(View_Server):
    """Serves a node's live routing table, or a snapshot of it."""

    __slots__ = ("_acceptance", "_accepted", "_get_snapshot", "_reversed")

    def __init__(
        self,
        take: Callable[[], Snapshot],
        acceptance: _Acceptance | None = None,
        *,
        reverse: bool = False,
        accepted: bool = True,
    ) -> None:
        """Create a server for a routing table.

        Args:
            take: returns the state of the table that a call should see. An example is `Table.snapshot`.
            acceptance: decides which members count as nodes; by default, all do.
            reverse: whether to list the records in descending order.
            accepted: whether to list the members that count as nodes, or the others.
        """
        self._get_snapshot = take
        self._acceptance = acceptance
        self._reversed = reverse
        self._accepted = accepted

    def _is_visible(self, record: Record) -> bool:
        return self._accepted == (self._acceptance is None or self._acceptance.is_accepted(record.beat.peer))

    async def lookup(
        self, *, selector: View_Selector, constraints: Iterable[View_Constraint], context: Any
    ) -> Any:
        """Return the first record that a query selects."""
        found = first(
            self._get_snapshot(),
            _selector(selector),
            _decode_constraints(constraints),
            reverse=self._reversed,
            visible=self._is_visible,
        )
        return {"result": {"nothing": True} if found is None else {"just": record_fields(found)}}

    async def iter(
        self,
        *,
        handler: View_Handler,
        selector: View_Selector,
        constraints: Iterable[View_Constraint],
        context: Any,
    ) -> Any:
        """Stream the selected records to a handler, and return once it has received them all."""
        if not handler:
            raise LocalError("View.iter requires a handler to receive the records")
        records = query(
            self._get_snapshot(),
            _selector(selector),
            _decode_constraints(constraints),
            reverse=self._reversed,
            visible=self._is_visible,
        )
        for record in records:
            await handler.recv(record=record_fields(record))
        await drained(handler)
        return {"restricts_nodes": self._acceptance is not None and self._acceptance.restricts_nodes}

    async def reverse(self, *, context: Any) -> Any:
        """Return this view in the opposite order."""
        return self._derive(self._get_snapshot, reverse=not self._reversed, accepted=self._accepted)

    async def snapshot(self, *, context: Any) -> Any:
        """Return an immutable view of the table's current state."""
        state = self._get_snapshot()
        return self._derive(lambda: state, reverse=self._reversed, accepted=self._accepted)

    async def unaccepted(self, *, context: object) -> View_UnacceptedResults_Fields:
        """Return a view of the members that the policy does not accept as nodes."""
        return self._derive(self._get_snapshot, reverse=self._reversed, accepted=False)

    def _derive(
        self, take: Callable[[], Snapshot], *, reverse: bool, accepted: bool
    ) -> View_UnacceptedResults_Fields:
        return {"view": ViewServer(take, self._acceptance, reverse=reverse, accepted=accepted)}


class DeniedViewServer(View_Server):
    """A placeholder for a view that was not granted. Every call fails with an explanatory error."""

    async def lookup(self, *, context: Any, **_query: Any) -> Any:
        raise _not_granted_error()

    async def iter(self, *, context: Any, **_query: Any) -> Any:
        raise _not_granted_error()

    async def reverse(self, *, context: Any) -> Any:
        raise _not_granted_error()

    async def snapshot(self, *, context: Any) -> Any:
        raise _not_granted_error()

    async def unaccepted(self, *, context: object) -> View_UnacceptedResults_Fields:
        raise _not_granted_error()


def _not_granted_error() -> FailedError:
    return FailedError("this program was not granted a view of the cluster; grant `view` when spawning it")


def record_fields(record: Record) -> Any:
    """Convert a routing table record to the fields of a `cluster.capnp:View.Record`."""
    beat = record.beat
    return {
        "peer": beat.peer.text,
        "server": beat.server,
        "seq": beat.seq,
        "heartbeat": {
            "ttl": beat.ttl,
            "lag": beat.lag,
            "server": beat.server,
            "host": beat.host,
            "meta": beat.meta,
            "epoch": beat.epoch,
            "seq": beat.seq,
            "reach": beat.reach.value,
            "relays": [relay.binary for relay in beat.relays],
        },
    }


def _selector(wire: View_Selector) -> Selector:
    if wire.which == "all":
        return AllNodes()
    if wire.which == "match":
        return Match(_decode_index(wire.match))
    if wire.which == "from_":
        return FromKey(_decode_index(wire.from_))
    raise LocalError("unknown selector type")


def _decode_constraints(wire: Iterable[View_Constraint]) -> list[Constraint]:
    found: list[Constraint] = []
    for constraint in wire:
        if len(found) >= MAX_CONSTRAINTS:
            raise LimitError(
                f"too many constraints in the query (maximum {MAX_CONSTRAINTS})",
                limit="constraints",
                allowed=MAX_CONSTRAINTS,
            )
        if constraint.which == "limit":
            found.append(Limit(constraint.limit))
        elif constraint.which == "to":
            found.append(UpToKey(_decode_index(constraint.to)))
        else:
            raise LocalError("unknown constraint type")
    return found


def _decode_index(wire: View_Index) -> Index:
    if wire.which == "peer":
        return Index("id", wire.peer, wire.prefix)
    if wire.which == "server":
        return Index("server", bytes(wire.server), wire.prefix)
    if wire.which == "host":
        return Index("host", wire.host, wire.prefix)
    if wire.which == "meta":
        return Index("meta", wire.meta, wire.prefix)
    raise LocalError("unknown index type")
