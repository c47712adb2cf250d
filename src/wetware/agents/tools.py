"""Lets an agent's code call the host's tools as plain functions. The guest side is `_tool_stubs.py`.

Invariants:

1. A tool is a host function: `spawn/calls/object_server.py` checks its arguments, its result and its errors.
   `framework_tools.py` makes such a function of a framework's tool.
2. A tool runs where `call_in` says (`sandbox/call_places.py`), in a copy of the context of the step's caller.
3. Images travel as pixels, of which the arguments of all running calls have at most `MAX_IMAGE_PIXELS`.
4. Saved sessions call `_call_tool(name, args, named)` with plain data, so that form must stay. The shape of
   typed arguments is in `named`, as in any call.
"""

from __future__ import annotations

import json
import re
from contextlib import ExitStack
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.agents.framework_tools import as_host_function
from wetware.agents.tool_signatures import describe_tool, signature_text
from wetware.base.guest_protocol.call_log import CallLog
from wetware.base.steps import Steps, blocking
from wetware.base.typed_values.packing import pack, with_packed_images
from wetware.base.values.plain_values import IMAGE_KEY, unpack_images
from wetware.capnp.rpc.handler_task import ends_program
from wetware.errors import LocalError
from wetware.sandbox.call_places import CallPlace
from wetware.spawn.calls.call_errors import REPORTED_ERRORS
from wetware.spawn.calls.error_replies import RESULT_PROBLEM, error_reply
from wetware.spawn.calls.object_server import ExportedObject
from wetware.spawn.options import CallIn

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable, Mapping

    from wetware.spawn.calls.error_messages import Author

__all__ = ["Tools"]

_T = TypeVar("_T")

MAX_IMAGE_PIXELS: Final = 1 << 24
_MIN_PIXELS_PER_IMAGE: Final = 4096
"""What a smaller image counts as, since it also takes memory that is not pixels."""
_CAPABILITY_NAME: Final = "_call_tool"
_NAME_IN_CALL: Final = re.compile(rb'\[\[("[^"]{1,1000}"),')
"""The start of a call's encoded arguments."""
_IMAGE_IN_CALL: Final = re.compile(re.escape(IMAGE_KEY).encode())
_VARIABLE_PREFIX: Final = "_packed "
# These snippets avoid builtins, which the agent's variables and tools may shadow.
_LOAD_SOURCE: Final = """
import builtins as _builtins

def _load(*sources):
    import types
    module = types.ModuleType("_tools")
    for source in sources:
        _builtins.exec(_builtins.compile(source, "<tool>", "exec"), module.__dict__)
    return module

_conversion, _stubs = _load(*_conversion), _load(_stubs)
"""
_DEFINE_TOOLS_SOURCE: Final = f"""{_LOAD_SOURCE}
_builtins.globals().update(
    {{each[0]: _stubs.create_stub(*each, {_CAPABILITY_NAME}, _conversion) for each in _described}}
)
del _builtins, _load, _conversion, _stubs, _described
"""
_DEFINE_VARIABLES_SOURCE: Final = f"""{_LOAD_SOURCE}
_stubs.define_variables(_builtins.globals(), {_VARIABLE_PREFIX!r}, _conversion)
del _builtins, _load, _conversion, _stubs
"""

_callers: Final[ContextVar[tuple[Tools, ...]]] = ContextVar("tool_callers", default=())
"""Inside a tool, the tools of every session that is waiting for it."""


@cache
def _read_source(path: str) -> str:
    return (Path(__file__).parents[1] / path).read_text(encoding="utf-8")


def _sources() -> dict[str, object]:
    conversion = [_read_source("base/values/declared_fields.py"), _read_source("base/values/plain_values.py")]
    return {"_conversion": conversion, "_stubs": _read_source("agents/_tool_stubs.py")}


class Tools:
    """The tools of one session.

    Args:
        reported_errors: Further exception classes whose messages reach the model.
        call_in: See `SandboxSpec`.
    """

    def __init__(
        self, *, reported_errors: Iterable[type[Exception]] = (), call_in: CallIn | None = None
    ) -> None:
        self._place = CallPlace(call_in, for_tools=True)
        self._server = _ToolServer(self._place, tuple(reported_errors))

    @property
    def capabilities(self) -> dict[str, ExportedObject]:
        """The capabilities that the session's interpreter needs."""
        return {_CAPABILITY_NAME: self._server}

    @property
    def is_calling(self) -> bool:
        """Whether the current code runs on behalf of one of these tools."""
        return self in _callers.get()

    def define(self, tools: Mapping[str, object]) -> tuple[str, dict[str, object]]:
        """Add functions or a framework's tools. Return the snippet that defines all tools, and its values."""
        for name, tool in tools.items():
            self._server.add(name, tool)
        described = [
            [
                name,
                describe_tool(name, tool),
                [*inputs] if isinstance(inputs := getattr(tool, "inputs", None), dict) else [],
            ]
            for name, tool in self._server.tools.items()
        ]
        return _DEFINE_TOOLS_SOURCE, {**_sources(), "_described": described}

    def define_variables(self, variables: Mapping[str, object]) -> tuple[str, dict[str, object]]:
        """Return a snippet that defines variables, converted like the results of tools, and its values."""
        packed = with_packed_images(lambda: {name: pack(each) for name, each in variables.items()})
        sent = {_VARIABLE_PREFIX + name: [each.plain, each.shape] for name, each in packed.items()}
        return _DEFINE_VARIABLES_SOURCE, {**_sources(), **sent}

    def signatures(self) -> list[str]:
        """Return a line for each tool, with its parameters and its purpose."""
        return [describe_tool(name, tool) for name, tool in self._server.tools.items()]

    async def step(self, running: Awaitable[_T]) -> tuple[_T, CallLog]:
        """Await a step for the current task's caller. Also return the calls of tools that it has made."""
        self._server.calls = calls = CallLog([TypeError.__name__])
        before = _callers.set((*_callers.get(), self))
        try:
            return await self._place.step(running), calls
        finally:
            _callers.reset(before)


class _ToolServer(ExportedObject):
    """Serves each tool as a method, which a call names in its first argument."""

    __slots__ = ("calls", "reported_errors", "running", "tools")

    TAKES_FRAMES = False  # it finds the tool's name and the images in the JSON
    has_own_place: Final = True

    def __init__(self, place: CallPlace, reported_errors: tuple[type[Exception], ...]) -> None:
        super().__init__({}, (), lambda: place.current)
        self.calls = CallLog()
        self.reported_errors = reported_errors
        self.running: set[_ToolCall] = set()
        self.tools: dict[str, object] = {}

    def add(self, name: str, tool: object) -> None:
        self._methods[name], is_shielded = as_host_function(name, tool)
        self._known.pop(name, None)
        self.shielded = {**self.shielded, name: is_shielded}
        self.tools[name] = tool

    async def invoke(self, method: str, arguments: bytes | memoryview, *details: object) -> object:  # type: ignore[override]  # it is always called by position
        found = _NAME_IN_CALL.match(arguments)
        name = "" if method or found is None else _decoded_name(found[1])
        if name not in self.tools:
            known = ", ".join(self.tools) or "none"
            return error_reply(LookupError(f"there is no tool {name[:80]!r}; there are: {known}"))
        with ExitStack() as held:
            call = _ToolCall(self, name, held)
            try:
                reply = await super().invoke(name, arguments, *details, adapter=call)  # type: ignore[arg-type]  # as above
            except SystemExit as end:  # of a tool on the node's event loop
                if ends_program(end):
                    raise
                reply = error_reply(RuntimeError("the function raised SystemExit"))
            if reply.get("raised") == TypeError.__name__:
                reply["message"] += f"; call {signature_text(name, self.tools[name])}"
            if reply.get("raised"):
                call.note_error(TypeError() if reply["raised"] == TypeError.__name__ else RuntimeError())
            return reply


def _decoded_name(encoded: bytes) -> str:
    try:
        return str(json.loads(encoded))
    except ValueError:
        return ""


class _ToolCall:
    """One call of a tool. It implements `CallAdapter`, and releases what it holds with `held`."""

    def __init__(self, server: _ToolServer, name: str, held: ExitStack) -> None:
        self._server = server
        self._name = name
        self._held = held
        self._calls = server.calls
        self._text = ""
        self.pixels = 0
        server.running.add(self)
        held.callback(server.running.discard, self)

    def reading(self, sent: object, encoded: bytes | memoryview) -> Steps[object]:
        match sent:
            case [[_, list(args), dict(named)], _]:
                shown = {key: value for key, value in named.items() if type(key) is str}
                self._text = self._held.enter_context(self._calls.call(self._name, args, shown))
                if _IMAGE_IN_CALL.search(encoded):
                    yield from blocking(lambda: unpack_images([args, named], self._reserve_pixels))
                return [args, named]
        raise TypeError("a call of a tool must have its name, a list and a dictionary")

    def shown_error(self, error: Exception, author: Author, *, has_run: bool) -> Exception | None:
        if has_run:  # a model would otherwise repeat the call
            problem = f"{self._name} {RESULT_PROBLEM}: {error}"
            return RuntimeError(problem) if isinstance(error, LocalError) else None
        listed = self._server.reported_errors
        if not isinstance(error, listed) or not author._replace(listed=listed).shows(error):
            return None
        return (
            error if isinstance(error, REPORTED_ERRORS) else RuntimeError(f"{type(error).__name__}: {error}")
        )

    def note_error(self, error: Exception) -> None:
        if self._text:
            self._calls.count_error(self._text, error)

    def _reserve_pixels(self, count: int) -> None:
        self.pixels += max(count, _MIN_PIXELS_PER_IMAGE)
        if sum(each.pixels for each in self._server.running.copy()) > MAX_IMAGE_PIXELS:
            raise ValueError(
                f"the images in running tool calls have more than {MAX_IMAGE_PIXELS} pixels: "
                "send fewer or smaller ones"
            )
