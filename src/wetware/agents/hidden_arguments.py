"""Refuses what a tool hides from the model: injected arguments, and the hidden fields of records.

A capability needs no such check, because `spawn/calls/typed.py` builds its records. A tool may build its own.
"""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING

from wetware.base.values.declared_fields import is_root_model, signature_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.values.declared_fields import Declared

__all__ = ["check_fields", "unexpected_keywords"]


def _field_names(kind: object) -> set[str]:
    """Return the names of all fields of a dataclass or model, including the hidden ones."""
    for table in ("model_fields", "__fields__"):
        if hasattr(kind, table):
            return set(getattr(kind, table))
    if not dataclasses.is_dataclass(kind):
        return set()
    private = {name for name in kind.__dataclass_fields__ if name.startswith("_")}
    return private | {each.name for each in dataclasses.fields(kind)}  # a public `InitVar` is not hidden


def check_fields(value: object, declared: Declared | None, name: str) -> None:
    """Raise `TypeError` if an argument could set a field that is never sent, at any depth."""
    if declared is None or not isinstance(value, dict | list):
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
            raise TypeError(f"{name} must be a mapping with the keys {', '.join(sorted(map(str, shown)))}")
        for inner in {*shown.get(key, ()), declared.inner(key, is_mapping=isinstance(value, dict))}:
            check_fields(item, inner, f"{name}.{key!s:.80}")


def unexpected_keywords(tool: object, function: object, given: Mapping[str, object]) -> set[str]:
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
