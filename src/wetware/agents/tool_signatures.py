"""Reads the parameters of functions and of frameworks' tools, without importing a framework."""

from __future__ import annotations

import contextlib
import inspect
import re
import typing
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeGuard

from wetware.agents.hidden_arguments import check_fields
from wetware.base.values.declared_fields import (
    conversion_of,
    declared_as,
    declared_for,
    hints_of,
    mentions,
    signature_of,
    written_hints,
)
from wetware.spawn.calls.decorated import open_signature
from wetware.spawn.calls.reply_forms import ResultHint
from wetware.spawn.calls.typed import (
    ConstraintError,
    annotated_function,
    convert_value,
    declaration_of_partial,
    has_constraints,
    is_sent_converted,
    result_hint_of,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator, Mapping

__all__ = ["LangChainTool", "ToolSignature", "is_langchain_tool", "is_plain_langchain_tool"]

_JSON_TYPES: Final = {
    "string": "str",
    "integer": "int",
    "number": "float",
    "boolean": "bool",
    "array": "list",
    "object": "dict",
    "null": "None",
}
_EMPTY: Final = inspect.Parameter.empty


class LangChainTool(Protocol):
    """The used part of LangChain's `BaseTool`."""

    args: Mapping[str, dict[str, object]]
    args_schema: object

    def ainvoke(self, arguments: Mapping[str, object], /) -> Awaitable[object]:
        """Call the tool."""


def is_langchain_tool(tool: object) -> TypeGuard[LangChainTool]:
    """Return whether a tool is a `BaseTool`, which takes its arguments as one mapping."""
    return hasattr(type(tool), "ainvoke") and hasattr(type(tool), "args")


def is_plain_langchain_tool(tool: LangChainTool) -> bool:
    """Return whether a LangChain tool has no async implementation."""
    if hasattr(tool, "coroutine"):
        return tool.coroutine is None
    return getattr(getattr(tool, "_arun", None), "__qualname__", "") == "BaseTool._arun"


class _Verbatim(str):
    """Text that a signature shows without quotes."""

    __slots__ = ()
    __repr__ = str.__str__


class ToolSignature:
    """A tool's parameters.

    Attributes:
        text: The name, the parameters and the result's type, as in Python.
        description: `text`, and the first paragraph of the tool's documentation.
        function: The function that implements the tool.
        result: The hint of its results.
    """

    def __init__(self, name: str, tool: Any) -> None:
        self._signature: inspect.Signature | None = None
        self._hints: dict[str, object] = {}
        self.text = f"{name}(...)"
        implementation = _implementation_of(tool)
        self.function = annotated_function(implementation)
        hints = hints_of(self.function)
        self.result = whole = result_hint_of(implementation)
        if getattr(tool, "response_format", None) == "content_and_artifact":  # LangChain returns the content
            content = typing.get_args(whole.hint)[0] if typing.get_origin(whole.hint) is tuple else object
            required = whole.required and whole.required.inner(0, is_mapping=False)
            self.result = ResultHint(whole.name, content, whole.module, required)
        self._records = [
            (each, declared_for(self.function, each, hints))
            for each in written_hints(self.function)
            if each != "return"
        ]
        if is_langchain_tool(tool) and isinstance(schema := tool.args_schema, type):
            for field, (alias, inner) in declared_as(schema).records.get(schema, {}).items():
                self._records += [(key, inner) for key in {field, alias}]
        # A tool can be called even if it has no signature, or hints that cannot be resolved.
        with contextlib.suppress(Exception):
            if is_langchain_tool(tool):
                self.text = f"{name}({', '.join(_format_property(*each) for each in tool.args.items())})"
            elif declared := declaration_of_partial(tool):
                self._signature, self._hints = declared
                self.text = name + _format_signature(self._signature)
            else:
                function, self._signature = _declaration_of(tool)
                self.text = name + _format_signature(self._signature)
                self._hints = typing.get_type_hints(function, include_extras=True)
        inner = inspect.unwrap(tool)
        documentation = getattr(inner, "description", None) or getattr(inner, "func", inner).__doc__ or ""
        documentation = "" if callable(documentation) else documentation  # a proxy has any attribute
        summary = " ".join(str(documentation).strip().partition("\n\n")[0].split())
        if is_sent_converted(self._hints.get("return")):
            summary += " (Dates and decimals are returned as str, arrays as list.)"
        if mentions(self._hints.get("return"), lambda kind: conversion_of(kind) is not None):
            summary += (
                " (Records are returned as dict, sets as list, enums by value, UUIDs and paths as str.)"
            )
        self.description = f"{self.text}: {summary.strip()}" if summary else self.text

    @property
    def has_records(self) -> bool:
        """Whether a parameter has a type that `restore` builds only with `every_type`."""
        hints = [hint for name, hint in self._hints.items() if name != "return"]
        return any(mentions(hint, lambda kind: conversion_of(kind) is not None) for hint in hints)

    def _hinted(self, args: list[object], named: dict[str, object]) -> Iterator[tuple[Any, int | str, str]]:
        """Yield the container, the key and the parameter's name for each argument that has a type hint."""
        for index, each in enumerate(self._signature.parameters.values() if self._signature else ()):
            if each.name not in self._hints or each.kind in {each.VAR_POSITIONAL, each.VAR_KEYWORD}:
                continue
            if each.name in named:
                yield named, each.name, each.name
            elif index < len(args) and each.kind is not each.KEYWORD_ONLY:
                yield args, index, each.name

    def check_hidden_fields(self, args: list[object], named: Mapping[str, object]) -> None:
        """Raise `TypeError` if an argument could set a hidden field of its record."""
        if not any(declared for _, declared in self._records):
            return
        given = {name: [value] for name, value in named.items()}
        parameters = dict(self._signature.parameters) if self._signature else {}
        for index, (name, each) in enumerate(parameters.items()):
            values = given.setdefault(name, [])
            if each.kind is each.VAR_KEYWORD:
                values += [value for key, value in named.items() if key not in parameters]
            elif each.kind is not each.KEYWORD_ONLY:
                values += args[index:] if each.kind is each.VAR_POSITIONAL else args[index : index + 1]
        for name, declared in self._records:
            for value in given.get(name, ()):
                check_fields(value, declared, name)

    def restore(self, args: list[object], named: dict[str, object], *, every_type: bool = False) -> None:
        """Convert arguments to their hints, in place: by default, only to dates, decimals and arrays."""
        for values, key, name in self._hinted(args, named):
            hint = self._hints[name]
            is_restored, is_constrained = every_type or is_sent_converted(hint), has_constraints(hint)
            try:
                if is_restored:
                    values[key] = convert_value(values[key], hint, name)
                elif is_constrained:
                    convert_value(values[key], hint, name)
            except TypeError as error:  # the tool may accept other types than it declares
                is_violated = isinstance(error, ConstraintError)
                if (is_violated or is_constrained) if every_type else (is_violated and is_constrained):
                    raise

    def find_mistake(self, args: list[object], named: dict[str, object]) -> str | None:
        """Return how the arguments differ from what the tool declares, or None if they do not."""
        try:
            if self._signature is not None:
                self._signature.bind_partial(*args, **named)  # an unknown keyword explains a missing one
                self._signature.bind(*args, **named)
            for values, key, name in self._hinted(args, named):
                convert_value(values[key], self._hints[name], name)
        except TypeError as error:
            return str(error)
        return None


def _implementation_of(tool: object) -> object:
    """Return the function that a framework's tool calls, or else the tool itself."""
    if is_langchain_tool(tool):
        names = ("coroutine", "func") if hasattr(tool, "coroutine") else ("_arun", "_run")
        names_in_use = names[1:] if is_plain_langchain_tool(tool) else names
        found = [function for name in names_in_use if (function := getattr(tool, name, None))]
        return next((each for each in found if declared_for(each, "return", {})), found[0] if found else tool)
    inner = inspect.unwrap(tool) if callable(tool) else tool
    return inner.forward if hasattr(inner, "inputs") and hasattr(inner, "forward") else tool  # smolagents


def _declaration_of(tool: Any) -> tuple[object, inspect.Signature]:
    """Return the function that declares a tool's parameters, and its signature."""
    inner = inspect.unwrap(tool)
    if hasattr(inner, "inputs") and hasattr(inner, "forward"):  # smolagents, whose decorator adds a `self`
        signature = signature_of(inner.forward)
        parameters = [each for each in signature.parameters.values() if each.name != "self"]
        return inner.forward, signature.replace(parameters=parameters)
    return inner if inspect.isroutine(inner) else type(inner).__call__, open_signature(tool)


def _format_hint(hint: object) -> object:
    text = hint if isinstance(hint, str) else inspect.formatannotation(hint)
    return hint if hint is _EMPTY else _Verbatim(re.sub(r"\b(typing|collections\.abc)\.", "", text))


def _format_default(value: object) -> object:
    """Hide a default unless it is a number or None: `key=API_KEY` must not reach the model."""
    return (
        value if value is _EMPTY or value is None or type(value) in {bool, int, float} else _Verbatim("...")
    )


def _format_signature(signature: inspect.Signature) -> str:
    parameters = [
        each.replace(annotation=_format_hint(each.annotation), default=_format_default(each.default))
        for each in signature.parameters.values()
    ]
    result = _format_hint(signature.return_annotation)
    return str(signature.replace(parameters=parameters, return_annotation=result))


def _format_property(name: str, schema: dict[str, Any]) -> str:
    """Format a property of a JSON schema as a parameter."""
    kinds = [
        f"Literal{each['enum']}" if "enum" in each else _JSON_TYPES.get(str(each.get("type")), "object")
        for each in schema.get("anyOf", [schema])
    ]
    default = f" = {_format_default(schema['default'])!r}" if "default" in schema else ""
    return f"{name}: {' | '.join(kinds)}{default}"
