"""Carries a port of the sandbox's loopback from a process to its children.

Invariants:

1. A process can pass on only a port that it holds, and join only one that it was given.
2. A port travels as a description. So it passes through a shell, and is released wherever that is closed.
"""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address
from typing import TYPE_CHECKING

from wetware.base.guest_protocol.process_calls import PASSED_PORT
from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.posix.descriptions import Description
from wetware.wasm.wasi2.loopback import loopback_of

if TYPE_CHECKING:
    from wetware.wasm.posix.python.state import PythonState
    from wetware.wasm.wasi2.loopback import Port

__all__ = ["PassedPort", "join_port", "passed_port"]


class PassedPort(Description):
    """Holds a port. `descriptor` is an unused pipe, which is charged and limited as an open file."""

    __slots__ = ("port",)

    def __init__(self, descriptor: Descriptor, port: Port, *, blocking: bool) -> None:
        super().__init__(descriptor)
        self.port, self.blocking = port, blocking
        port.hold(None)

    def _released(self, *, last: bool) -> None:
        super()._released(last=last)
        if last:
            self.port.close(None)

    def describe(self) -> tuple[str, int, bool, bool]:
        """Return the address, the port's number, whether the socket blocks, and whether it listens."""
        return str(self.port.address), self.port.number, self.blocking, self.port.is_listening


def passed_port(state: PythonState, packed: int) -> PassedPort:
    """Return a description for one of a process's ports, given as `PASSED_PORT`. Raises `FileError`."""
    address, number, is_ipv6, blocking = PASSED_PORT.unpack(packed.to_bytes(8, signed=True))
    loopback, files = loopback_of(state.caller), state.sandbox.files
    port = loopback.find((IPv6Address if is_ipv6 else IPv4Address)(address), number) if loopback else None
    # Only the caller could end its own hold, so the port stays bound after this check.
    if port is None or state.caller.handles.socket_events not in port.holders:
        raise FileError(abi.EBADF)
    return PassedPort(Descriptor(files.tree, files.open_pipe(), frozenset()), port, blocking=blocking)


def join_port(state: PythonState, number: int) -> None:
    """Make a process's next `bind` share the port of an inherited descriptor. Raises `FileError`."""
    description = state.process.files.get(number)
    if not isinstance(description, PassedPort) or loopback_of(state.caller) is None:
        raise FileError(abi.EBADF)
    state.caller.handles.socket_events.joins = description.port
