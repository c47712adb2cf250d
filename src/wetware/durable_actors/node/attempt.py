"""The calls of durable actors that one attempt of a job, or one run of a turn, makes.

`core/retry.py` compares them with the changes of earlier attempts, which are read before the first call. That
list is complete after a failure, or for a job, because the claim of an earlier attempt has ended by then.

Tests: `tests/durable_actors/test_retries.py` and `test_receipts.py`.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.attempts import MAX_HANDLED_ERRORS, MAX_HANDLER_CALLS
from wetware.durable_actors.caller import Outage
from wetware.durable_actors.core.records import Change, ClassKeys, Receipt, joined, split
from wetware.durable_actors.core.retry import Retry
from wetware.durable_actors.core.turn import MAX_SPENT_RECEIPTS, Awaited, Effect, Reply, Writes
from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.transaction import Space

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.durable_actors.caller import Caller
    from wetware.durable_actors.core.turn import Request
    from wetware.durable_actors.node.account_records import AccountRecords
    from wetware.work.core.call_keys import WorkClaim

__all__ = ["Attempt"]

_UNDONE: Final = "undone"
"""Beside the changes, the record that says why they cannot be repeated."""


class Attempt:
    """Makes the calls, and collects what they have done.

    Args:
        records: the account's records.
        classes: the names of the classes that the program can call.
        claim: the work behind the calls. Without one, no attempt follows a failure, and nothing is compared.
        series: the same for all attempts; see `Origin`.
        follows_loss: whether the previous attempt was cut off, and has not failed by itself.
    """

    def __init__(
        self,
        records: AccountRecords,
        classes: Iterable[str],
        claim: WorkClaim | None,
        series: str,
        *,
        follows_loss: bool = False,
    ) -> None:
        self.retry = Retry()
        self._records = records
        self._classes = [ClassKeys(records.account, name) for name in sorted({*classes})]
        self._claim = claim
        self._series = series if claim else ""
        self._follows_loss = follows_loss
        self._loading = asyncio.Lock()  # it keeps the order of the calls
        self._is_loaded = claim is None
        self._undone = ""
        self._has_changed = False
        self._has_reported = False
        self._receipts: list[str] = []

    @property
    def awaited(self) -> Awaited:
        """What the calls have done so far."""
        return Awaited(tuple(self._receipts), self._has_changed, self.retry.dead_end)

    async def call(self, request: Request, caller: Caller, outage_seconds: float) -> Reply:
        """Return the reply to a call. Raises the errors of `Caller.call`."""
        async with self._loading:
            outage = Outage(outage_seconds)
            while not self._is_loaded:
                await self._load_or_pause(outage)
        if self._undone:
            self.retry.dead_end = self._undone
            problem = f"an earlier attempt cannot be continued, because {self._undone}"
            return Reply(raised="RuntimeError", message=f"{problem}: retry it with --fresh, or `fresh=True`")
        origin = request.origin._replace(
            series=self._series,
            stale_after=0 if self._follows_loss else self.retry.last_change,
            must_be_known=self.retry.on_call(request),
        )
        response = await caller.response_to(request._replace(origin=origin), outage_seconds)
        self._has_changed |= response.effect is Effect.CHANGED
        self._receipts += response.receipts[: MAX_SPENT_RECEIPTS - len(self._receipts)]
        return self.retry.on_response(request, response)

    async def _load_or_pause(self, outage: Outage) -> None:
        began = asyncio.get_running_loop().time()
        try:
            for keys in self._classes:
                await self._load_changes(keys)
            self._is_loaded = True
        except BrokenError:
            if not await outage.pause(began):
                raise

    async def _load_changes(self, keys: ClassKeys) -> None:
        prefix = keys.changes(self._series)
        async for items in self._records.pages(prefix):
            for record, item in items.items():
                payload = split(Receipt, item.value)[1]
                if (call_id := record.removeprefix(prefix)) == _UNDONE:
                    self._undone = payload.decode(errors="replace")
                else:
                    self.retry.add_earlier(keys.name, call_id, Change.read(payload), item.version)

    async def report_failure(self, handlers: list[list[int]], has_given_up: bool) -> None:
        """Serve `ATTEMPT_GRANT`."""
        if self._has_reported or self._claim is None:
            return
        self._has_reported = True
        if has_given_up:
            self.retry.on_given_up()
        for checksums in handlers[:MAX_HANDLED_ERRORS]:
            if (name := self.retry.on_fatal_handler(checksums[:MAX_HANDLER_CALLS])) is not None:
                # It stops an operator's retry too, and that of the work behind a turn.
                record = ClassKeys(self._records.account, name).changes(self._series) + _UNDONE
                header = Receipt(claim=self._claim.record, run=self._claim.run)
                writes = Writes({}, {record: joined(header, self.retry.dead_end.encode())})
                with suppress(WetwareError):  # the attempt's own record still gets the reason
                    await self._records.commit(writes, Space.FINISH)
                return
