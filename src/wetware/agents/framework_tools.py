"""Turns the tools of LangChain and smolagents into host functions, without importing either framework.

A tool of smolagents declares its parameters in a function, so it has a host function's checks. A LangChain
tool validates its arguments itself, and builds its own records. So this file refuses what such a tool hides
from the model: injected arguments, and the hidden fields of records.
"""

from __future__ import annotations

import dataclasses
import inspect
import typing
from contextlib import contextmanager
from functools import partial, wraps
from traceback import walk_tb
from typing import TYPE_CHECKING, Final, Protocol, TypeGuard, cast

from wetware.base.typed_values.stand_ins import EnumMember, Record
from wetware.base.values.declared_fields import (
    alternatives_of,
    declared_as,
    declared_for,
    hints_of,
    is_root_model,
    parts_of,
    signature_of,
    written_hints,
)
from wetware.base.values.plain_values import no_images, to_sendable
from wetware.errors import LocalError
from wetware.spawn.calls.decorated import declaring_function
from wetware.spawn.calls.reply_forms import ResultHint
from wetware.spawn.calls.shielding import marks_of
from wetware.spawn.calls.signatures import check_not_fixed, declare_results, result_hint_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator, Mapping

    from wetware.base.values.declared_fields import Declared

    class _Function(Protocol):
        def __call__(self, *args: object, **named: object) -> object: ...


__all__ = ["as_host_function", "is_langchain_tool"]

_INPUT_TYPES: Final = {
    "string": str,
    "integer": int,
    "number": float,
    "boolean": bool,
    "array": list,
    "object": dict,
}
"""The hints for the `inputs` of a tool of smolagents whose function has none."""


class _LangChainTool(Protocol):
    """The used part of LangChain's `BaseTool`."""

    args: Mapping[str, dict[str, object]]
    args_schema: object

    def invoke(self, arguments: Mapping[str, object], /) -> object: ...
    def ainvoke(self, arguments: Mapping[str, object], /) -> Awaitable[object]: ...


class _RefusedCallError(TypeError, ValueError):
    """Reaches the guest because it is a `ValueError`, and is raised there as its first base class."""


def is_langchain_tool(tool: object) -> TypeGuard[_LangChainTool]:
    """Return whether a tool is a `BaseTool`, which takes its arguments as one mapping."""
    return hasattr(type(tool), "ainvoke") and hasattr(type(tool), "args")


def as_host_function(name: str, tool: object) -> tuple[_Function, bool]:
    """Return the function that calls a tool, and whether it is shielded. Raises `LocalError`."""
    # A LangChain tool keeps its function in `coroutine`.
    is_shielded = bool(marks_of({"": getattr(tool, "coroutine", None) or tool}, tool).get(""))
    if is_langchain_tool(tool):
        return _from_langchain(tool), is_shielded
    if not callable(tool):
        raise LocalError(
            f"the tool {name!r} is a {type(tool).__name__}: give a function, or a framework's tool"
        )
    if hasattr(inner := inspect.unwrap(tool), "inputs") and hasattr(inner, "forward"):
        return _from_smolagents(tool, inner.forward, inner.inputs), is_shielded
    return partial(tool), is_shielded  # which needs no signature, and keeps the one that it has


def _from_smolagents(
    tool: _Function, forward: _Function, inputs: Mapping[str, Mapping[str, object]]
) -> _Function:
    if "self" in signature_of(forward).parameters:  # from the decorator `tool`, which only pretends it
        forward = getattr(forward, "__wrapped__", forward)

    @wraps(forward, updated=())
    def call(*args: object, **named: object) -> object:
        # `tool` would take a single dictionary for its keywords, which nothing has checked.
        first = next(iter(signature_of(forward).parameters.values()), None)
        if len(args) == 1 and not named and first and first.kind is first.POSITIONAL_OR_KEYWORD:
            return tool(**{first.name: args[0]})
        return tool(*args, **named)

    declaring = declaring_function(forward)
    hints, resolved = written_hints(declaring), hints_of(declaring)
    for name, schema in inputs.items():
        kind = resolved.get(name) if name in hints else _INPUT_TYPES.get(str(schema.get("type")))
        if kind is not None:
            # `nullable` also marks each input with a default, and None must not turn off a flag.
            is_optional = schema.get("nullable") and name not in hints and kind is not bool
            hints[name] = typing.Optional[kind] if is_optional else kind  # noqa: UP045 - it is a value
    call.__annotations__ = hints
    return call


def _from_langchain(tool: _LangChainTool) -> _Function:
    names = ("coroutine", "func") if hasattr(tool, "coroutine") else ("_arun", "_run")
    first = getattr(tool, names[0], None)
    is_async = first is not None and getattr(first, "__qualname__", "") != "BaseTool._arun"
    found = [
        function for name in (names if is_async else names[1:]) if (function := getattr(tool, name, None))
    ]
    function = next((each for each in found if declared_for(each, "return", {})), found[0] if found else tool)
    prepare = partial(_langchain_input, tool, function, _records_of(tool, declaring_function(function)))

    def call(*args: object, **named: object) -> object:
        with _explaining_input():
            return tool.invoke(prepare(args, named))  # `ainvoke` would move it to another thread

    async def call_async(*args: object, **named: object) -> object:
        with _explaining_input():
            return await tool.ainvoke(prepare(args, named))

    result = result_hint_of(function)
    if getattr(tool, "response_format", None) == "content_and_artifact":  # LangChain returns the content
        pairs = [parts_of(*each) for each in alternatives_of(result.hint, result.module)]
        found_hints = [each.get(0) or each[...] for each in pairs if each.keys() & {0, ...}]
        hints, modules = zip(*found_hints or [(object, "")], strict=True)
        result = ResultHint(result.name, typing.Union[hints], modules[0], result.author)  # noqa: UP007 - a value
    if getattr(tool, "handle_tool_error", None) or getattr(tool, "handle_validation_error", None):
        members = result.hint, str  # LangChain returns such errors as text
        either = typing.Union[members]  # type: ignore[valid-type]  # noqa: UP007 - a value
        result = ResultHint(result.name, either, result.module, result.author)
    declare_results(made := call_async if is_async else call, result)
    return made


def _records_of(tool: _LangChainTool, function: object) -> list[tuple[str, Declared]]:
    """Return the parameters that declare records, in the tool's function or in its schema."""
    hints = hints_of(function)
    found = [
        (each, declared_for(function, each, hints)) for each in written_hints(function) if each != "return"
    ]
    if isinstance(schema := tool.args_schema, type):
        for field, (alias, inner) in declared_as(schema).records.get(schema, {}).items():
            found += [(key, inner) for key in {field, alias}]
    return [(name, declared) for name, declared in found if declared is not None]


def _langchain_input(
    tool: _LangChainTool,
    function: object,
    records: list[tuple[str, Declared]],
    args: tuple[object, ...],
    named: dict[str, object],
) -> dict[str, object]:
    """Return the mapping that a LangChain tool takes."""
    positional = dict(zip(tool.args, args, strict=False))
    if len(positional) < len(args) or positional.keys() & named.keys():
        raise _RefusedCallError("too many arguments")
    given = {name: _without_stand_ins(each) for name, each in (positional | named).items()}
    if unexpected := _unexpected_keywords(tool, function, given):
        raise _RefusedCallError(f"got an unexpected keyword argument {min(unexpected)!r}")
    try:
        check_not_fixed(function, given)
    except TypeError as error:
        raise _RefusedCallError(str(error)) from None
    for name, declared in records:
        if name in given:
            # The tool gets just what is checked. Its records restore the types of their fields.
            given[name] = to_sendable(given[name], no_images)
            _check_fields(given[name], declared, name)
    return given


def _without_stand_ins(value: object) -> object:
    """Replace records and enums by their data, from which pydantic builds the declared classes."""
    if isinstance(value, Record | EnumMember):
        return _without_stand_ins(value.__plain__())
    if type(value) is dict:
        return {_without_stand_ins(key): _without_stand_ins(item) for key, item in value.items()}
    if type(value) in (list, tuple, set, frozenset):
        return cast("_Function", type(value))(map(_without_stand_ins, cast("list[object]", value)))
    return value


@contextmanager
def _explaining_input() -> Iterator[None]:
    """Describe a validation error without its data, if it is about the arguments of the called tool."""
    try:
        yield
    except ValueError as error:
        frames = {frame for frame, _ in walk_tb(error.__traceback__)}  # one that raises again is listed twice
        callers = [frame.f_code.co_qualname for frame in frames]
        is_nested = callers.count("BaseTool.run") + callers.count("BaseTool.arun") > 1
        if is_nested or "BaseTool._parse_input" not in callers or not hasattr(error, "errors"):
            raise
        problems = "; ".join(
            f"validation error for {'.'.join(map(str, each['loc'])) or 'the arguments'}: {each['msg']}"
            for each in error.errors()
        )
    else:
        return
    raise _RefusedCallError(problems)


def _field_names(kind: object) -> set[str]:
    """Return the names of all fields of a dataclass or model, including the hidden ones."""
    for table in ("model_fields", "__fields__"):
        if hasattr(kind, table):
            return set(getattr(kind, table))
    if not dataclasses.is_dataclass(kind):
        return set()
    private = {name for name in kind.__dataclass_fields__ if name.startswith("_")}
    return private | {each.name for each in dataclasses.fields(kind)}  # a public `InitVar` is not hidden


def _check_fields(value: object, declared: Declared | None, name: str) -> None:
    """Raise `TypeError` if an argument could set a field that is never sent, at any depth."""
    if declared is None:
        return
    if hasattr(value, "to_dict"):  # such as a `Series`, whose attributes a model could read
        raise _RefusedCallError(f"{name} must be a mapping or a list, not {type(value).__name__}")
    if not isinstance(value, dict | list):
        return
    records = {kind: fields for kind, fields in declared.records.items() if not is_root_model(kind)}
    hidden = {field for kind, fields in records.items() for field in _field_names(kind) - fields.keys()}
    shown: dict[object, list[Declared | None]] = {}
    for fields in records.values():
        for field, (alias, inner) in fields.items():
            for each in {field, alias}:
                shown.setdefault(each, []).append(inner)
    # Any other key could be the alias of a hidden field, and pydantic.v1 also builds records from lists.
    is_closed = bool(hidden) and not declared.names_container(value)
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        if key not in shown and (is_closed or key in hidden):
            raise _RefusedCallError(
                f"{name} must be a mapping with the keys {', '.join(sorted(map(str, shown)))}"
            )
        for inner in {*shown.get(key, ()), declared.inner(key, is_mapping=isinstance(value, dict))}:
            _check_fields(item, inner, f"{name}.{key!s:.80}")


def _unexpected_keywords(tool: object, function: object, given: Mapping[str, object]) -> set[str]:
    """Return the keywords that a LangChain tool does not offer to a model. `function` implements the tool."""
    if given.get("type") == "tool_call":  # LangChain would take unchecked arguments from the key "args"
        return {"type"}
    schema = getattr(tool, "args_schema", None)
    shown = {*getattr(tool, "args", ()), *_field_names(getattr(tool, "tool_call_schema", None))}
    further = given.keys() - shown
    if not further or (schema is None and hasattr(tool, "func")):  # a `Tool` passes one value, by position
        return set()
    fields = _field_names(schema)
    is_open = "kwargs" in fields or getattr(schema, "model_config", {}).get("extra") == "allow"
    # An injected field may have an alias, and pydantic would drop a misspelt keyword in silence.
    if fields - shown or (hasattr(schema, "model_fields") and not is_open):
        return further
    return further & signature_of(function).parameters.keys() if callable(function) else further
