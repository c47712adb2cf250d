"""The Model Context Protocol tools `run_python` and `run_shell`, which `ww mcp` serves to agents.

Invariants:

1. Grants are fixed when the server starts, and are described to the model. The client sends only source code,
   input and files.
2. There are at most `MAX_SESSIONS` sessions. The least recently used one is closed first, but never during a
   step. The next response for its name says that it was closed.
3. The `mcp` package cancels repeatedly, as anyio does, so starting and closing are `uninterrupted`.
"""

from __future__ import annotations

import asyncio
import base64
from collections import OrderedDict
from contextlib import AsyncExitStack, asynccontextmanager
from typing import TYPE_CHECKING, Annotated, Final, Unpack

from mcp.server.mcpserver import MCPServer
from mcp.server.mcpserver.exceptions import ToolError
from mcp.types import CallToolResult  # noqa: TC002 - `mcp` evaluates the tool's annotations

from wetware import __version__
from wetware.agents.answers import join_texts
from wetware.agents.async_session import AsyncSession, run_single_step
from wetware.agents.options import describe_sandbox
from wetware.base.uninterrupted import uninterrupted
from wetware.base.units import format_duration
from wetware.errors import LocalError, WetwareError
from wetware.mcp.responses import RESOURCE_PREFIX, Resources, response

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence

    from mcp.server.lowlevel.helper_types import ReadResourceContents
    from mcp.server.mcpserver import Context
    from mcp.types import InputRequiredResult
    from pydantic import AnyUrl

    from wetware.agents.async_session import Step, StepInput
    from wetware.agents.options import SessionSpec
    from wetware.client.remote import RemoteNode
    from wetware.node import Node

__all__ = ["MAX_SESSIONS", "server"]

MAX_SESSIONS: Final = 8
IDLE_TIMEOUT_SECONDS: Final = 1800.0
"""A session is closed after this long without a snippet."""
_MAX_CLOSED_SESSIONS: Final = 1000
"""The maximum number of closed sessions to remember."""

_TOOL_DESCRIPTION: Final = """Run Python code. Returns its output, its last expression's value and new files.

Args:
    source: the code; `await` is allowed at the top level.
    session: an optional name. Variables and files persist between calls with the same name. Without
        it, the code runs in a new interpreter.
    stdin: the code's standard input.
    files: text files to create, by name ("a.csv" or "/mnt/data/a.csv").
    files_base64: binary files to create, by name, in base64.

The result has small new text files in `files`, and small binary ones in `files_base64`. It includes images,
as in a notebook (`display(value)`, or the value of the last expression). Larger files and HTML charts are
named in `resources`.
"""
_SHELL_DESCRIPTION: Final = """Run a bash command. Returns its output and its exit code.

It has GNU bash, grep and sed, jq, busybox's file and text tools, and `python`. There is no git or compiler.

Args:
    command: the command. Each call starts a new shell, so `cd` and variables do not persist.
    session: files persist between calls with the same name, and `run_python` sees them under that name.
    stdin: the command's standard input.
    cwd: its working directory.
"""


class _Sessions:
    """The sessions, by the names that the client gives them.

    With `keep`, they are saved and outlive this process (`sandbox/named_interpreter.py`).
    """

    def __init__(self, node: Node | RemoteNode, spec: SessionSpec, *, keep: bool) -> None:
        self._node = node
        self._spec = spec
        self._keep = keep
        self._open: OrderedDict[str, AsyncSession] = OrderedDict()
        self._close_reasons: OrderedDict[str, str] = OrderedDict()  # why a session closed, until reported
        self._start_lock = asyncio.Lock()  # or two calls with a new name would start two sessions
        self._queued: list[str] = []  # the session of each call that holds that lock or waits for it

    async def run(self, name: str, source: str, **given: Unpack[StepInput]) -> Step:
        """Run Python code in the session with this name."""
        return await self.step(name, lambda session: session.run(source, **given))

    async def step(self, name: str, work: Callable[[AsyncSession], Awaitable[Step]]) -> Step:
        """Run a step in the session with this name."""
        if name not in self._open or name in self._queued:  # a call must not overtake one of its session
            self._queued.append(name)
            try:
                async with self._start_lock:
                    if name not in self._open:
                        await self._make_room()
                        await uninterrupted(self._start(name))
            finally:
                self._queued.remove(name)
        self._open.move_to_end(name)
        session = self._open[name]
        step = await work(session)
        if step.ended is not None:  # the next call with this name may come from another conversation
            session.report_loss(f"it {step.ended}")
        return step

    async def _start(self, name: str) -> None:
        keep = name if self._keep else None
        session = AsyncSession(self._node, idle=IDLE_TIMEOUT_SECONDS, keep=keep, **self._spec)
        self._open[name] = await session.__aenter__()
        session.report_loss(self._close_reasons.pop(name, ""))

    async def _make_room(self) -> None:
        while len(self._open) >= MAX_SESSIONS:
            if idle := [name for name, session in self._open.items() if not session.is_busy]:
                # Removed before any `await`, or a step could start in it.
                await uninterrupted(self._evict(idle[0], self._open.pop(idle[0])))
                continue
            waits = [asyncio.create_task(session.wait_until_idle()) for session in self._open.values()]
            try:
                await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for wait in waits:
                    wait.cancel()

    async def _evict(self, name: str, session: AsyncSession) -> None:
        loss = session.unreported_loss
        self._close_reasons[name] = loss or f"{MAX_SESSIONS} others were used since"
        if len(self._close_reasons) > _MAX_CLOSED_SESSIONS:
            self._close_reasons.popitem(last=False)
        await session.close()
        if self._keep and not loss:  # only now, because saving can fail
            del self._close_reasons[name]

    async def close(self) -> None:
        async with AsyncExitStack() as stack:  # if one cannot be saved, the others still are
            while self._open:
                stack.push_async_callback(self._open.popitem()[1].close)


class _Server(MCPServer[None]):
    """Serves the files that responses link to. A resource template would give them all one media type."""

    linked: Resources

    async def read_resource(
        self, uri: AnyUrl | str, context: Context[None, object] | None = None
    ) -> Iterable[ReadResourceContents] | InputRequiredResult:
        if str(uri).startswith(RESOURCE_PREFIX):
            return [self.linked.read(str(uri))]
        return await super().read_resource(uri, context)


def server(
    node: Node | RemoteNode,
    network: Sequence[str] = (),
    functions: Sequence[str] = (),
    *,
    keep: bool = False,
    shell_tool: bool = False,
    **spec: Unpack[SessionSpec],
) -> MCPServer[None]:
    """Create an MCP server whose `run_python` tool runs snippets with the grants in `spec`.

    `network` lists the granted hosts, and `functions` lists the signatures of the granted objects. Both are
    shown to the language model, and by default taken from `spec`. With `keep`, sessions outlive the server.
    `shell_tool` adds the tool `run_shell`, which needs the extra `shell` on the node.
    """
    sessions = _Sessions(node, spec, keep=keep)
    granted = describe_sandbox(spec, network=network, objects=functions)
    lifetime = (
        "Sessions are saved, and do not expire."
        if keep
        else f"A session ends after {format_duration(IDLE_TIMEOUT_SECONDS)} without a call, or when "
        f"{MAX_SESSIONS} others were used since."
    )

    @asynccontextmanager
    async def lifespan(_server: MCPServer[None]) -> AsyncIterator[None]:
        try:
            yield
        finally:
            await sessions.close()

    made = _Server(
        "wetware", instructions=granted, version=__version__, lifespan=lifespan, log_level="WARNING"
    )
    made.linked = Resources()

    @made.tool(description=f"{_TOOL_DESCRIPTION}\n{lifetime}\n\n{granted}")
    async def run_python(
        source: str,
        session: str = "",
        stdin: str = "",
        files: dict[str, str] | None = None,
        files_base64: dict[str, str] | None = None,
    ) -> Annotated[CallToolResult, dict[str, object]]:
        try:
            uploads = _uploads(files or {}, files_base64 or {})
            if session:
                step = await sessions.run(session, source, stdin=stdin, files=uploads)
            else:
                step = await run_single_step(node, source, spec, stdin=stdin, files=uploads)
        except WetwareError as error:  # `mcp` hides other exceptions' messages from the model
            raise ToolError(join_texts(str(error))) from error
        return response(step, made.linked)

    async def run_shell(
        command: str, session: str = "default", stdin: str = "", cwd: str = "/"
    ) -> Annotated[CallToolResult, dict[str, object]]:
        try:
            step = await sessions.step(
                session or "default", lambda it: it.run_command(command, stdin=stdin, cwd=cwd)
            )
        except WetwareError as error:
            raise ToolError(join_texts(str(error))) from error
        return response(step, made.linked)

    if shell_tool:
        reachable = describe_sandbox({**spec, "capabilities": None, "values": None}, network=network)
        made.tool(description=f"{_SHELL_DESCRIPTION}\n{lifetime}\n\n{reachable}")(run_shell)
    return made


def _uploads(texts: Mapping[str, str], encoded: Mapping[str, str]) -> dict[str, str | bytes]:
    files: dict[str, str | bytes] = {**texts}
    for name, content in encoded.items():
        if name in files:
            raise LocalError(f"the file {name!r} is in both `files` and `files_base64`: send it once")
        try:
            files[name] = base64.b64decode("".join(content.split()), validate=True)
        except ValueError as error:
            raise LocalError(f"the file {name!r} is not base64 ({error}): send text in `files`") from None
    return files
