"""`Sandbox`: the blocking form of `AsyncSandbox`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Self, cast

from wetware.api.async_sandbox import AsyncSandbox
from wetware.api.blocking_form import Blocking, blocking, blocking_as, blocking_iterator, ready
from wetware.api.handles import AsyncCommand, AsyncCommands
from wetware.api.placement import is_async_client
from wetware.api.sandbox_options import SandboxConstructor
from wetware.blocking import run_in_background, with_async_grants
from wetware.errors import LocalError
from wetware.sandbox.files import Files

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.api.sandbox_options import SandboxOptions

__all__ = ["BlockingCommand", "BlockingCommands", "BlockingFiles", "Sandbox"]


class BlockingFiles(Blocking[Files]):
    """The blocking form of `Files`."""

    read = blocking(Files.read)
    read_chunks = blocking_iterator(Files.read_chunks)
    write = blocking(Files.write)
    check_writable = blocking(Files.check_writable)
    exists = blocking(Files.exists)
    stat = blocking(Files.stat)
    readlink = blocking(Files.readlink)
    list = blocking(Files.list)
    mkdir = blocking(Files.mkdir)
    remove = blocking(Files.remove)
    rename = blocking(Files.rename)


class BlockingCommand(Blocking[AsyncCommand]):
    """The blocking form of `AsyncCommand`: `for` yields its output, and leaving `with` kills it."""

    def __init__(self, command: AsyncCommand) -> None:
        super().__init__(ready(command))
        self.pid = command.pid

    write = blocking(AsyncCommand.write)
    close_stdin = blocking(AsyncCommand.close_stdin)
    __iter__ = blocking_iterator(AsyncCommand.__aiter__)
    signal = blocking(AsyncCommand.signal)
    kill = blocking(AsyncCommand.kill)
    wait = blocking(AsyncCommand.wait)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.kill()


class BlockingCommands(Blocking[AsyncCommands]):
    """The blocking form of `AsyncCommands`."""

    run = blocking(AsyncCommands.run)
    start = blocking_as(BlockingCommand, AsyncCommands.start)


def _blocking_sandbox(box: AsyncSandbox) -> Sandbox:
    sandbox = Sandbox.__new__(Sandbox)
    sandbox._wrap(box)  # noqa: SLF001 - of this module
    return sandbox


class Sandbox(SandboxConstructor, Blocking[AsyncSandbox]):
    """A Python interpreter, a shell and files for untrusted code. Use it with `with`, or `close` it.

    Any thread may use it. Host functions and `on_output` run in the thread that waits, and Ctrl-C interrupts
    the code. If its interpreter ends, another one continues with its files, and `Result.losses` says so.

    Attributes:
        name: Its name, or None.
        id: The id of a kept sandbox; otherwise empty.
        files: Reads, writes and lists its files.
        commands: Runs shell commands and programs on its files.
    """

    __doc__ = (__doc__ or "") + (SandboxConstructor.__init__.__doc__ or "").partition("\n")[2]  # its `Args`

    def _create(self, given: Mapping[str, object]) -> None:
        if is_async_client(given.get("cluster")):
            raise LocalError(
                "this `cluster` belongs to an event loop: use `AsyncSandbox`, or pass a `BlockingClient`"
            )
        box = AsyncSandbox(**cast("SandboxOptions", run_in_background(lambda: with_async_grants(given))))
        Blocking(ready(box))._wait(AsyncSandbox.__aenter__)  # noqa: SLF001 - of the base class
        self._wrap(box)

    def _wrap(self, box: AsyncSandbox) -> None:
        Blocking.__init__(self, ready(box))
        self.name, self.id = box.name, box.id
        self.files, self.commands = BlockingFiles(ready(box.files)), BlockingCommands(ready(box.commands))

    run = blocking(AsyncSandbox.run)
    call = blocking(AsyncSandbox.call)
    install = blocking(AsyncSandbox.install)
    forward = blocking(AsyncSandbox.forward)
    restart = blocking(AsyncSandbox.restart)
    fork = blocking_as(_blocking_sandbox, AsyncSandbox.fork)
    pause = blocking(AsyncSandbox.pause)
    close = blocking(AsyncSandbox.close)
    kill = blocking(AsyncSandbox.kill)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()
