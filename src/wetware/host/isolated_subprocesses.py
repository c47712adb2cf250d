"""Connects a sandbox in a worker to the node's process table and compiler, as `subprocesses.py` does."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING

from wetware.errors import ClosedError, LocalError
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.sandbox_server import SandboxServer, WorkerSubprocess
from wetware.wasm.loading.turns import on_behalf_of
from wetware.wasm.python.program import PythonProgram

if TYPE_CHECKING:
    from wetware.host.process import Process
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.posix.command_program import CommandRecipe

__all__ = ["sandbox_server_of"]


def sandbox_server_of(root: Process) -> SandboxServer:
    """Return the server of an isolated process's sandbox. Raises `ClosedError` or `LocalError`."""
    guest, loader = root.fiber, root.executor.loader
    assert isinstance(guest, IsolatedGuest)
    if isinstance(guest.sandbox, SandboxServer):
        return guest.sandbox
    if guest.state == "ended":
        raise ClosedError(f"the sandbox has ended ({root.reason or guest.ending}); create a new one")
    if loader is None or root.root is not None or not isinstance(guest.program, PythonProgram):
        raise LocalError("only a running Python program can have subprocesses; run the command in a session")
    try:
        own, other = socket.socketpair()
    except OSError as error:
        raise LocalError(f"the sandbox cannot be reached: {error.strerror}; raise `ulimit -n`") from None
    other.setblocking(False)
    server = _Host(root, guest, loader, own).server
    guest.attach_sandbox(server, other)
    return server


class _Host:
    def __init__(
        self, root: Process, guest: IsolatedGuest, loader: Loader, connection: socket.socket
    ) -> None:
        self._root, self._loader = root, loader
        self.server = SandboxServer(guest, connection, self)
        self._count_traffic = root.buffers.add_source(self.server.held_bytes)

    def count_traffic(self, size: int) -> None:
        self._count_traffic(size)

    def admit(self, subprocess: WorkerSubprocess, words: list[str]) -> None:
        self._root.executor.add_worker_subprocess(self._root, subprocess, words)

    async def compile(self, program: bytes) -> tuple[CommandRecipe, bytes]:
        owner = self._root.entry.owner
        compiling = self._loader.worker_code_cache.compile_to_bytecode(program)
        return await on_behalf_of("" if owner is None else owner.name, compiling)
