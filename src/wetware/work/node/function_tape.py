"""Stores the tape of a durable function's turn (`guest/tape/`) in its journal, without interpreting it.

Invariants:

1. A turn's first effect comes after its first chunk, which has the sealed seed. A reply without a mark is
   from an attempt without a tape, such as on a node of 0.5.0, and stops the tape.
2. Nothing is appended after the tape has stopped. A replay that differs then continues.
3. The chunks outlast a failure, and a `retry` gets their seed and their clock values.

Tests: `tests/work/test_function_tape.py`.
"""

from __future__ import annotations

import asyncio
import json
import math
import os
import time
from itertools import batched
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.function_protocol import RESPONSE_WAIT_SECONDS, TapeRequest
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import WetwareError
from wetware.schema.host_object_capnp import HostObject_Server
from wetware.work.core.call_journal import Reply
from wetware.work.node.call_journal import HALF_FULL

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.base.guest_protocol.function_protocol import TapeStart, TapeStatus
    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields as ReplyFields
    from wetware.work.node.call_journal import CallJournal
    from wetware.work.node.secret_store import SecretStore

__all__ = ["FunctionTape"]

SEED_BYTES: Final = 32
MAX_REQUEST_BYTES: Final = 256 << 10
MAX_TEXT_LENGTH: Final = 300
CALLS_PER_PART: Final = 1000


class FunctionTape(HostObject_Server):
    """The capability `TAPE_GRANT` of one attempt at a turn.

    Args:
        journal: the attempt's journal.
        secrets: seals the seed.
        identity: the account and the execution, to which a sealed seed is bound.
        is_cancelled: returns whether the function must get its cancellation.

    Attributes:
        volumes: the paths of the function's volumes.
        was_stopped: whether an earlier attempt has gone beyond its tape.
        replay_ended: set once the function may have new effects.
    """

    def __init__(
        self,
        journal: CallJournal,
        secrets: SecretStore | None,
        identity: str,
        is_cancelled: Callable[[], Awaitable[bool]],
    ) -> None:
        self._journal, self._secrets, self._identity = journal, secrets, identity
        self._is_cancelled = is_cancelled
        self._parts: list[tuple[str, str]] = []  # in reverse; a chunk's key, or the JSON of calls
        self._sealed_seed = ""  # until a chunk has it
        self._is_busy = self._drops_requests = False
        self._cancels_after = math.inf
        self.volumes: list[str] = []
        self.was_stopped = False
        self.replay_ended = asyncio.Event()

    async def call(self, *, arguments: bytes | memoryview, **_unused: object) -> ReplyFields:
        try:
            [word, text], _ = json.loads(bytes(arguments[:MAX_REQUEST_BYTES]))
            request = TapeRequest(word)
        except ValueError, TypeError, RecursionError:
            request, text = None, None
        is_expected = (request is TapeRequest.START) != self._journal.has_tape and not self._is_busy
        if request is None or not isinstance(text, str) or not is_expected:
            raise FailedError("invalid request for the function's tape: only the guest's SDK may use it")
        self._is_busy = True  # so that a guest cannot pile up writes that wait for space
        try:
            return {"result": json.dumps(await self._serve(request, text)).encode()}
        finally:
            self._is_busy = False

    async def _serve(self, request: TapeRequest, text: str) -> object:
        journal = self._journal
        match request:
            case TapeRequest.START:
                return await self._start()
            case TapeRequest.READ:
                return await self._read()
            case TapeRequest.APPEND:
                await journal.append_chunk(Reply(text.encode(errors="replace"), message=self._sealed_seed))
                self._sealed_seed = ""
            case TapeRequest.END_REPLAY:
                self._drops_requests = not text and await self._is_cancelled()
                self._cancels_after = 0.0 if text else time.monotonic() + RESPONSE_WAIT_SECONDS
            case TapeRequest.STOP:
                await journal.stop_tape(text[:MAX_TEXT_LENGTH])
            case TapeRequest.DIFFER:
                await journal.differ(text[:MAX_TEXT_LENGTH])
        if request in (TapeRequest.END_REPLAY, TapeRequest.DIFFER):
            self.replay_ended.set()
        return await self.status()

    async def wait_for_replay(self) -> bool:
        """Hold a new HTTP request until the replay has ended. Return False if it must not be sent."""
        if self.replay_ended.is_set() and self._journal.is_cleanup:
            return True
        await self.replay_ended.wait()
        return not self._drops_requests

    @property
    def delays_cancellation(self) -> bool:
        """Whether the function may still be reading a stored response, of which its cleanup must know."""
        journal = self._journal
        return (
            journal.is_recording
            and journal.has_response_beyond_tape
            and time.monotonic() < self._cancels_after
        )

    async def status(self) -> TapeStatus:
        """Return what the function must know now."""
        journal, is_early = self._journal, self.delays_cancellation
        is_cancelled = await self._is_cancelled()
        self._drops_requests |= is_cancelled and is_early and self.replay_ended.is_set()
        return {
            "space": journal.space_until(HALF_FULL),
            "is_stopped": not journal.is_recording,
            "is_cancelled": is_cancelled and not is_early,
            "drops_requests": self._drops_requests,
            # A save would give new keys to the calls that an earlier attempt has made after this point.
            "may_save": not (is_cancelled or journal.is_cleanup or journal.is_behind),
        }

    async def _start(self) -> TapeStart:
        journal = self._journal
        journal.has_tape, journal.may_differ = True, bool(self.volumes)  # not every use of one is noticed
        if journal.is_behind:
            await journal.stop_tape("an attempt without a record of its inputs has begun the turn")
        seed = await self._read_seed()
        if not journal.chunks:
            sealed = self._secrets.seal(self._identity, seed) if self._secrets else seed
            self._sealed_seed = sealed.hex()
            self.replay_ended.set()
        self.was_stopped = not journal.is_recording
        calls = batched(journal.marked_calls.items(), CALLS_PER_PART, strict=False)
        self._parts = [
            *(("failed", key) for key in journal.failed_chunks),
            *(("recorded", key) for key in journal.chunks),
            *(("calls", json.dumps(dict(each))) for each in calls if journal.chunks),
        ][::-1]
        names = list(journal.names.values())
        return {
            "seed": seed.hex(),
            "parts": len(self._parts),
            "names": {variable: names.index(name) for variable, name in journal.names.items()},
            "volumes": self.volumes,
            "status": await self.status(),
        }

    async def _read_seed(self) -> bytes:
        """Return the seed of earlier attempts, or else a new one."""
        for key in [*self._journal.chunks, *self._journal.failed_chunks][:1]:
            try:
                sealed = bytes.fromhex((await self._journal.read_chunk(key)).message)
                seed = self._secrets.unseal(self._identity, sealed) if self._secrets else sealed
                if len(seed) == SEED_BYTES:
                    return seed
            except WetwareError, ValueError:
                pass
            await self._journal.stop_tape("the seed of the turn's random values is damaged or has a lost key")
        return os.urandom(SEED_BYTES)

    async def _read(self) -> tuple[str, str]:
        name, part = self._parts.pop() if self._parts else ("calls", "{}")
        if name == "calls":
            return name, part
        try:
            return name, (await self._journal.read_chunk(part)).result.decode(errors="replace")
        except WetwareError as error:
            await self._journal.stop_tape(f"a part of the turn's inputs is lost ({error})")
            self.replay_ended.set()  # the guest may have nothing left to replay
            return name, "[]"
