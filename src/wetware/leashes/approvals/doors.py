"""The doors of a user's programs on this machine: what `ww approve` and `ww ui` find of them without a node.

Rules that hold here:

1. A door is a Unix socket in the run-time directory, which no other user can enter. Who can enter it can as
   well read the program's memory.
2. One that was left behind is cleaned up by whoever finds it.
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
    from collections.abc import Iterator, Mapping
    from pathlib import Path

    from wetware.capnp.rpc.vat import Connection
    from wetware.schema.questions_capnp import Questions

__all__ = ["Door", "Doors", "new_door"]

MOST: Final = 256
"""Programs that are looked at."""


@contextlib.contextmanager
def _folder() -> Iterator[tuple[Path, str]]:
    """The folder of the doors, and a name for it that is short enough for the address of a socket."""
    folder = RuntimeDirectory().folder("programs")
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield folder, f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def new_door() -> Iterator[str]:
    """The address of a new door of this program, which is removed afterwards."""
    with _folder() as (folder, short):
        name = f"{os.getpid()}-{secrets.token_hex(4)}.sock"
        try:
            yield f"{short}/{name}"
        finally:
            (folder / name).unlink(missing_ok=True)


class Door:
    """The view of a program for its user.

    Attributes:
        questions: its questions to the user, a `Source`.
        leashes: what it has handed over on leashes.
    """

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        program = connection.bootstrap(Program)
        self.leashes = program.leashes().leashes
        self.questions = RemoteQuestions(partial(_same, program.questions().questions))


async def _same(capability: Questions) -> Questions:
    return capability


class Doors:
    """The doors of all programs of this user on this machine, for an `async with` block."""

    def __init__(self) -> None:
        self._vat = Vat()
        self._known: dict[str, Door] = {}

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._vat.close()

    async def look(self) -> Mapping[str, Door]:
        """The doors that are there now, by their names."""
        with _folder() as (folder, short):
            paths = {path.stem: path for path in sorted(folder.glob("*.sock"))[:MOST]}
            for name, door in list(self._known.items()):
                if name not in paths or door.connection.is_closed:
                    door.connection.kill()
                    del self._known[name]
            for name, path in paths.items():
                if name in self._known:
                    continue
                try:
                    self._known[name] = Door(await self._vat.connect_unix(f"{short}/{path.name}"))
                except BrokenError:  # its program was killed
                    path.unlink(missing_ok=True)
        return dict(self._known)
