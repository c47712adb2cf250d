"""Appends a line of JSON to a file for each request, when the request has ended.

Invariants:

1. A line has no text that a client has chosen: no header, host name, query or parameter. So it has no token.
2. A line is appended with one write, so the lines of several processes do not mix.
3. Requests that no quota has admitted add a bounded number of lines per second.

Tests: `tests/gateway/test_access_log.py`.
"""

from __future__ import annotations

import json
import logging
import os
import re
import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.kept.records import ID_LENGTH

if TYPE_CHECKING:
    from pathlib import Path

    from starlette.types import ASGIApp, Message, Receive, Scope, Send

__all__ = ["AccessLog", "check_access_log", "note_access"]

log: Final = logging.getLogger("wetware.gateway")

LOGGED_ID_LENGTH: Final = 8
"""The whole id of a sandbox with public ports would open them."""
MAX_REFUSALS: Final = 20
"""Per `REFUSAL_PERIOD`. Without it, a stranger could fill the disk."""
REFUSAL_PERIOD: Final = 1.0
_SCOPE_KEY: Final = "wetware.access"
_OVER_QUOTA: Final = 413, 429, 503
_SANDBOX_ID: Final = re.compile(f"[0-9a-f]{{{ID_LENGTH}}}")
_OPEN_FLAGS: Final = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK


def note_access(scope: Scope, account: str, sandbox: str = "", port: int = 0) -> None:
    """Record for the log as which account a request acts, and where it is addressed."""
    scope[_SCOPE_KEY] = account, sandbox, port


def check_access_log(path: Path) -> None:
    """Create the file if it is missing. Raises `LocalError` if it cannot be written."""
    try:
        _append(path, b"")
    except OSError as error:
        raise LocalError(f"cannot write to {path}: {error.strerror}; change --access-log") from None


class AccessLog:
    """The ASGI application in front of all others."""

    def __init__(self, app: ASGIApp, path: Path) -> None:
        self._app = app
        self._path = path
        self._is_failing = False
        self._period_ends = 0.0
        self._refusals = 0  # in this period
        self._skipped = 0  # since the last line

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request, and log it."""
        began = time.monotonic()
        status = 0

        async def send_and_note(message: Message) -> None:
            nonlocal status
            status = message.get("status", status)
            await send(message)

        try:
            await self._app(scope, receive, send_and_note)
        finally:
            entry = _entry(scope, status, time.monotonic() - began)
            if (entry["account"] is None or status in _OVER_QUOTA) and not self._count_refusal():
                self._skipped += 1
            else:
                self._write({**entry, "skipped": self._skipped})
                self._skipped = 0

    def _count_refusal(self) -> bool:
        """Return whether this period has room for another line about a refusal."""
        if (now := time.monotonic()) >= self._period_ends:
            self._period_ends = now + REFUSAL_PERIOD
            self._refusals = 0
        self._refusals += 1
        return self._refusals <= MAX_REFUSALS

    def _write(self, entry: dict[str, object]) -> None:
        try:
            _append(self._path, f"{json.dumps(entry)}\n".encode())
        except OSError as error:
            if not self._is_failing:
                log.warning("requests are missing from the access log %s: %s", self._path, error.strerror)
            self._is_failing = True
        else:
            self._is_failing = False


def _entry(scope: Scope, status: int, seconds: float) -> dict[str, object]:
    account, sandbox, port = scope.get(_SCOPE_KEY, ("", "", 0))
    parameters = scope.get("path_params", {})
    sandbox = sandbox or parameters.get("sandbox_id") or parameters.get("sandbox", "")
    return {
        "time": datetime.now(UTC).isoformat(timespec="milliseconds"),
        "client": scope["client"][0] if scope.get("client") else None,
        "account": account or None,
        "sandbox": sandbox[:LOGGED_ID_LENGTH] if _SANDBOX_ID.fullmatch(sandbox) else None,
        "port": port or None,
        "method": scope.get("method"),  # the parser accepts only a fixed list
        "route": _route_of(scope),
        "status": status,
        "seconds": round(seconds, 3),
    }


def _route_of(scope: Scope) -> str | None:
    """Return the path with the names of its parameters instead of their values; None without a route."""
    if isinstance(pattern := getattr(scope.get("route"), "path_format", None), str):
        return pattern
    segments = scope["path"].split("/")  # FastAPI does not name its plain routes
    names = {value: f"{{{name}}}" for name, value in scope.get("path_params", {}).items() if value}
    if "endpoint" not in scope or not names.keys() <= set(segments):
        return None
    return "/".join(names.get(each, each) for each in segments)


def _append(path: Path, line: bytes) -> None:
    """Open the file for each line, so that it can be rotated without a signal."""
    descriptor = os.open(path, _OPEN_FLAGS, 0o600)
    try:
        while line:  # after a short write, the next one reports the full disk
            line = line[os.write(descriptor, line) :]
    finally:
        os.close(descriptor)
