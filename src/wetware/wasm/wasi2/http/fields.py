"""The resource `fields`: the headers of a message.

Invariants:

1. A guest can add only valid names and values, and no header of the connection, so it cannot split a message.
2. Each object keeps to `MAX_FIELDS` and `MAX_FIELD_BYTES` when it changes, and is charged until its drop.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.common.traps import trap
from wetware.wasm.wasi2.http.signatures import MAX_FIELD_BYTES, MAX_FIELDS

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.runtime.caller import Caller

Entry = tuple[str, bytes]
Result = tuple[bool, object]
OK: Final = (True, None)
FAILED: Final = (False, None)

TOKEN_PATTERN: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_VALUE_PATTERN: Final = re.compile(rb"[^\x00-\x08\x0a-\x1f\x7f]*")
_CONNECTION_HEADERS: Final = frozenset(
    {
        *("connection", "host", "http2-settings", "keep-alive", "proxy-authenticate", "proxy-authorization"),
        *("proxy-connection", "transfer-encoding", "upgrade"),
    }
)
_ENTRY_BYTES: Final = 160
"""The memory of an entry's objects, without its text."""


class Fields:
    """A list of headers. Copies share the list, so it is replaced and never changed."""

    __slots__ = ("_is_mutable", "_memory", "items")

    def __init__(self, caller: Caller, items: Sequence[Entry] = (), *, is_mutable: bool = True) -> None:
        self._memory: HostMemory = caller.handles.memory
        self._is_mutable = is_mutable
        self.items = items
        if items:
            self._charge(_line_bytes(items))

    @classmethod
    def received(cls, caller: Caller, headers: Iterable[tuple[bytes, bytes]]) -> Fields:
        """Return the headers of a message that has arrived, without those of its connection."""
        decoded = [(name.decode("latin-1").lower(), value) for name, value in headers]
        return cls(caller, [each for each in decoded if each[0] not in _CONNECTION_HEADERS], is_mutable=False)

    def _charge(self, size: int) -> None:
        self._memory.require(self, size + _ENTRY_BYTES * len(self.items), "HTTP headers")

    def drop(self) -> None:
        self.items = ()
        self._memory.hold(self, 0)

    def change(self, added: Sequence[Entry], removed: str | None = None) -> Result:
        """Remove the entries with a name, and add others. Raises `EndOfProcess` beyond the limits."""
        if not self._is_mutable:
            return False, ("immutable", None)
        key = removed and removed.lower()
        items = [*(each for each in self.items if each[0].lower() != key), *added]
        size = checked_size(items)
        for name, value in added if removed is None else [(removed, b""), *added]:
            if not (TOKEN_PATTERN.fullmatch(name) and _VALUE_PATTERN.fullmatch(value)):
                return False, ("invalid-syntax", None)
            if name.lower() in _CONNECTION_HEADERS:
                return False, ("forbidden", None)
        self.items = items
        self._charge(size)
        return OK

    def declared_length(self) -> int | None:
        """Return the value of Content-Length, if that is a number."""
        for name, value in self.items:
            if name.lower() == "content-length" and value.isdigit() and len(value) < 19:
                return int(value)
        return None

    # --- the resource's methods ---
    def get(self, _caller: Caller, name: str) -> list[bytes]:
        name = name.lower()
        return [value for key, value in self.items if key.lower() == name]

    def has(self, caller: Caller, name: str) -> bool:
        return bool(self.get(caller, name))

    def set(self, _caller: Caller, name: str, values: list[bytes]) -> Result:
        return self.change([(name, value) for value in values], name)

    def delete(self, _caller: Caller, name: str) -> Result:
        return self.change([], name)

    def append(self, _caller: Caller, name: str, value: bytes) -> Result:
        return self.change([(name, value)])

    def entries(self, _caller: Caller) -> Sequence[Entry]:
        return self.items

    def clone(self, caller: Caller) -> Fields:
        return Fields(caller, self.items)


def _line_bytes(items: Sequence[Entry]) -> int:
    return sum([len(name) + len(value) + len(b": \r\n") for name, value in items])


def checked_size(items: Sequence[Entry]) -> int:
    """Return the size of header lines. Raises `EndOfProcess` beyond the limits."""
    if len(items) > MAX_FIELDS or (size := _line_bytes(items)) > MAX_FIELD_BYTES:
        raise trap(f"the program made too many HTTP headers: use at most {MAX_FIELDS}, with 64 KiB in all")
    return size


def fields_from_list(caller: Caller, entries: list[Entry]) -> Result:
    """Implement `fields.from-list`."""
    fields = Fields(caller)
    outcome = fields.change(entries) if entries else OK
    return (True, fields) if outcome is OK else outcome
