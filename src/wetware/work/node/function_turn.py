"""One turn of a function that waits: from its saved state to the next one, or to its end.

What counts of it is decided by the records (`work/core/functions.py`).
"""

from __future__ import annotations

import asyncio
import re
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.process.reasons import NodeLost, Shutdown, Trapped
from wetware.sandbox.interpreter import FOR_BEGINNING, Interpreter
from wetware.work.core.functions import (
    ENDED,
    FUNCTION,
    GIVEN,
    STATE,
    Ended,
    Function,
    Given,
    State,
    number_of,
    place_of_answer,
)
from wetware.work.core.records import HOLDERS, Place
from wetware.work.node.account_node import AccountNode
from wetware.work.node.names import resolved
from wetware.work.results import OUTPUT, pack

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.work.node.function_runner import FunctionRunner

__all__ = ["Turn"]

PATIENCE: Final = 1.0
"""Seconds after which a function that keeps its process is given answers, and says what holds it."""
FOREVER: Final = 1e9
"""Seconds of no limit: the limits of a function are those of its account, and its own."""
FIRST: Final = """{source}
from wetware.guest.functions import ask, begin, expect, go_on, result, sleep
await begin({name!r}, {function}, __arguments, {{}}, {patience})"""
NEXT: Final = "await go_on(__answers, {patience})"
LAST: Final = "result()"
_PLACE: Final = re.compile(rb"\0place ([^\n]*)\n")  # as of `guest/functions.py`


class Session(Interpreter):
    """The session of a function."""

    async def _begin(self) -> None:
        await super()._begin()
        if self._start is not None:
            self._count = 1  # the first snippet has the function: its name leads tracebacks to the source

    async def offered(self, sessions: SessionStore, account: str, previous: str) -> BlobCid:
        """Save the session as it is now, until the cluster's store names it. Raises as `save`."""
        return await sessions.offer(await self._take_state(), account, previous)

    def place(self) -> str:
        """The line at which the function sleeps below a call that has not returned; empty for none."""
        found = _PLACE.findall(self._errors)
        return found[-1].decode(errors="replace") if found else ""


class Turn:
    """One turn of a function: from its saved state to the next one, or to its end.

    Args:
        runner: the node's runner.
        place: the function.
        task: its record, as this node has written it.
        version: the version of the record.
    """

    def __init__(self, runner: FunctionRunner, place: Place, task: Function, version: int) -> None:
        self._runner = runner
        self._worker = runner.worker
        self._place = place
        self._task = task
        self._fence = task.fence or version
        self._version = version
        self._given = Given()
        self._state = State()
        self._taken: dict[str, int] = {}  # the versions of the answers that the function has got

    async def run(self) -> None:
        """Run it. Errors as `Interpreter.run`, where nothing was written."""
        place, task, runner = self._place, self._task, self._runner
        await self._read()
        node = runner.session(place.account)
        start = self._state.cid or None
        left_out = FOR_BEGINNING if start else ()
        given = {name: what for name, what in self._given.spec.items() if name not in left_out}
        spec: Any = await resolved(node, given, partial(number_of, place, task.turn))
        async with Session(AccountNode(node, runner.sessions, place.account), FOREVER, spec, start) as python:
            first = not start
            while True:
                result = await self._go_on(python, first=first)
                first = False
                self._add(result)
                told = result.value
                if not (result.ok and isinstance(told, dict)):
                    if not isinstance(result.reason, Shutdown | NodeLost):
                        await self.end(result.reason, result)
                    return
                if told.get("done"):
                    last = await python.run(LAST, timeout=FOREVER)
                    self._add(last)
                    await self.end(last.reason, last)
                    return
                if told["rests"]:
                    if told["until"] is None and not told["asks"]:
                        where = ", ".join(map(str, told["lines"]))
                        await self.end(Trapped(f"it waits for what can never come: {where}"))
                    else:
                        await self._save(python, told)
                    return
                if not await self._tell(told):
                    return

    async def _read(self) -> None:
        """Read what the function was given, and its last state."""
        if (found := await self._worker.read(str(self._place._replace(kind=GIVEN)))) is not None:
            self._given = Given.read(found.value)
        if (found := await self._worker.read(str(self._place._replace(kind=STATE)))) is not None:
            self._state = State.read(found.value)

    async def _go_on(self, python: Session, *, first: bool) -> Result:
        """Have the function go on, with the answers that have come."""
        if first:
            given = self._given
            source = FIRST.format(
                source=given.source, name=self._place.key, function=given.name, patience=PATIENCE
            )
            return await self._run(python, source, {"__arguments": list(given.arguments)})
        answers = {}
        for number in sorted(self._runner.answered.get(self._place, set()) - self._taken.keys()):
            item = await self._worker.read(str(place_of_answer(self._place, number)))
            if item is not None:
                answers[number] = plain_data.decode(item.value)
                self._taken[number] = item.version
        return await self._run(python, NEXT.format(patience=PATIENCE), {"__answers": answers})

    async def _run(self, python: Session, source: str, values: dict[str, Any]) -> Result:
        """Run a snippet; where it does not end in time, say where it is."""
        running = asyncio.ensure_future(python.run(source, values=values, timeout=FOREVER))
        try:
            while not (await asyncio.wait([running], timeout=2 * PATIENCE))[0]:
                asks = {number: wait[:2] for number, wait in self._task.asks.items()}
                lines = [place] if (place := python.place()) else self._task.lines
                await self._tell({"asks": asks, "lines": lines, "stays": ["a call that has not returned"]})
            return running.result()
        finally:
            running.cancel()
            await asyncio.wait([running])

    def _add(self, result: Result) -> None:
        state = self._state
        self._state = replace(
            state,
            stdout=(state.stdout + result.stdout_bytes)[-OUTPUT:],
            stderr=(state.stderr + _PLACE.sub(b"", result.stderr_bytes))[-OUTPUT:],
            cpu=state.cpu + result.cpu,
            memory=max(state.memory, result.memory),
        )

    # --- what becomes of it
    async def _save(self, python: Session, told: dict[str, Any]) -> None:
        """Save the session, and write what it waits for."""
        cid = await python.offered(self._runner.sessions, self._place.account, self._state.cid)
        state = replace(self._state, cid=str(cid))
        task = self._task.at_rest(told, time.time())
        put = {str(self._place): task.content(), str(self._place._replace(kind=STATE)): state.content()}
        taken = [str(place_of_answer(self._place, number)) for number in self._taken]
        await self._worker.write({str(self._place): self._version}, put, taken, blobs=[str(cid)])

    async def _tell(self, told: dict[str, Any]) -> bool:
        """Write what keeps the function in its process, if that is news; whether it is still this node's."""
        self._runner.staying.add(self._place)
        self._runner.news.set()
        task = replace(self._task.told(told, time.time()), fence=self._fence)
        if replace(self._task, fence=self._fence) == task:
            return True
        key = str(self._place)
        await self._worker.write({key: self._version}, {key: task.content()})
        found = await self._worker.read(key)  # the answer to the write may have been lost
        if found is None or found.value != task.content():
            return False
        self._task, self._version = task, found.version
        return True

    async def give_back(self, seconds: float) -> None:
        """Have the turn done later, or by another node."""
        task = replace(
            self._task, begun=self._task.begun - 1, holder=0, fence=0, due=time.time() + seconds, stays=[]
        )
        await self._worker.write({str(self._place): self._version}, {str(self._place): task.content()})

    async def give_up(self, holder: int) -> None:
        """Write that the node was lost in each try of this turn, the last one with this lease."""
        await self._read()
        await self.end(NodeLost(f"that held lease {holder}"), free=holder)

    async def end(self, reason: ExitReason, result: Result | None = None, *, free: int = 0) -> None:
        """Put the result in the place of the function."""
        place, state = self._place, self._state
        self._runner.ending.add(place)
        content = pack(
            reason,
            None,
            begun=self._task.turn + 1,
            stdout=state.stdout,
            stderr=state.stderr,
            value=None if result is None else result.value,
            value_repr="" if result is None else result.value_repr,
            cpu=state.cpu,
            memory=state.memory,
            seconds=time.time() - self._task.started,
        )
        expect = {str(place): self._version, **({f"{HOLDERS}{free}": 0} if free else {})}
        gone = [str(place._replace(kind=kind)) for kind in (FUNCTION, GIVEN, STATE)]
        ended = Ended(content, time.time()).content()
        if await self._worker.write(expect, {str(place._replace(kind=ENDED)): ended}, gone):
            # From now on none is written. What a node leaves that dies here is removed with the result.
            await self._worker.clear(str(place_of_answer(place, "")))
