"""The server of `ww mcp`, which has one client, and holds its sessions and resources itself.

Invariants:

1. Grants are fixed when the server starts, and are described to the model. The client sends only source code,
   input and files.
2. There are at most `MAX_SESSIONS` sessions. The least recently used one is closed first, but never during a
   step. The next response for its name says that it was closed.
3. The `mcp` package cancels repeatedly, as anyio does, so starting and closing are `uninterrupted`.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Unpack

from wetware import __version__
from wetware.agents.async_session import AsyncSession, run_single_step
from wetware.agents.options import describe_sandbox, with_agent_limits
from wetware.base.uninterrupted import uninterrupted
from wetware.base.units import format_duration
from wetware.mcp.responses import Resources
from wetware.mcp.tools import ToolServer
from wetware.spawn.options import Kind, changed, parse

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

    from mcp.server.mcpserver import MCPServer

    from wetware.agents.async_session import Step
    from wetware.agents.options import SessionSpec
    from wetware.client.remote import RemoteNode
    from wetware.node import Node
    from wetware.sandbox.steps import StepInput

__all__ = ["MAX_SESSIONS", "server"]

MAX_SESSIONS: Final = 8
IDLE_TIMEOUT_SECONDS: Final = 1800.0
"""A session is closed after this long without a snippet."""
_MAX_CLOSED_SESSIONS: Final = 1000
"""The maximum number of closed sessions to remember."""


class _Sessions:
    """The sessions, by the names that the client gives them.

    With `keep`, they are saved and outlive this process (`sandbox/session/local_name.py`).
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
        if why := self._close_reasons.pop(name, ""):  # empty text would erase a loss that its start has found
            session.report_loss(why)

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


@dataclass
class _LocalWorkspace:
    node: Node | RemoteNode
    spec: SessionSpec
    sessions: _Sessions
    python_description: str
    shell_description: str
    resources: Resources = field(default_factory=Resources)
    shell_session: str = ""

    def describe(self, *, for_shell: bool) -> str:
        return self.shell_description if for_shell else self.python_description

    async def run_python(
        self, session: str, source: str, stdin: str, files: Mapping[str, str | bytes]
    ) -> Step:
        if session:
            return await self.sessions.run(session, source, stdin=stdin, files=files)
        return await run_single_step(self.node, source, self.spec, stdin=stdin, files=files)

    async def run_shell(self, session: str, command: str, stdin: str, cwd: str) -> Step:
        self.shell_session = session
        return await self.sessions.step(session, lambda it: it.run_command(command, stdin=stdin, cwd=cwd))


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
    described = with_agent_limits(parse(Kind.AGENT, spec, "server"), node)
    granted = describe_sandbox(described, network=network, objects=functions)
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

    made = ToolServer(
        "wetware", instructions=granted, version=__version__, lifespan=lifespan, log_level="WARNING"
    )
    reachable = describe_sandbox(changed(described, capabilities=None, values=None), network=network)
    workspace = _LocalWorkspace(
        node, spec, sessions, f"{lifetime}\n\n{granted}", f"{lifetime}\n\n{reachable}"
    )
    made.add_sandbox_tools(lambda: workspace, shell_tool=shell_tool)
    return made
