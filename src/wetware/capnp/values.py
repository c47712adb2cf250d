"""Structs as Python values: as text, dictionaries and JSON, compared, copied and pickled.

Rules that hold here:

1. Everything goes by the generated classes: the fields of a struct are the parameters of its `_fill`. So it
   works for every generated module, whichever version wrote it.
2. A struct's own field of the same name hides a method of this file; the functions do the same.
3. Of a union, only the member that is set counts; a struct field that is null is left out.

Test: `tests/capnp/test_values.py`.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Self, TypeVar, cast

from wetware.capnp.client import Client
from wetware.capnp.errors import DecodeError, EncodeError, InactiveMemberError, refusal
from wetware.capnp.wire import reader as wire
from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.builder import MessageBuilder, new_message
from wetware.capnp.wire.canonical import canonical
from wetware.capnp.wire.copying import snapshot
from wetware.capnp.wire.enums import CapnpEnum
from wetware.capnp.wire.framing import frame
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.message_reader import EMPTY, AnyPointerReader, null_struct
from wetware.capnp.wire.notation import camel, enumerant, joined, value_text
from wetware.capnp.wire.segments import Limits
from wetware.capnp.wire.struct_builder import StructBuilder
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["StructReader", "at_once", "fill", "from_dict", "items", "spelled", "to_dict"]

R = TypeVar("R", bound="StructReader")
T = TypeVar("T")

SPARE = 1 << 18
"""The words that a conversion may read beyond four times the size of its message."""
# pickles come from this program's own side; they may be as large as memory allows
PICKLED = Limits(traversal_words=1 << 40, message_bytes=1 << 40)


class StructReader(wire.StructReader):
    """The base of every generated reader class, with what Python programs expect of a value."""

    __slots__ = ()

    def __str__(self) -> str:
        kind = type(self)
        return joined((f"{spelled(kind, name)} = {value_text(value)}" for name, value in items(self)), "()")

    def __repr__(self) -> str:
        text = str(self)
        return f"<{type(self).__name__} {text if len(text) <= 200 else text[:199] + '…'}>"

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, StructReader):
            return NotImplemented
        return self is other or (self._id == other._id and equal(self, other))

    def __hash__(self) -> int:
        """Of the numbers, texts and bytes."""
        return hash((self._id, *(value for _, value in items(self) if isinstance(value, (int, str, bytes)))))

    def __copy__(self) -> Self:
        return self.__deepcopy__({})

    def __deepcopy__(self, _memo: dict[int, Any]) -> Self:
        """An independent copy; capabilities are shared."""
        return built(type(self), self) if issubclass(type(self), StructBuilder) else snapshot(self)

    def __reduce_ex__(self, _protocol: object) -> tuple[Any, ...]:
        message = frame(self)
        if self._m.caps:
            apart = snapshot(self)
            if has_capabilities(apart):
                raise LocalError(f"{type(self).__name__} holds capabilities, which cannot be pickled")
        return unpickled, (type(self), bytes(message))

    def to_dict(self) -> dict[str, Any]:
        """As `to_dict`."""
        return to_dict(self)

    @classmethod
    def from_dict(cls, fields: Mapping[str, Any]) -> Any:
        """As `from_dict`."""
        return from_dict(cls, fields)


def unpickled(kind: Any, data: bytes) -> Any:
    """The struct that was pickled as this message."""
    found = kind.read(data, PICKLED)
    return built(kind, found) if issubclass(kind, StructBuilder) else found


def built(kind: Any, struct: wire.StructReader) -> Any:
    """A builder with a copy of a struct, the root of its own message."""
    message = MessageBuilder()
    message.set_root(struct)
    return message.root(kind)


def has_capabilities(struct: wire.StructReader) -> bool:
    """Whether a struct, a message of its own, holds capabilities."""
    try:
        canonical(struct)
    except DecodeError:
        return True
    return False


def per_class(find: Callable[[type[Any]], T]) -> Callable[[type[Any]], T]:
    """Find something out once for each class."""
    once: Any = cache(find)
    return cast("Callable[[type[Any]], T]", once)


@per_class
def fields(kind: type[StructReader]) -> tuple[str, ...]:
    """The names of a struct's fields, without second names and Void fields outside its union."""
    code = kind.Builder._fill.__code__  # type: ignore[attr-defined]  # generated classes have it
    second: frozenset[str] = getattr(kind, "_second_names", frozenset())
    names = code.co_varnames[1 : 1 + code.co_kwonlyargcount]
    return tuple(name for name in names if name not in second)


@per_class
def members(kind: type[StructReader]) -> frozenset[str]:
    """The names of the fields that form the struct's union."""
    found = set()
    null = null_struct(kind)
    if isinstance(getattr(kind, "which", None), property):
        for name in fields(kind):
            try:
                getattr(null, name)
            except InactiveMemberError:
                found.add(name)
        found.add(null.which)  # type: ignore[attr-defined]  # it is there
    return frozenset(found)


@per_class
def is_whole(kind: type[StructReader]) -> bool:
    """Whether a class is that of a struct, and not of a group."""
    return hasattr(kind, "new")


@per_class
def voids(kind: type[StructReader]) -> frozenset[str]:
    """The Void fields outside the union, which hold nothing, by both names."""
    null = null_struct(kind)
    others = set(vars(kind)) - set(fields(kind))
    found = {
        name for name in others if isinstance(getattr(kind, name), property) and getattr(null, name) is None
    }
    return frozenset(found | {spelled(kind, name) for name in found})


def spelled(kind: type[StructReader], name: str) -> str:
    """A field's name as the schema spells it."""
    known: dict[str, str] = getattr(kind, "_spelled", {})
    return known.get(name) or camel(name)


@per_class
def by_any_name(kind: type[StructReader]) -> dict[str, str]:
    """The Python names of a struct's fields, by those and by the schema's."""
    names = fields(kind)
    second: frozenset[str] = getattr(kind, "_second_names", frozenset())
    return {
        **{spelled(kind, name): name for name in names},
        **{name: name for name in second},
        **{name: name for name in names},
    }


def items(struct: StructReader) -> Iterator[tuple[str, Any]]:
    """The fields of a struct that hold something, with their values.

    Data is bytes, a Void member of a union None, a null struct in a union an empty dictionary.
    """
    kind = type(struct)
    if issubclass(kind, StructBuilder):
        # as its reader: a builder makes the structs that it is asked for
        kind = kind.__bases__[0]
        struct = kind(struct._m, struct._s, struct._o, struct._p, struct._e, 64)
    union = members(kind)
    which = struct.which if union else ""  # type: ignore[attr-defined]  # it has a union
    for name in fields(kind):
        if name in union and name != which:
            continue
        value = getattr(struct, name)
        if isinstance(value, memoryview):
            value = bytes(value)
        elif isinstance(value, StructReader) and value._m is EMPTY and is_whole(type(value)):
            if name not in union:
                continue
            value = {}
        elif name not in union and (
            (isinstance(value, Client) and not value)
            or (isinstance(value, AnyPointerReader) and value.is_null)
        ):
            continue
        yield name, value


def equal(one: StructReader, other: StructReader) -> bool:
    """Whether two structs of one type hold the same; a null text or list is an empty one."""
    if is_whole(type(one)) and is_whole(type(other)):
        with suppress(DecodeError):  # capabilities have no canonical form
            if canonical(one) == canonical(other):
                return True
    return comparable(one) == comparable(other)


def comparable(struct: StructReader) -> dict[str, Any]:
    """The fields of a struct, with the canonical form of what AnyPointers lead to."""
    found = dict(items(struct))
    for name, value in found.items():
        if isinstance(value, AnyPointerReader):
            with suppress(DecodeError):
                whole = wire.StructReader(value._m, value._s, value._p, value._p, value._p + 8, value._d)
                found[name] = canonical(whole)
    return found


def at_once(struct: StructReader, convert: Callable[[StructReader], T]) -> T:
    """Convert a struct with all that it leads to.

    In a received message, that reaches each place once, so only some words more than the message has may be
    read. A few hundred bytes can lead to the same places millions of times, and each time makes new values.
    """
    message = struct._m
    if isinstance(message, Arena):
        return convert(struct)
    before, seen = message.budget, message._seen
    allowed = message.budget = min(before, SPARE + (sum(map(len, message.segments)) >> 1))
    message._seen = None  # by which large lists become cheap when they are read again
    try:
        return convert(struct)
    finally:
        message.budget += before - allowed
        message._seen = seen


def to_dict(struct: StructReader) -> dict[str, Any]:
    """A struct as a dictionary, which `from_dict` takes.

    Structs and groups are dictionaries, lists are lists, enums the names of the schema, Data is bytes; a Void
    member of a union is None. Capabilities and AnyPointers stay what they are. Null structs are left out.

    Raises:
        DecodeError: the message is damaged.
        MessageLimitError: the dictionary would be many times as large as the message.
    """
    return at_once(struct, plain)


def plain(value: Any) -> Any:
    """A value of a field, as `to_dict` gives it."""
    if isinstance(value, StructReader):
        return {name: plain(inner) for name, inner in items(value)}
    if isinstance(value, ListReader):
        return [plain(element) for element in value]
    if isinstance(value, memoryview):
        return bytes(value)
    if isinstance(value, CapnpEnum):
        name = enumerant(value)
        return int(value) if name.isdigit() else name
    return value


def from_dict(kind: type[R], values: Mapping[str, Any]) -> Any:
    """A new struct with these fields: its builder.

    Args:
        kind: the struct's class.
        values: by the fields' Python names or the schema's, as `to_dict` or a JSON decoder gives them: None
            sets a Void member of a union, and leaves every other field as it is; numbers may be texts.

    Raises:
        EncodeError: there is no such field, or a value does not fit it.
    """
    made = new_message(kind.Builder)  # type: ignore[attr-defined]  # generated classes have it
    fill(made, values)
    return made


def fill(struct: Any, values: Mapping[str, Any]) -> None:
    """Set the fields of a struct or group that is being built, as `from_dict` does."""
    kind = type(struct)
    reader = kind.__bases__[0]
    names = by_any_name(reader)
    for key, value in values.items():
        name = names.get(key)
        if name is None and key in voids(reader):
            continue
        if name is None:
            raise EncodeError(f"{reader.__name__} has no field {key}; it has {', '.join(fields(reader))}")
        start = starter(struct, name) if isinstance(value, (Mapping, list, tuple)) else None
        if start is not None:
            if isinstance(value, Mapping) is takes_count(start):
                raise refusal(name, value)  # a struct in place of a list of them, or a list for a struct
            if isinstance(value, Mapping):
                fill(start(), value)
            else:
                fill_list(start(len(value)), value)
        elif isinstance(value, Mapping):
            group = None if name in members(reader) else getattr(struct, name)
            if not isinstance(group, StructBuilder):
                raise refusal(name, value)
            fill(group, value)
        elif value is not None or name in members(reader):
            if getattr(kind, name).fset is None:  # a group, which takes only a mapping
                raise refusal(name, value)
            fitting(value, partial(setattr, struct, name), partial(getattr, struct, name))


def starter(struct: Any, name: str) -> Any:
    """The method that makes a fresh struct, group or list in a field; None for all other fields."""
    for candidate in (f"init_{name}", f"init_{name}_"):  # the first one may be a field
        if callable(getattr(type(struct), candidate, None)):
            return getattr(struct, candidate)
    return None


def takes_count(start: Any) -> bool:
    """Whether a method of `starter` makes a list, whose length it is given."""
    count: int = start.__code__.co_argcount
    return count == 2


def fill_list(target: Any, values: Any) -> None:
    """Set the elements of a list that is being built."""
    for index, value in enumerate(values):
        if isinstance(value, Mapping) and isinstance(target[index], StructReader):
            fill(target[index], value)
        elif isinstance(value, (list, tuple)) and hasattr(target, "init"):
            fill_list(target.init(index, len(value)), value)
        else:
            fitting(value, partial(target.__setitem__, index), partial(target.__getitem__, index))


def fitting(value: Any, write: Callable[[Any], object], read: Callable[[], Any]) -> None:
    """Write a value; where it does not fit, what it stands for: a number, bytes, an enum's value.

    Only a bool fits a Bool, and no other number: `"false"` and 0 are no ways to say it.
    """
    try:
        write(value)
    except EncodeError:
        for form in FORMS.get(type(value), ()):
            with suppress(ValueError, TypeError, EncodeError):
                write(form(value))
                return
        if isinstance(value, str):
            with suppress(EncodeError):
                write(0)
                kind = type(read())
                if issubclass(kind, CapnpEnum):
                    for member in kind:
                        if value in (enumerant(member), member.name):
                            write(member)
                            return
        if value is not None:
            raise
    else:
        kept = None if value is None else read()
        if kept is not None and isinstance(kept, bool) is not isinstance(value, bool):
            raise refusal("a Bool" if isinstance(kept, bool) else "a field that is not a Bool", value)


def whole(value: float) -> int:
    """The integer that a float is."""
    if not value.is_integer():
        raise ValueError
    return int(value)


FORMS: dict[type, tuple[Callable[[Any], Any], ...]] = {
    str: (int, float),
    float: (whole,),
    list: (bytes,),
    tuple: (bytes,),
}
