"""Describes the parameters of functions and of frameworks' tools to a model."""

from __future__ import annotations

import inspect
import re
from contextlib import suppress
from typing import Any, Final

from wetware.agents.framework_tools import as_host_function, is_langchain_tool
from wetware.base.values.declared_fields import conversion_of, mentions
from wetware.spawn.calls.signatures import result_hint_of, signature_and_hints

__all__ = ["describe_tool", "signature_text"]

_JSON_TYPES: Final = {
    "string": "str",
    "integer": "int",
    "number": "float",
    "boolean": "bool",
    "array": "list",
    "object": "dict",
    "null": "None",
}
_RECORDS_NOTE: Final = "(A record has its fields as attributes and keys. For JSON, use wetware.plain(value).)"
_EMPTY: Final = inspect.Parameter.empty


class _Verbatim(str):
    """Text that a signature shows without quotes."""

    __slots__ = ()
    __repr__ = str.__str__


def signature_text(name: str, tool: object) -> str:
    """Return a tool's name, its parameters and its result's type, as in Python."""
    try:
        if is_langchain_tool(tool):
            return f"{name}({', '.join(_format_property(*each) for each in tool.args.items())})"
        return name + _format_signature(signature_and_hints(as_host_function(name, tool)[0]).signature)
    except Exception:  # noqa: BLE001 - a schema or a hint may raise anything, which a call will report
        return f"{name}(...)"


def describe_tool(name: str, tool: Any) -> str:
    """Return `signature_text`, and the first paragraph of the tool's documentation."""
    inner = inspect.unwrap(tool)
    documentation = getattr(inner, "description", None) or getattr(inner, "func", inner).__doc__ or ""
    documentation = "" if callable(documentation) else documentation  # a proxy has any attribute
    summary = " ".join(str(documentation).strip().partition("\n\n")[0].split())
    if _returns_records(as_host_function(name, tool)[0]):
        summary = f"{summary} {_RECORDS_NOTE}".lstrip()
    return f"{signature_text(name, tool)}: {summary}" if summary else signature_text(name, tool)


def _returns_records(function: object) -> bool:
    with suppress(Exception):  # a hint can be any object
        return mentions(
            result_hint_of(function).hint, lambda kind: conversion_of(kind) in {"model", "dataclass"}
        )
    return False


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
