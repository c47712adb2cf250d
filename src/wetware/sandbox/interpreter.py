"""An interpreter that keeps its state from one snippet to the next.

    async with node.interpreter() as python:
        await python.run("x = 1")
        print((await python.run("x + 1")).value)

Rules that hold here:

1. Snippets run one after the other: concurrent calls of `run` wait for their turn.
2. A snippet that exceeds its time or its output, or whose caller is cancelled, is interrupted, and the state
   stays. If the snippet does not end within `GRACE` seconds, the interpreter is killed: a call into C, or
   code that catches everything, cannot be interrupted. Further cancellations of the caller change nothing
   of that: anyio cancels in each turn of the loop.
3. A request is sent whole even if its caller is cancelled: the guest would read the next request as the rest
   of a partial one.
4. The interpreter ends with the block, and by itself after `idle` seconds without a snippet.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Self

from wetware.base.keyword_arguments import check_names
from wetware.base.renamed import renamed_keywords
from wetware.base.snippet_request import MAX_FILE_BYTES
from wetware.base.uninterrupted import uninterrupted
from wetware.base.units import parse_duration
from wetware.errors import BrokenError, ClosedError, LocalError, RemoteError
from wetware.process.reasons import Exited, Killed, Limit
from wetware.sandbox.replies import cut_reply, limit_of, new_token, request, result_fields
from wetware.sandbox.result import Result
from wetware.sandbox.run import (
    DEADLINE,
    OUTPUT,
    RunSpec,
    Spawner,
    apply_output_limit,
    as_bytes,
    initial_request,
    program_of,
)
from wetware.sandbox.running import collect
from wetware.sandbox.snapshots.saved import sessions_of
from wetware.spawn.waiting import time_limit
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.snapshots.saved import SavedSession, Start

__all__ = ["FOR_BEGINNING", "Interpreter", "expiry"]

_OF_THE_START: Final = ("packages", "imports")
FOR_BEGINNING: Final = ("values", "files", "packages", "imports", "env")
"""The arguments whose effect a session has already when it is forked."""
GRACE: Final = 1.0
"""The seconds within which an interrupted snippet has to end."""


def _seconds(name: str, given: float | str) -> float:
    """The seconds that an argument of this name says. Raises `LocalError`."""
    try:
        return parse_duration(given) if isinstance(given, str) else float(given)
    except ValueError as error:
        raise LocalError(f"{name}: {error}") from None


def expiry(after: float | str | None) -> float:
    """The moment at which a session expires, in seconds since 1970; 0 for never. Raises `LocalError`."""
    return 0.0 if after is None else time.time() + _seconds("expires", after)


class Interpreter:
    """A Python interpreter in a process of its own.

    Args:
        node: the node that runs the process.
        idle: the seconds without a snippet after which the interpreter ends; or text, such as "10m".
        spec: the process's inputs, rights and limits: see `RunSpec`. `Limits` hold for the interpreter's
            whole life, except `output`, which holds for each snippet.
        start: the saved session that this one goes on from.
        renewed: whether the generators of random numbers get new seeds then.
    """

    def __init__(
        self,
        node: Spawner,
        idle: float | str,
        spec: RunSpec,
        start: Start | None = None,
        *,
        renewed: bool = False,
    ) -> None:
        check_names(spec, RunSpec, "interpreter")
        self._idle = _seconds("idle", idle)
        if "stdin" in spec:
            raise LocalError("each snippet has its own stdin: give it to `run`")
        if "on_output" in spec:
            raise LocalError("an interpreter tells no output as it comes: the result of each snippet has it")
        self._node = node
        self._spec = spec
        self._start, self._renewed = start, renewed
        if start is not None:
            for name in _OF_THE_START:
                if spec.get(name):
                    raise LocalError(
                        f"the saved session has its {name}: they are given where a session begins"
                    )
        self._limits = Limits.of(spec.get("limits"))
        self._given = [*(spec.get("capabilities") or {}).values(), spec.get("http"), spec.get("tcp")]
        self._token = new_token()
        self._process: Any = None
        self._output, self._errors = bytearray(), bytearray()
        self._changed = asyncio.Event()
        self._lock = asyncio.Lock()
        self._count = 0
        self._reply: dict[str, Any] | None = None
        self._sending: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._tasks: list[asyncio.Task[Any]] = []
        self._kill_reason: ExitReason | None = None
        self._entered = False
        self._idling: asyncio.Task[Any] | None = None

    async def __aenter__(self) -> Self:
        if self._entered:
            raise LocalError("this interpreter was started already; make another one")
        if self._process is None:  # else it is a fork, which runs
            await self._begin()
        self._entered = True
        return self

    @property
    def _output_limit(self) -> int:
        return OUTPUT if self._limits.output is None else self._limits.output

    async def _begin(self) -> None:
        options: dict[str, Any] = {**self._spec}
        if self._start is not None:
            sessions = sessions_of(self._node)
            start = await sessions.find(self._start)
            self._limits = self._limits_from(start)
            program: Any = await sessions.program(start, self._limits)
        first = initial_request(self._token, options)
        options["limits"] = replace(self._limits, output=None)
        if self._start is None:
            program = await program_of(self._node, options)
            first["persistent"] = True
        else:
            first |= {"environment": dict(options.get("env") or {}), "renewed": self._renewed}
        self._process = await self._node.spawn(program, stdin="pipe", stdout="pipe", stderr="pipe", **options)
        self._tasks = [
            asyncio.create_task(collect(self._process.stdout, self._output, self._changed.set)),
            asyncio.create_task(collect(self._process.stderr, self._errors, self._changed.set)),
            asyncio.create_task(self._process.monitor()),
        ]
        self._tasks[2].add_done_callback(lambda _: self._changed.set())
        try:
            # Sent now, so that the interpreter is set up when the first snippet comes.
            await self._send(first)
        except BaseException:
            await self.close()
            raise
        self._start_idle_timer()

    def _limits_from(self, start: SavedSession) -> Limits:
        return start.narrowed(self._spec.get("limits"))

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """End the interpreter, as leaving its block does."""
        if self._timer is not None:
            self._timer.cancel()
        if self._process is None:  # it has not begun
            return
        try:
            await self._process.__aexit__(None, None, None)
        finally:
            tasks = list(self._tasks)
            if self._idling is not None and self._idling is not asyncio.current_task():
                tasks.append(self._idling)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    @property
    def alive(self) -> bool:
        """Whether the interpreter runs, so that it can take another snippet."""
        return self._process is not None and self.ended is None

    @property
    def ended(self) -> ExitReason | None:
        """The exit reason; if this object killed the process, the reason for that. None while it runs."""
        if not self._tasks or not self._tasks[2].done():
            return None
        reason: ExitReason = self._tasks[2].result()
        return self._kill_reason if self._kill_reason is not None and isinstance(reason, Killed) else reason

    async def run(
        self,
        source: str,
        *,
        stdin: str | bytes = b"",
        values: Mapping[str, object] | None = None,
        files: Mapping[str, bytes | str] | None = None,
        timeout: float | str = DEADLINE,  # noqa: ASYNC109 - it interrupts the snippet; the state stays
    ) -> Result:
        """Run a snippet, and return its result.

        The result's reason is "exited", with code 1 after an exception, as long as the interpreter lives on.

        Args:
            source: Python source; its last expression is also kept as `_`.
            stdin: the content of the snippet's standard input.
            values: variables for the snippet, by name; they stay for later snippets.
            files: files for the current directory, by name; they stay for later snippets.
            timeout: the time after which the snippet is interrupted: seconds, or text such as "5s".

        Raises:
            ClosedError: the interpreter has ended; the message says why.
            LocalError: an argument is invalid.
        """
        seconds = _seconds("timeout", timeout)
        asked = {
            "source": source,
            "stdin": as_bytes(stdin),
            "values": dict(values or {}),
            "files": {name: as_bytes(content) for name, content in (files or {}).items()},
        }
        async with self._turn():
            self._count += 1
            return await self._run({**asked, "name": f"<snippet {self._count}>"}, seconds)

    @contextlib.asynccontextmanager
    async def _turn(self) -> AsyncIterator[None]:
        """Wait until no snippet runs, and keep others from beginning. Raises `ClosedError`."""
        async with self._lock:
            await self._wake()
            if not self.alive:
                raise ClosedError(f"this interpreter has ended ({self.ended}); make another one")
            if self._timer is not None:
                self._timer.cancel()
            try:
                yield
            finally:
                self._start_idle_timer()

    async def _wake(self) -> None:
        """Begin the process again, where it ended to save room (`KeptInterpreter`)."""

    @renamed_keywords(copies="replicas")
    async def save(self, *, replicas: int = 1, expires: float | str | None = None) -> SavedSession:
        """Keep the session as it is now, with all its variables, files and tasks. It goes on meanwhile.

        `Node.interpreter(start=saved)` begins others from there, on this node and on others, today and later.

        Args:
            replicas: the number of nodes that store the session before this returns.
            expires: the time after which it is removed: seconds, or text such as "30d"; by default, never.

        Raises:
            ClosedError: the interpreter has ended.
            LimitError: the node's blobs have no room for it.
            BrokenError: fewer nodes can keep it; those that can do.
        """
        if replicas < 1:
            raise LocalError(f"replicas must be at least 1, not {replicas}")
        until, sessions = expiry(expires), sessions_of(self._node)
        return await sessions.keep(await self._take_state(), copies=replicas, expires=until)

    async def _take_state(self) -> SavedSession:
        sessions = sessions_of(self._node)
        async with self._turn():
            rested = await self._rested()
        return await sessions.taken(rested, self._limits)  # the session goes on meanwhile

    async def _rested(self) -> Any:
        """The process as it rests now, for `Sessions.taken`; the caller holds the lock."""
        return await sessions_of(self._node).rest(self._process, self._send({"rest": True}))

    async def fork(self, count: int = 1, *, same_random: bool = False) -> list[Interpreter]:
        """New interpreters that go on from here, each by itself, with the same rights and limits.

        Each ends with its own block (`async with`), by `close`, or after `idle` seconds without a snippet.

        Args:
            count: the number of new interpreters.
            same_random: whether their generators of random numbers go on alike; by default, each has a new
                seed.

        Raises as `save`, and `LimitError` where the node has no room for them.
        """
        if count < 1:
            raise LocalError(f"a session is forked into a number of others, not {count}")
        saved = await self._take_state()
        spec: Any = {name: given for name, given in self._spec.items() if name not in FOR_BEGINNING}
        forks = [
            Interpreter(self._node, self._idle, spec, saved, renewed=not same_random) for _ in range(count)
        ]
        try:
            for fork in forks:
                await fork._begin()  # noqa: SLF001 - of this class
        except BaseException:
            begun = [fork for fork in forks if fork._process is not None]  # noqa: SLF001 - as above
            await asyncio.gather(*(fork.close() for fork in begun))
            raise
        return forks

    async def _run(self, asked: dict[str, object], seconds: float) -> Result:
        began, used = time.monotonic(), (await self._info()).cpu
        self._output.clear()
        self._errors.clear()
        self._reply = None
        stopped: ExitReason | None = None
        try:
            async with time_limit(seconds, self._given) as limit:
                await self._send(asked)
                reply = await self._wait_for_reply(checked=True)
            if reply is None and self.alive:
                size = len(self._output) + len(self._errors)
                stopped = Limit("output", size, self._output_limit)
                reply = await self._interrupt(stopped)
        except TimeoutError:
            if not limit.expired():
                raise
            stopped = Limit("deadline", seconds, seconds)
            reply = await self._interrupt(stopped)
        except asyncio.CancelledError:
            # Without `uninterrupted`, a second cancellation would make `_interrupt` kill the process.
            await uninterrupted(self._interrupt(Killed()))
            raise
        info = await self._info()
        output, errors = self._output[:], self._errors.replace(self._token.encode(), b"")
        reason = self._reason(reply, stopped)
        if isinstance(reason, Exited):
            reason = limit_of(reply, output, self._token) or reason
            reason = apply_output_limit(reason, output, errors, self._output_limit)
        else:
            apply_output_limit(reason, output, errors, self._output_limit)
        return Result(
            stdout_bytes=bytes(output),
            stderr_bytes=bytes(errors),
            reason=reason,
            **result_fields(reply),
            cpu=info.cpu - used,
            memory=info.memory,
            seconds=time.monotonic() - began,
        )

    def _reason(self, reply: dict[str, Any] | None, stopped: ExitReason | None) -> ExitReason:
        if reply is None or "done" not in reply:  # no "done": the snippet left by SystemExit
            assert self.ended is not None
            return self.ended
        if reply.get("interrupted"):
            return stopped or Killed()
        if reply.get("starved"):
            return Limit("memory", None, self._limits.memory, str(Exited(1)))
        return Exited(1 if reply.get("failed") else 0)

    async def _send(self, content: dict[str, object]) -> None:
        # A task of its own, shielded: a cancelled caller must not leave half a request in the pipe (rule 3).
        self._sending = asyncio.ensure_future(self._write(request(content), self._sending))
        await asyncio.shield(self._sending)

    async def _write(self, content: bytes, before: asyncio.Future[None] | None) -> None:
        """Write a request to the guest's stdin once the write `before` is done."""
        if before is not None:
            await before
        try:
            await self._process.stdin.write(content)
        except (BrokenPipeError, RemoteError, BrokenError, ClosedError):  # the process ends or has ended
            await asyncio.wait([self._tasks[2]])

    async def _wait_for_reply(self, *, checked: bool) -> dict[str, Any] | None:
        """The reply; None if the process ended without one, or wrote too much.

        With `checked`, the snippet's limit on output holds; else a higher one, for this program's memory.
        """
        while True:
            self._changed.clear()
            # A wait that timed out may have cut the reply out of the output: a second search would miss it.
            if self._reply is None:
                self._reply = cut_reply(self._output, self._token)
            reply = self._reply
            if reply is not None and self._token.encode() in self._errors:
                return reply
            if not self.alive:
                await asyncio.wait(self._tasks[:2])
                return reply or cut_reply(self._output, self._token)
            size = len(self._output) + len(self._errors)
            if size > self._output_limit + 2 * MAX_FILE_BYTES:
                return None
            replies = reply is not None or self._token.encode() in self._output
            if checked and size > self._output_limit and not replies:
                return None
            await self._changed.wait()

    async def _interrupt(self, why: ExitReason) -> dict[str, Any] | None:
        """Interrupt the snippet, and return its reply; None if the process had to be killed for that."""
        try:
            async with asyncio.timeout(GRACE):
                await self._send({"interrupt": True})
                reply = await self._wait_for_reply(checked=False)
            if reply is not None:
                return reply
        except TimeoutError:
            pass
        except asyncio.CancelledError:
            await self._kill(why)
            raise
        await self._kill(why)
        await asyncio.wait(self._tasks)
        return None

    async def _kill(self, why: ExitReason) -> None:
        self._kill_reason = self._kill_reason or why
        ended = self._process.kill()
        if inspect.isawaitable(ended):
            await ended

    async def _info(self) -> Any:
        info = self._process.info()
        return await info if inspect.isawaitable(info) else info

    def _start_idle_timer(self) -> None:
        """Start the timer that calls `_idled` after `idle` seconds without a snippet."""

        def end() -> None:
            self._idling = asyncio.ensure_future(self._idled())

        self._timer = asyncio.get_running_loop().call_later(self._idle, end)

    async def _idled(self) -> None:
        await self._kill(Limit("idle", self._idle, self._idle))
