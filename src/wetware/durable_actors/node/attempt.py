"""The calls of durable actors that one attempt of a job, or one run of a turn, makes.

`core/retry.py` compares them with the changes of earlier attempts, which are read before the first call.
Rules 6 and 7 of `core/turn.py` make that list complete. Nodes of 0.5.0 list no changes, so nothing is
compared until all nodes have this release.

Tests: `tests/durable_actors/test_retries.py`, `test_retry_histories.py` and `test_receipts.py`.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.attempts import MAX_HANDLED_ERRORS, MAX_HANDLER_CALLS
from wetware.durable_actors.caller import Outage, new_call_id
from wetware.durable_actors.core.records import Change, ClassKeys, Receipt, account_prefix, joined, split
from wetware.durable_actors.core.retry import Retry
from wetware.durable_actors.core.turn import MAX_SPENT_RECEIPTS, Awaited, Link, Reply, Status, Writes
from wetware.durable_actors.node.sweeper import sweep_held_receipts
from wetware.errors import BrokenError, OutcomeUnknownError, WetwareError
from wetware.kv.core.transaction import Space
from wetware.spawn.calls.host_objects import exported

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from wetware.capnp.runtime import Server
    from wetware.durable_actors.caller import Caller
    from wetware.durable_actors.core.turn import Origin, Request, Response
    from wetware.durable_actors.node.account_records import AccountRecords

__all__ = ["Attempt"]

_OUTDATED: Final = Reply(raised="RuntimeError", message="another run has changed a key, so this one restarts")


class Attempt:
    """Makes the calls, and collects what they have done. For a job, it is the `ActorAttempt`.

    Args:
        caller, records: the account's.
        classes: those that list the changes: each its own, and the first also those of any other class.
        series: the same for all attempts.
    """

    def __init__(self, caller: Caller, records: AccountRecords, classes: Sequence[str], series: str) -> None:
        self.retry = Retry()
        self._caller = caller
        self._records = records
        self._lists = {name: ClassKeys(records.account, name).changes(series) for name in classes}
        self._run = new_call_id()
        self._loading = asyncio.Lock()  # it keeps the order of the calls
        self._is_compared: bool | None = None
        self._undone = ""
        self._outdated = ""
        self._has_reported = False
        self._receipts: dict[str, None] = {}

    @property
    def dead_end(self) -> str:
        """See `Retry`."""
        return self._undone or self.retry.dead_end

    @property
    def awaited(self) -> Awaited:
        """What the calls have done so far."""
        return Awaited(
            tuple(self._receipts), self.retry.has_changed, self.dead_end, self._outdated, bool(self._undone)
        )

    async def release(self) -> None:
        """See `ActorAttempt`."""
        self._caller.release(tuple(self._receipts))
        if len(self._receipts) >= MAX_SPENT_RECEIPTS:  # the others must not wait for the next sweep
            with suppress(WetwareError):
                for name in self._lists:
                    await sweep_held_receipts(self._records, ClassKeys(self._records.account, name))

    def _record(self, name: str, call_id: str) -> str:
        return (self._lists.get(name) or next(iter(self._lists.values()))) + call_id

    async def call(self, request: Request, outage_seconds: float) -> Reply:
        """Return the reply to a call. Raises the errors of `Caller.call`."""
        if request.origin.claim is None or not await self._load_once(request.origin, outage_seconds):
            return (await self._send(request, outage_seconds)).reply
        if self._outdated:
            return _OUTDATED
        if self._undone:
            return Reply(
                raised="RuntimeError", message=f"{self._undone}: retry with --fresh, or `fresh=True`"
            )
        origin, change = self.retry.on_call(request)
        record = self._record(request.name, request.id).removeprefix(account_prefix(self._records.account))
        link = Link(record, change.content(), self._run if origin.depth else "", origin.epoch)
        origin = origin._replace(links=(*origin.links, link))
        try:
            response = await self._send(request._replace(origin=origin), outage_seconds)
        except (WetwareError, asyncio.CancelledError) as error:
            self.retry.on_error(request)
            if not isinstance(error, OutcomeUnknownError | asyncio.CancelledError):
                self.retry.on_no_change(request)
            raise
        if response.status is Status.OUTDATED:
            self._outdated = response.reason
            return _OUTDATED
        return self.retry.on_response(request, response)

    async def _send(self, request: Request, outage_seconds: float) -> Response:
        response = await self._caller.response_to(request, outage_seconds)
        self._receipts |= dict.fromkeys(response.receipts[: MAX_SPENT_RECEIPTS - len(self._receipts)])
        return response

    async def _load_once(self, origin: Origin, outage_seconds: float) -> bool:
        """Return whether the calls are compared."""
        async with self._loading:
            outage = Outage(outage_seconds)
            while self._is_compared is None:
                began = asyncio.get_running_loop().time()
                try:
                    if is_compared := bool(origin.links) or await self._records.is_upgraded():
                        await self._load_changes()
                    self._is_compared = is_compared
                except BrokenError:
                    if not await outage.pause(began):
                        raise
            return self._is_compared

    async def _load_changes(self) -> None:
        async for call_id, change, version in self._listed_changes():
            self.retry.add_earlier(call_id, change, version)
            if change.is_undone:
                self._undone = f"an earlier attempt may have undone {change.method} of {change.name}"

    async def _listed_changes(self) -> AsyncIterator[tuple[str, Change, int]]:
        """Yield the changes of all attempts, with their ids and versions."""
        for prefix in self._lists.values():
            async for items in self._records.pages(prefix):
                for record, item in items.items():
                    change = Change.read(split(Receipt, item.value)[1])
                    yield record.removeprefix(prefix), change, item.version

    def reporter(self) -> Server:
        """See `ActorAttempt`."""
        return exported(self.report_failure)

    async def report_failure(
        self, handlers: list[list[int]], failed_calls: list[int], has_given_up: bool
    ) -> None:
        """Serve `ATTEMPT_GRANT`. It adds no record and no byte to the store."""
        if self._has_reported or self._undone or not self._is_compared:
            return
        self._has_reported = True
        self.retry.on_failure(failed_calls[:MAX_HANDLER_CALLS], has_given_up=has_given_up)
        handlers = [each[:MAX_HANDLER_CALLS] for each in handlers[:MAX_HANDLED_ERRORS]]
        if not self.retry.has_change_among({*chain.from_iterable(handlers)}):
            return
        # The suspicion stands, unless the store shows that no earlier change is affected.
        self._undone = "a call may have undone another while the error was handled"
        with suppress(WetwareError):
            listed = {call_id: change async for call_id, change, _ in self._listed_changes()}
            undone = chain.from_iterable(self.retry.undone_by(each, listed) for each in handlers)
            call_id, self._undone = next(undone, ("", ""))
            if call_id:
                await self._flag_as_undone(self._record(listed[call_id].name, call_id))

    async def _flag_as_undone(self, record: str) -> None:
        """Stop an operator's retry too, and that of the work behind a turn."""
        if (found := (await self._records.get([record]))[0].get(record)) is not None:
            header, change = split(Receipt, found.value)
            flagged = joined(header, Change.read(change)._replace(is_undone=True).content())
            await self._records.commit(Writes({record: found.version}, {record: flagged}), Space.FINISH)
