"""The checks that the rows of `options.py` apply to values.

Many mistakes would otherwise pass silently: for example, a string is also a sequence of strings.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, Protocol, TypeVar

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable


class _GrantedDirectory(Protocol):
    @property
    def host(self) -> Path: ...
    @property
    def guest(self) -> str: ...


G = TypeVar("G", bound=_GrantedDirectory)


def find_duplicate_mount(directories: Iterable[G]) -> tuple[G, G] | None:
    """Return two different directories that are mounted at the same guest path, or None."""
    named: dict[str, G] = {}
    for directory in directories:
        other = named.setdefault(directory.guest.rstrip("/"), directory)
        if other.host != directory.host:
            return other, directory
    return None


class Check(NamedTuple):
    """The values of an option.

    Attributes:
        expected: the valid values, in words.
        is_valid: the test. It may raise a more precise `LocalError`.
        shape: the plain data that a flag parses, and that a stored record must have; None for other values.
    """

    expected: str
    is_valid: Callable[[object], bool]
    shape: Literal["switch", "text", "list", "pairs"] | None = None


def is_text(given: object) -> bool:
    """Return whether a value is a string that WASI can pass: valid Unicode without NUL."""
    if not isinstance(given, str) or "\0" in given:
        return False
    return given.isascii() or given.encode(errors="replace").decode() == given


def _is_list(given: object, kinds: tuple[type, ...] = (str,)) -> bool:
    if isinstance(given, (str, bytes)) or not isinstance(given, Iterable):
        return not given
    # Looking at the entries of an iterator would use them up.
    return not isinstance(given, Collection) or all(isinstance(each, kinds) for each in given)


def _is_named(given: object) -> bool:
    return all(isinstance(key, str) for key in given) if isinstance(given, (dict, Mapping)) else not given


def _is_object(given: object) -> bool:
    """Return whether a value is None or may belong to a class of a higher layer, which checks the rest."""
    return not isinstance(given, (str, bytes, int, float, list, tuple, set, dict))


def _is_env(given: object) -> bool:
    if not isinstance(given, (dict, Mapping)):
        return not given
    for name, value in given.items():
        if not is_text(name) or not name or "=" in name:
            raise LocalError(f"invalid name {name!r:.60} in env: use non-empty text without '=' or NUL")
        if not is_text(value):  # the message leaves out the value, which may be a secret
            raise LocalError(
                f"invalid env[{name!r:.60}] of type {type(value).__name__}: use a Unicode string without NUL"
            )
    return True


def _is_dirs(given: object) -> bool:
    if isinstance(given, Mapping) or not given:
        return True
    if isinstance(given, str | Path):
        given = (given,)
    if not isinstance(given, Collection):
        return False
    for directory in given:
        if isinstance(directory, str | Path):
            raise LocalError(f"a directory needs a mount point: use dirs=[Dir({str(directory)!r}, '/data')]")
        if not hasattr(directory, "guest"):
            return False
    if (pair := find_duplicate_mount(given)) is not None:
        raise LocalError(f"two directories are mounted at {pair[0].guest}; give each its own path")
    return True


def _is_typed(given: object) -> bool:
    if given is None or given is True:
        return True
    from wetware.base.typed_values.calls import RUNS_PLAIN  # `ww run` starts without these
    from wetware.spawn.calls.received_values import is_named_class

    if not isinstance(given, list | tuple):
        if given is False and not RUNS_PLAIN[0]:  # code that 0.5.0 has stored may pass that
            raise LocalError(
                "invalid typed False: values always keep their types; convert one with `wetware.plain`"
            )
        return given is False
    return all(map(is_named_class, given)) and 0 < len({each.__name__ for each in given}) == len({*given})


def object_or(expected: str, *kinds: type) -> Check:
    """Accept these built-in types, None, and any other class, which the option's consumer checks."""
    return Check(expected, lambda given: isinstance(given, kinds) or _is_object(given))


def one_of(expected: str, *values: object) -> Check:
    """Accept only these values."""
    return Check(expected, values.__contains__)


def list_of(expected: str, *kinds: type) -> Check:
    """Accept an iterable of these types."""
    return Check(expected, lambda given: _is_list(given, kinds), "list")


def by_name(expected: str, shape: Literal["pairs"] | None = None) -> Check:
    """Accept a mapping whose keys are strings."""
    return Check(expected, _is_named, shape)


def checked_later(expected: str) -> Check:
    """Accept everything, because the option's consumer has a more precise check."""
    return Check(expected, lambda _given: True)


SWITCH: Final = Check("true or false", lambda given: not given or given == 1, "switch")
TEXT: Final = Check("a Unicode string without NUL", lambda given: given is None or is_text(given), "text")
STRINGS: Final = list_of("a list of strings", str)
CALLBACK: Final = Check("a function", lambda given: given is None or callable(given))
LIMITS: Final = object_or("`Limits` or a mapping, such as {'cpu': '1s'}", dict)
ENV: Final = Check("a mapping of names to strings", _is_env, "pairs")
DIRS: Final = Check("a mapping of guest paths to directories, or a list of `Dir`", _is_dirs)
TYPED: Final = Check(
    "True, or a list of dataclasses, models, enums or named tuples with distinct names", _is_typed, "switch"
)
INPUT: Final = Check("text or bytes", lambda given: isinstance(given, (bytes, str, bytearray, memoryview)))
OUTPUT: Final = Check(
    "'capture', 'pipe', 'inherit', 'null' or a `Path`",
    lambda given: given in ("pipe", "capture", "inherit", "null") or isinstance(given, Path),
)
HOSTS: Final = Check(
    "a host, a list of hosts, or a capability",
    lambda given: isinstance(given, str) or (_is_list if isinstance(given, Iterable) else _is_object)(given),
)
HEADERS: Final = Check(
    "a mapping of the form {HOST: {HEADER: NAME}}",
    lambda given: all(map(_is_named, (given, *given.values()))) if isinstance(given, Mapping) else not given,
)
POOL_SIZE: Final = Check(
    "a number of processes, or 0 for the default",
    lambda given: given is None or (type(given) is int and given >= 0),
)


def refuse_callable(program: object) -> None:
    """Raise `TypeError` if a function or a class was passed as a program."""
    if callable(program):
        raise TypeError(
            f"cannot spawn {program!r:.80}: pass a program's path or bytes, or start a class with `actor`"
        )
