"""Supervises the process of a run: streams its output, waits for its exit, and stops it on cancellation.

Invariants:

1. No process remains when `finish` returns, raises or is cancelled.
2. `on_output` receives everything that was printed, even if the run was stopped. It never receives the
   snippet's reply, which is embedded in the output.
3. A run whose output was cut off counts as lost with its node, however its process ended, because its result
   would be incomplete.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import inspect
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from wetware.base.records import record
from wetware.base.steps import POLL_INTERVAL_SECONDS, Place, UnfinishedError, briefly
from wetware.errors import BrokenError, ClosedError, LocalError, RemoteError
from wetware.host.process import Process
from wetware.process.reasons import NodeLost
from wetware.sandbox.replies import extracting_reply
from wetware.wasm.streams.outputs import Capture

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Iterable

    from wetware.process.reasons import ExitReason
    from wetware.spawn.process_info import ProcessInfo

__all__ = [
    "READ_CHUNK_BYTES",
    "ActiveRun",
    "EndedRun",
    "OutputForwarder",
    "end_of_output",
    "read_until_eof",
    "start_task",
    "streaming",
    "wait_for_delivery",
]

_T = TypeVar("_T")

READ_CHUNK_BYTES: Final = 1 << 18
STOP_GRACE_SECONDS: Final = 2.0
"""How long to wait for a stopped process to exit and deliver its last output."""
SHORT_RUN_SECONDS: Final = 0.02
"""The time within which most runs finish. Such runs are read in one call, without creating tasks."""


@record(frozen=True, slots=True)
class EndedRun:
    """A run that finished before the remote node had responded to the spawn request.

    Attributes:
        info: Its final state, including the exit reason.
        output: Its standard output.
        errors: Its standard error.
    """

    info: ProcessInfo
    output: bytes
    errors: bytes


_DELIVERY_ROUNDS = 8
"""A call queues once for each leash, and once for its function."""


async def wait_for_delivery(process: object, seconds: float) -> None:
    """Wait at most `seconds` until a finished snippet's large calls have reached their host functions."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            while getattr(process, "is_reading_calls", False):  # noqa: ASYNC110 - as the executor does
                await asyncio.sleep(POLL_INTERVAL_SECONDS)
            # A client's calls have no sender. Other runs can keep that queue filled forever, so join it.
            for _ in range(0 if hasattr(process, "is_reading_calls") else _DELIVERY_ROUNDS):
                with contextlib.closing(Place(None)) as place:
                    await place.wait()


class ActiveRun:
    """A running process and its output so far.

    Args:
        process: The process, as returned by `spawn`.
        token: The marker of the snippet's reply in the output; empty for a program, which sends no reply.
        max_output: The maximum number of bytes that a snippet may write, excluding the reply.
        on_output: Called with each chunk of text that the process prints.
        stdin: The whole input of a process whose standard input is a pipe.

    Attributes:
        output: The standard output.
        errors: The standard error.
    """

    def __init__(
        self,
        process: Any,
        token: str = "",
        max_output: int = 0,
        on_output: Callable[[str], object] | None = None,
        stdin: Iterable[bytes] | None = None,
    ) -> None:
        self._stdin = stdin
        self.process = process
        self.token = token
        self.max_output = max_output
        self.output, self.errors = bytearray(), bytearray()
        self._forwarder = None if on_output is None else OutputForwarder(on_output, token)
        self._kill_task: asyncio.Future[Any] | None = None

    async def finish(self) -> tuple[ExitReason, ProcessInfo | None]:
        """Read the output until the process ends, and return its exit reason and final state.

        The state is None if the node is lost. The process is killed if this call is cancelled or `on_output`
        raises.
        """
        if self._stdin is None:
            return await self._read_to_end()
        feeding = start_task(self._feed(self._stdin))
        try:
            return await self._read_to_end()
        finally:
            feeding.cancel()

    async def _feed(self, pieces: Iterable[bytes]) -> None:
        with contextlib.suppress(BrokenError, ClosedError, RemoteError):  # its exit reason says why
            for piece in pieces:
                await self.process.stdin.write(piece)
            if inspect.isawaitable(closing := self.process.stdin.write_eof()):
                await closing

    async def _read_to_end(self) -> tuple[ExitReason, ProcessInfo | None]:
        if isinstance(self.process, EndedRun):
            ended = self.process
            self.output += ended.output
            self.errors += ended.errors
            assert ended.info.reason is not None, "it has ended"
            return ended.info.reason, ended.info
        if isinstance(self.process.stdout, Capture):
            reason = await self._wait_briefly_for_exit()
            if reason is not None:
                self._read_nowait()
                return reason, self.process.info()
        end = asyncio.ensure_future(self.process.monitor())
        streams = [
            asyncio.ensure_future(
                read_until_eof(self.process.stdout, self.output, self._deliver_and_limit_output)
            ),
            asyncio.ensure_future(
                read_until_eof(self.process.stderr, self.errors, self._deliver_and_limit_output)
            ),
        ]
        try:
            await _wait_for_all_tasks([end, *streams])
        except BaseException:
            await self._stop([end, *streams])
            raise
        reason = end.result()
        if not all(stream.result() for stream in streams) and not isinstance(reason, NodeLost):
            reason = NodeLost(self.process.node.name)
        if isinstance(reason, NodeLost):
            return reason, None
        info = self.process.info()
        try:
            return reason, (await info if inspect.isawaitable(info) else info)
        except BrokenError:  # the node was lost after the run had ended
            return reason, None

    def printed(self) -> tuple[bytes, bytes]:
        """Return the standard output so far, up to the snippet's reply, and the standard error."""
        output = self.output.partition(self.token.encode())[0] if self.token else self.output
        return bytes(output), bytes(self.errors)

    def flush_output(self) -> None:
        """Pass the remaining output to `on_output`. The snippet's reply must already be removed from it."""
        if self._forwarder is not None:
            self._forwarder.forward(self.output, self.errors, final=True)

    def _read_nowait(self) -> None:
        self.output += self.process.stdout.read_nowait()
        self.errors += self.process.stderr.read_nowait()

    async def _wait_briefly_for_exit(self) -> ExitReason | None:
        """Return the exit reason if the process ends within `SHORT_RUN_SECONDS`, otherwise None."""
        if isinstance(self.process, Process) and getattr(self.process.fiber, "has_grants", False):
            self.process.executor.run_now()
        if (ended := self.process.reason) is not None:
            return cast("ExitReason", ended)
        try:
            async with asyncio.timeout(SHORT_RUN_SECONDS):
                reason: ExitReason = await self.process.monitor()
                return reason
        except TimeoutError:
            return None
        except BaseException:
            async with self.process:  # leaving the block kills the process
                pass
            self._read_nowait()
            self._flush_after_stop()
            raise

    async def _stop(self, tasks: list[asyncio.Future[Any]]) -> None:
        """Kill the process, and deliver its remaining output."""
        try:
            with contextlib.suppress(BrokenError):
                await self._kill()
            await asyncio.wait(tasks, timeout=STOP_GRACE_SECONDS)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._flush_after_stop()

    def _flush_after_stop(self) -> None:
        if self.token:
            try:
                briefly(extracting_reply(self.output, self.token))
            except UnfinishedError:  # nobody needs the value of a stopped run
                del self.output[self.output.find(self.token.encode()) :]
        with contextlib.suppress(Exception):  # do not mask the error that stopped the run
            self.flush_output()

    async def _kill(self) -> None:
        ended = self.process.kill()
        if inspect.isawaitable(ended):
            await ended

    def _deliver_and_limit_output(self) -> None:
        """Deliver new output, and kill the snippet if it has exceeded its output limit."""
        if self._forwarder is not None:
            self._forwarder.forward(self.output, self.errors)
        if (
            self.token
            and self._kill_task is None
            and len(self.output) + len(self.errors) > self.max_output
            and self.token.encode() not in self.output
        ):
            self._kill_task = start_task(self._kill())  # if its node is lost, the process is gone anyway


class OutputForwarder:
    """Decodes standard output and standard error incrementally, and passes new text to a callback.

    Args:
        callback: Called with the text.
        output_token, errors_token: The reply marker, for each stream that can have one.
    """

    def __init__(
        self, callback: Callable[[str], object], output_token: str = "", errors_token: str = ""
    ) -> None:
        self._callback = callback
        self._tokens = output_token.encode(), errors_token.encode()
        self._positions = [0, 0]
        self._decoders = [codecs.getincrementaldecoder("utf-8")("replace") for _ in self._positions]

    def forward(self, output: bytes | bytearray, errors: bytes | bytearray, *, final: bool = False) -> None:
        """Pass on new text. Unless it is `final`, stop before a reply marker, or text that may start one."""
        for number, (stream, token) in enumerate(zip((output, errors), self._tokens, strict=True)):
            start = self._positions[number]
            end = end_of_output(stream, token, start) if token and not final else len(stream)
            text = self._decoders[number].decode(bytes(stream[start:end]), final)
            self._positions[number] = max(start, end)
            if text and inspect.iscoroutine(unawaited := self._callback(text)):
                unawaited.close()
                raise LocalError("`on_output` has returned a coroutine: pass an `async def` function itself")


async def streaming(
    run: Callable[[Callable[[str], object] | None], Coroutine[object, None, _T]],
    on_output: Callable[[str], object] | None,
) -> _T:
    """Await `run`, and pass its text to a sync or async function in this task. An error cancels `run`."""
    if on_output is None:
        return await run(None)
    loop, texts = asyncio.get_running_loop(), asyncio.Queue[str | None]()

    def put(text: str | None) -> None:
        with contextlib.suppress(RuntimeError):  # the caller has left, and closed its event loop
            loop.call_soon_threadsafe(texts.put_nowait, text)

    running = asyncio.create_task(run(put))
    running.add_done_callback(lambda _: put(None))
    try:
        while (text := await texts.get()) is not None:
            if inspect.isawaitable(passing := on_output(text)):
                await passing
        return running.result()
    finally:
        if not running.cancel() and not running.cancelled():
            running.exception()  # the callback's own error is raised


def end_of_output(stream: bytes | bytearray, token: bytes, start: int) -> int:
    """Return where a snippet's reply begins after `start`, or might turn out to begin."""
    if (found := stream.find(token, start)) >= 0:
        return found
    sizes = range(min(len(token) - 1, len(stream) - start), 0, -1)
    return len(stream) - next((size for size in sizes if stream.endswith(token[:size])), 0)


async def read_until_eof(stream: Any, into: bytearray, check: Callable[[], None]) -> bool:
    """Read a stream into a buffer until EOF. Return False if its node is lost first.

    `check` is called after each chunk.
    """
    try:
        while chunk := await stream.read(READ_CHUNK_BYTES):
            into += chunk
            check()
    except BrokenError:
        return False
    return True


async def _wait_for_all_tasks(tasks: list[asyncio.Future[Any]]) -> None:
    """Wait for all tasks, raising the first exception immediately."""
    done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
    for task in done:
        task.result()


def start_task(work: Awaitable[_T]) -> asyncio.Task[_T]:
    """Start a task whose error is not logged if its result is no longer wanted."""
    task = asyncio.ensure_future(work)
    task.add_done_callback(lambda done: done.cancelled() or done.exception())
    return task
