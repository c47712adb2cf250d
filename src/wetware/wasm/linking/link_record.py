"""The record of an interpreter's symbols and libraries, with which further libraries can be linked to it.

It is a custom section of the interpreter's component, so it travels with a saved session, and is independent
of the guest's memory. Such a component is untrusted: read its record only in the compiler process.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from typing import Final

from wetware.wasm.binary.cursor import Buffer, name_bytes
from wetware.wasm.binary.index_spaces import IndexSpaces, section
from wetware.wasm.linking.shared_library import UnlinkableError

__all__ = ["LinkRecord"]

_CUSTOM_SECTION: Final = 0
_SECTION_NAME: Final = name_bytes("ww:links")


@dataclass(frozen=True, slots=True)
class LinkRecord:
    """What the linker knows of an interpreter.

    Attributes:
        addresses: The address of each of the interpreter's own data symbols.
        places: The table slot of each of its own functions that has one.
        table: The index at which its table ends.
        instances: The index of each library's core instance, and of those that libraries import from.
        bases: The address of each library's data.
        tags: The type of each exception tag, in hexadecimal.
        openable: For each name that `dlopen` accepts, the table slots of its init functions.
    """

    addresses: dict[str, int] = field(default_factory=dict)
    places: dict[str, int] = field(default_factory=dict)
    table: int = 0
    instances: dict[str, int] = field(default_factory=dict)
    bases: dict[str, int] = field(default_factory=dict)
    tags: dict[str, str] = field(default_factory=dict)
    openable: dict[str, dict[str, int]] = field(default_factory=dict)

    def encode(self) -> bytes:
        """Return the section to append to a component. It replaces any earlier record."""
        return b"".join(section(_CUSTOM_SECTION, _SECTION_NAME + json.dumps(asdict(self)).encode()))

    @classmethod
    def read(cls, component: Buffer) -> LinkRecord:
        """Return a component's record. Raises `UnlinkableError` if it has none."""
        for place in reversed(IndexSpaces(component).sections):
            start = place.start + len(_SECTION_NAME)
            if place.number == _CUSTOM_SECTION and component[place.start : start] == _SECTION_NAME:
                return cls(**json.loads(bytes(component[start : place.end])))
        raise UnlinkableError("an earlier version of wetware has built this session's interpreter")
