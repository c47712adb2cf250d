"""Encodes requests to `wetware/guest/snippets.py`, and extracts its replies from the snippet's output.

Invariants:

1. The guest is untrusted: an unreadable reply stays in the output, and is reported as an exceeded limit.
2. `MAX_REPLY_BYTES` bounds the memory and time that the host spends decoding a reply.
3. A file whose name would escape the directory in which the caller saves it is dropped.
4. A reply is decoded in steps (`base/steps.py`), and at most twice, however slowly its files arrive.
"""

from __future__ import annotations

import contextlib
import secrets
import sys
from typing import TYPE_CHECKING, Any, Final, Self, Unpack, cast

from wetware.base.guest_protocol.snippet_request import MAX_TRACEBACK_LENGTH, MAX_VALUE_BYTES
from wetware.base.steps import finish, in_steps
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding, encoding
from wetware.errors import LocalError
from wetware.process.reasons import Limit
from wetware.sandbox.result import ExceptionInfo
from wetware.sandbox.result_values import refused_value
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.python.bundle import (
    MAIN_FILE_NAME,
    SNIPPET_RUNNER_SOURCE,
    BundleError,
    check_name,
    create_archive,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.base.steps import Steps

__all__ = [
    "SNIPPET_RUNNER_PROGRAM",
    "Snippet",
    "encode_inputs",
    "encode_request",
    "exceeded_limit",
    "extracting_reply",
    "new_token",
    "reported_text",
    "result_fields",
    "served_account",
    "with_length_prefix",
]

SNIPPET_RUNNER_PROGRAM: Final = create_archive({MAIN_FILE_NAME: SNIPPET_RUNNER_SOURCE})

MAX_REPLY_BYTES: Final = 3 * MAX_VALUE_BYTES
"""The maximum size of a reply in bytes: the value, displayed items and file names, but not file contents."""

_LENGTH_HEX_DIGITS: Final = 8
_MAX_ERROR_NAME_LENGTH: Final = 200
_MAX_REPORT_LENGTH: Final = 300


class Snippet(str):
    """Source with further fields of its request, except false ones. Only wetware passes it to `run`."""

    __slots__ = ("fields",)
    fields: Request

    def __new__(cls, source: str, /, **fields: Unpack[Request]) -> Self:
        snippet = super().__new__(cls, source)
        snippet.fields = cast("Request", {name: value for name, value in fields.items() if value})
        return snippet


def new_token() -> str:
    """Return a random token that marks one process's replies in its output.

    The token is unpredictable, so a snippet's source cannot contain it.
    """
    return secrets.token_hex(16)


def encode_request(content: Mapping[str, object]) -> bytes:
    """Encode a request with a length prefix. Raises `LocalError` if it is not plain data."""
    return with_length_prefix(plain_data.encode_converted(content))


def served_account(spawner: object) -> str | None:
    """Return the account whose work a node runs through `spawner`; None for a program's own spawner."""
    return getattr(spawner, "served_account", None)


async def encode_inputs(content: Mapping[str, object], account: str | None) -> bytes:
    """Like `encode_request`, but in steps for a `served_account`, whose plain data nothing else changes."""
    if account is None:
        return encode_request(content)
    return with_length_prefix(await in_steps(encoding(content, large_numbers=False), 0, None, account))


def with_length_prefix(encoded: bytes) -> bytes:
    """Prefix an encoded request with its length."""
    if len(encoded) >= 1 << 32:
        raise LocalError("the snippet, its values and its files are larger than 4 GiB")
    return len(encoded).to_bytes(4, "big") + encoded


def exceeded_limit(reply: Mapping[str, Any] | None, output: bytearray, token: str) -> Limit | None:
    """Return the exceeded `Limit` if the snippet's reply or result value was too large, or else None.

    `output` must be the process's complete output.
    """
    if reply is None:
        return Limit("reply", None, MAX_REPLY_BYTES) if token.encode() in output else None
    if "too_large" not in reply:
        return None
    size = reply["too_large"]  # the guest's claim, which must not break the formatting of the exit reason
    return Limit("value", size if isinstance(size, int) and 0 <= size < 1 << 63 else None, MAX_VALUE_BYTES)


def result_fields(reply: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the fields of a `Result` that come from the reply."""
    reply = reply or {}
    shown = reply.get("display", ())  # only `extracting_reply` makes a tuple, which it has checked
    return {
        "value": _value_of(reply) if "repr" in reply else reply.get("value"),
        "value_repr": text if isinstance(text := reply.get("repr"), str) else "",
        "error": _exception_info(reply) if "error" in reply or "interrupted" in reply else None,
        "display": shown if isinstance(shown, tuple) else finish(_checking_display(shown)),
        "files": reply.get("files", {}),
    }


def _value_of(reply: Mapping[str, object]) -> object:
    if "dropped" in reply:
        return refused_value(reported_text(reply, "dropped"))
    if "value" in reply or "too_large" in reply:
        return reply.get("value")
    return refused_value(f"{reported_text(reply, 'repr'):.80} is not plain data")  # from a guest before 0.4


def reported_text(reply: Mapping[str, object], field: str) -> str:
    """Return a field of an action's reply as short, printable text, which is empty if it is not text."""
    text = reply.get(field)
    return "".join(filter(str.isprintable, text[:_MAX_REPORT_LENGTH])) if isinstance(text, str) else ""


def _exception_info(reply: Mapping[str, object]) -> ExceptionInfo | None:
    if "error" not in reply:  # every session sends "interrupted" after an exception
        return ExceptionInfo()
    match reply["error"]:
        case {"name": str(name), "message": str(message), "traceback": str(traceback)}:
            return ExceptionInfo(
                name[:_MAX_ERROR_NAME_LENGTH], message[:MAX_VALUE_BYTES], traceback[:MAX_TRACEBACK_LENGTH]
            )
    return None


def _checking_display(shown: object) -> Steps[tuple[object, ...]]:
    valid = []
    for forms in shown if isinstance(shown, list) else ():
        if _is_valid_display_item(forms):
            valid.append(forms)
        yield 1
    return tuple(valid)


def _is_valid_display_item(forms: object) -> bool:
    return isinstance(forms, dict) and all(
        isinstance(name, str) and isinstance(content, str | bytes) for name, content in forms.items()
    )


def extracting_reply(output: bytearray, token: str) -> Steps[dict[str, Any] | int]:
    """Remove the reply from the output, and return it. The output may grow meanwhile.

    The reply's `files` are a mapping from names to bytes. If there is no complete, valid reply, return the
    size that the output must reach before another attempt can succeed.
    """
    begin = output.find(token.encode())
    head = begin + len(token)
    content = head + _LENGTH_HEX_DIGITS
    if begin < 0 or len(output) < content:
        return len(output) + 1
    try:
        size = int(output[head:content], 16)
        if not 0 <= size <= MAX_REPLY_BYTES:
            return sys.maxsize
        end = content + size
        if len(output) < end:
            return end
        reply = cast("dict[str, Any]", (yield from decoding(bytes(output[content:end]))))
        files, arrived = {}, len(output)
        for name, size in reply.get("files", ()):
            if not isinstance(size, int) or size < 0:
                return sys.maxsize
            with contextlib.suppress(BundleError):
                check_name(name)
                files[name] = copy_range(output, end, end + size) if end + size <= arrived else b""
            end += size
            yield 1
    except ValueError, TypeError, AttributeError:
        return sys.maxsize
    if arrived < end:
        return end
    if "display" in reply:
        reply["display"] = yield from _checking_display(reply["display"])
    del output[begin:end]
    reply["files"] = files
    return reply
