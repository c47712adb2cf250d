"""E2B's routes that run code in a sandbox, and that ask whether it is running."""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
from typing import TYPE_CHECKING, Final

from fastapi import APIRouter, Request
from pydantic import TypeAdapter
from pydantic.dataclasses import dataclass
from starlette.responses import Response

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import WetwareError
from wetware.gateway.e2b.common import KEEP_ALIVE_SECONDS, Stream, Strings, addressed, parse, unsupported
from wetware.gateway.e2b.events import Event, Events, error_event, text_event
from wetware.gateway.errors import HttpError
from wetware.kept.client import RelayedSandbox
from wetware.kept.records import SandboxOptions

if TYPE_CHECKING:
    from collections.abc import Iterable


__all__ = ["router"]

router = APIRouter(include_in_schema=False)

_HEADERS_SECONDS: Final = 1.0
"""When a silent snippet's response begins. Clients have a shorter timeout for that than for the code."""
_PREFIXES: Final = {"python": "", "bash": "%%bash\n"}
_SWAP_VARIABLES: Final = """\
SLOT = (lambda env, new: (
    {name: env.pop(name, None) for name in new},
    env.update({name: value for name, value in new.items() if value is not None}),
)[0])(__import__("os").environ, globals().get("SLOT", {}))"""
"""Exchanges environment variables with those in a dictionary. It has no value, which would replace `_`."""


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

    async def produce(stream: Stream) -> None:
        async def keep_alive() -> None:
            await asyncio.sleep(_HEADERS_SECONDS)
            await stream.write(b"")
            while True:
                await asyncio.sleep(KEEP_ALIVE_SECONDS)
                await _send(stream, [{"type": "keepalive"}])

        keeping = asyncio.create_task(keep_alive())
        try:
            with addressed(request) as sandbox:
                await _run_with_variables(
                    RelayedSandbox(sandbox), stream, prefix + given.code, given.env_vars or {}
                )
        except WetwareError as error:
            if not stream.has_begun:
                raise
            await _send(stream, [error_event("SandboxError", str(error))])
        finally:
            keeping.cancel()

    return Stream(produce, "application/x-ndjson")


async def _run_with_variables(
    sandbox: RelayedSandbox, stream: Stream, code: str, variables: dict[str, str]
) -> None:
    notices: dict[str, None] = {}

    async def set_variables(stack: contextlib.AsyncExitStack) -> None:
        slot = f"__variables_{secrets.token_hex(8)}__"
        swap = _SWAP_VARIABLES.replace("SLOT", slot)
        result = await sandbox.run(swap, values={slot: variables})
        notices[sandbox.notice] = None  # an older node sends it only once
        if not result.ok:
            raise HttpError(400, f"the variables could not be set: {result.stderr[-500:] or result.reason}")
        stack.push_async_callback(restore_variables, f"{swap}; del {slot}")

    async def restore_variables(source: str) -> None:
        with contextlib.suppress(LookupError):  # the sandbox was killed
            await uninterrupted(sandbox.run(source))

    events = Events()
    async with contextlib.AsyncExitStack() as stack:
        if variables:
            await uninterrupted(set_variables(stack))  # or they could stay set
        result = await sandbox.run(
            code, on_output=lambda name, content: _send(stream, events.of_output(name, content))
        )
        notices[sandbox.notice] = None
        reports = [text_event("stderr", f"ww: {each}\n") for each in notices if each]
        await _send(stream, [*reports, *events.of_result(result)])
        await sandbox.confirm()


async def _send(stream: Stream, events: Iterable[Event]) -> None:
    await stream.write("".join(f"{json.dumps(each)}\n" for each in events).encode())
