"""`keyed.rows`: the ordered map of the running key.

Changes stay in the turn's `Effects`, which hide the stored rows from its reads. The node keeps those at one
moment (`durable_actors/node/row_reader.py`).

Tests: `tests/durable_actors/test_rows.py`.
"""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, Final, Self

from wetware.guest.turns.effects import RefusedEffectError, running_turn
from wetware.guest.turns.row_keys import decode_row_key, encode_row_key
from wetware.guest.unstarted import Call

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Coroutine

    from wetware.guest.turns.effects import Effects
    from wetware.guest.turns.row_keys import RowKey

__all__ = ["Rows"]

_FIRST_PAGE_ROWS: Final = 64
"""Each further page is larger, since a loop without a limit often ends early."""
_MAX_PAGE_ROWS: Final = 1000
_DELETED: Final = b""


class Rows:
    """An ordered map for each key, for data that outgrows its state. Changes are committed with the call.

    A row's key is text, or a tuple of text, bytes and integers. Its value is anything that a state can hold.
    """

    __slots__ = ()

    def get(self, key: RowKey, default: object = None) -> Coroutine[object, object, object]:
        """Return a copy of a row's value, or `default` if there is no such row. It needs `await`."""
        turn, encoded = running_turn("rows.get"), encode_row_key(key)
        turn.unstarted_reads += 1
        return Call(_get(turn, key, encoded, default))

    def put(self, key: RowKey, value: object) -> None:
        """Store a copy of a value. It needs no `await`."""
        turn, encoded = _changing("rows.put", key)
        if turn.is_deleted:
            raise RefusedEffectError(
                f"{turn.method} deletes its key, so the row {key!r:.80} would be lost: put it in another call"
            )
        turn.rows[encoded] = turn.format.dump_row(turn.actor, key, value)

    def delete(self, key: RowKey) -> None:
        """Remove a row, if it exists. It needs no `await`."""
        turn, encoded = _changing("rows.delete", key)
        if turn.stored_rows is None:
            turn.rows.pop(encoded, None)
        else:
            turn.rows[encoded] = _DELETED

    def scan(
        self,
        prefix: RowKey | None = None,
        *,
        after: RowKey | None = None,
        limit: int | None = None,
        reverse: bool = False,
    ) -> AsyncIterator[tuple[RowKey, object]]:
        """Yield keys and values in the order of the keys, for `async for`. Later changes do not affect it.

        Args:
            prefix: The first items of the tuples, or the start of the text that keys begin with.
            after: Continue after this key, in the direction of the scan. It need not exist.
            limit: The maximum number of rows.
            reverse: Whether to start with the last key.
        """
        turn = running_turn("rows.scan")
        if limit is not None and (type(limit) is not int or limit < 0):
            raise RefusedEffectError(f"invalid limit {limit!r:.60}: use a number of rows, from 0")
        start, position = ("" if each is None else encode_row_key(each) for each in (prefix, after))
        if position and not position.startswith(start):
            raise RefusedEffectError(f"after={after!r:.80} lacks the prefix {prefix!r:.80}: pass a whole key")
        return _Scan(turn, start, position, math.inf if limit is None else limit, reverse=bool(reverse))


def _changing(function: str, key: RowKey) -> tuple[Effects, str]:
    turn = running_turn(function)
    turn.check_allows(function)
    if not (encoded := encode_row_key(key)):
        raise RefusedEffectError("the key of a row cannot be (): give it an item")
    if encoded not in turn.rows:
        turn.check_has_room()
    return turn, encoded


async def _get(turn: Effects, key: RowKey, encoded: str, default: object) -> object:
    turn.unstarted_reads -= 1
    content = turn.rows.get(encoded)
    if content is None and turn.stored_rows is not None:
        stored = bytes((await turn.stored_rows.get(key=encoded)).value)
        content = turn.rows.get(encoded, stored)  # another task may have changed it meanwhile
    return turn.format.load_row(turn.actor, key, content) if content else default


class _Scan:
    """Merges the stored rows with the turn's changes. A generator that a loop leaves would start a task."""

    def __init__(self, turn: Effects, prefix: str, after: str, limit: float, *, reverse: bool) -> None:
        self._turn = turn
        self._prefix = prefix
        self._after: str | None = after  # None after the last page
        self._left = limit
        self._reverse = reverse
        self._page_rows = _FIRST_PAGE_ROWS if limit == math.inf else _MAX_PAGE_ROWS
        self._ready: deque[tuple[str, bytes]] = deque()
        self._changes = {
            key: content
            for key, content in turn.rows.items()
            if key.startswith(prefix) and (not after or self._is_beyond(key, after))
        }

    def _is_beyond(self, key: str, position: str) -> bool:
        return key < position if self._reverse else key > position

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> tuple[RowKey, object]:
        while self._left and not self._ready and self._after is not None:
            await self._read_page(self._after)
        if not (self._left and self._ready):
            raise StopAsyncIteration
        self._left -= 1
        encoded, content = self._ready.popleft()
        key = decode_row_key(encoded)
        return key, self._turn.format.load_row(self._turn.actor, key, content)

    async def _read_page(self, after: str) -> None:
        rows: dict[str, bytes] = {}
        end = ""
        if (stored := self._turn.stored_rows) is not None:
            count = int(min(self._left + len(self._changes), self._page_rows))
            self._page_rows = min(4 * self._page_rows, _MAX_PAGE_ROWS)
            page = await stored.scan(prefix=self._prefix, after=after, limit=count, reverse=self._reverse)
            rows, end = dict(zip(page.keys, map(bytes, page.values), strict=True)), page.next
        for key in [key for key in self._changes if not (end and self._is_beyond(key, end))]:
            rows[key] = self._changes.pop(key)
        self._after = end or None
        self._ready += [row for row in sorted(rows.items(), reverse=self._reverse) if row[1]]
