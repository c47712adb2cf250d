"""The types of the values that components and the host exchange, with the limits on their sizes.

The table of host functions (`wasi2/signatures.py`) is written in these terms. The link-time check, the
decoders and encoders (`unsafe/values.py`) and the fuzzer's guests are all derived from it.
"""

from __future__ import annotations

from itertools import zip_longest
from typing import Final, Literal, NamedTuple

MAX_CALL_BYTES: Final = 128 << 20
"""The number of bytes that wasmtime lets a guest pass in one call."""
MAX_VALUE_BYTES: Final = 96 << 20
"""The maximum cost of the arguments or the result of a component's own function."""
_VALUE_COST: Final = 400
"""The memory for one value: in wasmtime, in its C API, and twice in Python."""
_LIST_BYTE_COST: Final = 88
_STRING_BYTE_COST: Final = 16

Form = Literal["text", "utf-8", "latin-1", "encoded"]
"""How a string reaches a handler.

"text" is a `str`, and "utf-8" its bytes. "latin-1" is bytes that the guest has passed as one character each.
"encoded" is the text of `common/bytes_as_text.py`, with a valid marker and length.
"""


class ValueType(NamedTuple):
    """A type of the component model.

    Attributes:
        kind: Its keyword in WIT, such as "u32", "list" or "borrow".
        parts: The types of its elements, fields or cases; None for a case without a value.
        names: The names of its fields, cases or flags, or the name of its resource.
        limit: For a parameter, the maximum length of a list or string, or the maximum value of a number.
        shortens: Whether a larger argument is shortened to `limit`. Otherwise the call is refused.
        form: For a string, how it is passed. The `limit` of the last two forms counts the carried bytes.
        cost: For a component's own type, the memory that the host needs to pass a value, in bytes, without
            the content of its lists and strings. It is 0 for the host's types.
    """

    kind: str
    parts: tuple[ValueType | None, ...] = ()
    names: tuple[str, ...] = ()
    limit: int = 0
    shortens: bool = False
    form: Form = "text"
    cost: int = 0

    def in_full(self) -> str:
        """Like `str`, but with all fields and cases."""
        parts = [part.in_full() if part else "" for part in self.parts]
        if not self.names:
            return f"{self.kind}<{', '.join(part or '_' for part in parts)}>" if any(parts) else self.kind
        form = "{}: {}" if self.kind == "record" else "{}({})"
        pairs = zip_longest(self.names, parts)
        return f"{self.kind} {{ {', '.join(form.format(*pair) if pair[1] else pair[0] for pair in pairs)} }}"

    def __str__(self) -> str:
        """Return the type as in WIT, but without the fields and cases of types that WIT would name."""
        if self.kind in ("own", "borrow"):
            return f"{self.kind}<{self.names[0]}>"
        if self.names or not any(self.parts):
            return self.kind
        return f"{self.kind}<{', '.join(str(part or '_') for part in self.parts)}>"


class Signature(NamedTuple):
    """The type of a function.

    Attributes:
        parameters, result: The types of its parameters and of its result, if it has one.
        if_too_long: The result for a call with an argument beyond its limit. None ends the process instead.
    """

    parameters: tuple[ValueType, ...] = ()
    result: ValueType | None = None
    if_too_long: object = None

    def __str__(self) -> str:
        returns = "" if self.result is None else f" -> {self.result}"
        return f"func({', '.join(map(str, self.parameters))}){returns}"


class FunctionType(NamedTuple):
    """One of a component's own functions, whose type the component defines.

    Attributes:
        path: The name of its interface if it has one, and its own.
        names: The names of its parameters.
        signature: Its type.
        problem: Why it cannot be called with plain data; empty if it can.
        position: For an export, its number in calls (`component/export_calls.py`).
    """

    path: tuple[str, ...]
    names: tuple[str, ...] = ()
    signature: Signature = Signature()
    problem: str = ""
    position: int = 0

    def __str__(self) -> str:
        return ".".join(self.path)

    def in_full(self) -> str:
        """Return the function's type as in WIT."""
        pairs, result = zip(self.names, self.signature.parameters, strict=True), self.signature.result
        parameters = ", ".join(f"{name}: {kind.in_full()}" for name, kind in pairs)
        return f"func({parameters}){'' if result is None else f' -> {result.in_full()}'}"


def guest_type(kind: str, parts: tuple[ValueType | None, ...], names: tuple[str, ...]) -> ValueType:
    """Return a type that a component has defined, with its cost."""
    costs = [
        (part.cost if part else 0) + _STRING_BYTE_COST * len(name or "")
        for part, name in zip_longest(parts, names)
    ]
    if kind in ("record", "tuple", "flags"):
        inner = sum(costs) + (kind == "flags") * len(names) * _VALUE_COST
    else:  # the search for a case counts too, as a bound on time
        inner = 0 if kind == "list" else max(costs, default=0) + len(names)
    limit = MAX_CALL_BYTES if kind in ("list", "string") else 0
    return ValueType(kind, parts, names, limit, cost=_VALUE_COST + inner)


def content_cost(kind: ValueType, length: int) -> int:
    """Return the cost of a list's elements, or of a string's bytes. The type is a component's own."""
    if not kind.parts or (element := kind.parts[0]) is None:
        return length * _STRING_BYTE_COST
    return length * (_LIST_BYTE_COST if element.kind == "u8" else element.cost)


BOOL, U8, U16, U32, U64, S32, S64 = map(ValueType, ("bool", "u8", "u16", "u32", "u64", "s32", "s64"))


def string(limit: int = 0, form: Form = "text", *, shortens: bool = False) -> ValueType:
    """Return the type of a string of up to `limit` bytes. A result needs no limit."""
    return ValueType("string", limit=limit, shortens=shortens, form=form)


def length(number: ValueType, limit: int) -> ValueType:
    """Return the type of a requested length, which is reduced to `limit`."""
    return number._replace(limit=limit, shortens=True)


def list_of(element: ValueType, limit: int = 0, *, shortens: bool = False) -> ValueType:
    """Return the type of a list of up to `limit` elements. A `list<u8>` is passed as bytes."""
    return ValueType("list", (element,), limit=limit, shortens=shortens)


def tuple_of(*elements: ValueType) -> ValueType:
    """Return the type of a tuple."""
    return ValueType("tuple", elements)


def record(**fields: ValueType) -> ValueType:
    """Return the type of a record, which is passed as a tuple in the order of its fields."""
    return ValueType("record", tuple(fields.values()), tuple(name.replace("_", "-") for name in fields))


def variant(**cases: ValueType | None) -> ValueType:
    """Return the type of a variant, which is passed as (case, value)."""
    return ValueType("variant", tuple(cases.values()), tuple(name.replace("_", "-") for name in cases))


def enumeration(names: str) -> ValueType:
    """Return the type of an enum with these space-separated cases, which is passed as a case's name."""
    return ValueType("enum", names=tuple(names.split()))


def flags(names: str) -> ValueType:
    """Return the type of these space-separated flags, which are passed as a set of names."""
    return ValueType("flags", names=tuple(names.split()))


def option(value: ValueType) -> ValueType:
    """Return the type of an option, whose empty case is passed as None."""
    return ValueType("option", (value,))


def result(ok: ValueType | None, error: ValueType | None) -> ValueType:
    """Return the type of a result, which is passed as (is ok, value or error)."""
    return ValueType("result", (ok, error))


def own(resource: str) -> ValueType:
    """Return the type of a new handle, which the handler returns as its host object."""
    return ValueType("own", names=(resource,))


def borrow(resource: str) -> ValueType:
    """Return the type of a borrowed handle, which the handler receives as its host object."""
    return ValueType("borrow", names=(resource,))
