"""Validates the rules of `leash()`, of leash files and of policies.

A rule without a meaning is an error. So is one that is probably a slip, because it may restrict too little.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.base.values.declared_fields import hints_of, mentions
from wetware.errors import LocalError
from wetware.leashes.effects import interface_of
from wetware.leashes.rules import HTTP_METHODS, LOWER_CASE_HTTP_METHODS, NeedsApproval, Rules
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.http_capnp import Requester
from wetware.spawn.calls.exports import Exports
from wetware.spawn.calls.signatures import annotated_function

if TYPE_CHECKING:
    from wetware.capnp.client import Client

__all__ = ["parse_rules", "returned_method_names"]

_BOOLEAN_WORDS: Final = frozenset({"true", "false", "yes", "no", "on", "off"})


def parse_rules(
    table: Mapping[str, object],
    kind: type[Client] | None,
    exported: Collection[str] | None = None,
    *,
    from_file: bool,
) -> Rules:
    """Return the rules in a table. Raises `LocalError` if one is invalid.

    Args:
        table: The values of `only`, `max_calls`, `ask` and `dry_run`.
        kind: The generated class of the object's interface, if it is known.
        exported: The method names of an exported Python object or a component, if they are known.
        from_file: Whether the values are TOML, in which no other type stands in for a list or a boolean.
    """
    only, max_calls, dry_run = table.get("only"), table.get("max_calls"), table.get("dry_run", False)
    if not (isinstance(dry_run, bool) or (dry_run in (None, 0, 1) and not from_file)):
        raise LocalError(f"`dry_run` must be true or false, without quotes, not {dry_run!r}")
    if (only and isinstance(only, str)) or (from_file and isinstance(only, str | Mapping)):
        raise LocalError(f"`only` must be a list of names, not {only!r}")
    allowed = None if only is None else _names(only, "`only` must be a list of names")
    if isinstance(max_calls, Mapping) and not max_calls:
        raise LocalError("an empty `max_calls` limits nothing: remove it, or write 0 to allow no calls")
    limited = _names(
        max_calls if isinstance(max_calls, Mapping) else (), "`max_calls` must have names as keys"
    )
    default, approvers = _parse_ask(table.get("ask"))
    limits = cast("int | Mapping[str, int] | None", max_calls)  # `Rules` checks the numbers
    same = {} if kind is None else interface_of(kind).same
    rules = Rules(allowed, limits, default, approvers, same, dry_run=bool(dry_run))
    if kind is not None:
        _check_names({*(allowed or ()), *limited, *approvers}, kind, exported)
        _check_overlaps(allowed or (), limited, approvers.keys(), kind)
    return rules


def returned_method_names(functions: Iterable[Callable[..., object]], names: Collection[str]) -> set[str]:
    """Return those names that may be methods of the objects which functions return, and so are no slips."""
    found: set[str] = set()
    for function in map(annotated_function, functions):
        hint = hints_of(function).get("return")
        code = getattr(inspect.unwrap(function), "__code__", None) if callable(function) else None
        if (code and "exported" in code.co_names) or mentions(hint, _is_handle_class):
            return set(names)
        found.update(name for name in names if mentions(hint, partial(_has_method, name)))
    return found


def _is_handle_class(kind: type) -> bool:
    return hasattr(kind, "_handle_kind") or kind.__qualname__ == "Callable"


def _has_method(name: str, kind: type) -> bool:
    return inspect.isfunction(inspect.getattr_static(kind, name, None))


def _names(value: object, requirement: str) -> frozenset[str]:
    names = list(value) if isinstance(value, Iterable) else None
    if names is None or not all(isinstance(name, str) for name in names):
        raise LocalError(f"{requirement}, not {value!r}")
    return frozenset(names)


def _parse_ask(ask: object) -> tuple[NeedsApproval | None, dict[str, NeedsApproval]]:
    """Return the approver for all methods, and those for individual methods."""
    if ask is None or ask is False:
        return None, {}
    if isinstance(ask, str | bool) or callable(ask):
        return _parse_approver(ask), {}
    names = _names(ask, "`ask` must be an approver or a list of names")
    if not names:
        raise LocalError(
            "an empty `ask` requires no approval: remove it, name methods, or write true for all"
        )
    given = {name: ask[name] if isinstance(ask, Mapping) else True for name in names}
    return None, {name: _parse_approver(who) for name, who in given.items() if who is not False}


def _parse_approver(who: object) -> NeedsApproval:
    if who is True:
        return NeedsApproval("")
    if isinstance(who, str) and who.lower() in _BOOLEAN_WORDS:
        raise LocalError(f"ask={who!r} would name an account: write true or false, without quotes")
    if (isinstance(who, str) and who) or callable(who):
        return NeedsApproval(who)
    raise LocalError(f"invalid approver {who!r}: use an account name, true for yourself, or a function")


def _check_names(named: set[str], kind: type[Client], exported: Collection[str] | None) -> None:
    if not kind.METHODS:
        raise LocalError("the capability's interface is unknown: cast it to its generated class")
    methods = interface_of(kind).methods.values()
    names = exported if issubclass(kind, HostObject) else {info.name for info in methods}
    if names is None:
        if issubclass(kind, Exports) and (wrong := min((each for each in named if "-" in each), default="")):
            raise LocalError(f"the leashed component has no method {wrong!r}: write '_' in place of '-'")
        return
    valid = [*sorted(names), *(sorted(HTTP_METHODS) if issubclass(kind, Requester) else ())]
    if unknown := named.difference(valid):
        raise LocalError(
            f"the leashed object has no method {min(unknown)!r}; its methods are: {', '.join(valid)}"
        )


def _check_overlaps(
    allowed: Collection[str], limited: Collection[str], asked: Collection[str], kind: type[Client]
) -> None:
    if issubclass(kind, Requester):
        for upper, name in LOWER_CASE_HTTP_METHODS.items():
            if name in allowed and upper not in allowed and "request" not in allowed:
                raise LocalError(
                    f"{name!r} in `only` allows just `{name}()`: write {upper!r} for every {upper} request"
                )
            if name in limited or name in asked:
                raise LocalError(f"the rule for {name!r} applies to every {upper} request: write {upper!r}")
    for same in interface_of(kind).same.values():
        if len(named := same.intersection(limited)) > 1:
            listed = ", ".join(sorted(named))
            raise LocalError(
                f"{listed} have the same effect, so their limits would add up: name only one of them"
            )
