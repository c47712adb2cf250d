"""SandboxFusion's `POST /run_code`: one fresh process for each request."""

from __future__ import annotations

import asyncio
import base64
import codecs
import json
import posixpath
import re
from typing import TYPE_CHECKING, AnyStr, Final

from fastapi import APIRouter, Request
from fastapi.exceptions import RequestValidationError
from pydantic import Field, TypeAdapter, ValidationError
from pydantic.dataclasses import dataclass
from starlette.responses import JSONResponse, Response, StreamingResponse

from wetware.gateway.caller import caller_of
from wetware.gateway.errors import HttpError
from wetware.gateway.run_queue import run_when_possible
from wetware.process.reasons import DEADLINE

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from wetware.tokens.client import RunOutcome

__all__ = ["router"]

router = APIRouter(include_in_schema=False)

_LABEL_HEADER: Final = "wetware-isolation-label"
_LARGE_BYTES: Final = 1 << 20
_PIECE_BYTES: Final = 3 << 16
"""A multiple of 3, so that pieces in base64 can be joined."""
_MAX_STRINGS: Final = 4096
"""More than a request has with the maximum number of files."""
_OVERFLOW: Final = re.compile(r"OverflowError|<= sys\.maxsize|valid range for (prec|Emax|Emin)")
"""The errors of Python, `islice` and `decimal` for a number that is too large."""
_OVERFLOW_MESSAGE: Final = "sizes and C's `long` have 32 bits here, so the code may work on 64-bit Linux"


@dataclass
class RunCodeRequest:
    """The fields of a request that matter for Python. The template decides on all other limits."""

    code: str
    language: str
    stdin: str | None = None
    run_timeout: float = Field(default=10.0, gt=0)
    memory_limit_MB: int = Field(default=-1, lt=1 << 40)  # noqa: N815 - its name in the protocol
    files: dict[str, str | None] = Field(default_factory=dict, max_length=1000, fail_fast=True)
    fetch_files: list[str] = Field(default_factory=list, max_length=1000, fail_fast=True)


_REQUEST: Final = TypeAdapter(RunCodeRequest)
_to_json: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


async def run_code(request: Request) -> Response:
    """Run Python source, and return its output and the requested files."""
    caller = caller_of(request)
    given = _parse(await request.body(), caller.settings.max_body)
    if given.language != "python":
        raise HttpError(501, f"the language {given.language!r:.40} is not supported: use 'python'")
    fetched = {name: posixpath.normpath(name) for name in given.fetch_files}
    if len(set(fetched.values())) < len(fetched):  # each spelling would add a copy to the response
        raise HttpError(400, "fetch_files names a file in two ways: use one")
    stdin = given.stdin or ""
    arguments: dict[str, object] = {
        "source": given.code,
        "template": request.path_params.get("template", ""),
        # As text, a character can take six bytes in the message to the node.
        "stdin": stdin.encode() if len(stdin) > _LARGE_BYTES else stdin,
        "files": {
            posixpath.normpath(name): _decode(name, text)
            for name, text in given.files.items()
            if text is not None
        },
        "fetch": list(fetched.values()),
        "seconds": given.run_timeout,
    }
    if labels := request.headers.getlist(_LABEL_HEADER):
        arguments["label"] = "\n".join(labels)  # a proxy may add its own to one that the end user has sent
    memory = given.memory_limit_MB << 20 if given.memory_limit_MB > 0 else None
    run = await run_when_possible(caller, **arguments, memory=memory, large=True)
    files = {name: run["files"][path] for name, path in fetched.items() if path in run["files"]}
    reply = _reply(run, bool(fetched) and not files)
    size = sum(map(len, (run["stdout"], run["stderr"], *files.values())))
    if size <= _LARGE_BYTES:
        return Response("".join(_pieces(reply, run, files)), media_type="application/json")
    try:
        caller.charge.add_bytes(size)  # a client that does not read would keep it in memory
    except HttpError:
        if run.get("repeatable"):
            raise
        # After a status that means "retry", the client would repeat the run's effects.
        problem = f"the code has run, but the gateway has no room for its response of {size} bytes"
        raise HttpError(507, f"{problem}: send fewer runs at once, or raise --max-upload") from None
    return StreamingResponse(_in_turns(_pieces(reply, run, files)), media_type="application/json")


async def ping(_: Request) -> Response:
    """Answer SandboxFusion's health check."""
    return JSONResponse("pong")


# Plain routes, because FastAPI's handling of parameters is a noticeable part of a short run.
router.add_route("/run_code", run_code, ["POST"])
router.add_route("/templates/{template}/run_code", run_code, ["POST"])  # clients append `/run_code` to a URL
router.add_route("/v1/ping", ping, ["GET"])
router.add_route("/templates/{template}/v1/ping", ping, ["GET"])


def _parse(body: bytes, max_body: int) -> RunCodeRequest:
    """Return a valid request, of which only the input and the files' content may exceed `max_body`."""
    size = 0
    if len(body) > max_body:  # the parser needs far more time and memory for values than for text
        parts = body.replace(b"\\\\", b"").replace(b'\\"', b"").split(b'"', 2 * _MAX_STRINGS)
        size = sum(map(len, parts[::2]))
    if size <= max_body:
        try:
            given = _REQUEST.validate_json(body)
        except ValidationError as error:
            raise RequestValidationError(error.errors()) from None
        if sum(map(len, (given.code, *given.files, *given.fetch_files))) <= max_body:
            return given
    raise HttpError(413, f"apart from its input and files, the body exceeds {max_body} bytes: see --max-body")


def _reply(run: RunOutcome, lacks_files: bool) -> dict[str, object]:
    """Return the response without the output and the files. Its last field is `run_result`."""
    timed_out, code = run["limit"] in (DEADLINE, "cpu"), run["exit_code"]
    notes = []
    if code is None:
        notes = [run["reason"], *(["a stopped run returns no files"] if lacks_files else [])]
    elif code and _OVERFLOW.search(str(run["stderr"][-1000:])):
        notes = [_OVERFLOW_MESSAGE]
    code = (None if timed_out else -9) if code is None else code & 0xFF  # Linux keeps only this byte
    return {
        # Never "SandboxError": clients retry that, and the code would reach the same limit again.
        "status": "Success" if code == 0 else "Failed",
        "message": "; ".join(notes),
        "compile_result": None,
        "executor_pod_name": None,
        "run_result": {
            "status": "TimeLimitExceeded" if timed_out else "Finished",
            "execution_time": run["seconds"],
            "cpu_time": run["cpu"],
            "return_code": code,
        },
    }


def _pieces(reply: dict[str, object], run: RunOutcome, files: dict[str, bytes]) -> Iterator[str]:
    """Yield the response in JSON. As a whole, it could take many times the memory that is charged."""
    yield _to_json(reply).removesuffix("}}")
    for name, output in ("stdout", run["stdout"]), ("stderr", run["stderr"]):
        yield f',"{name}":"'
        texts = (
            _split(output)
            if isinstance(output, str)
            else codecs.iterdecode(_split(output), "utf-8", "replace")
        )
        yield from (_to_json(text)[1:-1] for text in texts)
        yield '"'
    yield '},"files":{'
    for number, (name, content) in enumerate(files.items()):
        yield f'{"," if number else ""}{_to_json(name)}:"'
        yield from (base64.b64encode(each).decode() for each in _split(content))
        yield '"'
    yield "}}"


def _split(content: AnyStr) -> Iterator[AnyStr]:
    return (content[start : start + _PIECE_BYTES] for start in range(0, len(content), _PIECE_BYTES))


async def _in_turns(pieces: Iterator[str]) -> AsyncIterator[str]:
    for piece in pieces:
        yield piece
        await asyncio.sleep(0)  # sending to a fast client never waits, and would hold up all others


def _decode(name: str, text: str) -> bytes:
    try:
        return base64.b64decode(text.replace("\n", ""), validate=True)
    except ValueError:
        raise HttpError(400, f"the content of the file {name!r:.100} is invalid: use base64") from None
