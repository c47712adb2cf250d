"""Connects a sandbox in a worker to the node's process table and compiler, as `subprocesses.py` does."""

from __future__ import annotations

import asyncio
import socket
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.errors import ClosedError, LocalError
from wetware.host.subprocesses import SandboxLinker, for_account_of
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.late_code import interpreter_parts
from wetware.wasm.isolation.sandbox_server import SandboxServer, WorkerSubprocess
from wetware.wasm.python.program import PythonProgram

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from wetware.host.import_calls import ImportCalls
    from wetware.host.process import Process
    from wetware.wasm.isolation.late_code import LateInterpreter
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.posix.command_program import CommandRecipe

__all__ = ["sandbox_server_of"]

_REFUSED: Final = "f0the sandbox has no installer"
"""The reply of a failed call (`guest.wit`)."""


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
        self._root, self._guest, self._loader = root, guest, loader
        self._linker = SandboxLinker(root, loader)
        self.server = SandboxServer(guest, connection, self)
        self._count_traffic = root.buffers.add_source(self.server.held_bytes)
        self._installer: ImportCalls | None = None

    def call_installer(self, request: bytes, reply: Callable[[str], None]) -> None:
        from wetware.host.import_calls import ImportCalls  # loads the RPC layer, which most runs do not need

        if self._installer is None and (installer := self._root.installer) is not None:
            self._installer = ImportCalls(self._root, {INSTALLER_NAME: installer})
        if self._installer is None:
            reply(_REFUSED)
        else:
            self._installer.start(request, reply)

    def close(self) -> None:
        if self._installer is not None:
            self._installer.close()

    def count_traffic(self, size: int) -> None:
        self._count_traffic(size)

    def admit(self, subprocess: WorkerSubprocess, words: list[str]) -> None:
        self._root.executor.add_worker_subprocess(self._root, subprocess, words)

    async def compile(self, program: bytes) -> tuple[CommandRecipe, bytes]:
        return await for_account_of(self._root, self._loader.worker_code_cache.compile_to_bytecode(program))

    async def link(self, modules: Mapping[str, bytes]) -> tuple[LateInterpreter, Iterator[bytes]]:
        own, recipe = self._guest.program, self._guest.interpreter
        assert isinstance(own, PythonProgram)
        assert recipe is not None
        linked = await self._linker.link(modules)
        code = await for_account_of(self._root, self._loader.worker_code_cache.get_or_compile(linked))
        return await asyncio.to_thread(interpreter_parts, linked.runner, code, own.runner, recipe)
