"""Generates the method that sets a struct's fields from keyword arguments, as in `Person.new(name="Ada")`.

Its source is generated and compiled when the first struct of a class is built. A function with a parameter
for each field is up to a third faster than a loop over the keywords.

Invariants:

1. Data fields outside the union are written with a single `pack`. If that fails, the individual setters
   run, so that the error names the field.
2. For all other fields, None leaves the field unchanged.
3. `wetware.capnp.values` derives a struct's fields from the parameters.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from struct import Struct, calcsize
from typing import TYPE_CHECKING, Any

from wetware.capnp.accessors import STRUCT_FORMAT_BY_TYPE
from wetware.capnp.members import Field, fields_of
from wetware.capnp.runtime import PACK_ERRORS, mask_f32, mask_f64, two_members

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = ["make_fill_method"]


def make_fill_method(builder: Any) -> Callable[..., None]:
    """Return the `_fill` method for a builder class."""
    reader = builder.__bases__[0]
    fields = {name: one for name, one in fields_of(reader).items() if one.annotation()[0] != "Void"}
    second = {
        name: one.name
        for name, one in reader._declared.items()
        if isinstance(one, Field) and one.name != name
    }
    names: dict[str, Any] = {"_two_members": two_members, "_errors": PACK_ERRORS}
    packed = {} if is_group(reader) else packed_fields(fields, names)
    body = [f"if {name} is not None: {first} = {name}" for name, first in second.items()]
    union = [name for name, one in fields.items() if one.tag is not None]
    if len(union) > 1:
        body += [f"if ({', '.join(union)}).count(None) < {len(union) - 1}:"]
        body += [f"    raise _two_members(self, {', '.join(map(repr, union))})"]
    if packed:
        given = ", ".join(packed)
        body += [
            "try:",
            f"    _pack(self._s, self._o, {pack_arguments_source(packed, names)})",
            "except _errors:",
        ]
        body += [f"    {', '.join(f'self.{name}' for name in packed)} = {given}", "    raise"]
    for name, one in fields.items():
        if name not in packed:
            body.append(f"if {name} is not None: {assignment_source(name, one, fresh=not is_group(reader))}")
    parameters = [f"{name}=_default_{name}" if name in packed else f"{name}=None" for name in fields]
    parameters += [f"{name}=None" for name in second]
    head = f"def _fill(self{', *, ' if parameters else ''}{', '.join(parameters)}):"
    source = "\n    ".join([head, *(body or ["pass"])])
    exec(source, names)  # noqa: S102 - written above, of a schema's names and numbers
    made: Callable[..., None] = names["_fill"]
    made.__qualname__ = f"{builder.__name__}._fill"
    return made


def is_group(reader: Any) -> bool:
    """Return whether a reader class describes a Cap'n Proto group rather than a struct.

    A group is written into its enclosing struct, which may already contain data.
    """
    return "new" not in reader._declared


def assignment_source(name: str, field: Field, *, fresh: bool) -> str:
    """Return the source of a statement that assigns a parameter to a non-data field or a union member."""
    kind = field.annotation()[0]
    if kind == "Group":
        return f"self.{name}._fill(**{name})" if field.tag is None else f"self.init_{name}()._fill(**{name})"
    if kind == "Text" and field.tag is None and fresh:
        return f"self._new_text({field.offset * 8}, {name})"
    return f"self.{name} = {name}"


def packed_fields(fields: Mapping[str, Field], names: dict[str, Any]) -> dict[str, Field]:
    """Return the data fields that a single `struct.pack` call can write, ordered by offset.

    The pack function and the fields' default values are added to `names`.
    """

    def place(item: tuple[str, Field]) -> tuple[int, int]:
        kind, offset = item[1].annotation()[0], item[1].offset
        return (
            (offset >> 3, offset & 7)
            if kind == "Bool"
            else (offset * calcsize("<" + STRUCT_FORMAT_BY_TYPE[kind]), 0)
        )

    data = [
        (name, one)
        for name, one in fields.items()
        if one.tag is None and one.annotation()[0] in ("Bool", *STRUCT_FORMAT_BY_TYPE)
    ]
    packed = dict(sorted(data, key=place))
    form, at = "<", 0
    for item in packed.items():
        name, one = item
        kind, offset = one.annotation()[0], place(item)[0]
        default = one.default or 0
        names[f"_default_{name}"] = default
        if kind == "Bool":
            names[f"_default_{name}"] = bool(default)
            if offset < at:
                continue  # shares a byte with the previous field
            code = "B"
        elif kind == "Enum":
            code, names[f"_default_{name}"] = "H", one.kind()[1].of(default)
        else:
            code = STRUCT_FORMAT_BY_TYPE[kind]
            if code in "fd":
                code = {"f": "I", "d": "Q"}[code] if default else code
                names[f"_default_{name}"] = float(default)
        form += f"{offset - at}x" * (offset > at) + code
        at = offset + calcsize("<" + code)
    names["_pack"] = Struct(form).pack_into
    return packed


def pack_arguments_source(packed: Mapping[str, Field], names: dict[str, Any]) -> str:
    """Return the source code of the arguments to `pack`.

    Each value is XORed with its default, and booleans that share a byte are combined.
    """
    out: list[str] = []
    last = -1
    for name, one in packed.items():
        kind, default = one.annotation()[0], one.default
        if kind == "Bool":
            mask = 1 << (one.offset & 7)
            bit = f"(0 if {name} else {mask})" if default else f"({mask} if {name} else 0)"
            if one.offset >> 3 == last:
                out[-1] += f" | {bit}"
            else:
                out.append(bit)
            last = one.offset >> 3
        elif kind.startswith("Float") and default:
            form = Struct("<" + STRUCT_FORMAT_BY_TYPE[kind])
            names[f"_mask{form.size}"] = mask_f32 if form.size == 4 else mask_f64
            out.append(f"_mask{form.size}({name}, {int.from_bytes(form.pack(default), 'little')})")
        else:
            out.append(f"{name} ^ {default}" if default else name)
    return ", ".join(out)
