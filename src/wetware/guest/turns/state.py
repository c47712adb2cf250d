"""The stored format of a durable actor's state: a format byte, and a restricted pickle of its attributes.

Only a sandbox opens it. The restriction lets every later release, and later code of the class, do so.

Invariants:

1. A pickle names only `_LISTED` types, this file's `_HELPERS`, and the application's classes. Nothing may
   ever be removed from those tables. If Python moves or changes a listed type, `_Reader` must make up for it.
2. An application's class is found by its bare name, or by one of its `former_names`, in any of its modules.
3. Members and fields are stored by name (`named_values.py`), so they keep their meaning in a changed class.
4. `checked` returns only what has been seen to load.
5. 0.5.0 reads format 1, and refuses format 2. A state has format 2 only if it has the names of an enum, a
   named tuple or a model, or comes from `__getstate__`.

Tests: `tests/durable_actors/test_durable_state.py`.
"""

from __future__ import annotations

import dataclasses
import io
import pickle
import sys
from collections import Counter
from datetime import timezone, tzinfo
from functools import cache
from importlib import import_module
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.turns import MAX_STATE_BYTES
from wetware.base.typed_values.stand_ins import EnumMember, Record, Row, class_name
from wetware.guest.turns.effects import RefusedEffectError
from wetware.guest.turns.named_values import (
    ADAPTED,
    CONTAINERS,
    PROTOCOL,
    flags_of,
    is_plain_dataclass,
    member_named,
    own_hook,
    reads_names,
    reduced_dataclass,
    reducers_for,
    row_maker,
    set_fields,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

__all__ = ["StateFormat"]

_FORMAT_1: Final = b"\x01"
_FORMAT_2: Final = b"\x02"
_LISTED: Final = {
    "builtins": {
        *("bool", "bytearray", "bytes", "complex", "dict", "float", "frozenset", "int", "list", "range"),
        *("set", "str", "tuple"),
    },
    "collections": {"Counter", "OrderedDict", "defaultdict", "deque"},
    "datetime": {"date", "datetime", "time", "timedelta", "timezone"},
    "decimal": {"Decimal"},
    "fractions": {"Fraction"},
    "random": {"Random"},
    "types": {"SimpleNamespace"},
    "uuid": {"UUID"},
    "zoneinfo": {"ZoneInfo"},
}
_HELPERS_MODULE: Final = "wetware.guest.turns.state"
"""Their module in stored states, wherever this file may move."""
_REMEDY: Final = "store plain data or objects of your own classes"


def this_actor() -> object:
    """Stand for the actor itself, in an attribute that refers back to it. `_Reader` replaces this."""
    raise AssertionError("only its name is used")


_HELPERS: Final = {
    each.__name__: each for each in (this_actor, set_fields, member_named, flags_of, row_maker)
}
for _helper in _HELPERS.values():
    _helper.__module__ = _HELPERS_MODULE


class StateFormat:
    """Saves and loads the states of one class.

    Args:
        modules: The names of the application's modules, which must have been imported.

    Attributes:
        stores_names: False while a node of 0.5.0 must be able to read enums, named tuples and models.
    """

    def __init__(self, modules: Iterable[str]) -> None:
        self.classes = {kind for name in modules for kind in _classes_in(sys.modules.get(name), name)}
        self.dataclasses = set(filter(is_plain_dataclass, self.classes))
        self.reducers = reducers_for(self.classes)
        self.stores_names = True
        self._by_name: dict[str, list[type]] = {}
        for kind in self.classes:
            former = vars(kind).get("former_names", ())
            for name in {kind.__qualname__, *([former] if isinstance(former, str) else former)}:
                self._by_name.setdefault(name, []).append(kind)

    def unique_classes(self) -> dict[str, type]:
        """Return the application's classes by their bare names, except those that share one."""
        counts = Counter(kind.__name__ for kind in self.classes)
        return {kind.__name__: kind for kind in self.classes if counts[kind.__name__] == 1}

    def restore(self, actor: object, content: bytes) -> bool:
        """Give a new object its stored state. Return whether it has attributes or fields that this lacks."""
        if content[:1] not in (_FORMAT_1, _FORMAT_2):
            raise RefusedEffectError("a later version of wetware has saved this state: upgrade this node")
        ADAPTED.clear()
        try:
            state = _Reader(self, actor, content).load()
            _set_state(actor, state)
        except Exception as error:  # noqa: BLE001 - a class's own code runs, and may raise anything
            raise RefusedEffectError(f"cannot load the stored state: {_reason(error)}") from None
        return bool(ADAPTED) or (not _hooks_of(type(actor)) and len(vars(actor)) > len(state))

    def is_outdated(self, actor: object, stored: bytes, current: bytes) -> bool:
        """Return whether a restored state now has names, or has been changed by `__setstate__`."""
        if current == stored:
            return False
        has_gained_names = current[0] > stored[0]
        return has_gained_names or bool(_hooks_of(type(actor)) and self.changes(actor, stored, current))

    def changes(self, actor: object, earlier: bytes, later: bytes) -> list[str]:
        """Return the names of the attributes in which two states differ."""
        old, new = (self._dump_each(actor, _Reader(self, actor, each).load()) for each in (earlier, later))
        return [name for name in new | old if new.get(name) != old.get(name)]

    def dump(self, actor: object) -> bytes:
        """Return an object's state. Raises `RefusedEffectError`, which names the attribute at fault."""
        state = _state_of(actor)
        try:
            return self._dump(actor, state)
        except Exception as error:  # noqa: BLE001 - as above
            raise self._refusal(actor, error) from None

    def checked(self, actor: object, content: bytes) -> bytes:
        """Return a result of `dump` if it can be stored and loaded. Raises like `dump`."""
        if len(content) > MAX_STATE_BYTES:
            raise RefusedEffectError(
                f"the state would have {len(content)} bytes (maximum {MAX_STATE_BYTES}), and its largest "
                f"attribute is self.{self.largest_attribute(actor)}: keep data that grows in rows "
                "(`keyed.rows`), in events (`keyed.emit`), or in more keys"
            )
        try:
            state = _Checker(self, actor, content).load()
        except Exception as error:  # noqa: BLE001 - as above
            raise self._refusal(actor, error) from None
        try:
            if _hooks_of(type(actor)):
                _set_state(type(actor)(), state)
        except Exception as error:  # noqa: BLE001 - as above
            raise RefusedEffectError(
                f"cannot save the state ({_reason(error)}): make `__setstate__` accept the current state too"
            ) from None
        return content

    def dump_row(self, actor: object, key: object, value: object) -> bytes:
        """Return a row's value in the form of a state, if it loads again. Raises `RefusedEffectError`."""
        try:
            content = self._dump(actor, value)
            _Checker(self, actor, content).load()
        except Exception as error:  # noqa: BLE001 - as above
            raise _cannot_save(f"the row {key!r:.80}", error) from None
        if len(content) > MAX_STATE_BYTES:
            raise RefusedEffectError(
                f"the row {key!r:.80} would have {len(content)} bytes (maximum {MAX_STATE_BYTES}): divide it "
                "into rows that several calls store"
            )
        return content

    def load_row(self, actor: object, key: object, content: bytes) -> object:
        """Reverse `dump_row`. Raises `RefusedEffectError`."""
        if content[:1] not in (_FORMAT_1, _FORMAT_2):
            raise RefusedEffectError("a later version of wetware has saved this row: upgrade this node")
        try:
            return _Reader(self, actor, content).load()
        except Exception as error:  # noqa: BLE001 - as above
            raise RefusedEffectError(f"cannot load the row {key!r:.80}: {_reason(error)}") from None

    def largest_attribute(self, actor: object) -> str:
        """Return the name of the attribute that takes the most space."""
        sizes = self._dump_each(actor, _state_of(actor))
        return max(sizes, key=lambda name: len(sizes[name]))

    def find(self, module: str, name: str) -> type:
        """Return the application's class for a stored name. Raises `LookupError`."""
        found = self._by_name.get(name, [])
        if len(found) > 1:
            found = [kind for kind in found if kind.__module__ == module and kind.__qualname__ == name]
        if len(found) != 1:
            raise LookupError(
                f"it has an object of the class {name}, which the registered code lacks or has twice: keep "
                f"using that class, or give its successor `former_names = ({name!r},)`"
            )
        return found[0]

    def _dump_each(self, actor: object, state: object) -> dict[str, bytes]:
        return {name: self._dump(actor, value) for name, value in _parts_of(state).items()}

    def _dump(self, actor: object, value: object) -> bytes:
        file = io.BytesIO()
        writer = _Writer(self, actor, file)
        writer.dump(value)
        is_new = writer.has_names or "__getstate__" in _hooks_of(type(actor))
        return (_FORMAT_2 if is_new else _FORMAT_1) + file.getvalue()

    def _refusal(self, actor: object, error: Exception) -> RefusedEffectError:
        for name, value in _parts_of(_state_of(actor)).items():
            try:
                _Checker(self, actor, self._dump(actor, value)).load()
            except Exception as own:  # noqa: BLE001 - as above
                return _cannot_save(f"self.{name}", own)
        return _cannot_save("the state", error)


def _cannot_save(what: str, error: Exception) -> RefusedEffectError:
    return RefusedEffectError(f"cannot save {what} ({_reason(error)}): {_REMEDIES.get(type(error), _REMEDY)}")


def _reason(error: Exception) -> str:
    if isinstance(error, MemoryError):
        return "out of memory"
    return repr(error) if isinstance(error, KeyError) else str(error)


def _find_hooks(kind: type) -> set[str]:
    return {name for name in ("__getstate__", "__setstate__") if own_hook(kind, name)}


_hooks_of: Final[Callable[[type], set[str]]] = cache(_find_hooks)


def _state_of(actor: object) -> object:
    return actor.__getstate__() if "__getstate__" in _hooks_of(type(actor)) else vars(actor)


def _parts_of(state: object) -> dict[str, object]:
    return state if isinstance(state, dict) else {"__getstate__()": state}


def _set_state(actor: object, state: object) -> None:
    has_hook = "__setstate__" in _hooks_of(type(actor))
    if has_hook and isinstance(state, dict) and not isinstance(_state_of(actor), dict):
        # These attributes were saved without `__getstate__`, as 0.5.0 saved those of any class.
        has_hook = reads_names(type(actor)(), state)
    if has_hook:
        getattr(actor, "__setstate__")(state)  # noqa: B009 - `object` lacks it
    elif isinstance(state, dict):
        vars(actor).update(state)
    else:
        raise TypeError(f"it is a {type(state).__name__}, and {type(actor).__name__} has no `__setstate__`")


class _StandInError(TypeError):
    """A state has an argument or a result whose class no annotation has named."""


class _ContainerError(TypeError):
    """A state has a dataclass that extends a container."""


_REMEDIES: Final[dict[type[Exception], str]] = {
    _StandInError: "annotate the method's parameter with that class, or store the fields as plain data",
    _ContainerError: "keep its items in a field",
    MemoryError: f"a state can have at most {MAX_STATE_BYTES} bytes",
}


class _Writer(pickle.Pickler):
    def __init__(self, state_format: StateFormat, actor: object, file: io.BytesIO) -> None:
        super().__init__(file, PROTOCOL)
        self.has_names = False
        self._format = state_format
        self._actor = actor

    def reducer_override(self, obj: object) -> object:  # type: ignore[override]  # the stubs lack the sixth item
        kind = type(obj)
        if obj is self._actor:  # or each reference to it would load as a copy
            return this_actor, ()
        if kind in self._format.dataclasses:
            return reduced_dataclass(obj)
        if self._format.stores_names and (reducer := self._format.reducers.get(kind)):
            self.has_names = True
            return reducer(obj)
        if isinstance(obj, type):
            if obj not in self._format.classes and obj.__name__ not in _LISTED.get(obj.__module__, ()):
                raise TypeError(f"a {obj.__module__}.{obj.__qualname__} is not a supported type")
        elif isinstance(obj, FunctionType | BuiltinFunctionType | MethodType):
            if obj not in _HELPERS.values():
                raise TypeError(f"the function {obj.__qualname__} is not data")
        elif kind.__module__ == "zoneinfo":  # its own form names a private method
            return kind, (getattr(obj, "key", None),)
        elif isinstance(obj, Record | EnumMember | Row):
            raise _StandInError(f"this {class_name(obj)} has arrived without its class")
        elif kind not in self._format.classes and kind.__name__ not in _LISTED.get(kind.__module__, ()):
            if isinstance(obj, tzinfo) and (offset := obj.utcoffset(None)) is not None:  # as pydantic parses
                return timezone, (offset,)
            raise TypeError(f"a {kind.__module__}.{kind.__qualname__} is not a supported type")
        return NotImplemented


class _Reader(pickle.Unpickler):
    def __init__(self, state_format: StateFormat, actor: object, content: bytes) -> None:
        file = io.BytesIO(content)
        file.seek(len(_FORMAT_1))
        super().__init__(file)
        self._format = state_format
        self._actor = actor

    def find_class(self, module: str, name: str) -> object:
        if name in _LISTED.get(module, ()):
            return getattr(import_module(module), name)
        if module == _HELPERS_MODULE and name in _HELPERS:
            actor = self._actor
            return (lambda: actor) if _HELPERS[name] is this_actor else _HELPERS[name]
        return self._format.find(module, name)


class _Checker(_Reader):
    """Also refuses what may not be saved. A stored state with that still opens, so it can be fixed."""

    def find_class(self, module: str, name: str) -> object:
        found = super().find_class(module, name)
        if isinstance(found, type) and issubclass(found, CONTAINERS) and dataclasses.is_dataclass(found):
            raise _ContainerError(f"{name} is a dataclass that extends a container")
        return found


def _classes_in(scope: object, module: str, path: str = "") -> Iterator[type]:
    """Yield the classes that a module defines, and those that are nested in them."""
    for name, value in getattr(scope, "__dict__", {}).items():
        if isinstance(value, type) and value.__module__ == module and value.__qualname__ == path + name:
            yield value
            yield from _classes_in(value, module, f"{value.__qualname__}.")
