"""The table of options, and the check that every way of starting a process applies to them.

The table says which values an option has. A `TypedDict` says which options a method or a kind of work takes.
Many mistakes would otherwise pass silently: for example, a string is also a sequence of strings.

Tests: `tests/spawn/test_options.py`, which also generates `docs/reference/options.md`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeVar

from wetware.base.hash_seed import asks_for_hash_seed, log_seed_warning
from wetware.base.keyword_arguments import check_names
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["OPTIONS", "check_arguments", "check_values", "find_duplicate_mount", "is_text", "refuse_callable"]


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


class Option(NamedTuple):
    """The values of an option, in words and as a test. The test may raise a more precise `LocalError`."""

    expected: str
    is_valid: Callable[[object], bool]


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
    from wetware.base.values.plain_values import HAS_NOTED_DECIMAL  # `ww run` starts without these
    from wetware.spawn.calls.received_values import is_named_class

    if given is False:
        HAS_NOTED_DECIMAL[0] = True
    if not isinstance(given, list | tuple):
        return given is None or isinstance(given, bool)
    return all(map(is_named_class, given)) and 0 < len({each.__name__ for each in given}) == len({*given})


def _object_or(expected: str, *kinds: type) -> Option:
    return Option(expected, lambda given: isinstance(given, kinds) or _is_object(given))


_FLAG: Final = Option("true or false", lambda given: not given or given == 1)
_TEXT: Final = Option("a Unicode string without NUL", lambda given: given is None or is_text(given))
_STRINGS: Final = Option("a list of strings", _is_list)
_CALLBACK: Final = Option("a function", lambda given: given is None or callable(given))
_LIMITS: Final = _object_or("`Limits` or a mapping, such as {'cpu': '1s'}", dict)
_HOSTS: Final = Option(
    "a host, a list of hosts, or a capability",
    lambda given: isinstance(given, str) or (_is_list if isinstance(given, Iterable) else _is_object)(given),
)
_OUTPUT: Final = Option(
    "'capture', 'pipe', 'inherit', 'null' or a `Path`",
    lambda given: given in ("pipe", "capture", "inherit", "null") or isinstance(given, Path),
)

OPTIONS: Final[Mapping[str, Option]] = {
    "args": _STRINGS,
    "name": _TEXT,
    "env": Option("a mapping of names to strings", _is_env),
    "stdin": Option("text or bytes", lambda given: isinstance(given, (bytes, str, bytearray, memoryview))),
    "stdout": _OUTPUT,
    "stderr": _OUTPUT,
    "on_output": _CALLBACK,
    "timeout": _object_or("a duration", str, int, float),
    "values": Option("a mapping of names to plain data", _is_named),
    "typed": Option(
        "True, or a list of dataclasses, models, enums or named tuples with distinct names", _is_typed
    ),
    "files": Option("a mapping of names to text or bytes", _is_named),
    "packages": Option("a list of requirements", lambda given: _is_list(given, (str, Path))),
    "imports": _STRINGS,
    "installable": _STRINGS,
    "shell": _FLAG,
    "cwd": _TEXT,
    "pool_processes": Option(
        "a number of processes, or 0 for threads",
        lambda given: given is None or (type(given) is int and given >= 0),
    ),
    "limits": _LIMITS,
    "step_limits": _LIMITS,
    "isolation": Option(
        "'auto', 'shared', 'account' or 'process'", ("auto", "shared", "account", "process").__contains__
    ),
    "isolation_label": _TEXT,
    "dirs": Option("a mapping of guest paths to directories, or a list of `Dir`", _is_dirs),
    "capabilities": Option("a mapping of names to capabilities", _is_named),
    "call_in": Option("'caller', 'thread' or 'node'", ("caller", "thread", "node", None).__contains__),
    "call_timeout": _object_or("a duration, or None for no limit", str, int, float),
    "http": _HOSTS,
    "tcp": _HOSTS,
    "network": _FLAG,
    "secrets": Option("a mapping of the form {VARIABLE: NAME}", _is_named),
    "secret_headers": Option(
        "a mapping of the form {HOST: {HEADER: NAME}}",
        lambda given: (
            all(map(_is_named, (given, *given.values()))) if isinstance(given, Mapping) else not given
        ),
    ),
    "serve": _object_or("'HOST:PORT' or a `Serve`", str),
    "executor": Option("True, 'cluster' or 'all'", (False, True, "cluster", "all", None).__contains__),
    "cap_store": _object_or("True or a capability store", bool),
    "view": _FLAG,
    "parent": _object_or("a process", int),
    "link": _object_or("a process, or True in a guest", int),
    "detached": _FLAG,
    "numbered": _FLAG,
    "cid": _object_or("the bytes of a CID", bytes),
    "channel": Option(
        "'auto', 'listener', 'stream' or 'none'", ("auto", "listener", "stream", "none").__contains__
    ),
    "raw": _FLAG,
    "trace": _CALLBACK,
    "usage": _object_or("a `Usage`"),
    "reported_errors": Option("a list of exception classes", lambda given: _is_list(given, (type,))),
}


def check_values(spec: Mapping[str, object]) -> None:
    """Raise `LocalError` if one of these options has an invalid value. Log one that has no effect."""
    for name, given in spec.items():
        if not OPTIONS[name].is_valid(given):
            raise LocalError(f"invalid {name} {given!r:.60}: use {OPTIONS[name].expected}")
        if name == "env" and isinstance(given, Mapping) and asks_for_hash_seed(given):
            log_seed_warning()


def refuse_callable(program: object) -> None:
    """Raise `TypeError` if a function or a class was passed as a program."""
    if callable(program):
        raise TypeError(
            f"cannot spawn {program!r:.80}: pass a program's path or bytes, or start a class with `actor`"
        )


def check_arguments(spec: Mapping[str, object], declared: type, function: str = "spawn") -> None:
    """Check the options of a call of `function`, which takes those in the `TypedDict` `declared`.

    Raises:
        TypeError: an option is not declared.
        LocalError: an option has an invalid value.
    """
    check_names(spec, declared, function)
    check_values(spec)
