"""Turns writes into steps, which the function `apply` of `schema.sql` runs in batches.

A request is a list of steps, and is atomic. Its conditions come first, and the first that fails refuses it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, NamedTuple

from wetware.kv.postgres.batches import Batches
from wetware.kv.postgres.connection import Connection

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.kv.postgres.connection import Database

__all__ = ["Outcome", "Step", "Writer"]

type Kind = Literal[
    "expect",  # the key has the version `number`
    "lease",  # the lease `number` exists
    "limit",  # the usage records below `key` count at most `number` bytes for the prefix `value`
    "quota",  # the store stays within `number` bytes; only puts and deletes may follow
    "put",  # with the lease `number`
    "delete",
    "count",  # continue the first count of the usage records below `key`, for the prefix `value`
    "grant",  # a lease of `number` seconds, which is named after the revision
    "revoke",
    "renew",  # at the next tick
    "tick",  # advance the clock of the leases, and end the overdue ones
    "end",
]


class Step(NamedTuple):
    """A condition or a change."""

    kind: Kind
    key: bytes | None = None
    number: int = 0
    value: bytes | None = None


class Outcome(NamedTuple):
    """The outcome of a request.

    Attributes:
        refusal: the condition that has failed; None if the request was applied.
        number: the revision. After a refusal by "quota" or "limit", the bytes; -1 before their first count.
    """

    refusal: Step | None
    number: int


class Writer:
    """Sends a node's writes. `on_write` is called with the store's revision after each batch."""

    def __init__(self, database: Database, on_write: Callable[[int], None]) -> None:
        self._connection = Connection(database)
        self._on_write = on_write
        self.batches = Batches(self._send)

    async def write(self, steps: Sequence[Step], size: int = 0, *, is_urgent: bool = False) -> Outcome:
        """Run a request whose values have `size` bytes, and wait until its outcome is durable."""
        return await self.batches.ask(steps, len(steps) + 1, size, is_urgent=is_urgent)

    async def _send(self, requests: Sequence[Sequence[Step]]) -> list[Outcome]:
        end = Step("end")
        columns = zip(*[step for steps in requests for step in (*steps, end)], strict=True)
        (results,) = await self._connection.row("call @.write($1, $2, $3, $4, null)", *columns, is_write=True)
        self._on_write(results.pop())
        return [
            Outcome(steps[position - 1] if position else None, number)
            for steps, position, number in zip(requests, results[::2], results[1::2], strict=True)
        ]
