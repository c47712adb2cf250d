"""Converts requests and responses to the messages of `actors.capnp`, and back."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.turns import checked_key
from wetware.durable_actors.core.records import MAIL_PREFIX, checked_class_name
from wetware.durable_actors.core.turn import (
    MAX_SPENT_RECEIPTS,
    Effect,
    Link,
    Origin,
    Reply,
    Request,
    Response,
    Status,
)
from wetware.durable_actors.core.turn_queue import MAX_DEPTH
from wetware.errors import LocalError, RemoteError
from wetware.spawn.calls.call_errors import MAX_TRACEBACK_LENGTH
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES
from wetware.work.core.call_keys import WorkClaim
from wetware.work.core.records import WORK_PREFIX

if TYPE_CHECKING:
    from wetware.schema import actors_capnp as wire

__all__ = ["check_method", "origin_fields", "read_origin", "read_reply", "read_request"]
__all__ += ["read_receipts", "read_response", "request_fields", "response_fields"]

_ID_PATTERN: Final = re.compile("[0-9a-f]{32}")
_RECEIPT_PATTERN: Final = re.compile(r"[\w.-]{1,64}/(receipt/[0-9]{20}-|held/([0-9a-f]{32}/)?)[0-9a-f]{32}")
_LISTING_PATTERN: Final = re.compile(r"\w[\w.-]{0,63}/held/[0-9a-f]{32}/[0-9a-f]{32}")
_MAX_CHANGE_BYTES: Final = 1000
_MAX_NAME_LENGTH: Final = 80
_MAX_MESSAGE_LENGTH: Final = 100_000
_MAX_RUN_LENGTH: Final = 200
_INVALID_ORIGIN: Final = "invalid origin of a call: upgrade the node that has sent it"


def check_method(method: str, arguments: bytes | memoryview) -> None:
    """Raise `LocalError` if no class could accept a call."""
    if len(method) > _MAX_NAME_LENGTH or not method.isidentifier():
        raise LocalError(f"invalid method {method!r:.80}: call a durable actor's method by its name")
    if len(arguments) > MAX_ARGUMENT_BYTES:
        raise LocalError(f"the arguments are larger than {MAX_ARGUMENT_BYTES} bytes as JSON: send less")


def request_fields(request: Request) -> wire.Request_Fields:
    """Return a request without its origin."""
    return {
        "name": request.name,
        "key": request.key,
        "method": request.method,
        "arguments": request.arguments,
        "id": request.id,
        "stamp": request.stamp,
        "attempt": request.attempt,
        "is_repeated": request.is_repeated,
        "has_key": request.has_key,
        "is_detailed": request.is_detailed,
    }


def read_request(sent: wire.Request, origin: Origin) -> Request:
    """Return a received request. Raises `LocalError`."""
    method = sent.method
    arguments = sent.arguments
    check_method(method, arguments)
    if not _ID_PATTERN.fullmatch(call_id := sent.id):
        raise LocalError(f"invalid id of a call {call_id!r:.80}: use 32 hexadecimal digits")
    return Request(
        name=checked_class_name(sent.name),
        key=checked_key(sent.key),
        method=method,
        arguments=bytes(arguments),
        id=call_id,
        stamp=sent.stamp,
        attempt=sent.attempt,
        is_repeated=sent.is_repeated,
        has_key=sent.has_key,
        is_detailed=sent.is_detailed,
        origin=origin,
    )


def origin_fields(origin: Origin) -> wire.Origin_Fields:
    """Return an origin for another node."""
    claim = origin.claim or WorkClaim("", 0, "")
    return {
        "claim": claim.record,
        "claim_version": claim.version,
        "run": claim.run,
        "epoch": origin.epoch,
        "depth": origin.depth,
        "holders": origin.holders,
        "timeout": origin.timeout,
        "links": [
            {"record": record, "change": change, "run": run, "epoch": epoch}
            for record, change, run, epoch in origin.links
        ],
        "stale_after": origin.stale_after,
        "must_be_known": origin.must_be_known,
        "keeps_error": origin.keeps_error,
    }


def read_origin(sent: wire.Origin, account: str) -> Origin:
    """Return the origin that another node has stated for an account. Raises `LocalError`."""
    claim = WorkClaim(sent.claim, sent.claim_version, sent.run[:_MAX_RUN_LENGTH]) if sent.claim else None
    own_records = (f"{WORK_PREFIX}{account}/", f"{MAIL_PREFIX}{account}/")
    is_foreign = claim is not None and not claim.record.startswith(own_records)
    if sent.depth > MAX_DEPTH or is_foreign or len(sent.links) > sent.depth + 1:
        raise LocalError(_INVALID_ORIGIN)
    # Only a turn's call has a timeout. An origin that was left out reads as zeros.
    timeout = sent.timeout if sent.depth and sent.timeout >= 0 else math.inf
    holders = tuple(sent.holders[:MAX_DEPTH])
    retry = tuple(map(_read_link, sent.links)), sent.stale_after, sent.must_be_known, sent.keeps_error
    return Origin(claim, sent.epoch, sent.depth, holders, timeout, *retry)


def _read_link(sent: wire.Origin_Link) -> Link:
    is_valid = _LISTING_PATTERN.fullmatch(sent.record) and (not sent.run or _ID_PATTERN.fullmatch(sent.run))
    if not is_valid or len(sent.change) > _MAX_CHANGE_BYTES:
        raise LocalError(_INVALID_ORIGIN)
    return Link(sent.record, bytes(sent.change), sent.run, sent.epoch)


def response_fields(response: Response) -> wire.Response_Fields:
    """Return a response for a client or another node."""
    if response.status is not Status.DONE:
        return {"status": int(response.status), "reason": response.reason, "time": response.time}
    result, raised, message, traceback = response.reply
    reply: wire.Reply_Fields = {"result": result}
    if raised:
        reply |= {"raised": raised, "message": message, "traceback": traceback}
    if not response.receipts:
        return {"reply": reply, "effect": int(response.effect)}
    return {"reply": reply, "receipts": " ".join(response.receipts), "effect": int(response.effect)}


def read_receipts(sent: str) -> tuple[str, ...]:
    """Return those of the received names that are receipts, so that no other record can be deleted."""
    names = sent.split(" ", MAX_SPENT_RECEIPTS)[:MAX_SPENT_RECEIPTS]
    return tuple(filter(_RECEIPT_PATTERN.fullmatch, names))


def read_reply(sent: wire.Reply) -> Reply:
    """Return a received reply, with its texts cut to their limits."""
    if not (raised := sent.raised):
        return Reply(bytes(sent.result))
    message = sent.message[:_MAX_MESSAGE_LENGTH]
    return Reply(
        bytes(sent.result), raised[:_MAX_NAME_LENGTH], message, sent.traceback[-MAX_TRACEBACK_LENGTH:]
    )


def read_response(sent: wire.Response) -> Response:
    """Return a received response. Raises `RemoteError`."""
    if not (status := sent.status):
        effect = Effect(sent.effect) if sent.effect <= Effect.DEAD_END else Effect.CHANGED
        return Response(Status.DONE, read_reply(sent.reply), "", 0, read_receipts(sent.receipts), effect)
    if status > max(Status):
        raise RemoteError(f"a node has sent the unknown status {status}: upgrade wetware")
    return Response(Status(status), reason=sent.reason, time=sent.time)
