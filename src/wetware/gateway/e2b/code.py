"""E2B's routes that run code in a sandbox, and that ask whether it is running."""

from __future__ import annotations

import asyncio
import json
import re
from typing import TYPE_CHECKING, Final

from fastapi import APIRouter, Request
from pydantic import TypeAdapter
from pydantic.dataclasses import dataclass
from starlette.responses import Response

from wetware.errors import WetwareError
from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import KEEP_ALIVE_SECONDS, Stream, Strings, addressed, parse, unsupported
from wetware.gateway.e2b.events import Event, Events, error_event, text_event
from wetware.gateway.errors import HttpError, status_of
from wetware.kept.client import RelayedSandbox
from wetware.kept.records import SandboxOptions

if TYPE_CHECKING:
    from collections.abc import Iterable


__all__ = ["router"]

router = APIRouter(include_in_schema=False)

_HEADERS_SECONDS: Final = 1.0
"""When a silent snippet's response begins. Clients have a shorter timeout for that than for the code."""
_PREFIXES: Final = {"python": "", "bash": "%%bash\n"}
_FIRST_INDENT: Final = re.compile(r"^([ \t]*+)[^\s#]", re.MULTILINE)


@dataclass
class _Execution:
    code: str
    language: str | None = None
    context_id: str | None = None
    env_vars: Strings | None = None


_EXECUTION: Final = TypeAdapter(_Execution)


@router.get("/health")
async def _health(request: Request) -> Response:
    with addressed(request) as sandbox:
        if (await sandbox.info()).paused:
            raise HttpError(502, "The sandbox was not found among the running ones: connect to resume it")
    return Response(status_code=204)


@router.post("/execute")
async def _execute(request: Request) -> Response:
    given = parse(_EXECUTION, await request.body())
    if given.context_id:
        raise unsupported("a further context")
    if (prefix := _PREFIXES.get((given.language or "python").lower())) is None:
        raise unsupported(f"the language {given.language!r:.40}")
    if given.env_vars:
        SandboxOptions(env=given.env_vars).checked()
    source = prefix + given.code if prefix else _dedented(given.code)

    async def produce(stream: Stream) -> None:
        async def keep_alive() -> None:
            await asyncio.sleep(_HEADERS_SECONDS)
            await stream.write(b"")
            while True:
                await asyncio.sleep(KEEP_ALIVE_SECONDS)
                await _send(stream, [{"type": "keepalive"}])

        keeping = asyncio.create_task(keep_alive())
        try:
            with addressed(request) as sandbox, caller_of(request).running():
                relayed = RelayedSandbox(sandbox, quiet=True, omit_files=True)
                await _run_with_variables(relayed, stream, source, given.env_vars or {})
        except WetwareError as error:
            # If the sandbox is gone, the response breaks off as on E2B, and so its clients raise.
            if not stream.has_begun or status_of(error) == 502:
                raise
            await _send(stream, [error_event("SandboxError", str(error))])
            if status_of(error) == 401 or status_of(error) >= 500:  # or it would pass for the code's own
                raise
        finally:
            keeping.cancel()

    return Stream(produce, "application/x-ndjson")


def _dedented(code: str) -> str:
    """Remove the first statement's indentation from all lines, as E2B's notebook kernel does."""
    found = _FIRST_INDENT.search(code)
    return f"\n{code}".replace(f"\n{found[1]}", "\n")[1:] if found else code


async def _run_with_variables(
    sandbox: RelayedSandbox, stream: Stream, code: str, variables: dict[str, str]
) -> None:
    events = Events()

    async def on_output(name: str, content: bytes) -> None:
        await _send(stream, events.of_output(name, content))

    result = await sandbox.run_with_env(code, variables, on_output)
    reports = [text_event("stderr", f"ww: {sandbox.notice}\n")] if sandbox.notice else []
    await _send(stream, [*reports, *events.of_result(result)])
    await sandbox.confirm()


async def _send(stream: Stream, events: Iterable[Event]) -> None:
    await stream.write("".join(f"{json.dumps(each)}\n" for each in events).encode())
