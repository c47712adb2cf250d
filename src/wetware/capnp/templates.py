"""Templates for the functions behind the members of generated classes.

Invariants:

1. The strings in templates (`"at"`, `"size"`, …) are placeholders for constants. `instantiate` copies a
   template and substitutes the values of one field.
2. Templates are not closures, because all closures of a function share its code object. The interpreter
   specialises a code object for the class that it sees, so one shared by many classes would stay slow.
3. Data is stored XORed with the field's default (https://capnproto.org/encoding.html#structs).
4. A reader checks that the field is inside the section that the writer sent. A builder's section is always
   long enough, so the same function reads both.
"""

# mypy: disable-error-code="arg-type, operator, type-var"
# ruff: noqa: D103, SLF001 - slots of the wire layer

from __future__ import annotations

from types import FunctionType
from typing import Any

from wetware.capnp.client import hook_of
from wetware.capnp.runtime import (
    any_builder,
    any_reader,
    inactive,
    pack_u16,
    put_bool,
    put_u16,
    reset,
    unpack_u16,
)
from wetware.capnp.wire.builder import new_message
from wetware.capnp.wire.enums import enum_number


def instantiate(template: Any, **constants: Any) -> Any:
    """Return a copy of a template function in which placeholder strings are replaced by `constants`."""
    code = template.__code__
    values = [constants.get(one, one) if one.__class__ is str else one for one in code.co_consts]
    made = FunctionType(code.replace(co_consts=tuple(values)), template.__globals__)
    made.__doc__ = None  # otherwise the first constant could become the docstring
    return made


def read_number(self: Any) -> Any:
    o = self._o + "at"
    unpack: Any = "unpack"
    return unpack(self._s, o)[0] if o + "size" <= self._p else "default"


def read_masked_number(self: Any) -> Any:
    o = self._o + "at"
    unpack: Any = "unpack"
    return unpack(self._s, o)[0] ^ "default" if o + "size" <= self._p else "default"


def write_number(self: Any, value: Any) -> None:
    put: Any = "put"
    put(self, "at", value, "name", "default")


def read_masked_float(self: Any) -> Any:
    o = self._o + "at"
    unmask: Any = "unmask"
    return unmask(self._s, o, "bits") if o + "size" <= self._p else "default"


def write_float(self: Any, value: Any) -> None:
    put: Any = "put"
    put(self, "at", value, "bits", "name")


def read_bool(self: Any) -> Any:
    o = self._o + "at"
    return o < self._p and self._s[o] & "mask" != 0


def write_bool(self: Any, value: Any) -> None:
    put_bool(self, "at", "mask", value)


def read_bool_defaulting_to_true(self: Any) -> Any:
    o = self._o + "at"
    return o >= self._p or self._s[o] & "mask" == 0


def write_bool_defaulting_to_true(self: Any, value: Any) -> None:
    put_bool(self, "at", "mask", not value)


def read_enum(self: Any) -> Any:
    o = self._o + "at"
    kind: Any = "kind"
    return kind.of(unpack_u16(self._s, o)[0] ^ "default" if o + 2 <= self._p else "default")


def write_enum(self: Any, value: Any) -> None:
    put_u16(self, "at", enum_number("kind", value) ^ "default", "name")


def read_text(self: Any) -> Any:
    return self._text("at", "default")


def write_text(self: Any, value: Any) -> None:
    self._set_text("at", value)


def read_data(self: Any) -> Any:
    return self._data("at", "default")


def write_data(self: Any, value: Any) -> None:
    self._set_data("at", value)


def read_struct(self: Any) -> Any:
    return self._struct("kind", "at", "default")


def build_struct(self: Any) -> Any:
    return self._struct_builder("kind", "at", "default")


def write_struct(self: Any, value: Any) -> None:
    self._put_struct("kind", "at", value)


def read_list(self: Any) -> Any:
    kind: Any = "kind"
    return kind.read(self, "at", "default")


def build_list(self: Any) -> Any:
    kind: Any = "kind"
    return kind.builder(self, "at", "default")


def write_list(self: Any, value: Any) -> None:
    kind: Any = "kind"
    kind.write(self, "at", value)


def read_client(self: Any) -> Any:
    kind: Any = "kind"
    return kind(self._cap("at"))


def write_client(self: Any, value: Any) -> None:
    self._set_cap("at", hook_of(value))


def read_any(self: Any) -> Any:
    return any_reader(self, "at", "default")


def build_any(self: Any) -> Any:
    return any_builder(self, "at", "default")


def write_any(self: Any, value: Any) -> None:
    any_builder(self, "at").set(value)


def read_group(self: Any) -> Any:
    kind: Any = "kind"
    return kind(self._m, self._s, self._o, self._p, self._e, self._d)


def read_void(_self: Any) -> None:
    return None


def write_void(_self: Any, _value: Any) -> None:
    return None


def read_member(self: Any) -> Any:
    o = self._o + "tag_at"
    s = self._s
    if (s[o] | s[o + 1] << 8 if o + 2 <= self._p else 0) != "tag":
        raise inactive(self, "name")
    read: Any = "read"
    return read(self)


def write_member(self: Any, value: Any) -> None:
    write: Any = "write"
    write(self, value)
    pack_u16(self._s, self._o + "tag_at", "tag")


def which(self: Any) -> Any:
    o = self._o + "at"
    s = self._s
    tag = s[o] | s[o + 1] << 8 if o + 2 <= self._p else 0
    return "names"[tag] if tag < "count" else "unknown"


def has(self: Any) -> Any:
    return self._has("at")


def has_member(self: Any) -> Any:
    return self._tag("tag_at") == "tag" and self._has("at")


def init_struct(self: Any) -> Any:
    return self._init_struct("kind", "at")


def init_list(self: Any, count: int) -> Any:
    kind: Any = "kind"
    return kind.init(self, "at", count)


def init_group(self: Any) -> Any:
    reset(self, "data", "pointers")
    kind: Any = "kind"
    return kind(self._m, self._s, self._o, self._p, self._e, self._d)


def init_member(self: Any) -> Any:
    pack_u16(self._s, self._o + "tag_at", "tag")
    init: Any = "init"
    return init(self)


def init_list_member(self: Any, count: int) -> Any:
    pack_u16(self._s, self._o + "tag_at", "tag")
    init: Any = "init"
    return init(self, count)


def pipelined_struct(self: Any) -> Any:
    return self._inside("kind", *"path")


def pipelined_client(self: Any) -> Any:
    kind: Any = "kind"
    return kind(self._pipeline(*"path"))


def call(self: Any, **params: Any) -> Any:
    promise: Any = "promise"
    return promise(self._send("id", "number", new_message("params", params)._m, "hints"))


def stream(self: Any, **params: Any) -> Any:
    return self._stream("id", "number", new_message("params", params)._m)
