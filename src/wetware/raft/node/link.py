"""The task that sends queued messages to one peer.

Invariants:

1. Each peer has its own task, so one that is slow, hangs or cannot be found delays no other.
2. Messages for a connected peer are sent immediately, without waking the task. The task handles lookups, a
   full window, and errors.
3. At most `window` calls are in flight. A peer that leaves one unanswered for `send_timeout` counts as lost.
4. Undelivered messages are reported and dropped. Raft resends whatever is still needed.
5. A lost peer is looked up again: immediately, then with exponential backoff up to a second. A connection
   that drops right after the lookup counts as a failed lookup.

Tested in `tests/raft/test_node_link.py`.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.raft.node.core.codec import encode_batch

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.raft.node.core.outbound import Outbound
    from wetware.raft.node.options import Options
    from wetware.raft.node.ports import InFlightSend, PeerPort

__all__ = ["Link"]

log: Final = logging.getLogger("wetware.raft")

_MIN_BACKOFF_SECONDS: Final = 0.05
_MAX_BACKOFF_SECONDS: Final = 1.0


class Link:
    """The connection to one peer, which reconnects automatically.

    Args:
        peer: the peer's id.
        connect: opens a transport to the peer, given the peer's id.
        outbound: the member's outgoing message queues.
        options: the member's settings.
        disconnected: called when the peer is lost and cannot be found again.
        reply: returns a function that piggybacks a batch on the response to one of the peer's calls, or None
            if no call is pending. Such a batch can be lost like any other.
    """

    def __init__(
        self,
        peer: int,
        connect: Callable[[int], Awaitable[PeerPort]],
        outbound: Outbound,
        options: Options,
        disconnected: Callable[[int], None],
        reply: Callable[[int], Callable[[bytes], None] | None] = lambda _: None,
    ) -> None:
        self.peer = peer
        self._reply = reply
        self._connect = connect
        self._outbound = outbound
        self._options = options
        self._disconnected = disconnected
        self._wakeup = asyncio.Event()
        self._lookup_lock = asyncio.Lock()
        self._port: PeerPort | None = None
        self._watch: asyncio.Task[None] | None = None
        self._calls: deque[InFlightSend] = deque()
        self._backoff_seconds = _MIN_BACKOFF_SECONDS
        self._connected_at = 0.0  # the time at which the port was found
        self._busy = False
        self._error: WetwareError | None = None

    def wake(self) -> None:
        """Send the queued messages, or wake the link's background task to send them."""
        outbox = self._outbound.outboxes.get(self.peer)
        if outbox and (reply := self._reply(self.peer)) is not None:
            reply(encode_batch(outbox.take(self._options.max_batch_bytes)))
        if self._port is None or self._busy or not self._send_queued(self._port):
            self._wakeup.set()

    def _send_queued(self, port: PeerPort) -> bool:
        """Send queued messages as long as flow control allows.

        Return False if the link's background task must send the remaining messages.
        """
        outbox, calls, options = self._outbound.outboxes.get(self.peer), self._calls, self._options
        while calls and calls[0].done:
            if calls[0].error is not None:
                return False
            calls.popleft()
        while outbox and len(calls) < options.window:
            try:
                calls.append(port.send(encode_batch(outbox.take(options.max_batch_bytes))))
            except WetwareError as error:
                self._error = error
                return False
        return len(calls) < options.window

    async def port(self) -> PeerPort:
        """Return the transport (`PeerPort`) to the peer, looking up the peer if necessary.

        Raises:
            BrokenError: the peer cannot be found.
        """
        async with self._lookup_lock:
            if self._port is None:
                try:
                    async with asyncio.timeout(self._options.send_timeout):
                        self._port = await self._connect(self.peer)
                except TimeoutError:
                    raise BrokenError(f"member {self.peer} was not found in time") from None
                except WetwareError:
                    raise
                except Exception as error:
                    log.debug("looking up member %d failed", self.peer, exc_info=error)
                    raise BrokenError(
                        f"member {self.peer} was not found: the look-up failed with {type(error).__name__}"
                    ) from error
                self._connected_at = asyncio.get_running_loop().time()
                self._calls.clear()
                if self._watch is not None:
                    self._watch.cancel()
                self._watch = asyncio.create_task(self._watch_port(self._port))
            return self._port

    async def _watch_port(self, port: PeerPort) -> None:
        """Wait until the port closes, then reconnect or report the peer as disconnected."""
        try:
            await port.wait_until_unreachable()
        except WetwareError:
            pass
        except Exception as error:
            log.debug("watching member %d failed", self.peer, exc_info=error)
        if self._port is not port:
            return
        self._watch = None
        just_found = self._was_just_connected()
        self._drop()
        if just_found:
            self._error = BrokenError(f"member {self.peer} disconnected right after the lookup")
            self._wakeup.set()  # makes the task back off and retry, even if no message is queued
            self._disconnected(self.peer)
            return
        try:
            await self.port()
        except WetwareError:
            self._disconnected(self.peer)

    def _was_just_connected(self) -> bool:
        return asyncio.get_running_loop().time() < self._connected_at + _MIN_BACKOFF_SECONDS

    async def run(self) -> None:
        """Send until cancelled."""
        try:
            while True:
                await self._wakeup.wait()
                self._wakeup.clear()
                self._busy = True
                try:
                    await self._send()
                    if not self._was_just_connected():
                        self._backoff_seconds = _MIN_BACKOFF_SECONDS
                except WetwareError as error:
                    await self._on_send_failed(error)
                finally:
                    self._busy = False
        finally:
            if self._watch is not None:
                self._watch.cancel()
            self._drop()

    async def _send(self) -> None:
        """Send all queued messages, waiting for responses whenever the window is full.

        Raises:
            WetwareError: a message was lost.
        """
        options, calls = self._options, self._calls
        while True:
            if self._error is not None:
                error, self._error = self._error, None
                raise error
            while calls and calls[0].done:
                await calls.popleft()
            if len(calls) >= options.window:
                try:
                    async with asyncio.timeout(options.send_timeout):
                        await calls.popleft()
                except TimeoutError:
                    raise BrokenError(f"member {self.peer} does not answer") from None
                continue
            port = await self.port()  # connect even without messages, since the port reports the peer's loss
            if not self._outbound.outboxes.get(self.peer) or self._send_queued(port):
                return

    async def _on_send_failed(self, error: WetwareError) -> None:
        outbox = self._outbound.outboxes.get(self.peer)
        if outbox is not None:
            outbox.clear()
        self._outbound.record_lost_message(self.peer)
        if isinstance(error, BrokenError | ClosedError):
            known = self._port is not None and not self._was_just_connected()
            self._drop()
            if known:
                try:
                    await self.port()
                except WetwareError:
                    self._disconnected(self.peer)
                else:
                    return
        else:
            log.warning("member %d did not accept a message: %s", self.peer, error)
        await asyncio.sleep(self._backoff_seconds)
        self._backoff_seconds = min(2 * self._backoff_seconds, _MAX_BACKOFF_SECONDS)

    def _drop(self) -> None:
        port, self._port = self._port, None
        self._calls.clear()
        if port is not None:
            port.close()
