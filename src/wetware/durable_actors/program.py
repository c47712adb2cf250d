"""Checks that a class can be a durable actor, and builds the program of its processes.

These checks only help the class's author. A node relies on none of them.
"""

from __future__ import annotations

import dataclasses
import enum
import inspect
from collections import deque
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.turns import READ_ONLY_MARK, TYPED_EVERYWHERE
from wetware.base.values.declared_fields import signature_of
from wetware.base.zip_archive import zip_archive
from wetware.durable_actors.handle import RESERVED_METHODS
from wetware.errors import LocalError
from wetware.spawn.actor_help import method_names
from wetware.spawn.actors import MAIN_FILE_NAME, checked_class
from wetware.spawn.sent_source.class_source import files_for_classes

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.spawn.options import Options

__all__ = ["build_program", "check_durable", "read_only_methods"]

_IMMUTABLE_MODULES: Final = frozenset(
    {"datetime", "decimal", "fractions", "re", "typing", "uuid", "zoneinfo"}
)
_IMMUTABLE_TYPES: Final = (type(None), int, float, complex, str, bytes, range, type, enum.Enum)
_CONTAINERS: Final = (list, tuple, dict, set, frozenset, deque, bytearray)
_STATELESS_CLASSES: Final = frozenset({"Logger", "RootLogger", "PurePosixPath", "GenericAlias", "UnionType"})


def check_durable(kind: object) -> type:
    """Return a class if its objects can be stored and called by key. Raises `LocalError`."""
    checked = checked_class(kind)
    name = checked.__name__
    try:
        signature_of(checked).bind()
    except TypeError as error:
        raise LocalError(
            f"the constructor of {name} needs arguments ({error}), but it runs before each call: give it "
            "none, and read the key with `keyed.key()`"
        ) from None
    except ValueError, NameError:  # a built-in base, or a type hint that cannot be resolved
        pass
    has_slots = any(vars(base).get("__slots__") for base in checked.__mro__)
    if has_slots or not checked.__dictoffset__ or issubclass(checked, _CONTAINERS):
        raise LocalError(
            f"{name} has slots or extends a container, but only its attributes would be saved: make it a "
            "plain class or dataclass"
        )
    _check_class_attributes(checked)
    _check_methods(checked)
    return checked


def _check_class_attributes(kind: type) -> None:
    for base in kind.__mro__:
        if base.__module__ in ("builtins", "abc", "typing"):
            continue
        for name, value in vars(base).items():
            is_special = name.startswith("__") or name in ("former_names", "_abc_impl")
            if not is_special and not hasattr(type(value), "__get__") and not _is_immutable(value):
                raise LocalError(
                    f"{base.__name__}.{name} is a class attribute that can change "
                    f"(a {type(value).__name__}), so it would be shared between keys, and never saved: set "
                    f"self.{name} in `__init__`, or make it a constant of the module"
                )


def _is_immutable(value: object) -> bool:
    kind = type(value)
    if isinstance(value, tuple | frozenset):
        return all(map(_is_immutable, value))
    if isinstance(value, MappingProxyType):
        return all(map(_is_immutable, value.values()))
    if dataclasses.is_dataclass(kind) and vars(kind).get("__dataclass_params__") is not None:
        values = (getattr(value, each.name) for each in dataclasses.fields(kind))
        return bool(vars(kind)["__dataclass_params__"].frozen) and all(map(_is_immutable, values))
    is_stateless = kind.__module__ in _IMMUTABLE_MODULES or kind.__name__ in _STATELESS_CLASSES
    return is_stateless or isinstance(value, _IMMUTABLE_TYPES) or inspect.isbuiltin(value)


def _check_methods(kind: type) -> None:
    names = method_names(kind)
    if not names:
        raise LocalError(f"{kind.__name__} has no public method: add one")
    for name in names:
        function = inspect.unwrap(getattr(kind, name))
        if name in RESERVED_METHODS:
            raise LocalError(
                f"{kind.__name__}.{name} has the name of an attribute of every handle: rename it"
            )
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise LocalError(
                f"{kind.__name__}.{name} is a generator, but a call has one result: return a list, or append "
                "the items to the key's events with `keyed.emit`"
            )


def read_only_methods(kind: type) -> list[str]:
    """Return the names of the methods that have `keyed.read_only`."""
    return [name for name in method_names(kind) if getattr(getattr(kind, name), READ_ONLY_MARK, False)]


async def build_program(kind: type, errors: Sequence[type], options: Options, grants: Sequence[str]) -> bytes:
    """Return the program that runs a class's turns (`guest/turns/program.py`). Raises `WetwareError`."""
    classes = [kind, *map(checked_class, errors)]
    files = files_for_classes(classes, has_packages=bool(options.packages))
    modules = sorted(path.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for path in files)
    names = [[each.__module__, each.__name__] for each in classes]
    main = '__import__("wetware.guest.turns.program").guest.turns.program.main'
    call = f"{main}({names!a}, {modules!a}, {[TYPED_EVERYWHERE, *sorted(grants)]!a})\n"
    # A node that cannot preload them for an isolated process only logs that.
    imports = "".join(f"__import__({each!a})\n" for each in options.imports or ())
    files[MAIN_FILE_NAME] = files.get(MAIN_FILE_NAME, b"") + (imports + call).encode()
    if options.packages or options.imports:
        from wetware.sandbox.packages import bundle_with_packages  # it loads the code that runs pip

        return await bundle_with_packages(files, options.packages, options.imports)
    return zip_archive(files)
