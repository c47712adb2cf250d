"""`Sandbox`: the blocking form of `AsyncSandbox`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Never, Self

from wetware.api.async_sandbox import AUTO, CALLER, AsyncSandbox, given_options
from wetware.api.blocking_form import Blocking, blocking, blocking_as, blocking_iterator, ready
from wetware.api.handles import AsyncCommand, AsyncCommands
from wetware.api.placement import Cluster, is_async_client
from wetware.blocking import run_in_background, with_async_grants
from wetware.errors import LocalError
from wetware.sandbox.files import Files

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from wetware.base.limit_table import LimitSpec
    from wetware.base.typed_values.envelope import Typed
    from wetware.sandbox.call_places import CallIn
    from wetware.schema.capstore_capnp import CapStore
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.spawn.spec import Dirs, IsolationMode
    from wetware.spawn.usage import Usage
    from wetware.wasm.limits import Limits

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


class Sandbox(Blocking[AsyncSandbox]):
    """A Python interpreter, a shell and files for untrusted code. Use it with `with`, or `close` it.

    Any thread may use it. Host functions and `on_output` run in the thread that waits, and Ctrl-C interrupts
    the code. If its interpreter ends, another one continues with its files, and `Result.losses` says so.

    Args:
        name: Closing saves it under this name, and the same name opens it again, also in another program.
            Pass its grants and `step_limits` again then. `files`, `values`, `packages` and `imports` apply
            only to a new one.
        expires: How long a named sandbox may stay unused before it is deleted; by default forever.
        cluster: Where it runs: True for the cluster that `wetware.connect()` finds, a node's address, or a
            client. By default, in this program.
        template: Makes it a kept sandbox, whose packages, grants and limits come from this template of the
            cluster; "" is the default one. The only other options are then `name`, `cluster`, `typed` and
            `env`, which cannot change later.
        id: Opens the kept sandbox with this id.
        values: Variables to define, by name.
        typed: With True, variables, results and the values of calls keep their types, or are refused. A list
            also names the classes of the results' records and enums.
        files: Files to create, by name.
        env: Its environment variables. It gets none of this program's.
        args: The rest of `sys.argv`.
        packages: What it may import besides the standard library: requirements such as "jinja2>=3", and
            directories of wheels.
        imports: Modules that are imported once for all sandboxes, to start them faster.
        installable: The requirements that its pip may install, or `["*"]` for any.
        capabilities: Functions and objects of this program that its code may await, by name.
        call_in: Where those run: where the "caller" waits, in a "thread", or on the loop of the "node".
        dirs: The directories that it may use, by their path inside it. A `Path` is read-only; see `Dir`.
        http: The hosts to which it may send HTTP requests, or an `Http`.
        tcp: The hosts and ports to which it may connect, or a `Tcp`.
        executor: Whether it may spawn processes; with "cluster", also on other nodes.
        cap_store: A capability store to grant; True grants this program's.
        limits: The limits of each interpreter's whole life; by default 2 GiB of `memory`, 1 GiB of `files`
            and 256 `descriptors`. Reaching `deadline` or `cpu` costs the variables, so prefer `step_limits`.
        step_limits: The `deadline` (by default 300 s), `cpu` and `output` (8 MiB) of each snippet or command.
        pool_processes: Gives `multiprocessing.Pool` this many subprocesses instead of threads.
        usage: Accumulates the resources that it uses.
        isolation: "process" for a confined operating-system process, or "shared" for the node's own. "auto"
            is "process" if the system supports that. `HostSpec` has further modes.
        isolation_label: Only sandboxes with the same label can follow each other in one process. Without
            `isolation`, a label selects the mode "account", so the sandbox can get a used process.
        **options: Any other argument raises an error that names the right one.

    Attributes:
        name: Its name, or None.
        id: The id of a kept sandbox; otherwise empty.
        files: Reads, writes and lists its files.
        commands: Runs shell commands and programs on its files.
    """

    def __init__(
        self,
        *,
        name: str | None = None,
        expires: float | str | None = None,
        cluster: Cluster | None = None,
        template: str | None = None,
        id: str | None = None,  # noqa: A002 - a released name
        values: Mapping[str, object] | None = None,
        typed: Typed = None,
        files: Mapping[str, bytes | str] | None = None,
        env: Mapping[str, str] | None = None,
        args: Sequence[str] = (),
        packages: Sequence[str | Path] = (),
        imports: Sequence[str] = (),
        installable: Sequence[str] = (),
        capabilities: Mapping[str, object] | None = None,
        call_in: CallIn | None = CALLER,
        dirs: Dirs = None,
        http: HttpGrant = None,
        tcp: TcpGrant = None,
        executor: bool | Literal["cluster", "all"] = False,
        cap_store: bool | CapStore = False,
        limits: Limits | LimitSpec | None = None,
        step_limits: Limits | LimitSpec | None = None,
        pool_processes: int | None = None,
        usage: Usage | None = None,
        isolation: IsolationMode = AUTO,
        isolation_label: str | None = None,
        **options: Never,
    ) -> None:
        given = given_options(locals())
        if is_async_client(cluster):
            raise LocalError(
                "this `cluster` belongs to an event loop: use `AsyncSandbox`, or pass a `BlockingClient`"
            )
        box = AsyncSandbox(**run_in_background(lambda: with_async_grants(given)))
        Blocking(ready(box))._wait(AsyncSandbox.__aenter__)  # noqa: SLF001 - of the base class
        self._wrap(box)

    def _wrap(self, box: AsyncSandbox) -> None:
        super().__init__(ready(box))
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
