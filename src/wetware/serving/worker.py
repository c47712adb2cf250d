"""The node's handle for a web application's worker process: its message stream and its open requests."""

from __future__ import annotations

from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.request_records import (
    APPLICATION_READY,
    CLIENT_DISCONNECTED,
    RECORD_HEADER,
    STOP_SERVING,
    encode_record,
)
from wetware.serving.core.dispatcher import WorkerSlot

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.serving.request import PendingRequest
    from wetware.wasm.streams.channel import Channel

__all__ = ["Worker"]

MAX_RECORD_BYTES: Final = 512 * 1024
"""The maximum size of one record. wetware's own guest code sends much smaller ones."""


MAX_BACKLOG_BYTES: Final = 8 << 20
"""The number of unread bytes above which a process's clients are paused."""


class Worker(WorkerSlot):
    """A process that handles requests.

    Args:
        channel: The channel that carries records in both directions.
        kill: Kills the process.
        site: The site, which is notified when the process starts, responds and ends.

    Attributes:
        requests: The process's open requests, by number.
        ready: Whether the process's application has started.
        busy_since: The time on the site's clock at which the process became busy.
    """

    __slots__ = (
        "_batch_sent_at",
        "_batch_size",
        "_buffer",
        "_channel",
        "_last_request_number",
        "_site",
        "busy_since",
        "kill",
        "ready",
        "requests",
    )

    def __init__(self, channel: Channel, kill: Callable[[], object], site: Any) -> None:
        super().__init__()
        self._channel = channel
        self._buffer = b""
        self._last_request_number = 0
        self._batch_size = 0  # size of the last batch, until the process next responds
        self._batch_sent_at = 0.0
        self._site = site
        self.kill = kill
        self.requests: dict[int, PendingRequest] = {}
        self.ready = False
        self.busy_since = site.now
        channel.receive(self._on_data, self.on_process_ended)

    # --- to the process
    @property
    def is_backlogged(self) -> bool:
        """Whether the process has such a large backlog that its clients should be paused."""
        return self._channel.unread_byte_count > MAX_BACKLOG_BYTES

    def send_requests(self, requests: list[PendingRequest]) -> None:
        """Send requests to the process."""
        records = []
        for each in requests:
            self._last_request_number = number = (self._last_request_number + 1) & 0xFFFFFFFF
            each.worker, each.number = self, number
            self.requests[number] = each
            records.append(encode_record(each.to_record()))
        self.busy_since = self._site.now
        self._batch_size, self._batch_sent_at = len(records), perf_counter()
        self._channel.feed(records[0] if len(records) == 1 else b"".join(records))

    def send_record(self, kind: int, *rest: Any) -> None:
        """Send a message to the worker process.

        `rest` holds the fields of the message, starting with the request number.
        """
        if not self.busy:  # until the process has read the record
            self.busy = True
            self.busy_since = self._site.now
        self._channel.feed(encode_record((kind, *rest)))

    def cancel_request(self, request: PendingRequest, *why: int | str) -> None:
        """Cancel a request whose client has disconnected.

        For a WebSocket, `why` holds the close code and the close reason.
        """
        if self.requests.pop(request.number, None) is not None:
            self.open -= 1
            self.send_record(CLIENT_DISCONNECTED, request.number, *why)
            self._site.on_response_done(self, timed_out=request.deadline < self._site.now)

    def stop(self) -> None:
        """Ask the process to exit once it has finished all its requests."""
        self.send_record(STOP_SERVING)

    # --- from the process
    def _on_data(self, content: bytes) -> None:
        if self._buffer:
            content = self._buffer + content
        at, end, unpack = 0, len(content), RECORD_HEADER.unpack_from
        while end - at >= 9:
            size, kind, number = unpack(content, at)
            if size > MAX_RECORD_BYTES:  # without a bound, one record could fill the node's memory
                self.kill()
                return
            begin, stop = at + 9, at + 9 + size
            if stop > end:
                break
            at = stop
            request = self.requests.get(number)
            if request is not None:
                if request.handle_record(kind, content[begin:stop]):
                    self.requests.pop(number, None)
                    self.open -= 1
                    self._site.on_response_done(self)
            elif kind == APPLICATION_READY and not self.ready:
                self.ready = True
                self._site.on_worker_started(self)
        self._buffer = content[at:]
        if self._batch_size:
            self.record_latency(self._batch_size, perf_counter() - self._batch_sent_at)
            self._batch_size = 0
        if self.ready:
            self._site.on_worker_free(self)

    def on_process_ended(self) -> None:
        """Notify the site that the process has ended or closed its channel."""
        self._site.on_worker_lost(self)

    def release(self) -> None:
        """Leave the channel of a process that has ended. The cycle would keep that until a collection."""
        self._channel.writer.on_data = self._channel.writer.on_end = None

    def fail_requests(self, status: int, why: str) -> None:
        """Fail all requests of the process with a status and a reason."""
        requests, self.requests = self.requests, {}
        self.open = 0
        for each in requests.values():
            each.on_worker_lost(status, why)
