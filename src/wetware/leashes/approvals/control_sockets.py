"""Control sockets, which connect `ww approve` and `ww ui` directly to a user's programs on this machine.

Invariants:

1. A control socket is a Unix socket in the runtime directory, which other users cannot enter. A
   user who can enter it could also read the program's memory.
2. A stale socket is removed by the first client that finds it.
"""

from __future__ import annotations

import contextlib
import os
import secrets
from functools import partial
from typing import TYPE_CHECKING, Final, Self

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError
from wetware.leashes.approvals.server import RemoteQuestions
from wetware.schema.program_capnp import Program

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator, Mapping
    from pathlib import Path

    from wetware.capnp.rpc.vat import Connection
    from wetware.schema.questions_capnp import Questions

__all__ = ["ControlConnection", "ControlConnections", "listen_on_control_socket"]

MAX_PROGRAMS: Final = 256
"""The maximum number of programs to connect to."""


@contextlib.contextmanager
def _socket_directory() -> Iterator[tuple[Path, str]]:
    """Yield the sockets' directory, and an alias for it that is short enough for a socket address."""
    folder = RuntimeDirectory().folder("programs")
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield folder, f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)


@contextlib.asynccontextmanager
async def listen_on_control_socket(vat: Vat) -> AsyncIterator[None]:
    """Make `vat` listen on a new control socket of this program, and remove the socket on exit."""
    with _socket_directory() as (folder, short):
        name = f"{os.getpid()}-{secrets.token_hex(4)}.sock"
        draft = folder / f"{name}.new"
        try:
            # Clients see the socket only once it listens. Before that it refuses connections, so a client
            # would remove it as stale, and this program could never be reached.
            await vat.listen_unix(f"{short}/{draft.name}")
            draft.rename(folder / name)
            yield
        finally:
            draft.unlink(missing_ok=True)
            (folder / name).unlink(missing_ok=True)


class ControlConnection:
    """A connection to the control socket of one program.

    Attributes:
        questions: The program's approval requests to its user, as a `Source`.
        leashes: The revocable proxies (leashes) that the program lets its user inspect.
    """

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        program = connection.bootstrap(Program)
        self.leashes = program.leashes().leashes
        self.questions = RemoteQuestions(partial(_as_awaitable, program.questions().questions))


async def _as_awaitable(capability: Questions) -> Questions:
    return capability


class ControlConnections:
    """Connections to all local programs of this user. Use it as an async context manager."""

    def __init__(self) -> None:
        self._vat = Vat()
        self._known: dict[str, ControlConnection] = {}

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._vat.close()

    async def rescan(self) -> Mapping[str, ControlConnection]:
        """Rescan the control sockets, and return the connections by name."""
        with _socket_directory() as (folder, short):
            paths = {path.stem: path for path in sorted(folder.glob("*.sock"))[:MAX_PROGRAMS]}
            for name, door in list(self._known.items()):
                if name not in paths or door.connection.is_closed:
                    door.connection.kill()
                    del self._known[name]
            for name, path in paths.items():
                if name in self._known:
                    continue
                try:
                    self._known[name] = ControlConnection(
                        await self._vat.connect_unix(f"{short}/{path.name}")
                    )
                except BrokenError:  # its program was killed
                    path.unlink(missing_ok=True)
        return dict(self._known)
