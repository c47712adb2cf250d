"""The Model Context Protocol tool `run_python`, which `ww mcp` serves to agents.

Invariants:

1. Grants are fixed when the server starts, and are described to the model. The client sends only source code,
   input and files.
2. There are at most `MAX_SESSIONS` persistent interpreters, and the least recently used one is closed first.
   The next response for its name says that it was closed.
3. The `mcp` package cancels repeatedly, as anyio does, so starting and closing are `uninterrupted`.
"""

from __future__ import annotations

import asyncio
import base64
import json
from collections import OrderedDict
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Annotated, Any, Final, Unpack, cast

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
from wetware.wasm.wasi.setup import normalize_granted_directories

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.client.remote import RemoteNode
    from wetware.node import Node
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec

__all__ = ["MAX_SESSIONS", "server"]

MAX_SESSIONS: Final = 8
IDLE_TIMEOUT_SECONDS: Final = 1800.0
"""A session is closed after this long without a snippet."""
_MAX_CLOSED_SESSIONS: Final = 1000
"""The maximum number of closed sessions to remember."""

_SESSION_RESET_NOTICE: Final = "the next one starts without its variables and files"
_TOOL_DESCRIPTION: Final = """Run Python code. Returns its output, its last expression's value and new files.

Args:
    source: the code; `await` is allowed at the top level.
    session: an optional name. Variables and files persist between calls with the same name. Without
        it, the code runs in a new interpreter.
    stdin: the code's standard input.
    files: text files by name, in the current directory.

The result has new text files in `files`, and binary ones in `files_base64`. It includes images, as in
a notebook (`display(value)`, or the value of the last expression). HTML charts are not included:
write them to a file.
"""
_IMAGE_TYPES: Final = ("image/png", "image/jpeg", "image/svg+xml")
"""The image formats that are sent to the client, in order of preference."""


class _Sessions:
    """The persistent interpreters, by the names that the client gives them.

    With `keep`, they are saved and outlive this process (`sandbox/named_interpreter.py`).
    """

    def __init__(self, node: Node | RemoteNode, spec: RunSpec, *, keep: bool) -> None:
        self._node = node
        self._spec = spec
        self._keep = keep
        self._interpreters: OrderedDict[str, Interpreter] = OrderedDict()
        self._close_reasons: OrderedDict[str, str] = OrderedDict()  # why a session closed, until reported
        self._start_lock = asyncio.Lock()
        self._running: set[asyncio.Task[Result]] = set()

    async def get_interpreter(self, name: str) -> tuple[Interpreter, str]:
        """Return a session's interpreter, and the reason why its previous interpreter was closed, if any."""
        async with (
            self._start_lock
        ):  # without the lock, two calls with a new name would start two interpreters
            return await uninterrupted(self._get_or_start(name))

    async def run(
        self, python: Interpreter, source: str, *, stdin: str, files: Mapping[str, str] | None
    ) -> Result:
        """Run a snippet in a separate task, so that cancelling the call cancels the snippet exactly once.

        anyio delivers a cancellation again in every event loop iteration. Waiting for the snippet to stop in
        the cancelled task would therefore busy-loop. That would starve the interpreter, which is killed if it
        does not respond in time.
        """
        task = asyncio.create_task(python.run(source, stdin=stdin, files=files))
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        try:
            return await asyncio.shield(task)
        finally:
            task.cancel()

    async def _get_or_start(self, name: str) -> tuple[Interpreter, str]:
        python = self._interpreters.pop(name, None)
        if python is not None and python.ended is not None:
            await self._end(name, python, f"it {python.ended}")
            python = None
        if python is None:
            while len(self._interpreters) >= MAX_SESSIONS:
                await self._end(
                    *self._interpreters.popitem(last=False), f"{MAX_SESSIONS} others were used since"
                )
            if self._keep:  # only a local node has this argument
                python = cast("Node", self._node).interpreter(
                    idle=IDLE_TIMEOUT_SECONDS, keep=name, **self._spec
                )
            else:
                python = self._node.interpreter(idle=IDLE_TIMEOUT_SECONDS, **self._spec)
            python = await python.__aenter__()
        self._interpreters[name] = python
        return python, self._close_reasons.pop(name, "")

    async def _end(self, name: str, python: Interpreter, why: str) -> None:
        lost = not (self._keep and python.alive)
        await python.__aexit__()
        if lost:
            self._close_reasons[name] = why
        if len(self._close_reasons) > _MAX_CLOSED_SESSIONS:
            self._close_reasons.popitem(last=False)

    async def close(self) -> None:
        if self._running:
            await asyncio.wait(self._running)
        while self._interpreters:
            await self._interpreters.popitem()[1].__aexit__()


def server(
    node: Node | RemoteNode,
    network: Sequence[str] = (),
    functions: Sequence[str] = (),
    *,
    keep: bool = False,
    **spec: Unpack[RunSpec],
) -> MCPServer[None]:
    """Create an MCP server whose `run_python` tool runs snippets with the grants in `spec`.

    `network` lists the granted hosts, and `functions` lists the signatures of the granted objects. Both are
    shown to the language model. With `keep`, sessions outlive the server.
    """
    sessions = _Sessions(node, spec, keep=keep)
    after = "the next one resumes from the last saved state" if keep else _SESSION_RESET_NOTICE
    granted = _describe_grants(network, functions, spec)

    @asynccontextmanager
    async def lifespan(_server: MCPServer[None]) -> AsyncIterator[None]:
        try:
            yield
        finally:
            await sessions.close()

    made = MCPServer[None](
        "wetware", instructions=granted, version=__version__, lifespan=lifespan, log_level="WARNING"
    )

    @made.tool(description=f"{_TOOL_DESCRIPTION}\n{granted}")
    async def run_python(
        source: str, session: str = "", stdin: str = "", files: dict[str, str] | None = None
    ) -> Annotated[CallToolResult, dict[str, Any]]:
        try:
            if not session:
                given: RunSpec = {**spec, "stdin": stdin, "files": files}
                result = await node.run(source, **given)
                return _response(result, _result_json(result))
            python, gone = await sessions.get_interpreter(session)
            result = await sessions.run(python, source, stdin=stdin, files=files)
            answer = _result_json(result)
        except WetwareError as error:  # `mcp` hides other exceptions' messages from the model
            raise ToolError(str(error)) from error
        if python.ended is not None:
            answer["session"] = f"ended with this call: {after}"
        elif gone and keep:
            answer["session"] = f"restored from its last saved state, or new; since then, {gone}"
        elif gone:
            answer["session"] = f"new, without the variables and files of the one before: {gone}"
        return _response(result, answer)

    return made


def _describe_grants(network: Sequence[str], functions: Sequence[str], spec: RunSpec) -> str:
    """Describe the grants and limits for the model."""
    dirs = normalize_granted_directories(spec.get("dirs"))
    given = [f"the package {package}" for package in spec.get("packages") or ()]
    given += [f"the directory {each.guest}, to {'write' if each.writable else 'read'}" for each in dirs]
    given += [f"network connections to {place}" for place in network]
    given += [f"the function {function}" for function in functions]
    limits = with_default_limits(spec.get("limits"))
    bounds = [f"{format_size(limits.memory)} of memory", f"{format_size(limits.output or 0)} of output"]
    bounds += [f"{format_duration(limits.cpu)} of CPU time"] if limits.cpu is not None else []
    return (
        "Snippets run in Python 3.14 in a sandbox, which has the standard library"
        + "".join(f"; {each}" for each in given)
        + f"; and nothing else. Each has {', '.join(bounds)}, and {format_duration(limits.deadline or 0)}."
    )


def _response(result: Result, described: dict[str, object]) -> CallToolResult:
    """Build the response: the result as JSON, plus the displayed images."""
    text = TextContent(text=json.dumps(described, ensure_ascii=False))
    images = [image for forms in result.display if (image := _image(forms)) is not None]
    return CallToolResult(content=[text, *images], structured_content=described)


def _image(forms: Mapping[str, str | bytes]) -> ContentBlock | None:
    """Convert a displayed value for the model. SVG is sent as text, since models reject it as an image."""
    media_type = next((each for each in _IMAGE_TYPES if each in forms), "")
    content = forms.get(media_type)
    if isinstance(content, bytes):
        return ImageContent(data=base64.b64encode(content).decode(), mime_type=media_type)
    if content is None:
        return None
    resource = TextResourceContents(uri="snippet:display", mime_type=media_type, text=content)
    return EmbeddedResource(resource=resource)


def _result_json(result: Result) -> dict[str, object]:
    """Return a result as JSON, omitting empty fields."""
    files, others = {}, {}
    for name, content in result.files.items():
        try:
            files[name] = content.decode()
        except UnicodeDecodeError:
            others[name] = base64.b64encode(content).decode()
    fields = {
        "stdout": result.stdout,
        "stderr": result.stderr,
        "value": result.value_repr if result.value is None else repr(result.value),
        "files": files,
        "files_base64": others,
    }
    return {"end": str(result.reason), **{name: what for name, what in fields.items() if what}}
