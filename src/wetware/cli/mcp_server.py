"""The tool `run_python` of the Model Context Protocol, which `ww mcp` serves to agents.

Rules that hold here:

1. The grants of snippets are set at the start of the server, and the model is told of them. The client sends
   source, input and files.
2. There are at most `MAX_SESSIONS` lasting interpreters; the one that was used least recently ends first. The
   next answer under its name says that it is gone.
3. The protocol's package cancels as anyio does, again and again: starting and ending are `uninterrupted`.
"""

from __future__ import annotations

import asyncio
import base64
import json
from collections import OrderedDict
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Annotated, Any, Final, Unpack

from mcp.server.mcpserver import MCPServer
from mcp.server.mcpserver.exceptions import ToolError
from mcp.types import (
    CallToolResult,
    ContentBlock,
    EmbeddedResource,
    ImageContent,
    TextContent,
    TextResourceContents,
)

from wetware import __version__
from wetware.base.uninterrupted import uninterrupted
from wetware.base.units import format_duration, format_size
from wetware.errors import WetwareError
from wetware.sandbox.run import with_default_limits

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.client.remote import RemoteNode
    from wetware.node import Node
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec

__all__ = ["MAX_SESSIONS", "server"]

MAX_SESSIONS: Final = 8
IDLE: Final = 1800.0
"""Seconds without a snippet after which a session ends."""
_MAX_NAMES: Final = 1000
"""Names of sessions that have ended."""

_AFTER_END: Final = "the next one begins without its variables and files"
_TOOL: Final = """Run Python source; gives what it prints, the value of its last expression and its new files.

Args:
    source: the source; `await` is allowed at the top level.
    session: a name: variables and files stay for the next call with the same one. Without it, the
        interpreter is new.
    stdin: what the source can read from standard input.
    files: text files by name, in the current directory.

The answer has new text files as `files`, and others as `files_base64`. Images that values show, as in
a notebook, are part of it (`display(value)`, or the value of the last expression). Charts in HTML are not:
write them to a file.
"""
_IMAGES: Final = ("image/png", "image/jpeg", "image/svg+xml")
"""The forms in which the client is given what was shown: of several, the first."""


class _Sessions:
    """The lasting interpreters, by the names that the client gives them.

    With `keep`, they outlive this program (`sandbox/kept_interpreter.py`).
    """

    def __init__(self, node: Node | RemoteNode, spec: RunSpec, *, keep: bool) -> None:
        self._node = node
        self._spec: Any = spec
        self._keep = keep
        self._kept: OrderedDict[str, Interpreter] = OrderedDict()
        self._gone: OrderedDict[str, str] = OrderedDict()  # why, until the client is told
        self._starting = asyncio.Lock()
        self._running: set[asyncio.Task[Result]] = set()

    async def of(self, name: str) -> tuple[Interpreter, str]:
        """The interpreter of a session; and, if it is a new one, the reason for which the last one ended."""
        async with self._starting:  # without the lock, two calls with a new name would start two interpreters
            return await uninterrupted(self._found_or_started(name))

    async def run(self, python: Interpreter, source: str, **inputs: Any) -> Result:
        """Run a snippet in a task of its own, which a cancelled call cancels exactly once.

        anyio repeats a cancellation in every turn of the loop. A call that waited for the interruption would
        keep the loop spinning and starve the interpreter, which is killed if it does not answer in time.
        """
        task = asyncio.create_task(python.run(source, **inputs))
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        try:
            return await asyncio.shield(task)
        finally:
            task.cancel()

    async def _found_or_started(self, name: str) -> tuple[Interpreter, str]:
        python = self._kept.pop(name, None)
        if python is not None and python.ended is not None:
            await self._end(name, python, f"it {python.ended}")
            python = None
        if python is None:
            while len(self._kept) >= MAX_SESSIONS:
                await self._end(*self._kept.popitem(last=False), f"{MAX_SESSIONS} others were used since")
            kept: Any = {"keep": name} if self._keep else {}
            python = await self._node.interpreter(idle=IDLE, **kept, **self._spec).__aenter__()
        self._kept[name] = python
        return python, self._gone.pop(name, "")

    async def _end(self, name: str, python: Interpreter, why: str) -> None:
        lost = not (self._keep and python.alive)
        await python.__aexit__()
        if lost:
            self._gone[name] = why
        if len(self._gone) > _MAX_NAMES:
            self._gone.popitem(last=False)

    async def close(self) -> None:
        if self._running:
            await asyncio.wait(self._running)
        while self._kept:
            await self._kept.popitem()[1].__aexit__()


def server(
    node: Node | RemoteNode,
    network: Sequence[str] = (),
    functions: Sequence[str] = (),
    *,
    keep: bool = False,
    **spec: Unpack[RunSpec],
) -> MCPServer[None]:
    """An MCP server with the tool `run_python`, for snippets with the grants of `spec`.

    `network` names the hosts in these grants, `functions` says how their objects are called. With `keep`,
    sessions outlive the server.
    """
    sessions = _Sessions(node, spec, keep=keep)
    after = "the next one goes on from where it was saved last" if keep else _AFTER_END
    granted = _grants(network, functions, spec)

    @asynccontextmanager
    async def lifespan(_server: MCPServer[None]) -> AsyncIterator[None]:
        try:
            yield
        finally:
            await sessions.close()

    made = MCPServer[None](
        "wetware", instructions=granted, version=__version__, lifespan=lifespan, log_level="WARNING"
    )

    @made.tool(description=f"{_TOOL}\n{granted}")
    async def run_python(
        source: str, session: str = "", stdin: str = "", files: dict[str, str] | None = None
    ) -> Annotated[CallToolResult, dict[str, Any]]:
        try:
            if not session:
                given: RunSpec = {**spec, "stdin": stdin, "files": files}
                result = await node.run(source, **given)
                return _answer(result, _described(result))
            python, gone = await sessions.of(session)
            result = await sessions.run(python, source, stdin=stdin, files=files)
            answer = _described(result)
        except WetwareError as error:  # of any other, the package tells the model nothing
            raise ToolError(str(error)) from error
        if python.ended is not None:
            answer["session"] = f"ended with this call: {after}"
        elif gone and keep:
            answer["session"] = f"as it was saved last, or new; since then, {gone}"
        elif gone:
            answer["session"] = f"new, without the variables and files of the one before: {gone}"
        return _answer(result, answer)

    return made


def _grants(network: Sequence[str], functions: Sequence[str], spec: RunSpec) -> str:
    """The grants of snippets, in words for the model."""
    dirs: Any = spec.get("dirs") or ()
    given = [f"the package {package}" for package in spec.get("packages") or ()]
    given += [f"the directory {each.guest}, to {'write' if each.writable else 'read'}" for each in dirs]
    given += [f"network connections to {place}" for place in network]
    given += [f"the function {function}" for function in functions]
    limits = with_default_limits(spec.get("limits"))
    bounds = [f"{format_size(limits.memory)} of memory", f"{format_size(limits.output or 0)} of output"]
    bounds += [f"{format_duration(limits.cpu)} of processor time"] if limits.cpu is not None else []
    return (
        "Snippets run in Python 3.14 in a sandbox, which has the standard library"
        + "".join(f"; {each}" for each in given)
        + f"; and nothing else. Each has {', '.join(bounds)}, and {format_duration(limits.deadline or 0)}."
    )


def _answer(result: Result, described: dict[str, Any]) -> CallToolResult:
    """The answer to the client: the result as JSON, and the images that it shows."""
    text = TextContent(text=json.dumps(described, ensure_ascii=False))
    images = [image for forms in result.display if (image := _image(forms)) is not None]
    return CallToolResult(content=[text, *images], structured_content=described)


def _image(forms: Mapping[str, str | bytes]) -> ContentBlock | None:
    """The picture of a shown thing for a model. Models take no images in SVG, but read it as text."""
    media_type = next((each for each in _IMAGES if each in forms), "")
    content = forms.get(media_type)
    if isinstance(content, bytes):
        return ImageContent(data=base64.b64encode(content).decode(), mime_type=media_type)
    if content is None:
        return None
    resource = TextResourceContents(uri="snippet:display", mime_type=media_type, text=content)
    return EmbeddedResource(resource=resource)


def _described(result: Result) -> dict[str, Any]:
    """A result as JSON, without empty fields."""
    files, others = {}, {}
    for name, content in result.files.items():
        try:
            files[name] = content.decode()
        except UnicodeDecodeError:
            others[name] = base64.b64encode(content).decode()
    told = {
        "stdout": result.stdout,
        "stderr": result.stderr,
        "value": result.value_repr if result.value is None else repr(result.value),
        "files": files,
        "files_base64": others,
    }
    return {"end": str(result.reason), **{name: what for name, what in told.items() if what}}
