"""Stores the responses to a durable function's HTTP requests, and serves them to a repeated turn.

Invariants:

1. The function gets no byte of a response before that byte, or its digest, is stored.
2. A request is known by its connection, its place there, and a hash. Nothing else of it is stored, and secret
   headers are added only after this.
3. A replay gets the same pieces, so the proxy writes the same bytes. After the last stored one, the
   connection fails.
4. During a replay, a request without a stored response waits. It is dropped if the function has closed
   its socket by then, or is about to be cancelled, which also drops those that follow the replay. One in the
   place of another is a difference.
5. The sender is charged for each buffer of a response.

Tests: `tests/work/test_function_tape.py`.
"""

from __future__ import annotations

import asyncio
import json
import os
from contextlib import suppress
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NoReturn, cast
from urllib.parse import urlsplit

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import WetwareError
from wetware.schema.http_capnp import Requester, Requester_Server
from wetware.schema.tcp_capnp import ByteSource_Server
from wetware.services.http.core.values import header_fields
from wetware.work.core.call_journal import HTTP_MARK, Reply
from wetware.work.node.call_journal import HALF_FULL, NEARLY_FULL

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields as ReplyFields
    from wetware.schema.http_capnp import (
        Requester_Request,
        Requester_RequestResults_Fields,
        Requester_Response,
    )
    from wetware.schema.tcp_capnp import ByteSource_PullResults_Fields
    from wetware.work.node.call_journal import CallJournal
    from wetware.work.node.function_tape import FunctionTape

__all__ = ["JournaledHttp"]

MAX_BODY_IN_HEAD_BYTES: Final = 32 << 10
PIECE_BYTES: Final = 1 << 20
MAX_STORED_DOWNLOAD_BYTES: Final = 4 << 20
"""Beyond this, only the digest of a response to GET is stored."""
MAX_SMALL_DOWNLOAD_BYTES: Final = 4 << 10
"""Such a response often changes, and its digest would save little."""
_END: Final = "end"
"""Marks the last piece, in `Reply.raised`."""


def _may_store_download(journal: CallJournal, piece: int, total: int) -> bool:
    """Return whether to store `piece` bytes of a response to GET that has `total` bytes so far."""
    share = NEARLY_FULL if total <= MAX_SMALL_DOWNLOAD_BYTES else HALF_FULL
    return total <= MAX_STORED_DOWNLOAD_BYTES and piece < journal.space_until(share)


class JournaledHttp:
    """The HTTP requests of one attempt at a turn. Implements `RequestJournal` of `guest_network.py`."""

    def __init__(self, journal: CallJournal, tape: FunctionTape, turn: int) -> None:
        self._journal, self._tape, self._turn = journal, tape, turn

    def requester(
        self, http: Requester, place: str, is_closed: Callable[[], bool], hold: Callable[[int], None]
    ) -> Requester:
        """Return the requester for one request."""

        async def wait_for_replay() -> None:
            if not await self._tape.wait_for_replay() or is_closed():
                await asyncio.Event().wait()  # until the socket is closed

        place = f"http.{self._turn}.{place}."
        return Requester(hook_of(_Request(self._journal, http, place, wait_for_replay, hold)))

    async def on_tcp(self) -> None:
        """Note that the function has used a TCP connection."""
        await self._journal.stop_tape("the function uses TCP")


class _Request(Requester_Server):
    """Sends one request of the proxy, unless its response is stored."""

    def __init__(
        self,
        journal: CallJournal,
        http: Requester,
        place: str,
        before_sending: Callable[[], Awaitable[None]],
        hold: Callable[[int], None],
    ) -> None:
        self._journal, self._http, self._place, self._before_sending = journal, http, place, before_sending
        self._hold, self._held = hold, 0

    def _charge(self, buffer: bytes | memoryview) -> None:
        """Charge the largest buffer so far: as it has come, as it is stored, and as it is passed on."""
        self._hold(3 * max(len(buffer) - self._held, 0))
        self._held = max(len(buffer), self._held)

    async def get(self, **_unused: object) -> NoReturn:
        raise FailedError("the proxy uses only `request`")

    post = narrowed = get

    async def request(
        self, *, request: Requester_Request, context: object
    ) -> Requester_RequestResults_Fields:
        del context
        journal = self._journal

        async def send() -> Requester_Response:
            response = (await self._http.request(request=request)).response
            self._charge(response.body)
            return response

        if request.source:
            await self._before_sending()
            await journal.stop_tape("the function uses a streamed or very large request body")
            return {"response": await send()}
        headers = [(each.key, each.value) for each in request.headers]
        digest = blake2b(ascii((request.method, request.url, headers)).encode(), digest_size=16)
        digest.update(request.body)
        name, label = self._place + digest.hexdigest(), request.method
        with suppress(ValueError):  # the requester reports an invalid URL
            label += f" {urlsplit(request.url).hostname}"
        upstream: _Upstream | None = None
        is_repeatable = request.method in ("GET", "HEAD")

        async def send_for_head() -> ReplyFields:
            nonlocal upstream
            response = await send()
            size = len(response.body)
            is_digested = is_repeatable and not _may_store_download(journal, size, size)
            body = b"" if is_digested or size > MAX_BODY_IN_HEAD_BYTES else bytes(response.body)
            upstream = _Upstream(response, skipped=len(body))
            # Its own name keeps the pieces apart from those of an attempt whose head could not be stored.
            rest = os.urandom(8).hex() if response.rest or len(body) < size else ""
            listed = [[h.key, (bytes(h.raw) or h.value.encode()).decode("latin-1")] for h in response.headers]
            return {"result": body, "message": json.dumps([response.status, response.error, listed, rest])}

        if not journal.has_reply(name):
            await self._before_sending()
            # The guest notices this itself, unless the crash came before its tape had that request.
            if (
                journal.is_recording
                and not journal.is_cleanup
                and (other := journal.label_of_any_reply(self._place))
            ):
                await journal.differ(
                    f"sends {label} with other content where the interrupted attempt sent {other}"
                )
        head = await journal.call(name, label, send_for_head, mark=HTTP_MARK)
        try:
            status, error, listed, rest = json.loads(head["message"])
            fields = [header_fields(key, value.encode("latin-1")) for key, value in listed]
        except ValueError, TypeError, AttributeError, RecursionError:  # the account can write the record
            raise FailedError("the stored response is damaged") from None
        response = {"status": status, "error": error, "headers": fields, "body": head["result"]}
        if rest:
            length = next((value for key, value in listed if key.lower() == "content-length"), "")
            response["rest"] = _Body(
                journal,
                f"http.{rest!s:.16}",
                bytes(head["result"]),
                upstream,
                send if is_repeatable else None,
                label,
                int(length) if length.isdecimal() and len(length) < 20 else None,
                self._charge,
            )
        return cast("Requester_RequestResults_Fields", {"response": response})


class _Upstream:
    """The body of a response from the network, without its first `skipped` bytes."""

    def __init__(self, response: Requester_Response, *, skipped: int = 0) -> None:
        self._unread, self._rest = bytes(response.body)[skipped:], response.rest

    async def read(self, limit: int) -> bytes:
        if not self._unread and self._rest:
            self._unread = bytes((await self._rest.pull(limit=limit)).content)
        piece, self._unread = self._unread[:limit], self._unread[limit:]
        return piece


class _Body(ByteSource_Server):
    """The rest of a response, after `start`: from `upstream` if it is new, and otherwise from the journal."""

    def __init__(
        self,
        journal: CallJournal,
        name: str,
        start: bytes,
        upstream: _Upstream | None,
        send_again: Callable[[], Awaitable[Requester_Response]] | None,
        label: str,
        length: int | None,
        charge: Callable[[bytes], None],
    ) -> None:
        self._journal, self._name, self._label, self._length = journal, name, label, length
        self._upstream, self._send_again, self._charge = upstream, send_again, charge
        self._is_new = upstream is not None
        self._digest, self._size = blake2b(start), len(start)
        self._pieces, self._unread, self._has_ended = 0, b"", False

    async def pull(self, *, limit: int, context: object) -> ByteSource_PullResults_Fields:
        del context
        if not (self._unread or self._has_ended):
            self._pieces += 1
            self._unread = await (self._store if self._is_new else self._replay)(
                f"{self._name}.{self._pieces}"
            )
        content, self._unread = self._unread[:limit], self._unread[limit:]
        return {"content": content}

    def _count(self, piece: bytes) -> bytes:
        self._charge(piece)
        self._digest.update(piece)
        self._size += len(piece)
        return piece

    async def _store(self, name: str) -> bytes:
        assert self._upstream is not None
        with self._journal.waiting_for_reply(is_awaited=True):
            piece = self._count(await self._upstream.read(PIECE_BYTES))
            # A client that knows the length does not wait for the end.
            self._has_ended = not piece or self._size == self._length
            reply = Reply(piece, _END * self._has_ended)
            fits = _may_store_download(self._journal, len(piece), self._size)
            if piece and self._send_again is not None and not fits:
                reply = Reply(b"", reply.raised, str(self._size), details=self._digest.hexdigest())
            await self._journal.store_piece(name, reply)
        return piece

    async def _replay(self, name: str) -> bytes:
        if (reply := await self._journal.replay(name)) is None:
            raise FailedError("the response was cut off")
        self._has_ended = reply.raised == _END
        if not reply.details:
            self._upstream = None  # it would be behind
            return self._count(reply.result)
        piece = b""
        with suppress(WetwareError, ValueError):
            piece = await self._fetch_again(min(int(reply.message) - self._size, PIECE_BYTES))
        if self._digest.hexdigest() != reply.details:
            await self._journal.differ(
                f"gets another response to {self._label}, for which its journal had no space",
                "`await checkpoint()` after reading a page that can change",
            )
            raise FailedError("the response has changed")
        return piece

    async def _fetch_again(self, size: int) -> bytes:
        if self._upstream is None and self._send_again is not None:
            self._upstream = _Upstream(await self._send_again())
            offset, self._digest, self._size = self._size, blake2b(), 0
            while self._size < offset and self._count(
                await self._upstream.read(min(offset - self._size, PIECE_BYTES))
            ):
                pass
        piece = bytearray()
        while self._upstream and len(piece) < size and (more := await self._upstream.read(size - len(piece))):
            piece += more
        return self._count(bytes(piece))
