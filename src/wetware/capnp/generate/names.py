"""Converts schema names to Python names.

Invariants:

1. Schema names contain no underscores, so a name joined or prefixed with one collides with no other:
   `Person_PhoneNumber` is the struct nested in `Person`, `Person_Builder` its builder.
2. A field, method or type that would be a Python keyword, or a name that its class needs for itself, gets a
   trailing underscore.
"""

from __future__ import annotations

import keyword
import re

__all__ = [
    "Names",
    "constant_name",
    "member_name",
    "method_name",
    "module_name",
    "type_name",
]

# names used by struct classes: their attributes, the names that their bodies call, and other parameters
RESERVED_FIELD_NAMES = frozenset({"self", "new", "read", "which", "property", "staticmethod", "context"})
RESERVED_METHOD_NAMES = frozenset({"released"})
RESERVED_UNION_NAMES = frozenset({"classmethod", "released", "message"})
WORD_BOUNDARY = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")


def to_snake_case(name: str) -> str:
    """Convert a name to snake case: `fooBar` becomes `foo_bar`."""
    return WORD_BOUNDARY.sub("_", name).lower()


def member_name(name: str, *, in_union: bool = False) -> str:
    """Return the Python name of a field or a parameter. In a union, it is also a value of `which`."""
    made = to_snake_case(name)
    is_reserved = made in RESERVED_FIELD_NAMES or (in_union and made in RESERVED_UNION_NAMES)
    return made + "_" if keyword.iskeyword(made) or is_reserved else made


def method_name(name: str) -> str:
    """Return the Python name of a method."""
    made = to_snake_case(name)
    return made + "_" if keyword.iskeyword(made) or made in RESERVED_METHOD_NAMES else made


def type_name(name: str) -> str:
    """Return the Python name of a struct, enum or interface. A keyword gets a trailing underscore."""
    return name + "_" if keyword.iskeyword(name) else name


def constant_name(name: str) -> str:
    """Return the Python name of a constant or an enum value."""
    return to_snake_case(name).upper()


def capitalize_first(name: str) -> str:
    """Capitalize the first letter: `fooBar` becomes `FooBar`."""
    return name[:1].upper() + name[1:]


def module_name(path: str) -> str:
    """Return the name of the module that is generated from a schema file, without its package.

    For example, `rpc-twoparty.capnp` becomes `rpc_twoparty_capnp`.
    """
    stem = path.rsplit("/", 1)[-1].removesuffix(".capnp")
    made = re.sub(r"[^0-9A-Za-z]", "_", stem.replace("c++", "cpp")) + "_capnp"
    return f"_{made}" if made[0].isdigit() else made


class Names:
    """Allocates unique names."""

    def __init__(self, taken: frozenset[str] = frozenset()) -> None:
        self._taken = set(taken)

    def is_free(self, name: str) -> bool:
        """Return whether a name is still unused."""
        return name not in self._taken

    def reserve(self, name: str) -> str:
        """Reserve and return `name`, with underscores appended if it is already taken."""
        while name in self._taken:
            name += "_"
        self._taken.add(name)
        return name
