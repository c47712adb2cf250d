"""`@record`: a replacement for `@dataclass` that defines classes six times as fast.

The standard decorator generates and compiles six functions for each class, which would add a tenth to the CPU
time of `ww run` with a small program. `@record` generates only `__init__`. The other methods are shared, and
look up the field names at run time.

Invariants:

1. A record class behaves like a dataclass: it supports `fields`, `replace`, `asdict`, `match` and pickling,
   and type checkers treat it as a dataclass (test: `test_records.py`).
2. `__init__` is generated when the first instance is created, because a short command never instantiates most
   classes.
3. Annotations must be strings (`from __future__ import annotations`), and `field` supports only
   `default_factory`.
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable
    from dataclasses import dataclass as record
    from dataclasses import field

__all__ = ["field", "record"]

_MISSING: Final = object()


class _DefaultFactory:
    """A default value that is created for each instance."""

    __slots__ = ("make",)

    def __init__(self, make: Callable[[], object]) -> None:
        self.make = make


class _Fields:
    """A descriptor that creates `__dataclass_fields__` on first access."""

    __slots__ = ("_cached_fields", "_owner")

    def __init__(self, owner: type) -> None:
        self._owner = owner
        self._cached_fields: dict[str, Any] | None = None

    def __get__(self, _instance: object, _owner: type) -> dict[str, Any]:
        if self._cached_fields is None:
            import dataclasses

            made: dict[str, Any] = {}
            # every record has this attribute
            for name, (default, kind, kw_only) in self._owner.__record_fields__.items():  # type: ignore[attr-defined]
                if isinstance(default, _DefaultFactory):
                    made[name] = dataclasses.field(default_factory=default.make, kw_only=kw_only)
                elif default is _MISSING:
                    made[name] = dataclasses.field(kw_only=kw_only)
                else:
                    made[name] = dataclasses.field(default=default, kw_only=kw_only)
                made[name].name, made[name].type = name, kind
                setattr(made[name], "_field_type", vars(dataclasses)["_FIELD"])  # noqa: B010 - by which `fields` knows them
            self._cached_fields = made
        return self._cached_fields


class _DataclassParams:
    """A stand-in for `__dataclass_params__`, with the one attribute that other code reads."""

    __slots__ = ("frozen",)

    def __init__(self, *, frozen: bool) -> None:
        self.frozen = frozen


_FROZEN_DATACLASS_PARAMS: Final = _DataclassParams(frozen=True)
_MUTABLE_DATACLASS_PARAMS: Final = _DataclassParams(frozen=False)


def _raise_frozen_error(self: object, name: str, *_value: object) -> None:
    from dataclasses import FrozenInstanceError

    raise FrozenInstanceError(f"cannot assign to field {name!r} of {type(self).__name__}")


def _equals(self: Any, other: Any) -> Any:
    if other.__class__ is not self.__class__:
        return NotImplemented
    return self.__record_values__(self) == self.__record_values__(other)


def _hash(self: Any) -> int:
    return hash(self.__record_values__(self))


def _repr(self: Any) -> str:
    shown = ", ".join(f"{name}={getattr(self, name)!r}" for name in self.__record_fields__)
    return f"{type(self).__qualname__}({shown})"


def _get_state(self: Any) -> list[Any]:
    return [getattr(self, name) for name in self.__record_fields__]


def _set_state(self: Any, state: list[Any]) -> None:
    if len(state) < len(self.__record_fields__):  # an earlier version has pickled it, with fewer fields
        state = _get_state(type(self)(*state))
    for name, value in zip(self.__record_fields__, state, strict=True):
        object.__setattr__(self, name, value)


def _values_getter(names: list[str]) -> Callable[[Any], tuple[Any, ...]]:
    """Return a function that gets the values of all fields as a tuple."""
    if len(names) > 1:
        return attrgetter(*names)
    return lambda self: tuple([getattr(self, name) for name in names])


def _generate_init_method(made: type, fields: dict[str, tuple[Any, str, bool]]) -> Any:
    """Generate the `__init__` method of a record class."""
    names: dict[str, Any] = {f"_set_{name}": getattr(made, name).__set__ for name in fields}
    plain: list[str] = []
    keywords: list[str] = []
    lines: list[str] = []
    for name, (default, _, kw_only) in fields.items():
        value = name
        if default is _MISSING:
            parameter = name
        else:
            names[f"_default_{name}"] = default
            parameter = f"{name}=_default_{name}"
            if isinstance(default, _DefaultFactory):
                value = f"_default_{name}.make() if {name} is _default_{name} else {name}"
        (keywords if kw_only else plain).append(parameter)
        lines.append(f" _set_{name}(self, {value})")
    if hasattr(made, "__post_init__"):
        lines.append(" self.__post_init__()")
    parameters = ", ".join(["self", *plain, *(["*", *keywords] if keywords else [])])
    source = f"def __init__({parameters}):\n" + ("\n".join(lines) or " pass")
    # Compile first: if `exec` gets a string while the program exits, CPython forgets that a KeyboardInterrupt
    # ended the program.
    exec(compile(source, "<string>", "exec"), names)  # noqa: S102 - as `dataclass` does
    return names["__init__"]


class _LazyInitSignature:
    """A `__signature__` descriptor that generates the class's `__init__` when `inspect` first needs it."""

    __slots__ = ("_write",)

    def __init__(self, write: Callable[[], None]) -> None:
        self._write = write

    def __get__(self, _instance: object, _owner: type) -> None:
        self._write()


if not TYPE_CHECKING:

    def field(*, default_factory: Callable[[], Any]) -> Any:
        """Declare a field like `dataclasses.field`. Only `default_factory` is supported."""
        return _DefaultFactory(default_factory)

    def record(
        cls: type | None = None, /, *, frozen: bool = False, slots: bool = False, kw_only: bool = False
    ) -> Any:
        """Decorate a class like `dataclasses.dataclass`. The class must use slots."""
        if not slots:
            raise TypeError("a record must use slots")
        if cls is None:
            return lambda cls: _build_record_class(cls, frozen=frozen, kw_only=kw_only)
        return _build_record_class(cls, frozen=frozen, kw_only=kw_only)


def _build_record_class(cls: type, *, frozen: bool, kw_only: bool) -> type:
    content = dict(cls.__dict__)
    fields: dict[str, tuple[Any, str, bool]] = {}
    for base in reversed(cls.__mro__[1:]):
        fields.update(base.__dict__.get("__record_fields__", {}))
    inherited = set(fields)
    for name, kind in content.get("__annotations__", {}).items():
        if not kind.startswith("ClassVar"):
            fields[name] = content.pop(name, _MISSING), kind, kw_only

    def write() -> None:
        setattr(made, "__init__", _generate_init_method(made, fields))  # noqa: B010 - in the place of the one below

    def __init__(self: Any, /, *values: Any, **named: Any) -> None:  # noqa: N807 - which it is
        write()
        made.__init__(self, *values, **named)  # type: ignore[misc]  # the generated method

    if "__init__" not in content:
        content["__init__"], content["__signature__"] = __init__, _LazyInitSignature(write)
    for attribute in ("__dict__", "__weakref__"):
        content.pop(attribute, None)
    content["__qualname__"] = cls.__qualname__
    content["__slots__"] = tuple(name for name in fields if name not in inherited)
    content["__record_fields__"] = fields
    content["__record_values__"] = staticmethod(_values_getter(list(fields)))
    content["__match_args__"] = tuple(name for name, (_, _, keyword) in fields.items() if not keyword)
    content.setdefault("__repr__", _repr)
    if "__eq__" not in content:
        content["__eq__"] = _equals
        content.setdefault("__hash__", _hash if frozen else None)
    if frozen:
        content["__setattr__"] = content["__delattr__"] = _raise_frozen_error
    content["__getstate__"], content["__setstate__"] = _get_state, _set_state
    made: type = type(cls)(cls.__name__, cls.__bases__, content)
    made.__dataclass_fields__ = _Fields(made)  # type: ignore[attr-defined]  # marks a dataclass
    # read by subclasses
    made.__dataclass_params__ = _FROZEN_DATACLASS_PARAMS if frozen else _MUTABLE_DATACLASS_PARAMS  # type: ignore[attr-defined]
    return made
