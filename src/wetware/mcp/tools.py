"""The tools `run_python` and `run_shell`, for any transport and any place where their code runs.

The client sends only source code, input and files. The grants are those of a `Workspace`.
"""

from __future__ import annotations

import base64
import inspect
import json
import os
import re
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Final, Protocol

from mcp.server.mcpserver import MCPServer
from mcp.server.mcpserver.exceptions import ResourceError, ResourceNotFoundError, ToolError
from mcp.types import CallToolResult

from wetware.agents.answers import join_texts
from wetware.errors import LocalError, WetwareError
from wetware.mcp.responses import RESOURCE_PREFIX, resource_contents, response, with_field

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from mcp.server.lowlevel.helper_types import ReadResourceContents
    from mcp.server.mcpserver import Context
    from mcp.types import InputRequiredResult, Tool
    from pydantic import AnyUrl

    from wetware.agents.async_session import Step
    from wetware.mcp.responses import ResourceStore

__all__ = ["ToolServer", "Workspace"]

_MAX_REPORTED_ARGUMENTS: Final = 10
_MAX_NAME_LENGTH: Final = 40
_SHELL_SESSION: Final = "default"
_MISSING_PATTERN: Final = re.compile(r"^(ModuleNotFoundError|FileNotFoundError): ", re.MULTILINE)
_UNDEFINED_PATTERN: Final = re.compile(r"^NameError: ", re.MULTILINE)
_NO_SESSION_HINT: Final = (
    "If an earlier call has created or installed what is missing, pass the same `session` in each call: a "
    "call without one keeps nothing."
)
_TOOL_DESCRIPTION: Final = """Run Python code. Returns its output, its last expression's value and new files.

Args:
    source: the code; `await` is allowed at the top level.
    session: an optional name. Variables and files persist between calls with the same name. Without
        it, the code runs in a new interpreter. "default" has the files and packages of `run_shell`.
    stdin: the code's standard input.
    files: text files to create, by name ("a.csv" or "/mnt/data/a.csv").
    files_base64: binary files to create, by name, in base64.

The result has small new text files in `files`, and small binary ones in `files_base64`. It includes images,
as in a notebook (`display(value)`, or the value of the last expression). Larger files and HTML charts are
named in `resources`.
"""
_SHELL_DESCRIPTION: Final = """Run a bash command. Returns its output and its exit code.

It has bash, GNU's file and text tools, git, make, jq, sqlite3 and `python`. It has no compiler, node or rg.

Args:
    command: the command. Each call starts a new shell, so `cd` and variables do not persist.
    session: files persist between calls with the same name, and `run_python` sees them if it is given that
        name, which is "default" unless you choose one.
    stdin: the command's standard input.
    cwd: its working directory.
"""


class Workspace(Protocol):
    """The sessions and resources of a client."""

    @property
    def resources(self) -> ResourceStore:
        """Stores what does not fit into a response."""

    def describe(self, *, for_shell: bool) -> str:
        """Tell a model how long sessions last, and what code or commands can use; empty to hide the tool."""

    @property
    def shell_session(self) -> str | None:
        """The session of the latest `run_shell`; "" if there was none, and None if that is unknown."""

    async def run_python(
        self, session: str, source: str, stdin: str, files: Mapping[str, str | bytes]
    ) -> Step:
        """Run code in a session, or in a new interpreter if the name is empty."""

    async def run_shell(self, session: str, command: str, stdin: str, cwd: str) -> Step:
        """Run a command in a session."""


class ToolServer(MCPServer[None]):
    """Serves the tools, and the files that their responses link to."""

    _workspace: Callable[[], Workspace]
    _parameters: Mapping[str, Mapping[str, object]] = {}

    def add_sandbox_tools(self, workspace: Callable[[], Workspace], *, shell_tool: bool) -> None:
        """Add the tools. `workspace` returns that of the current request."""
        self._workspace = workspace

        async def run_python(
            source: str,
            session: str = "",
            stdin: str = "",
            files: dict[str, str] | None = None,
            files_base64: dict[str, str] | None = None,
        ) -> Annotated[CallToolResult, dict[str, object]]:
            with _reported_as(ToolError):
                uploads = _uploads(files or {}, files_base64 or {})
                step = await workspace().run_python(session, source, stdin, uploads)
            step = _with_session_hint(step, session, workspace().shell_session if shell_tool else "")
            return await response(step, workspace().resources)

        async def run_shell(
            command: str, session: str = _SHELL_SESSION, stdin: str = "", cwd: str = "/"
        ) -> Annotated[CallToolResult, dict[str, object]]:
            with _reported_as(ToolError):
                step = await workspace().run_shell(session or _SHELL_SESSION, command, stdin, cwd)
            return await response(step, workspace().resources)

        self._parameters = {
            tool.__name__: inspect.signature(tool).parameters for tool in (run_python, run_shell)
        }
        self.add_tool(run_python, description=_TOOL_DESCRIPTION)
        if shell_tool:
            self.add_tool(run_shell, description=_SHELL_DESCRIPTION)

    async def call_tool(
        self, name: str, arguments: dict[str, object], context: Context[None, object] | None = None
    ) -> CallToolResult | InputRequiredResult:
        """Call a tool, and report unknown arguments. A refusal would break clients that add their own."""
        result = await super().call_tool(name, arguments, context)
        unknown = sorted(arguments.keys() - self._parameters.get(name, arguments).keys())
        if unknown and isinstance(result, CallToolResult):
            names = [each[:_MAX_NAME_LENGTH] for each in unknown[:_MAX_REPORTED_ARGUMENTS]]
            return with_field(result, "ignored_arguments", names)
        return result

    async def run_stdio_async(self) -> None:
        """Serve stdin and stdout until the end of input. Raises `LocalError` if either fails."""
        with ExitStack() as modes:
            # The SDK bypasses `sys.stdin` and `sys.stdout`, and would take an empty pipe for EOF.
            for descriptor in (0, 1):
                modes.callback(os.set_blocking, descriptor, os.get_blocking(descriptor))
                os.set_blocking(descriptor, True)
            try:
                await super().run_stdio_async()
            except ExceptionGroup as group:
                if isinstance(error := group.exceptions[0], OSError):
                    raise LocalError(f"cannot read stdin or write stdout: {error.strerror}") from None
                raise

    async def list_tools(self) -> list[Tool]:
        """List the tools, with the grants of the current workspace."""
        tools = []
        for tool in await super().list_tools():
            if tool.description not in (_TOOL_DESCRIPTION, _SHELL_DESCRIPTION):  # added by the program
                tools.append(tool)
            elif granted := self._workspace().describe(for_shell=tool.name == "run_shell"):
                tools.append(tool.model_copy(update={"description": f"{tool.description}\n{granted}"}))
        return tools

    async def read_resource(
        self, uri: AnyUrl | str, context: Context[None, object] | None = None
    ) -> Iterable[ReadResourceContents] | InputRequiredResult:
        """Read a linked file. A resource template would give them all one media type."""
        if not str(uri).startswith(RESOURCE_PREFIX):
            return await super().read_resource(uri, context)
        with _reported_as(ResourceError):
            found = await self._workspace().resources.find(str(uri).removeprefix(RESOURCE_PREFIX))
        if found is None:
            raise ResourceNotFoundError(f"the resource {str(uri)[:120]!r} has expired: write the file again")
        return [resource_contents(found)]


@contextmanager
def _reported_as(kind: type[Exception]) -> Iterator[None]:
    try:
        yield
    except WetwareError as error:  # `mcp` hides other exceptions' messages from the model
        raise kind(join_texts(str(error))) from error


def _with_session_hint(step: Step, session: str, shell_session: str | None) -> Step:
    """Say which `session` to pass, if code has missed something that another call may have left."""
    if step.result.ok:
        return step
    # If that is unknown, the default is a fair guess only for a call that has named no session either.
    other = ("" if session else _SHELL_SESSION) if shell_session is None else shell_session
    is_missing = _MISSING_PATTERN.search(step.result.stderr)
    if is_missing and other not in ("", session):
        name = json.dumps(other, ensure_ascii=False)
        hint = (
            f"This code did not run in the session {name}. To use what `run_shell` has written or installed "
            f"there, pass session={name}."
        )
    elif not session and (is_missing or _UNDEFINED_PATTERN.search(step.result.stderr)):
        hint = _NO_SESSION_HINT
    else:
        return step
    return replace(step, notice=f"{step.notice} {hint}".strip())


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
