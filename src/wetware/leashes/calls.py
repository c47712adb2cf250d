"""Audit records of calls through a revocable proxy (leash). Secrets are redacted, large values truncated.

email('ada@site.test', subject='Hello') -> None
login('ada', password=…) refused: this was not granted: login
"""

from __future__ import annotations

import contextlib
import re
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import count, islice
from typing import TYPE_CHECKING, Final, cast

from wetware.base.records import record
from wetware.base.typed_values.scalars import SPLITTERS, full_name
from wetware.base.typed_values.stand_ins import EnumMember, Record
from wetware.leashes.approvals.question import ELLIPSIS, format_call
from wetware.spawn.calls.decorated import open_signature
from wetware.spawn.calls.handles import Placeholder
from wetware.spawn.calls.signatures import signature_and_hints

if TYPE_CHECKING:
    from inspect import Signature

__all__ = ["LeashedCall", "UnknownArgumentError", "arguments_by_name", "sanitize", "sanitize_positional"]

MAX_TEXT_LENGTH: Final = 200
"""The maximum number of characters or bytes in a recorded value."""
MAX_ITEMS: Final = 20
"""The maximum number of items in a recorded list or mapping."""
MAX_DEPTH: Final = 5
MAX_CONTAINERS: Final = 500
"""The maximum number of lists and mappings in one argument. The other limits allow millions of items."""
_SCALAR_TYPES: Final = (str, bytes, int, float, type(None))
_SECRET_NAME_PATTERN: Final = re.compile(
    r"pass(word|wd|phrase)|secret|token|credential|auth|cookie|(api|dial).?key|private", re.IGNORECASE
)


class UnknownArgumentError(KeyError):
    """A call has no argument of that name, or its leash does not know the names."""

    def __str__(self) -> str:
        return str(self.args[0])  # a `KeyError` would add quotes


@record(frozen=True, slots=True)
class LeashedCall:
    """The record of one call through a revocable proxy (leash).

    `call["amount"]` is the argument for the parameter `amount`, whether it was passed by position or by
    name. Only an approval callback also gets defaults. If the argument is unknown, the lookup raises
    `KeyError`, which denies a call that awaits approval.

    Attributes:
        method: The name of the method or function.
        arguments: The positional arguments.
        named: The keyword arguments.
        result: The result, or None if there is none.
        error: Why the call failed or was refused; empty on success.
        done: Whether the call was forwarded: it was neither refused nor part of a dry run.
        began: The Unix time of the call.
        seconds: Its duration.
        by_name: The arguments by the names of their parameters, or None if the leash does not know those.
    """

    method: str
    arguments: tuple[object, ...] = ()
    named: Mapping[str, object] = {}
    result: object = None
    error: str = ""
    done: bool = True
    began: float = 0.0
    seconds: float = 0.0
    by_name: Mapping[str, object] | None = None

    def __getitem__(self, name: str) -> object:
        """Return the argument for a parameter. Raises `KeyError`."""
        if self.by_name is None:
            raise UnknownArgumentError(
                f"the leash cannot read the argument {name!r}, because it does not know the parameters of "
                f"{self.method:.80}: leash the Python function or object itself, in the program that has it"
            )
        if name not in self.by_name:
            raise UnknownArgumentError(
                f"this call of {self.method:.80} has no argument {name!r}, or does not fit its parameters"
            )
        return self.by_name[name]

    def __str__(self) -> str:
        """Format the call as one line that is safe for a terminal: names and errors may come from a guest."""
        return "".join(c if c.isprintable() else " " for c in self._format_summary_line())

    def _format_summary_line(self) -> str:
        asked = format_call(self.method, self.arguments, self.named)
        if self.error:
            return f"{asked} {'failed' if self.done else 'refused'}: {self.error}"
        if not self.done:
            return f"{asked} (not done: a dry run)"
        return f"{asked} -> {_format_result(self.result)}"


def _format_result(result: object) -> str:
    """Format a result. An HTTP response shows its status and body."""
    if isinstance(result, Mapping) and isinstance(response := result.get("response"), Mapping):
        return f"{response.get('status')} {response.get('error') or response.get('body', b'')!r}"
    return ELLIPSIS if result == ELLIPSIS else repr(result)


def _signature_of(function: Callable[..., object]) -> Signature:
    try:
        return signature_and_hints(function).signature  # which is cached
    except TypeError:  # a hint cannot be resolved, but the record of the failed call must still hide secrets
        return open_signature(function)


def arguments_by_name(
    function: Callable[..., object],
    positional: Sequence[object],
    named: Mapping[str, object],
    *,
    with_defaults: bool,
) -> dict[str, object]:
    """Return what each parameter will get, and the items of `**kwargs`. Empty if the arguments do not fit."""
    try:
        bound = _signature_of(function).bind(*positional, **named)
    except TypeError, ValueError:
        return {}
    if with_defaults:
        bound.apply_defaults()
    # A keyword can have the name of a positional-only parameter, and must not pass for it.
    others = {name: value for name, value in named.items() if name not in bound.signature.parameters}
    return bound.arguments | others


def sanitize_positional(
    arguments: Sequence[object], function: Callable[..., object] | None, max_length: int = MAX_TEXT_LENGTH
) -> tuple[object, ...]:
    """Redact and truncate positional arguments, using the function's parameter names to recognize secrets."""
    if not isinstance(arguments, list | tuple):  # a guest can send any value
        return (ELLIPSIS,)
    names: list[str] = []
    if function is not None:
        with contextlib.suppress(ValueError, TypeError):  # some built-in functions have no signature
            for parameter in _signature_of(function).parameters.values():
                if parameter.kind is parameter.VAR_POSITIONAL:
                    names += [parameter.name] * MAX_ITEMS
                # keyword-only too, in case the guest passed it by position
                elif parameter.kind is not parameter.VAR_KEYWORD:
                    names.append(parameter.name)
    names += [""] * MAX_ITEMS
    shown = tuple(
        sanitize(value, name, 1, max_length)
        for value, name in zip(arguments[:MAX_ITEMS], names, strict=False)
    )
    return shown if len(arguments) <= MAX_ITEMS else (*shown, ELLIPSIS)


def _as_plain_data(value: object) -> object:
    """Return the outermost level of a typed value, so that an approver sees an amount, and not its class."""
    if type(value) in _SCALAR_TYPES:
        return value
    if isinstance(value, Placeholder):
        return str(value)
    if isinstance(value, Record | EnumMember):
        return _as_plain_data(value.__plain__())
    if isinstance(value, set | frozenset | deque):
        return list(islice(value, MAX_ITEMS + 1))
    name = full_name(type(value))
    if name in SPLITTERS or name in ("pandas.Timestamp", "pandas.Timedelta"):
        return str(value)
    if name.startswith("numpy.") and hasattr(value, "tolist") and hasattr(value, "ndim"):
        return (
            list(islice(cast("Iterator[object]", value), MAX_ITEMS + 1))
            if value.ndim
            else _as_plain_data(value.tolist())
        )
    return value


def _as_plain_key(key: object) -> object:
    if type(key) is tuple:
        return tuple(map(_as_plain_key, key))
    return key if type(key) in _SCALAR_TYPES or type(key) is bool else f"{key!s:.{MAX_TEXT_LENGTH}}"


def sanitize(
    value: object,
    name: str = "",
    depth: int = 0,
    max_length: int = MAX_TEXT_LENGTH,
    seen: Iterator[int] | None = None,
) -> object:
    """Return a value for display, with large parts truncated, or a placeholder if `name` suggests a secret.

    Text and bytes are truncated to `max_length`.
    """
    if name and _SECRET_NAME_PATTERN.search(name):
        return ELLIPSIS
    value = _as_plain_data(value)
    if isinstance(value, str | bytes) and len(value) > max_length:
        unit = "bytes" if isinstance(value, bytes) else "characters"
        return f"{value[:max_length]!r}{ELLIPSIS} ({len(value)} {unit})"
    if not isinstance(value, Mapping | list | tuple):
        return value if isinstance(value, _SCALAR_TYPES) else f"<{type(value).__name__}>"
    seen = count() if seen is None or depth <= 1 else seen  # or one argument could hide the next
    if depth >= MAX_DEPTH or next(seen) >= MAX_CONTAINERS:
        return ELLIPSIS
    if not isinstance(value, Mapping):
        listed = [sanitize(item, "", depth + 1, max_length, seen) for item in value[:MAX_ITEMS]]
        return listed if len(value) <= MAX_ITEMS else [*listed, ELLIPSIS]
    label = _as_plain_data(value.get("key", ""))  # an HTTP header is a mapping of `key` and `value`
    header = str(label if isinstance(label, _SCALAR_TYPES) else sanitize(label, "", MAX_DEPTH - 1))
    found = {
        _as_plain_key(key): sanitize(
            item, header if key in {"value", "raw"} else str(key), depth + 1, max_length, seen
        )
        for key, item in islice(value.items(), MAX_ITEMS)
    }
    return found if len(value) <= MAX_ITEMS else {**found, ELLIPSIS: ELLIPSIS}
