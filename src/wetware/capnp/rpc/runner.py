"""Runs the method handlers of the objects on one event loop.

Invariants:

1. Calls of one object start in the order of sending. A suspended handler delays no other call, unless it is a
   streaming one (see `streaming_order`).
2. A handler that does not suspend costs no task and no loop iteration: its coroutine starts immediately,
   inside a spare task. If it suspends, it keeps that task, and the next call gets a new spare. So
   `asyncio.current_task`, timeouts, task groups and context variables work as usual.
3. No exception escapes from a handler, not even `SystemExit` or `KeyboardInterrupt`. The caller gets a
   protocol exception, and the traceback is logged once per kind (`failures.py`). The `SystemExit` of a signal
   handler is raised again in a callback of the event loop.
4. Cancelling a call cancels its handler's task. The call is settled by then, so the handler's reaction to
   `CancelledError` does not affect the caller.

The hooks for running code as a task are documented at
https://docs.python.org/3/library/asyncio-extending.html#task-lifetime-support.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import weakref
from typing import TYPE_CHECKING, Any, Final

from wetware.base.native import mypyc_attr
from wetware.capnp import client, hooks
from wetware.capnp.pending import set_inline_waiter
from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.frames import CallFrame
from wetware.capnp.rpc.core.local import LocalCall, LocalCap
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.rpc.failures import FailureLog
from wetware.capnp.rpc.handler_task import HandlerTask, settle_with_error, settle_with_result
from wetware.capnp.rpc.streaming_order import blocks_other_calls, streaming_order_of
from wetware.capnp.rpc.turns import WriteBatcher
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Coroutine

__all__ = ["Runner", "foreign_loop_of", "forget_cached_runner", "hook_for", "server_of"]

log: Final = logging.getLogger("wetware.capnp")

_enter: Final = asyncio.tasks._enter_task  # noqa: SLF001 - documented for extensions
_leave: Final = asyncio.tasks._leave_task  # noqa: SLF001 - documented for extensions


@mypyc_attr(weakrefs=True)
class Runner:
    """Runs the call handlers of all local objects on one event loop.

    Attributes:
        agenda: the callback queue of the loop's capabilities.
        failures: the log of handler failures.
        loop: the event loop.
        turns: batches the connections' writes.
    """

    __slots__ = (
        "__weakref__",
        "_buffer",
        "_ident",
        "_scheduled",
        "_spare_task",
        "agenda",
        "failures",
        "loop",
        "turns",
    )

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.agenda = CallbackQueue(self._wake)
        self.agenda.loop = loop
        self.agenda.is_foreign_thread = self._is_foreign_thread
        self._buffer: memoryview | None = None
        self._spare_task: HandlerTask | None = None
        self._scheduled = False
        self._ident = threading.get_ident()
        self.failures = FailureLog(log)
        self.turns = WriteBatcher(loop, self.agenda)

    @staticmethod
    def current() -> Runner:
        """Return the runner of the running loop."""
        loop = asyncio.get_running_loop()
        runner = _cached_runner[0]
        if runner is None or runner.loop is not loop:
            runner = _runners.get(id(loop))
            if runner is None or runner.loop is not loop:
                runner = _runners[id(loop)] = Runner(loop)
            _cached_runner[0] = runner
        return runner

    def read_buffer(self) -> memoryview:
        """Return the buffer that the loop's sockets share. Its content is valid only during one read."""
        if self._buffer is None:  # a guest never needs it
            self._buffer = memoryview(bytearray(256 << 10))
        return self._buffer

    @property
    def is_on_current_loop(self) -> bool:
        """Whether the runner's event loop is running in this thread.

        This avoids `get_running_loop`, which makes a system call.
        """
        return self._ident == threading.get_ident() and self.loop.is_running()

    def _is_foreign_thread(self) -> bool:
        # A loop can move to another thread, but asking it takes a system call.
        if threading.get_ident() == self._ident:
            return False
        return self.loop.is_running() and asyncio._get_running_loop() is not self.loop  # noqa: SLF001 - documented

    def _wake(self) -> None:
        """Schedule a run of the callback queue. Destructors may also call this, from any thread."""
        if self._scheduled:
            return
        self._scheduled = True
        try:
            if threading.get_ident() == self._ident:
                self.turns.call_soon(self._run)
            else:
                self.loop.call_soon_threadsafe(self._run)
        except RuntimeError:
            # the loop is closed, so the callbacks no longer matter
            self._scheduled = False

    def _run(self) -> None:
        self._scheduled = False
        if self.agenda.run():
            self._wake()

    def start(self, call: LocalCall) -> None:
        """Start the handler of `call`, and finish the call if the handler does not suspend."""
        cap, params = call.cap, call.params
        if cap is None or params is None:
            return  # cancelled before it started
        if cap.streaming is not None and not cap.streaming.admits(call):
            return
        server = cap.server
        method = server.METHODS.get((call.interface_id, call.method_id))
        if method is None:
            call.finish(None, _unknown_method_error(server, call))
            return
        try:
            reader = params if params.__class__ is CallFrame and server.TAKES_FRAMES else params.reader()
        except (WetwareError, MemoryError) as failure:  # a `DeferredContent` is built only now
            call.finish(None, failure)
            return
        call.sender, call.tag = reader.sender, reader.tag
        handler: Coroutine[Any, Any, Any] = method[1](server, reader, call)
        call.params = None
        loop = self.loop
        spare_task, self._spare_task = self._spare_task, None  # a handler that blocks may start others
        if spare_task is None or spare_task.wakeup.done():
            spare_task = HandlerTask(loop, self.failures)
        task, context = spare_task.task, spare_task.context
        outer = asyncio.current_task(loop)
        if outer is not None:
            _leave(loop, outer)
        _enter(loop, task)
        try:
            waits_for = context.run(handler.send, None)
        except StopIteration as stop:
            result = stop.value
            if result.__class__ is MessageBuilder:
                call.finish(result, None)
            else:
                settle_with_result(call, result)
            self._keep_if_clean(spare_task)
        except BaseException as error:  # noqa: BLE001 - rule 3
            serial = blocks_other_calls(call)
            settle_with_error(call, error, self.failures)
            if serial:
                streaming_order_of(cap).end(call.failure)
            self._keep_if_clean(spare_task)
        else:
            if blocks_other_calls(call):
                spare_task.streaming = streaming_order_of(cap)
                spare_task.streaming.begin()
            spare_task.take_over_handler(handler, waits_for, call)
            if call.cancel_requested:
                self.agenda.post(LocalCall.cancel_if_unused, call)
        finally:
            _leave(loop, task)
            if outer is not None:
                _enter(loop, outer)

    def _keep_if_clean(self, spare_task: HandlerTask) -> None:
        if self._spare_task is None and spare_task.context == spare_task.base:
            self._spare_task = spare_task
        else:
            spare_task.wakeup.cancel()

    def on_server_unreferenced(self, server: Any) -> None:
        """Notify `server` that its last reference is gone."""
        try:
            server.released()
        except Exception as error:  # noqa: BLE001 - it is logged, and its peer gone
            self.failures.record(f"{type(server).__qualname__}.released", error)


_cached_runner: list[Runner | None] = [None]
_runners: weakref.WeakValueDictionary[int, Runner] = weakref.WeakValueDictionary()


def forget_cached_runner() -> None:
    """Release the runner that was used last, and with it a closed event loop."""
    _cached_runner[0] = None


def _unknown_method_error(server: Any, call: LocalCall) -> UnimplementedError:
    methods = server.METHODS
    if any(interface == call.interface_id for interface, _ in methods):
        error = UnimplementedError(f"the interface has no method {call.method_id}")
        error.error_code = "no-method"
        return error
    return UnimplementedError(f"the object does not implement the interface {call.interface_id:#x}")


def hook_for(server: hooks.ServerBase) -> LocalCap:
    """Return the capability for a local object. The same capability is reused while it is referenced."""
    runner = _cached_runner[0]
    if runner is None or not runner.is_on_current_loop:
        runner = Runner.current()
    known = getattr(server, "_wetware_cap", None)
    cap = known() if known is not None else None
    if cap is None or cap.host is not runner:
        cap = LocalCap(server, runner)
        server._wetware_cap = weakref.ref(cap)  # noqa: SLF001 - the slot is there for this
    return cap


def foreign_loop_of(hook: hooks.Hook | None) -> asyncio.AbstractEventLoop | None:
    """Return the event loop of a capability if it is running in another thread, or else None."""
    end = None if hook is None else hook.resolved()
    agenda = end.home_agenda() if isinstance(end, Cap) else None
    if agenda is None or not agenda.is_foreign_thread():
        return None
    return agenda.loop if isinstance(agenda.loop, asyncio.AbstractEventLoop) else None


def server_of(hook: hooks.Hook | None) -> Any:
    """Return the object behind a local, unwrapped capability; None for any other capability."""
    end = hook.resolved() if hook is not None else None
    if isinstance(end, Cap):
        end = end.unwrapped()
    return end.server if isinstance(end, LocalCap) else None


def _write_before_waiting(_answer: hooks.Answer) -> None:
    """Send a call's message before the calling task waits, unless it could be batched with other writes."""
    runner = _cached_runner[0]
    if runner is not None and runner._ident == threading.get_ident():  # noqa: SLF001 - of this file
        runner.turns.flush_if_idle()


set_inline_waiter(_write_before_waiting)
client.set_server_hook_factory(hook_for)
