"""Builds the two-way connections of `multiprocessing` from pipes, because a guest has no local sockets.

A listener's address is a file with its offer of a pipe (`OfferedDescriptor`). A client creates a connection,
and sends one end through that pipe.
"""

from __future__ import annotations

import contextlib
import errno
import os
import tempfile
from multiprocessing import connection, reduction, util
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from wetware.guest.multiprocess.contexts import OfferedDescriptor, offer

if TYPE_CHECKING:
    from types import ModuleType

    _Connection = connection.Connection[object, object]
else:
    _Connection = connection.Connection

__all__ = ["patch_connections"]

_standard: Final = dict(vars(connection))


class TwoWayConnection(_Connection):
    """A connection that reads from one pipe and writes to another."""

    def __init__(self, reader: int, writer: int) -> None:
        super().__init__(reader)
        self._writer = writer

    def _close(self) -> None:
        os.close(self._writer)
        os.close(self.fileno())

    def _send(self, content: bytes) -> None:
        while content:
            content = content[os.write(self._writer, content) :]

    def __reduce__(self) -> tuple[object, ...]:
        return _rebuild, (reduction.DupFd(self.fileno()), reduction.DupFd(self._writer))


class _OfferedConnection:
    """The offers of a connection's pipes. Unpickling takes them, and gives the connection."""

    def __init__(self, reader: OfferedDescriptor, writer: OfferedDescriptor) -> None:
        self._offers = reader, writer

    def __reduce__(self) -> tuple[object, ...]:
        return _rebuild, self._offers


def _rebuild(reader: OfferedDescriptor, writer: OfferedDescriptor) -> TwoWayConnection:
    return TwoWayConnection(reader.detach(), writer.detach())


def _pipe(duplex: bool = True) -> tuple[_Connection, _Connection]:
    reader, writer = os.pipe()
    if not duplex:
        return _Connection(reader, writable=False), _Connection(writer, readable=False)
    back_reader, back_writer = os.pipe()
    return TwoWayConnection(reader, back_writer), TwoWayConnection(back_reader, writer)


class _Listener:
    def __init__(self, address: str) -> None:
        self._address, self._last_accepted = address, ""
        self._requests, writer = _pipe(duplex=False)
        with writer, Path(address).open("xb") as file:
            self._offer = offer(writer.fileno())
            file.write(self._offer.key.encode())
        self._unlink = util.Finalize(self, os.unlink, (address,), exitpriority=0)

    def accept(self) -> object:
        return self._requests.recv()

    def close(self) -> None:
        self._unlink()
        with self._requests, contextlib.suppress(EOFError, OSError):
            os.close(self._offer.detach())
            while self._requests.poll():  # this process holds their pipes, and their clients would wait
                cast("TwoWayConnection", self._requests.recv()).close()


def _listen(address: object, family: str, backlog: int = 1) -> object:
    return (
        _Listener(address)
        if isinstance(address, str)
        else _standard["SocketListener"](address, family, backlog)
    )


def _connect(address: object) -> object:
    if not isinstance(address, str):
        return _standard["SocketClient"](address)
    offered = OfferedDescriptor(Path(address).read_text("latin-1"))  # not a pickle: it may be a job's data
    try:
        requests = _Connection(offered.copy(), readable=False)
    except OSError, ValueError:
        raise OSError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED), address) from None
    reader, writer = os.pipe()
    back_reader, back_writer = os.pipe()
    own = TwoWayConnection(reader, back_writer)
    with requests, TwoWayConnection(back_reader, writer):
        # The listener holds these, or a client that exits before `accept` would take its messages along.
        other = _OfferedConnection(offered.offer_beside(back_reader), offered.offer_beside(writer))
        requests.send(other)  # a short write is atomic, so clients need no lock
    return own


def _arbitrary_address(family: str) -> object:
    if family != "AF_UNIX":
        return _standard["arbitrary_address"](family)
    return f"{tempfile.gettempdir()}/listener-{os.urandom(8).hex()}"


def patch_connections(module: ModuleType) -> None:
    """Adapt `multiprocessing.connection`."""
    # Unpickling must import that module first, or this one would be incomplete when it is needed here.
    _rebuild.__module__ = module.__name__
    vars(module).update(_rebuild=_rebuild, Pipe=_pipe, SocketListener=_listen, SocketClient=_connect)
    vars(module).update(arbitrary_address=_arbitrary_address, default_family="AF_UNIX", families=["AF_UNIX"])
