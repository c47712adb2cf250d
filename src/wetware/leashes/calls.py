"""Calls as a leash records them: secrets and large values are cut.

email('ada@site.test', subject='Hello') -> None
login('ada', password=…) refused: this was not granted: login
"""

from __future__ import annotations

import contextlib
import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from wetware.base.records import record
from wetware.leashes.approvals.question import CUT, call_text

__all__ = ["LeashedCall", "cut", "cut_positional"]

MOST_TEXT: Final = 200
"""The most characters or bytes of a recorded value."""
MOST_ITEMS: Final = 20
"""The most items of a recorded list or mapping."""
DEEPEST: Final = 5
_PLAIN: Final = (str, bytes, int, float, type(None))
_SECRET: Final = re.compile(
    r"pass(word|wd|phrase)|secret|token|credential|auth|cookie|api.?key|private", re.IGNORECASE
)


@record(frozen=True, slots=True)
class LeashedCall:
    """One call.

    Attributes:
        method: the name of the method; of a function, its own.
        arguments: the arguments by their place.
        named: the arguments by their names.
        result: the result; None for a call without one.
        error: why there is no result; empty where the call went well.
        done: whether the call was passed on: neither refused nor part of a dry run.
        began: the time of the call, in seconds since the epoch.
        seconds: how long it took.
    """

    method: str
    arguments: tuple[object, ...] = ()
    named: Mapping[str, object] = {}
    result: object = None
    error: str = ""
    done: bool = True
    began: float = 0.0
    seconds: float = 0.0

    def __str__(self) -> str:
        """The call in one line, which a terminal can show: names and errors may be a program's."""
        return "".join(c if c.isprintable() else " " for c in self._line())

    def _line(self) -> str:
        asked = call_text(self.method, self.arguments, self.named)
        if self.error:
            return f"{asked} {'failed' if self.done else 'refused'}: {self.error}"
        if not self.done:
            return f"{asked} (not done: a dry run)"
        return f"{asked} -> {_result_text(self.result)}"


def _result_text(result: object) -> str:
    """A result in words; of a request of HTTP, its status and body."""
    if isinstance(result, Mapping) and isinstance(response := result.get("response"), Mapping):
        return f"{response.get('status')} {response.get('error') or response.get('body', b'')!r}"
    return CUT if result == CUT else repr(result)


def cut_positional(
    arguments: Sequence[object], function: Callable[..., object] | None, most: int = MOST_TEXT
) -> tuple[object, ...]:
    """Apply `cut` to positional arguments, each under the name of the function's parameter that takes it."""
    if not isinstance(arguments, list | tuple):  # a guest can send any value
        return (CUT,)
    names: list[str] = []
    if function is not None:
        with contextlib.suppress(ValueError, TypeError):  # some built-in functions have no signature
            for parameter in inspect.signature(function).parameters.values():
                if parameter.kind is parameter.VAR_POSITIONAL:
                    names += [parameter.name] * MOST_ITEMS
                elif parameter.kind is not parameter.VAR_KEYWORD:  # also one that was meant to be named
                    names.append(parameter.name)
    names += [""] * MOST_ITEMS
    shown = tuple(
        cut(value, name, 1, most) for value, name in zip(arguments[:MOST_ITEMS], names, strict=False)
    )
    return shown if len(arguments) <= MOST_ITEMS else (*shown, CUT)


def cut(value: object, name: str = "", depth: int = 0, most: int = MOST_TEXT) -> object:
    """A value for people: what its name calls a secret is left out, and what is large is cut.

    Text and bytes keep their first `most` characters.
    """
    if name and _SECRET.search(name):
        return CUT
    if isinstance(value, str | bytes) and len(value) > most:
        unit = "bytes" if isinstance(value, bytes) else "characters"
        return f"{value[:most]!r}{CUT} ({len(value)} {unit})"
    if not isinstance(value, Mapping | list | tuple):
        return value if isinstance(value, _PLAIN) else f"<{type(value).__name__}>"
    if depth >= DEEPEST:
        return CUT
    if not isinstance(value, Mapping):
        listed = [cut(item, "", depth + 1, most) for item in value[:MOST_ITEMS]]
        return listed if len(value) <= MOST_ITEMS else [*listed, CUT]
    header = str(value.get("key", ""))  # one of HTTP is a mapping of `key` and `value`
    found = {
        key: cut(item, header if key in {"value", "raw"} else str(key), depth + 1, most)
        for key, item in list(value.items())[:MOST_ITEMS]
    }
    return found if len(value) <= MOST_ITEMS else {**found, CUT: CUT}
