"""A blocking interpreter session for agent frameworks that do not use asyncio.

A framework's tools are blocking functions. The host therefore calls them in threads, and snippets call them
as plain functions, without `await`.
"""

from __future__ import annotations

import asyncio
import inspect
import os
from contextvars import ContextVar
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Self, Unpack

from wetware.blocking import run_on_background_node
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.node import Node
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec

__all__ = ["Session", "describe_failure", "format_result", "told", "truncate_middle"]

MAX_PROMPT_CHARACTERS: Final = 50_000
_CALL_TOOL_NAME: Final = "_call_tool"
_DEFINE_TOOLS_SOURCE: Final = f"""
def _tool(name):
    import asyncio

    def call(*args, **named):
        return asyncio.run({_CALL_TOOL_NAME}(name, list(args), named))

    call.__name__ = name
    return call

for _name in _names:
    globals()[_name] = _tool(_name)
"""
_calling_session: Final[ContextVar[Session | None]] = ContextVar("calling_session", default=None)
"""Inside a tool, the session whose snippet called it."""


class Session:
    """A persistent interpreter that is restarted if it ends.

    The interpreter runs on the same background node that `wetware.run` uses.

    Args:
        idle, keep: See `Node.interpreter`. Without `keep`, a session ends after an hour without a snippet.
        **spec: The session's arguments, grants and limits; see `RunSpec`.
    """

    def __init__(
        self, *, idle: float | str = 3600.0, keep: str | None = None, **spec: Unpack[RunSpec]
    ) -> None:
        self._tools: dict[str, Callable[..., Any]] = {}
        self._setup: dict[str, dict[str, Any]] = {}
        capabilities = {**(spec.pop("capabilities", None) or {}), _CALL_TOOL_NAME: self._call}
        self._options: dict[str, Any] = {**spec, "idle": idle, "keep": keep, "capabilities": capabilities}
        self._lock = asyncio.Lock()
        self._closed = False
        self._pid = os.getpid()
        self._python = run_on_background_node(self._start)

    async def _start(self, node: Node) -> Interpreter:
        return await node.interpreter(**self._options).__aenter__()

    async def _restart_interpreter(self, node: Node) -> str:
        """Replace an interpreter that has ended, and return a restart notice for the language model."""
        reason = self._python.ended
        await self._python.close()
        self._python = await self._start(node)
        for source, values in self._setup.items():
            await self._python.run(source, values=values)
        state = "are as they were last saved" if self._options["keep"] else "from earlier code are gone"
        return f"The interpreter {reason} and was restarted: variables, imports and files {state}.\n"

    async def _call(self, name: str, args: list[Any], named: dict[str, Any]) -> Any:
        tool = self._tools.get(name)
        if tool is None:
            raise LookupError(f"there is no tool {name!r}")
        return await asyncio.to_thread(_call_blocking, self, tool, args, named)

    def define(self, tools: Mapping[str, Callable[..., Any]]) -> None:
        """Let snippets call these sync or async functions. Arguments and results must be plain data."""
        self._tools.update(tools)
        self.set_up(_DEFINE_TOOLS_SOURCE, {"_names": list(self._tools)})

    def set_up(self, source: str, values: Mapping[str, Any] | None = None) -> None:
        """Run a setup snippet now, and again whenever the interpreter is restarted."""
        self.run(source, values=values)
        self._setup.setdefault(source, {}).update(values or {})

    def run(self, source: str, **given: Any) -> Result:
        """Run a snippet; see `Interpreter.run`.

        If the interpreter ended before or during this snippet, it is restarted, and `stderr` says so.
        """
        if os.getpid() != self._pid:
            raise LocalError(f"this session belongs to process {self._pid}: create a new one after a fork")
        if _calling_session.get() is self:
            raise LocalError("a tool cannot run code in the session that waits for it: use a second session")
        return run_on_background_node(lambda node: self._run(node, source, given))

    async def _run(self, node: Node, source: str, given: dict[str, Any]) -> Result:
        async with self._lock:  # otherwise parallel calls would each start an interpreter
            before = await self._restart_interpreter(node) if self._interpreter_has_ended else ""
            result = await self._python.run(source, **given)
            after = await self._restart_interpreter(node) if self._interpreter_has_ended else ""
        return replace(result, stderr_bytes=before.encode() + result.stderr_bytes + after.encode())

    @property
    def _interpreter_has_ended(self) -> bool:
        return not self._closed and not self._python.alive

    def close(self) -> None:
        """End the session. In a forked child, this leaves the parent's session open."""
        self._closed = True
        if os.getpid() == self._pid:
            run_on_background_node(lambda _node: self._python.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


def _call_blocking(session: Session, tool: Callable[..., Any], args: list[Any], named: dict[str, Any]) -> Any:
    """Call a tool in this thread.

    An async tool runs on its own event loop, so that it cannot block the node's event loop.
    """
    _calling_session.set(session)  # in this call's own copy of the context
    try:
        result = tool(*args, **named)
    except StopIteration as error:  # a future cannot hold it, so the snippet would wait until its deadline
        raise RuntimeError("the tool raised StopIteration") from error
    return asyncio.run(result) if inspect.iscoroutine(result) else result


def truncate_middle(text: str, max_length: int = MAX_PROMPT_CHARACTERS) -> str:
    """Cut the middle out of a text that is too long for a prompt, and say how much is missing."""
    if len(text) <= max_length:
        return text
    half = max_length // 2
    return f"{text[:half]}\n[... {len(text) - 2 * half} characters omitted ...]\n{text[len(text) - half :]}"


def describe_failure(result: Result) -> str:
    """Return the result's standard error, plus the exit reason if no traceback explains the failure."""
    explained = result.ok or (result.exit_code == 1 and result.stderr)
    return f"{result.stderr.rstrip()}\n{'' if explained else result.reason}".strip()


def format_result(result: Result, max_length: int = MAX_PROMPT_CHARACTERS) -> str:
    """Describe a result for a model: output, errors and value, cut to about `max_length` characters."""
    value = result.value_repr if result.value is None else repr(result.value)
    parts = [part for part in (result.stdout.rstrip(), describe_failure(result), value.rstrip()) if part]
    return "\n".join(truncate_middle(part, max_length // len(parts)) for part in parts)


told = format_result  # the former name
