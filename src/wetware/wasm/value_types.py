"""The types of the values that components and the host exchange, with the limits on their sizes.

The table of host functions (`wasi2/signatures.py`) is written in these terms. The link-time check, the
decoders and encoders (`unsafe/values.py`) and the fuzzer's guests are all derived from it.
"""

from __future__ import annotations

from typing import Final, Literal, NamedTuple

MAX_CALL_BYTES: Final = 128 << 20
"""The number of bytes that wasmtime lets a guest pass in one call."""

Form = Literal["text", "utf-8", "latin-1", "encoded"]
"""How a string reaches a handler.

"text" is a `str`, and "utf-8" its bytes. "latin-1" is bytes that the guest has passed as one character each.
"encoded" is the text of `component/bytes_as_text.py`, with a valid marker and length.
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
    """

    kind: str
    parts: tuple[ValueType | None, ...] = ()
    names: tuple[str, ...] = ()
    limit: int = 0
    shortens: bool = False
    form: Form = "text"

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
