"""Serves a component's exported functions as a `HostObject`, and passes the calls on to its process.

The node never decodes the arguments or the results: the process does (`wasm/component/export_calls.py`).

Invariants:

1. Calls reach the process in order, each after the previous reply, and are then charged to the process. Until
   then they wait in their callers' messages, and are dropped if they are cancelled or revoked.
2. Replies are hostile, since they may come from a worker. Each must answer a call, and has a bounded size.
3. When the process ends, each call without a reply fails with the exit reason.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import OrderedDict
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import shield
from wetware.base.units import format_size
from wetware.base.values.plain_steps import SMALL_BYTES
from wetware.capnp.client import hook_of
from wetware.capnp.rpc import runner as _runner  # noqa: F401 - it makes capabilities of objects of ours
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import LimitError
from wetware.process.reasons import Trapped
from wetware.process.stimuli import Kill
from wetware.spawn.calls.exports import Exports, LocalExports
from wetware.wasm.component.export_calls import HEADER, MAX_CONTENT_BYTES, Outcome
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.streams.channel import Channel

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from wetware.host.process import Process
    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields as Reply
    from wetware.wasm.common.value_types import FunctionType

__all__ = ["ExportServer", "offer_exports"]

_MAX_UNYIELDING_SECONDS: Final = 0.002
"""How long a task's consecutive calls may finish without giving the event loop a turn."""
_ERROR_BY_OUTCOME: Final[dict[int, str]] = {
    Outcome.RETURNED_ERROR: "ValueError",
    Outcome.INVALID_ARGUMENTS: "TypeError",
    Outcome.RESULT_TOO_LARGE: "RuntimeError",
}


def offer_exports(process: Process, functions: Mapping[str, FunctionType]) -> None:
    """Make a new process's functions its capability."""
    channel = Channel()
    process.fiber.attach_request_stream(channel, "")
    process.offer.set_capability(Exports(hook_of(ExportServer(process, functions, channel))))


class ExportServer(LocalExports):
    """The functions that one process exports."""

    __slots__ = (
        *(
            "_channel",
            "_end",
            "_functions",
            "_on_traffic",
            "_process",
            "_received",
            "_sent",
            "_waiting",
            "_yield_at",
        ),
    )

    HANDOFF = True

    def __init__(self, process: Process, functions: Mapping[str, FunctionType], channel: Channel) -> None:
        self._process: Process | None = process
        self._functions, self._channel = functions, channel
        self._waiting: OrderedDict[asyncio.Future[Reply | None], tuple[int, bytes | memoryview]] = (
            OrderedDict()
        )
        self._sent: asyncio.Future[Reply | None] | None = None
        self._received = bytearray()
        self._on_traffic: Callable[[int], None] | None = None
        self._end: asyncio.Task[str] | None = None
        self._yield_at = 0.0
        channel.receive(self._on_data, self._on_end)

    def method_names(self) -> Collection[str]:
        return self._functions.keys()

    def finish(self) -> None:
        """Let the process exit after the calls that it has received."""
        self._channel.end()

    async def call(
        self,
        *,
        method: str,
        arguments: memoryview,
        number: str,
        handles: object,
        secret: int = 0,
        shapes: object = b"",
        parts: object = b"",
        accepts_parts: bool = False,
        context: object,
    ) -> Reply:
        return await self._call(method, arguments, at_once=False)

    async def call_here(self, method: str, arguments: bytes) -> Reply:
        if time.monotonic() < self._yield_at:
            return await self._call(
                method, arguments, at_once=self._sent is None and len(arguments) <= SMALL_BYTES
            )
        reply = await self._call(method, arguments, at_once=False)
        self._yield_at = time.monotonic() + _MAX_UNYIELDING_SECONDS
        return reply

    async def _call(self, method: str, arguments: bytes | memoryview, *, at_once: bool) -> Reply:
        """Make a call. With `at_once`, a process with short time slices runs on this thread, right now."""
        function = self._functions.get(method)
        if function is None:
            known = ", ".join(name for name, each in self._functions.items() if not each.problem)
            message = f"there is no function {method[:80]!r}; there are: {known:.1000}"
            return {"raised": "AttributeError", "message": message}
        if function.problem:
            return {
                "raised": "TypeError",
                "message": f"{method} cannot be called, because {function.problem}",
            }
        if len(arguments) > MAX_CONTENT_BYTES:
            message = f"the arguments exceed {format_size(MAX_CONTENT_BYTES)}; pass them in parts"
            return {"raised": "TypeError", "message": message}
        if (process := self._process) is not None:
            answer: asyncio.Future[Reply | None] = asyncio.get_running_loop().create_future()
            self._waiting[answer] = function.position, arguments
            try:
                if at_once and type(process.fiber) is Fiber and asyncio.current_task() is not None:
                    process.executor.run_now(self._send_waiting_calls)
                else:
                    self._send_waiting_calls()
                if (reply := await answer) is not None:
                    return reply
            finally:
                self._waiting.pop(answer, None)
        assert self._end is not None
        raise DisconnectedError(await shield(self._end))

    def _send_waiting_calls(self) -> None:
        channel = self._channel  # a hostile worker may reply without reading
        while self._waiting and self._sent is None and channel.unread_byte_count < CHANNEL_BUFFER_BYTES:
            answer, (index, arguments) = self._waiting.popitem(last=False)
            if not answer.done():
                self._sent = answer
                channel.feed(HEADER.pack(index, len(arguments)) + arguments)
                self._count_traffic(len(arguments))

    def _count_traffic(self, size: int) -> None:
        if self._on_traffic is None:
            assert self._process is not None
            self._on_traffic = self._process.buffers.add_source(self._held_bytes)
        self._on_traffic(size)

    def _held_bytes(self) -> int:
        return self._channel.unread_byte_count + len(self._received)

    def _on_data(self, content: bytes) -> None:
        received = self._received
        received += content
        while len(received) >= HEADER.size:
            outcome, size = HEADER.unpack_from(received)
            if (
                (answer := self._sent) is None
                or outcome > Outcome.RESULT_TOO_LARGE
                or size > MAX_CONTENT_BYTES
            ):
                self._on_protocol_error()
                return
            if len(received) < (end := HEADER.size + size):
                break
            self._sent = None
            if not answer.done():
                answer.set_result(_reply(outcome, bytes(received[HEADER.size : end])))
            del received[:end]
        self._count_traffic(len(content))
        if self._waiting:
            self._send_waiting_calls()

    def _on_protocol_error(self) -> None:
        assert self._process is not None
        reason = Trapped("its worker violated the protocol: a reply is malformed, or answers no call")
        asyncio.get_running_loop().call_soon(self._process.executor.apply, Kill(self._process.entry, reason))
        self._on_end()

    def _on_end(self) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        self._channel.close()
        self._channel.writer.on_data = self._channel.writer.on_end = None  # a reference cycle
        self._received.clear()
        self._end = asyncio.ensure_future(_describe_end(process))
        for answer in (self._sent, *self._waiting):
            if answer is not None and not answer.done():
                answer.set_result(None)
        self._sent = None
        self._waiting.clear()


def _reply(outcome: int, content: bytes) -> Reply:
    if outcome == Outcome.RETURNED:
        return {"result": content}
    return {"raised": _ERROR_BY_OUTCOME[outcome], "message": content.decode(errors="replace")}


async def _describe_end(process: Process) -> str:
    with contextlib.suppress(LimitError):  # the process has too many monitors
        return f"process {process.pid} has ended ({await process.monitor()})"
    return f"process {process.pid} has ended"
