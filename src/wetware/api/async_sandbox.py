"""`AsyncSandbox`: one interface for a sandbox in this program, in a cluster, or from a template.

Its backend lives on one event loop, usually the background node's. Each method passes its work to that loop.
"""

from __future__ import annotations

import asyncio
import logging
import os
from contextlib import AsyncExitStack, nullcontext, suppress
from functools import partial
from typing import TYPE_CHECKING, Final, Self, TypeVar, Unpack, cast

from wetware.api.handles import AsyncCommands, SandboxFiles
from wetware.api.placement import Cluster, Placement
from wetware.api.sandbox_options import SandboxConstructor, SandboxOptions
from wetware.api.shared_client import close_soon, wait_for_dropped
from wetware.base.keyword_arguments import check_names
from wetware.base.uninterrupted import uninterrupted
from wetware.blocking import call_on, close_at_exit
from wetware.errors import ClosedError, LocalError, RemoteError, SandboxBusyError, WetwareError
from wetware.sandbox.core.losses import notice_of
from wetware.sandbox.running import streaming
from wetware.sandbox.snapshots.saved import NameInUseError
from wetware.sandbox.steps import StepInput, with_notice
from wetware.spawn.options import Kind, Options, parse
from wetware.wasm.isolation.fork_server_start import starting_ahead

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.api.backends import Backend
    from wetware.sandbox.files import Files
    from wetware.sandbox.ports import Forwards
    from wetware.sandbox.result import Result

__all__ = ["AsyncSandbox", "SandboxOptions"]

_T = TypeVar("_T")
_INSTALL_SECONDS: Final = 600.0

_log = logging.getLogger("wetware.sandbox")


def _check_identity(options: Mapping[str, object]) -> None:
    """Check the options that say which sandbox it is."""
    given = {name for name, value in options.items() if value is not None}
    for name in {"name", "id", "template"} & given:
        from wetware.kept.records import check_key  # a default sandbox starts without it

        check_key(name, cast("str", options.get(name)))
        if name != "template" and not options.get(name):
            raise LocalError(f"the sandbox's {name} is empty: give it one, or leave the option out")
    for own, others in ("id", {"cluster"}), ("template", {"cluster", "name", "env"}):
        if own in given and (refused := ", ".join(sorted(given - others - {own, "typed"}))):
            raise LocalError(
                f"a sandbox with `{own}` cannot take {refused}: a kept sandbox has only what its template "
                f"gives it, so change the template, or leave out `{own}`"
            )
    if "expires" in given and "name" not in given:
        raise LocalError("`expires` needs `name`: an unnamed sandbox is deleted when it is closed")


class _Core:
    """A sandbox's backend, from its first use to its end. Its methods run on `placement.loop`."""

    def __init__(self, placement: Placement, start: Callable[[], Awaitable[Backend]]) -> None:
        self.placement, self._start = placement, start
        self.backend: Backend | None = None
        self._lock, self._is_closed, self._pid = asyncio.Lock(), False, os.getpid()
        self._cancel_exit: Callable[[], object] = lambda: None
        self._forwards: Forwards | None = None
        self._watching: asyncio.Task[None] | None = None

    @property
    def is_inherited(self) -> bool:
        return self._pid != os.getpid()

    async def open(self) -> Backend:
        if self.backend is None:
            # `close` may hold the lock while it waits for the host function that calls this.
            async with nullcontext() if self._is_closed else self._lock:
                if self._is_closed:
                    raise ClosedError("this sandbox is closed: create a new one, or open it by its name")
                if self.backend is None:
                    await uninterrupted(self._open())  # or nothing would end a sandbox that has started
        return cast("Backend", self.backend)

    async def _open(self) -> None:
        self.placement.join(self)
        try:
            self.backend = await self._start()
        except BaseException:
            await self.placement.leave(self)
            raise
        self._cancel_exit = close_at_exit(self.close)

    async def forward(self, backend: Backend, port: int, local: int) -> int:
        from wetware.api.backends import KeptBackend  # see `_start_backend`
        from wetware.sandbox.ports import Forwards  # loads the RPC layer

        async def close_when_deleted(kept: KeptBackend, forwards: Forwards) -> None:
            await kept.wait_until_deleted()
            await forwards.close()

        if self._forwards is None:
            self._forwards = Forwards(
                backend.ports, partial(_log.warning, "a forwarded connection failed: %s")
            )
            if isinstance(backend, KeptBackend):
                self._watching = asyncio.create_task(close_when_deleted(backend, self._forwards))
        return await self._forwards.add(port, local)

    async def _close_forwards(self) -> None:
        forwards, self._forwards = self._forwards, None
        if self._watching is not None:
            self._watching.cancel()
        if forwards is not None:
            await forwards.close()

    def reopen(self) -> None:
        self._is_closed = False

    async def close(self, *, delete: bool = False) -> None:
        if self.backend is not None:
            self.backend.refuse_own_function()
        await uninterrupted(self._close(delete=delete))

    async def _close(self, *, delete: bool) -> None:
        # The stack is left after the lock, which a host function needs if its clean-up closes too.
        async with AsyncExitStack() as last, self._lock:
            backend, self.backend, self._is_closed = self.backend, None, True
            try:
                await self._close_forwards()
                if backend is not None:
                    last.push_async_callback(backend.finish_calls)
                    await backend.close(delete=delete)
            finally:
                self._cancel_exit()
                await self.placement.leave(self)


class AsyncSandbox(SandboxConstructor):
    """A Python interpreter, a shell and files for untrusted code. Use it with `async with`, or `close` it.

    If its interpreter ends, another one continues with its files. The next `run` then has `Result.losses`,
    or the next use of `files` or `commands` raises `StateLostError` once.

    It has the parameters of `Sandbox`.

    Attributes:
        name: Its name, or None.
    """

    def _create(self, given: Mapping[str, object]) -> None:
        options = parse(Kind.SANDBOX, given, "Sandbox")
        _check_identity(given)
        is_kept = options.template is not None or options.id is not None
        placement = Placement(cast("Cluster | None", options.cluster), needs_cluster=is_kept)
        self.name = options.name
        self._core = _Core(placement, partial(_start_backend, placement, options))
        self._is_stored = self.name is not None or options.id is not None
        self._may_install = is_kept or bool(options.installable)

    @property
    def id(self) -> str:
        """The id of a kept sandbox that is open; otherwise empty."""
        return "" if self._core.backend is None else self._core.backend.id

    @property
    def files(self) -> Files:
        """Reads, writes and lists its files."""
        return SandboxFiles(self._use)

    @property
    def commands(self) -> AsyncCommands:
        """Runs shell commands and programs on its files."""
        return AsyncCommands(self._use)

    async def _use(self, work: Callable[[Backend], Awaitable[_T]]) -> _T:
        async def on_loop() -> _T:
            try:
                return await work(await self._core.open())
            except WetwareError as error:  # its class depends on the node that has raised it
                for kind in SandboxBusyError, NameInUseError:
                    if error.error_code == kind.error_code:
                        raise kind(str(error)) from None
                raise

        if self._core.is_inherited:
            raise LocalError("this sandbox belongs to the parent process: create a new one after a fork")
        return await call_on(self._core.placement.loop, on_loop())

    async def __aenter__(self) -> Self:
        try:
            await self._use(lambda _backend: asyncio.sleep(0))
        except asyncio.CancelledError:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def run(self, source: str, **given: Unpack[StepInput]) -> Result:
        """Run Python code, which keeps its variables. See `Interpreter.run` for the arguments.

        An exception, a timeout or another limit gives a result that is not `ok`. `stderr` describes any
        `losses`. `sys.exit` ends only this code, with its exit code. Cancelling the call interrupts the code.
        """
        check_names(given, StepInput.__annotations__, "run")

        async def run(on_output: Callable[[str], object] | None) -> Result:
            inputs: StepInput = {**given, "on_output": on_output}
            result = await self._use(lambda backend: backend.run(source, **inputs))
            if (notice := notice_of(result.losses)) and on_output is not None:
                on_output(f"{notice}\n")
            return with_notice(result, notice)

        return await streaming(run, given.get("on_output"))

    async def call(
        self,
        name: str,
        /,
        *args: object,
        kwargs: Mapping[str, object] | None = None,
        timeout: float | str | None = None,  # noqa: ASYNC109 - as for `run`
    ) -> Result:
        """Call a plain or async function that its code has defined, as one step. It sets no variable.

        The result is that of `run`: a failure, or a missing function, gives one that is not `ok`.

        Args:
            name: The global variable that holds the function.
            *args: Its arguments, which cannot be handles or functions.
            kwargs: Its keyword arguments.
            timeout: As for `run`.
        """
        from wetware.sandbox.function_calls import call_function  # a first sandbox starts without it

        return await call_function(
            lambda source, values: self.run(source, values=values, timeout=timeout),
            name,
            args,
            kwargs,
        )

    async def install(self, *requirements: str, timeout: float | str = _INSTALL_SECONDS) -> Result:  # noqa: ASYNC109 - it interrupts pip
        """Install packages with pip, if `installable` or the template allows them. Return pip's output.

        Raises:
            RemoteError: The installation has failed; the message has pip's explanation.
        """
        if not self._may_install:
            raise LocalError('this sandbox may install nothing: create it with `installable`, such as ["*"]')
        result = await self.commands.run(["python", "-m", "pip", "install", *requirements], timeout=timeout)
        return _checked(result, f"cannot install {', '.join(requirements)}")

    async def forward(self, port: int, local: int = 0) -> int:
        """Make one of its ports reachable on 127.0.0.1 until it is closed, and return the local port.

        Every user of this machine can connect to that. A connection is reset while no server listens, and
        does not wake the sandbox. `local` chooses the port; by default it is any free one.
        """
        return await self._use(lambda backend: self._core.forward(backend, port, local))

    async def restart(self) -> Result:
        """Replace its interpreter. Its files and installed packages stay, but no variable or command does."""
        return _checked(await self.run("%restart"), "the sandbox was not restarted")

    async def fork(self, *, force: bool = False) -> AsyncSandbox:
        """Return an independent, unnamed copy with the same variables, files and grants. See `pause`."""

        async def fork(backend: Backend) -> AsyncSandbox:
            copy, core = AsyncSandbox(), _Core(self._core.placement, partial(backend.fork, force=force))
            copy._core, copy._may_install = core, self._may_install
            await core.open()
            return copy

        return await self._use(fork)

    async def pause(self, *, force: bool = False) -> None:
        """Save it, and end its process. Its next use continues from there.

        Raises `SandboxBusyError` if it runs code, a command or a thread. `force` ends them instead.
        """
        await self._use(lambda backend: backend.pause(force=force))

    async def close(self) -> None:
        """Delete it if it is unnamed and this object has created it. Otherwise, save it."""
        if not self._core.is_inherited:
            await call_on(self._core.placement.loop, self._core.close())

    async def kill(self) -> None:
        """End it, and delete its saved state, even if it is closed."""
        if self._is_stored:
            from wetware.kept.records import NoSandboxError

            self._core.reopen()
            with suppress(NoSandboxError):
                await self._use(lambda _backend: self._core.close(delete=True))
            self._is_stored = False
        await self.close()

    def __del__(self) -> None:
        core: _Core | None = getattr(self, "_core", None)
        if core is not None and core.backend is not None and not core.is_inherited:
            close_soon(core.placement.loop, core.close)


async def _start_backend(placement: Placement, options: Options) -> Backend:
    name = options.name
    if options.id or options.template is not None:
        return await _start_kept_backend(placement, options)
    if name is not None:
        await wait_for_dropped()
    needs_worker = placement.is_background_node and (options.is_isolated or options.isolation_label)
    with starting_ahead() if needs_worker else nullcontext():
        from wetware.api.backends import SessionBackend  # it is slow to import, so the fork server goes first

        return await SessionBackend.open(placement.node, options)


async def _start_kept_backend(placement: Placement, options: Options) -> Backend:
    from wetware.api.backends import KeptBackend  # see `_start_backend`

    if sandbox := options.id:
        info = await (await placement.client()).sandboxes[sandbox].info()
        return KeptBackend(placement.client, info, is_temporary=False, typed=options.typed)
    template = cast("str", options.template)
    return await KeptBackend.create(placement.client, template, options.name, options.env, options.typed)


def _checked(result: Result, problem: str) -> Result:
    if not result.ok:
        raise RemoteError(f"{problem}: {result.stderr.strip()[-2000:] or result.reason}")
    return result
