"""The asyncio event loop of a guest, which waits by calling the host.

Invariants:

1. Timers, the channel to the host, sockets, standard input and other threads wake the loop.
2. A host call costs as much as a loop iteration, so they are avoided. The clock is read only if there is a
   timer. While callbacks are ready and there is nothing to write, the host is polled only every
   `host_selector.MAX_ITERATIONS_WITHOUT_POLL` iterations.
3. The RPC connection (`attach_connection`) is written and read within the poll itself, before anything else
   runs.
4. If a task awaits an RPC result while nothing else is ready, it polls from within its own step
   (`wait_without_yielding`), which saves a round trip through the loop. This is skipped if it could delay
   anything: while callbacks are ready, inside a plain callback, or in a task that was started eagerly by
   another task.
5. The RPC connection outlives its loop: after that loop is closed, `new_event_loop` reopens it. So every
   `asyncio.run` of a program can use the granted capabilities.
6. `add_reader` and `add_writer` support `host.CHANNEL_DESCRIPTOR`, standard input and sockets. The host wakes
   the loop if any socket is ready, and the loop uses `poll` to find out which (`sockets.py`).
"""

from __future__ import annotations

import _thread
import asyncio
import os
import signal
import socket
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from threading import RLock, get_ident
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.pending import set_inline_waiter
from wetware.errors import LocalError
from wetware.guest import host, threads
from wetware.guest.host_selector import HostSelector
from wetware.guest.processes.waiting import ChildWatcher

if TYPE_CHECKING:
    from wetware.capnp.hooks import Answer
    from wetware.guest.link import GuestLink
    from wetware.guest.serving.stream import RequestStream

__all__ = ["CLAIMING", "CONNECTION_LOST_MESSAGE", "GuestLoop", "install", "new_event_loop", "prepare_loop"]

CONNECTION_LOST_MESSAGE: Final = "this connection did not survive saving the session: connect again"
MAX_CANCELLED_TIMERS: Final = 100
"""With more cancelled timers than this, asyncio's standard iteration runs to purge them."""
CLAIMING: Final = RLock()
"""Held while a thread starts or reopens a loop, or takes the RPC connection for one."""

_DEBUG_VARIABLE: Final = "PYTHONASYNCIODEBUG"
_LOOKUP_OPTIONS: Final = ("family", "type", "proto", "flags")


class GuestLoop(asyncio.SelectorEventLoop):
    """The event loop of a guest."""

    is_durable = False
    """Whether it runs a durable function."""
    before_iteration: Callable[[], None] | None = None
    """Gives a durable function its events (`tape/`). No task then waits within its own step."""
    _default_executor: Any  # private to asyncio
    _stopping: bool  # likewise

    def __init__(self) -> None:
        self._host = HostSelector()
        self._step: asyncio.Handle | None = None  # the callback that is running
        self._blocked = False  # whether it is blocked in the host with nothing ready
        self._signals: set[int] = set()  # signals with a handler on this loop
        super().__init__(self._host)
        self._watcher = ChildWatcher()

    # --- the connection with the host
    def check_no_connection(self) -> None:
        """Raise `LocalError` if the channel to the host is already in use."""
        if self._host.link is not None or host.CHANNEL_DESCRIPTOR in self._host.get_map():
            raise LocalError("this program is already connected to its host; only one connection is allowed")

    def attach_connection(self, link: GuestLink) -> None:
        """Start handling the I/O of an RPC connection."""
        self.check_no_connection()
        self._host.link = link
        self._host.update_interest()
        _connected_loops[:] = [self]

    def detach_connection(self, link: GuestLink) -> None:
        """Stop handling the I/O of an RPC connection."""
        if self._host.link is link:
            self._host.link = None
            self._host.update_interest()
            _connected_loops.clear()

    def close(self) -> None:
        """Close the event loop. A loop that holds the RPC connection can be reopened later."""
        if self._host.link is None or self.is_running():
            super().close()
            return
        self._scheduled.clear()  # type: ignore[attr-defined]  # private to asyncio
        self._timer_cancelled_count = 0
        self._host.close()
        self._closed = True  # last: from now on, another thread may reopen it

    def reopen(self) -> None:
        """Reopen the loop after `close`, resetting everything except the RPC connection."""
        self._closed = self._asyncgens_shutdown_called = self._executor_shutdown_called = False
        self._exception_handler = self._default_executor = None
        self.set_task_factory(None)

    @contextmanager
    def accepting_callbacks(self) -> Iterator[None]:
        """Let the RPC connection schedule callbacks, even if its loop is closed."""
        was_closed, self._closed = self._closed, False
        try:
            yield
        finally:
            self._closed = self._closed or was_closed

    def serve(self, requests: RequestStream) -> None:
        """Start receiving HTTP requests and sending their responses."""
        self._host.requests = requests

    @property
    def link(self) -> GuestLink | None:
        """The RPC connection, if this loop has it."""
        return self._host.link

    def update_interest(self) -> None:
        """Recompute the set of events to wait for, after the connection's `interest` flags have changed."""
        self._host.update_interest()

    @property
    def will_poll_next(self) -> bool:
        """Whether the event loop will poll the host before it runs any callback."""
        return self._blocked and not self._ready  # type: ignore[attr-defined]  # private to asyncio

    @property
    def is_waiting_for_host(self) -> bool:
        """Whether the loop is waiting for the reply to a call to the host, or for a socket."""
        return bool(self._host.interest & host.SOCKETS_READY) or self.has_open_questions

    @property
    def watched_sockets(self) -> Mapping[int, int]:
        """The `selectors` events that the loop is waiting for, by the descriptor of a socket or pipe."""
        return self._host.watched_sockets

    @property
    def has_open_questions(self) -> bool:
        """Whether a call on the RPC connection is in flight, and was not cancelled."""
        return self._host.link is not None and self._host.link.has_open_calls

    @property
    def is_reading_stdin(self) -> bool:
        """Whether standard input has a reader."""
        return bool(self._host.interest & host.STDIN_READABLE)

    @property
    def on_idle(self) -> Callable[[], bool] | None:
        """The callback that runs before the loop blocks. It returns True if it has scheduled more work."""
        return self._host.on_idle

    @on_idle.setter
    def on_idle(self, called: Callable[[], bool] | None) -> None:
        self._host.on_idle = called

    def _current_task_if_it_may_block(self) -> asyncio.Task[Any] | None:
        """Return the current task if it is allowed to block the event loop, otherwise None.

        See invariant 4 in the module docstring.
        """
        if self.before_iteration or self._thread_id != get_ident():  # type: ignore[attr-defined]  # private to asyncio
            return None
        step: Any = self._step
        task: Any = asyncio.current_task(self)
        # Only in this task's own step: blocking in the step of a task that started it eagerly would stall
        # that task.
        return task if step is not None and getattr(step._callback, "__self__", None) is task else None  # noqa: SLF001 - private to asyncio

    def poll_connection(self, seconds: float) -> None:
        """Wait for the RPC connection alone, and handle its messages. The loop itself does not run."""
        if (link := self._host.link) is not None:
            step, self._step = self._step, None  # as in `wait_without_yielding`
            try:
                self._host.poll_connection(link, seconds)
            finally:
                self._step = step

    def wait_without_yielding(self, answer: Answer) -> None:
        """Wait for an RPC result without yielding to the loop, as long as nothing else is ready to run."""
        task, step, selector = self._current_task_if_it_may_block(), self._step, self._host
        if task is None:
            return
        ready = self._ready  # type: ignore[attr-defined]  # private to asyncio
        self._step = None  # code that the responses trigger must not wait here too
        try:
            while not (answer.done or ready or self._stopping or task.cancelling()):
                timeout = self._seconds_until_timer()
                if timeout is not None and (timeout <= 0 or self._has_cancelled_timers()):
                    return
                if events := selector.wait(timeout):
                    self._process_events(events)  # type: ignore[attr-defined]  # private to asyncio
            if not answer.done and selector.link is not None:
                selector.link.send_lone_call()
        finally:
            self._step = step

    # --- after resuming from a snapshot
    def invalidate_descriptors(self, descriptors: Collection[int]) -> None:
        """Fail the transports and waiting tasks that use connections which did not survive a snapshot."""
        waited_for = self._host.invalidate_descriptors(descriptors)
        transports: Any = self._transports  # type: ignore[attr-defined]  # private to asyncio
        for descriptor in descriptors:
            if (transport := transports.get(descriptor)) is not None:
                transport._force_close(ConnectionResetError(CONNECTION_LOST_MESSAGE))  # noqa: SLF001 - as above
        for key in waited_for:
            for handle in key.data if key.fd not in transports else ():
                if handle is not None:
                    handle._run()  # noqa: SLF001 - it uses the socket, and fails
                    handle.cancel()  # or it would unregister the next socket with this number

    # --- iterations
    def run_task(self, task: asyncio.Task[Any]) -> Any:
        """Like `run_until_complete`, but without a last iteration if that would have nothing to run."""
        self._run_forever_setup()
        try:
            while not task.done():
                self._run_once()
                if self._stopping:
                    break
            else:
                if self._ready or self._scheduled:  # type: ignore[attr-defined]  # private to asyncio
                    self._stopping = True
                    self._run_once()
        finally:
            self._run_forever_cleanup()
        if not task.done():
            raise RuntimeError("Event loop stopped before Future completed.")
        return task.result()

    def run_selected_callbacks(
        self, is_selected: Callable[[object], bool], first: Callable[[], None] | None
    ) -> None:
        """Call `first`, then poll the RPC connection and run the selected callbacks until none is ready.

        This is for `relay.py`, while the loop does not run, or its thread is paused inside a callback.
        """
        ready = self._ready  # type: ignore[attr-defined]  # private to asyncio
        length, debug = len(ready), self.get_debug()
        self._debug = False  # debug mode rejects `call_soon` from another thread
        try:
            if first is not None:
                first()
            while True:
                self.poll_connection(0)
                handles = [each for each in tuple(ready) if is_selected(each._callback)]  # noqa: SLF001 - as above
                if not handles:
                    return
                for handle in handles:
                    ready.remove(handle)
                    if not handle.cancelled():
                        handle._run()  # noqa: SLF001 - as above
        finally:
            # The paused iteration has counted its callbacks, and would fail if it found fewer.
            while len(ready) < length:
                self.call_soon(bool).cancel()
            self._debug = debug

    def _run_forever_setup(self) -> None:
        with CLAIMING:
            super()._run_forever_setup()  # type: ignore[misc]  # asyncio's hook for subclasses
        if threads.is_main():  # there is one shortcut for the whole process
            set_inline_waiter(self.wait_without_yielding)

    def _run_forever_cleanup(self) -> None:
        try:
            if self._host.link is not None:  # first: afterwards, another thread may use the connection
                self._host.link.flush()  # no poll follows that would write it
        finally:
            super()._run_forever_cleanup()  # type: ignore[misc]  # asyncio's hook for subclasses
            if threads.is_main():
                set_inline_waiter(None)

    def _seconds_until_timer(self) -> float | None:
        """Return the seconds until the next timer, or None if there is none."""
        scheduled = self._scheduled  # type: ignore[attr-defined]  # private to asyncio
        return scheduled[0].when() - self.time() if scheduled else None

    def _has_cancelled_timers(self) -> bool:
        """Return whether cancelled timers should be purged."""
        first = self._scheduled[0]  # type: ignore[attr-defined]  # private to asyncio
        return bool(first.cancelled() or self._timer_cancelled_count > MAX_CANCELLED_TIMERS)

    def _run_once(self) -> None:
        if self.before_iteration is not None:
            self.before_iteration()
        timeout = self._seconds_until_timer()
        if self._debug or (timeout is not None and (timeout <= 0 or self._has_cancelled_timers())):
            super()._run_once()  # type: ignore[misc]  # private to asyncio
            return
        ready = self._ready  # type: ignore[attr-defined]  # private to asyncio
        if ready or self._stopping:
            events = self._host.select(0)
        else:
            self._blocked = True
            try:
                events = self._host.select(timeout)
            finally:  # after an interruption, output would be left to a poll that does not come
                self._blocked = False
        if events:
            self._process_events(events)  # type: ignore[attr-defined]  # private to asyncio
        for _ in range(len(ready)):
            self._step = handle = ready.popleft()
            if not handle._cancelled:  # noqa: SLF001 - as above
                handle._run()  # noqa: SLF001 - as above
        self._step = None

    # Other threads wake the loop through the host, so it needs no self-pipe.
    def _make_self_pipe(self) -> None:
        self._ssock = self._csock = None
        self._internal_fds = 1

    def _close_self_pipe(self) -> None:
        self._internal_fds = 0

    def _write_to_self(self) -> None:
        thread = self._thread_id  # type: ignore[attr-defined]  # private to asyncio
        if thread is not None and thread != get_ident():
            host.wake_loop(thread)

    def add_signal_handler(self, sig: int, callback: Callable[..., Any], *args: Any) -> None:  # type: ignore[override]  # generic in both
        """Call a function in the loop when the process receives a signal."""
        signal.signal(sig, lambda _number, _frame: self.call_soon(callback, *args))
        self._signals.add(sig)

    def remove_signal_handler(self, sig: int) -> bool:
        """Remove a signal's handler. Return False if there was none."""
        if sig not in self._signals:
            return False
        self._signals.remove(sig)
        signal.signal(sig, signal.default_int_handler if sig == signal.SIGINT else signal.SIG_DFL)
        return True

    def _check_thread(self) -> None:
        if asyncio._get_running_loop() is not self:  # noqa: SLF001 - it is in `sqlalchemy_greenlet.py`'s threads
            super()._check_thread()  # type: ignore[misc]  # private to asyncio

    async def start_tls(
        self, transport: asyncio.BaseTransport, protocol: asyncio.BaseProtocol, *args: object, **named: object
    ) -> asyncio.Transport | None:
        """Start TLS, unless a stream has unread plain text, which it would later return as if protected."""
        if getattr(getattr(protocol, "_stream_reader", None), "_buffer", None):
            import ssl

            transport.close()
            raise ssl.SSLError(1, "the peer has sent plain text before the handshake: read it first")
        return await super().start_tls(transport, protocol, *args, **named)  # type: ignore[arg-type]  # as above

    # The host answers a lookup at once, so a thread would only make each connection slower.
    async def getaddrinfo(  # type: ignore[override]  # it passes the same arguments on
        self, host: bytes | str | None, port: bytes | str | int | None, **options: int
    ) -> object:
        """Look up the addresses of a host."""
        return socket.getaddrinfo(host, port, *(options.get(name, 0) for name in _LOOKUP_OPTIONS))

    @property
    def uses_threads(self) -> bool:
        """Whether anyio's blocking calls, and those of a durable function, run in threads.

        Running such calls synchronously is faster, and keeps the session saveable. However, a synchronous
        call would deadlock if it waited for a thread that needs the event loop. A subprocess is never saved,
        and runs code that was written for Linux. The executor that asyncio creates itself does not count.
        """
        executor = self._default_executor
        if host.IN_SUBPROCESS or (executor and executor._thread_name_prefix != "asyncio"):  # noqa: SLF001 - its only mark
            return True
        return _thread._count() > len(getattr(executor, "_threads", ()))  # noqa: SLF001 - it counts all threads

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]  # generic in both
        """Run the function in the executor. A durable function's default is to call it synchronously."""
        if executor is not None or not self.is_durable or self.uses_threads:
            return super().run_in_executor(executor, func, *args)
        answer = self.create_future()
        try:
            answer.set_result(func(*args))
        except Exception as error:  # noqa: BLE001 - the future carries it to the caller
            answer.set_exception(error)
        return answer


_connected_loops: Final[list[GuestLoop]] = []
"""The loop that holds the RPC connection, if any."""
_spare_loops: Final[list[GuestLoop]] = []


def new_event_loop() -> GuestLoop:
    """Reopen and return the closed loop that holds the RPC connection, or else create a new loop."""
    with CLAIMING:
        for loop in _connected_loops:
            if loop.is_closed():
                loop.reopen()
                return loop
    # A loop reads these settings when it is created.
    is_spare_usable = _DEBUG_VARIABLE not in os.environ and not sys.flags.dev_mode
    # No call may come between the test and `pop`, or another thread could take the loop there.
    return _spare_loops.pop() if is_spare_usable and _spare_loops else GuestLoop()


def prepare_loop() -> None:
    """Create a process's first event loop in advance, so that it is part of the interpreter's snapshot.

    A loop that the process created would also make `end_program` collect garbage, because it has a finalizer.
    """
    _spare_loops.append(GuestLoop())


def install() -> None:
    """Make `GuestLoop` the default event loop of this interpreter, including for `asyncio.run`."""
    asyncio.new_event_loop = asyncio.events.new_event_loop = new_event_loop
