"""Lets an agent's code call the host's tools as plain functions. The guest side is `_tool_stubs.py`.

Invariants:

1. A tool runs where `call_in` says (`sandbox/call_places.py`), in a copy of the context of the step's caller.
   An async tool is cancelled with its call.
2. The model learns of wrong arguments, and of the errors that are meant for it. Others are only logged
   (`spawn/calls/error_replies.py`).
3. A function is called before its arguments are judged, because it may accept more than it declares.
   Only pydantic's constraints and hidden arguments (`hidden_arguments.py`) are checked first.
4. The images in the arguments of all running calls have at most `MAX_IMAGE_PIXELS` pixels.
5. Saved sessions call `_call_tool(name, args, named)`, so that form must stay.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
import threading
from contextvars import ContextVar
from functools import cache, partial
from pathlib import Path
from traceback import walk_tb
from typing import TYPE_CHECKING, Final, TypeVar, cast

from wetware.agents.hidden_arguments import unexpected_keywords
from wetware.agents.tool_signatures import (
    LangChainTool,
    ToolSignature,
    is_langchain_tool,
    is_plain_langchain_tool,
)
from wetware.base.guest_protocol.call_log import CallLog
from wetware.base.uninterrupted import uninterrupted
from wetware.base.values import plain_data
from wetware.base.values.plain_values import pack_image, to_sendable, unpack_images
from wetware.capnp.rpc.handler_task import ends_program
from wetware.errors import LocalError
from wetware.sandbox.call_places import CallPlace
from wetware.spawn.calls.call_errors import REPORTED_ERRORS
from wetware.spawn.calls.callers import is_interruption, run_in_context
from wetware.spawn.calls.shielding import marks_of
from wetware.spawn.calls.typed import check_not_fixed
from wetware.spawn.options import CallIn

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping

    from wetware.spawn.calls.reply_forms import ResultHint

__all__ = ["Tools"]

_T = TypeVar("_T")

MAX_IMAGE_PIXELS: Final = 1 << 24
_MIN_PIXELS_PER_IMAGE: Final = 4096
"""What a smaller image counts as, since it also takes memory that is not pixels."""
_CAPABILITY_NAME: Final = "_call_tool"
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
"""
_DEFINE_TOOLS_SOURCE: Final = f"""{_LOAD_SOURCE}
_conversion, _stubs = _load(*_conversion), _load(_stubs)
_builtins.globals().update(
    {{name: _stubs.create_stub(name, text, {_CAPABILITY_NAME}, _conversion) for name, text in _described}}
)
del _builtins, _load, _conversion, _stubs, _described
"""
_DEFINE_VARIABLES_SOURCE: Final = f"""{_LOAD_SOURCE}
def _unpack(names, conversion):
    for name in [name for name in names if name.startswith({_VARIABLE_PREFIX!r})]:
        names[name.removeprefix({_VARIABLE_PREFIX!r})] = conversion.unpack_images(names.pop(name))

_unpack(_builtins.globals(), _load(*_conversion))
del _builtins, _load, _conversion, _unpack
"""

_log = logging.getLogger(__name__)
_callers: Final[ContextVar[tuple[Tools, ...]]] = ContextVar("tool_callers", default=())
"""Inside a tool, the tools of every session that is waiting for it."""


class _ReportedTypeError(TypeError, ValueError):
    """Reaches the guest because it is a `ValueError`, and is raised there as its first base class."""


class _RefusedCallError(_ReportedTypeError):
    """The arguments were refused before the tool was called."""


class _ReportedRuntimeError(RuntimeError, ValueError):
    """Reaches the guest in the same way as `_ReportedTypeError`."""


@cache
def _read_source(path: str) -> str:
    return (Path(__file__).parents[1] / path).read_text(encoding="utf-8")


def _conversion_sources() -> list[str]:
    return [_read_source("base/values/declared_fields.py"), _read_source("base/values/plain_values.py")]


class Tools:
    """The tools of one session.

    Args:
        reported_errors: Further exception classes whose messages reach the model.
        call_in: See `SandboxSpec`.
    """

    def __init__(
        self, *, reported_errors: Iterable[type[Exception]] = (), call_in: CallIn | None = None
    ) -> None:
        self._tools: dict[str, tuple[object, ToolSignature]] = {}
        self._reported_errors = tuple(reported_errors)
        self.call_in = call_in
        self._place = CallPlace(call_in or "thread", is_parallel=call_in in (None, "thread"))
        self._calls = CallLog()
        self._pixels = 0
        self._pixels_lock = threading.Lock()

    @property
    def capabilities(self) -> dict[str, Callable[..., object]]:
        """The capabilities that the session's interpreter needs."""
        return {_CAPABILITY_NAME: self._call}

    @property
    def is_calling(self) -> bool:
        """Whether the current code runs on behalf of one of these tools."""
        return self in _callers.get()

    def define(self, tools: Mapping[str, object]) -> tuple[str, dict[str, object]]:
        """Add functions or a framework's tools. Return the snippet that defines all tools, and its values."""
        self._tools.update({name: (tool, ToolSignature(name, tool)) for name, tool in tools.items()})
        return _DEFINE_TOOLS_SOURCE, {
            "_conversion": _conversion_sources(),
            "_stubs": _read_source("agents/_tool_stubs.py"),
            "_described": list(zip(self._tools, self.signatures(), strict=True)),
        }

    def define_variables(self, variables: Mapping[str, object]) -> tuple[str, dict[str, object]]:
        """Return a snippet that defines variables, converted like the results of tools, and its values."""
        packed = {_VARIABLE_PREFIX + name: to_sendable(each, pack_image) for name, each in variables.items()}
        return _DEFINE_VARIABLES_SOURCE, {"_conversion": _conversion_sources(), **packed}

    def signatures(self) -> list[str]:
        """Return a line for each tool, with its parameters and its purpose."""
        return [signature.description for _, signature in self._tools.values()]

    async def step(self, running: Awaitable[_T]) -> tuple[_T, CallLog]:
        """Await a step for the current task's caller. Also return the calls of tools that it has made."""
        self._calls = calls = CallLog([_RefusedCallError.__name__])
        # With `call_in`, capabilities get this context too, and could wait for this session like a tool.
        before = _callers.set((*_callers.get(), self) if self.call_in else _callers.get())
        try:
            return await self._place.step(running), calls
        finally:
            _callers.reset(before)

    async def _call(self, name: str, args: list[object], named: dict[str, object]) -> object:
        if name not in self._tools:
            raise LookupError(
                f"there is no tool {name[:80]!r}; there are: {', '.join(self._tools) or 'none'}"
            )
        tool = self._tools[name][0]
        # A LangChain tool keeps its function in `coroutine`.
        is_shielded = marks_of({"": getattr(tool, "coroutine", None) or tool}, tool).get("")
        step = self._place.current
        (context := step.context.copy()).run(lambda: _callers.set((*_callers.get(), self)))
        with self._calls.call(name, args, named):
            running = step.call(partial(self._start, name, args, named))
            return await run_in_context(uninterrupted(running) if is_shielded else running, context)

    _call.stays_on_node = True  # type: ignore[attr-defined]  # it chooses the place of each tool itself
    _call.refuses_typed = True  # type: ignore[attr-defined]  # `check_fields` reads only lists and dictionaries

    def _start(self, name: str, args: list[object], named: dict[str, object]) -> object:
        """Call a tool. Return its converted result, or for an async tool a coroutine that returns that."""
        tool, signature = self._tools[name]
        with contextlib.ExitStack() as held:
            unpack_images([args, named], lambda count: held.enter_context(self._reserved_pixels(count)))
            # Tools that were written before `call_in` existed expect records and paths as plain data.
            try:
                check_not_fixed(tool, named)
                if is_langchain_tool(tool):
                    named = _to_langchain_input(tool, signature, args, named)
                elif hasattr(tool, "inputs") and len(args) == 1 and isinstance(args[0], dict):
                    signature.check_hidden_fields([], args[0])  # smolagents may take it for the keywords
                signature.check_hidden_fields(args, named)
                signature.restore(args, named, every_type=self.call_in is not None)
            except TypeError as error:
                raise _RefusedCallError(str(error)) from None
            held.enter_context(self._explaining(tool, signature, args, named))
            if is_langchain_tool(tool):
                # `ainvoke` would move a plain function to another thread.
                invoke = getattr(tool, "invoke" if is_plain_langchain_tool(tool) else "ainvoke")
                result: object = invoke(named)
            else:
                result = cast("Callable[..., object]", tool)(*args, **named)
            if inspect.isgenerator(result):  # it cannot be returned, and must end in this thread
                result.close()
            if inspect.iscoroutine(result):
                return _finish(name, result, signature.result, held.pop_all())
            return _converted(name, result, signature.result)

    @contextlib.contextmanager
    def _explaining(
        self, tool: object, signature: ToolSignature, args: list[object], named: dict[str, object]
    ) -> Iterator[None]:
        """Replace a tool's exception by the one with which its call fails."""
        try:
            yield
        except REPORTED_ERRORS as error:
            # A validation error's own message is hidden, but the model must learn of its mistakes.
            problems = _problems_of_langchain_input(error) if is_langchain_tool(tool) else None
            if hasattr(tool, "raw_function") and hasattr(error, "errors"):  # pydantic's `validate_call`
                problems = signature.find_mistake(args, named)
            if problems:
                raise ValueError(f"{problems}; call {signature.text}") from None
            raise
        except (Exception, SystemExit, KeyboardInterrupt) as error:
            is_caller = self.call_in == "caller" and threading.current_thread() is threading.main_thread()
            if ends_program(error) if isinstance(error, SystemExit) else is_caller and is_interruption(error):
                raise
            if isinstance(error, TypeError | AttributeError) and (
                wrong := signature.find_mistake(args, named)
            ):
                _log.warning("a tool failed with arguments that it does not declare", exc_info=error)
                raise _ReportedTypeError(f"{wrong}; call {signature.text}") from error
            if isinstance(error, self._reported_errors):
                raise _ReportedRuntimeError(f"{type(error).__name__}: {error}") from error
            if (
                self.call_in is None
                and isinstance(error, TypeError | AttributeError)
                and signature.has_records
            ):
                _log.warning("a tool gets records, enums and paths only if its session has call_in")
            # Never `error` itself: `SystemExit` would stop the node.
            raise LocalError(f"the tool raised {type(error).__name__}") from error

    @contextlib.contextmanager
    def _reserved_pixels(self, count: int) -> Iterator[None]:
        count = max(count, _MIN_PIXELS_PER_IMAGE)
        with self._pixels_lock:
            if self._pixels + count > MAX_IMAGE_PIXELS:
                raise ValueError(
                    f"the images in running tool calls have more than {MAX_IMAGE_PIXELS} pixels: "
                    "send fewer or smaller ones"
                )
            self._pixels += count
        try:
            yield
        finally:
            with self._pixels_lock:
                self._pixels -= count


def _to_langchain_input(
    tool: LangChainTool, signature: ToolSignature, args: list[object], named: dict[str, object]
) -> dict[str, object]:
    """Return the mapping that a LangChain tool takes. The tool checks the values itself."""
    positional = dict(zip(tool.args, args, strict=False))
    if len(positional) < len(args) or positional.keys() & named.keys():
        raise _ReportedTypeError(f"too many arguments; call {signature.text}")
    if unexpected := unexpected_keywords(tool, signature.function, positional | named):
        raise _ReportedTypeError(
            f"got an unexpected keyword argument {min(unexpected)!r}; call {signature.text}"
        )
    return positional | named


def _problems_of_langchain_input(error: Exception) -> str | None:
    """Describe a validation error without its data, if it is about the arguments of the called tool."""
    frames = {frame for frame, _ in walk_tb(error.__traceback__)}  # one that raises it again is listed twice
    callers = [frame.f_code.co_qualname for frame in frames]
    is_nested = callers.count("BaseTool.run") + callers.count("BaseTool.arun") > 1
    if is_nested or "BaseTool._parse_input" not in callers or not hasattr(error, "errors"):
        return None
    return "; ".join(
        f"validation error for {'.'.join(map(str, each['loc'])) or 'the arguments'}: {each['msg']}"
        for each in error.errors()
    )


async def _finish(
    name: str, work: Awaitable[object], declared: ResultHint, held: contextlib.ExitStack[bool | None]
) -> object:
    with held:
        result = await work
    return await asyncio.to_thread(_converted, name, result, declared)  # images and figures take long


def _converted(name: str, result: object, declared: ResultHint) -> object:
    try:
        result = declared.convert(result, lambda value, fields: to_sendable(value, pack_image, fields))
        plain_data.encode(result)
    except Exception as error:  # noqa: BLE001 - a model would otherwise repeat the call
        if not isinstance(error, LocalError):
            _log.exception("cannot convert the result of the tool %s", name)
        why = error if isinstance(error, LocalError) else "see the host's log"
        raise _ReportedTypeError(f"{name} has run, but its result cannot be returned: {why}") from None
    return result
