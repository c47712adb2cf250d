"""Carries out the calls of components' imports, and those of subprocesses to the installer.

Such a process has no connection, and waits for one call at a time (`wasm/runtime/import_call.py`).

Invariants:

1. A call takes the same path as one from a connection, through every leash, span and revocable proxy. It is
   counted in the same usage.
2. A request may come from a worker, so it is hostile. The process is charged for its open calls, and for its
   last reply, which its worker may not have read.
3. The end of the process cancels its calls, even those that are being read, and releases the capabilities.

Tests: `tests/node/test_component_calls.py`.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE
from wetware.capnp.rpc.core.limits import NODE_COPIED_POINTERS
from wetware.capnp.rpc.exceptions import FailedError, OverloadedError, encode_error_for_peer
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.rpc.stream import null_client_error
from wetware.capnp.wire.message_reader import Sender
from wetware.errors import WetwareError
from wetware.schema.host_object_capnp import HostObject, HostObject_CallResults

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.capnp import hooks
    from wetware.capnp.rpc.core.capability import Answer
    from wetware.capnp.wire.message import MessageBuilder
    from wetware.host.process import Process

__all__ = ["ImportCalls"]

MAX_OPEN_CALLS: Final = 64
"""The subprocesses in one worker share an `ImportCalls`."""
_SMALL_REPLY_LENGTH: Final = 16 << 20
"""Up to this length, a reply is passed on however tight the process's budget is."""


class ImportCalls:
    """Makes one process's calls to the capabilities with these names. Use it only on the event loop.

    Attributes:
        open_calls: The size of the request of each call that has no reply yet.
        sender: The process as the source of the calls.
    """

    def __init__(self, process: Process, capabilities: Mapping[str, object]) -> None:
        self._process: Process | None = process
        self._capabilities = capabilities
        self._hooks: dict[str, hooks.Hook | None] = {}
        self._last_reply_bytes = 0
        self._on_traffic: Callable[[int], None] | None = None
        self.open_calls: dict[Answer, int] = {}
        self.sender = Sender(NODE_COPIED_POINTERS)

    def start(self, request: bytes, reply: Callable[[str], None]) -> None:
        """Start a call, and pass its reply on, in the form that `guest.wit` has for `call-object`."""
        if (process := self._process) is None:
            return
        if self._on_traffic is None:
            self._on_traffic = process.buffers.add_source(self._held_bytes)
            process.charge_for(self.sender)
        self._last_reply_bytes = 0
        try:
            answer = self._send(request)
        except WetwareError as error:
            reply(_failure(error))
            return
        for usage in process.usages:
            usage.calls += 1
            usage.bytes += len(request)
        self.open_calls[answer] = len(request)
        self._on_traffic(len(request))
        answer.listen(partial(self._finish, reply))
        if not (agenda := Runner.current().agenda).busy:
            agenda.run()  # now, so that a guest on this thread gets its reply within its time slice

    def _send(self, request: bytes) -> Answer:
        target, _, rest = request.partition(b"\0")
        method, _, arguments = rest.partition(b"\0")
        name = target.decode(errors="replace")
        if name not in self._capabilities:
            raise FailedError(f"no capability {name!r:.80} was granted")
        if len(self.open_calls) >= MAX_OPEN_CALLS:
            raise OverloadedError(f"{MAX_OPEN_CALLS} calls are in progress: wait for one of them")
        hook = self._hooks.get(name) or self._hooks.setdefault(name, hook_of(self._capabilities[name]))
        if hook is None:
            raise null_client_error(HostObject(None))
        params = HostObject.CallParams.new(method=method.decode(errors="replace"), arguments=arguments)
        message = cast("MessageBuilder", params._m).reader()  # noqa: SLF001 - of the wire layer
        message.sender = self.sender
        return cast("Answer", hook.resolved().send(OBJECT_INTERFACE, 0, message))

    def _finish(self, reply: Callable[[str], None], answer: hooks.Answer) -> None:
        process = self._process
        if process is None or self._on_traffic is None:
            return
        del self.open_calls[cast("Answer", answer)]
        try:
            results = answer.take().reader().root(HostObject_CallResults)
            raised = results.raised
            text = f"x{raised}\0{results.message}" if raised else "r" + str(results.result, "latin-1")
        except WetwareError as error:  # or the reply is malformed: the callee may be on another node
            text = _failure(error)
        if len(text) > _SMALL_REPLY_LENGTH and len(text) > process.buffers.room_for_messages():
            text = _failure(OverloadedError(f"its result of {len(text)} bytes does not fit: raise `memory`"))
        for usage in process.usages:
            usage.bytes += len(text)
        self._last_reply_bytes = len(text)
        self._on_traffic(len(text))
        reply(text)

    def _held_bytes(self) -> int:
        return 2 * sum(self.open_calls.values()) + self._last_reply_bytes

    def close(self) -> None:
        """Cancel the open calls and release the capabilities, because the process has ended."""
        answers, held = [*self.open_calls], self._hooks
        self._process, self._capabilities, self._hooks = None, {}, {}
        self.open_calls.clear()
        self.sender.on_cpu = None  # a reference cycle
        if held:
            # Later, because this runs the callee's code, which may use the process table. With `call_soon`,
            # the loop would look busy, which sends the next run to another thread.
            asyncio.get_running_loop().call_later(0, _cancel_and_release, answers, held)


def _cancel_and_release(answers: list[Answer], held: dict[str, hooks.Hook | None]) -> None:
    for answer in answers:
        answer.force_cancel()
    held.clear()


def _failure(error: BaseException) -> str:
    kind, reason, _details = encode_error_for_peer(error)
    return f"f{kind}{reason}"
