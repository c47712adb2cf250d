"""Validates the arguments of every `spawn` before they are used.

Many mistakes would otherwise pass silently: for example, a string is also a sequence of strings.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeVar

from wetware.base.keyword_arguments import check_names
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["check_arguments", "check_capability_names", "find_duplicate_mount"]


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


def _check_args(given: Any) -> None:
    if isinstance(given, str):
        raise LocalError(f"args must be a list of strings, not the single string {given!r}")


def _check_env(given: Any) -> None:
    if not isinstance(given, Mapping):
        raise LocalError(f"env must be a mapping of names to values, not {given!r}")


def _check_dirs(given: Any) -> None:
    if isinstance(given, Mapping):
        return
    if isinstance(given, str | Path):
        given = (given,)
    if not isinstance(given, Collection):
        raise LocalError(f"dirs must be a list of directories, not {given!r}")
    for directory in given:
        if isinstance(directory, str | Path):
            raise LocalError(f"a directory needs a mount point: use dirs=[Dir({str(directory)!r}, '/data')]")
    if (pair := find_duplicate_mount(given)) is not None:
        raise LocalError(f"two directories are mounted at {pair[0].guest}; give each its own path")


def _check_limits(given: Any) -> None:
    if isinstance(given, str | int | float):
        raise LocalError(f"invalid limits {given!r}; pass a Limits object, such as Limits(memory='64MiB')")


def _check_executor(given: Any) -> None:
    if given not in (False, True, "cluster", "all"):
        raise LocalError(f"invalid executor {given!r}; choose True, 'cluster' or 'all'")


def _check_capabilities(given: Any) -> None:
    if not isinstance(given, Mapping):
        raise LocalError(f"capabilities must be a mapping of names to capabilities, not {given!r}")
    check_capability_names(given)


def check_capability_names(names: Iterable[object]) -> None:
    """Raise `LocalError` unless all keys of a `capabilities` argument are strings."""
    for name in names:
        if not isinstance(name, str):
            raise LocalError(
                f"invalid capability name {name!r}: use a string, as in capabilities={{'search': search}}"
            )


_CHECK_BY_ARGUMENT: Final[Mapping[str, Callable[[Any], None]]] = {
    "args": _check_args,
    "env": _check_env,
    "dirs": _check_dirs,
    "limits": _check_limits,
    "executor": _check_executor,
    "capabilities": _check_capabilities,
}


def check_arguments(spec: Mapping[str, Any], declared: type) -> None:
    """Validate the names and values of the keyword arguments of a `spawn` call.

    Args:
        spec: the arguments.
        declared: the `TypedDict` that lists them.

    Raises:
        TypeError: an argument is not listed.
        LocalError: an argument has an invalid value.
    """
    check_names(spec, declared)
    for name, given in spec.items():
        if given is not None and (check := _CHECK_BY_ARGUMENT.get(name)) is not None:
            check(given)
