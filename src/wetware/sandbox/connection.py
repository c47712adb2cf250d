"""What a session's `files` and `commands` share: its `Sandbox` capability, and the errors of their calls."""

from __future__ import annotations

import asyncio
import errno
import os
from functools import cache
from signal import SIGKILL
from typing import TYPE_CHECKING, Final, Protocol, TypeVar, cast

from wetware.base.uninterrupted import shield
from wetware.capnp.client import hook_of
from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.host.process import Process
from wetware.sandbox.running import start_task
from wetware.wasm.posix.sandbox_access import LOCAL_WRITE_BYTES, bytes_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from contextlib import AbstractAsyncContextManager

    from wetware.capnp.client import Client
    from wetware.host.sandbox_capability import SandboxFacade
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.step_meter import StepMeter
    from wetware.schema.sandbox_capnp import Sandbox_StartParams_Fields, Sandbox_StartResults

__all__ = ["Connect", "Connection", "SandboxEndedError", "encoded", "os_error"]

_T = TypeVar("_T")
_EXIT_SECONDS: Final = 15.0
"""How long a failed call waits for the exit reason that would explain it."""


class _RemoteNode(Protocol):
    async def ask(self, question: Awaitable[_T]) -> _T: ...


class _RemoteProcess(Protocol):
    @property
    def node(self) -> _RemoteNode: ...
    def sandbox(self) -> Client: ...


class SandboxEndedError(ClosedError):
    """The session has ended during a call; `reason` says why."""

    reason: ExitReason


class Connection:
    """The sandbox of a session's process.

    Args:
        meter: The process, and the limits of its steps.
        ended: Waits for its exit, and returns the reason.

    Raises:
        LocalError: Its node offers no access to sandboxes.
    """

    _node: _RemoteNode | None = None
    _local: SandboxFacade | None = None

    def __init__(self, meter: StepMeter, ended: Callable[[], Awaitable[ExitReason]]) -> None:
        from wetware.schema.sandbox_capnp import Sandbox  # the schemas are slow to import

        self.meter = meter
        self._ended = ended
        process = cast("Process | _RemoteProcess", meter.process)
        if isinstance(process, Process):
            import wetware.capnp.rpc.vat  # noqa: F401 - lets a server become a capability
            from wetware.host import sandbox_capability

            self._local = sandbox_capability.SandboxFacade(process)
            self.sandbox = Sandbox(hook_of(self._local))
        else:
            self.sandbox, self._node = Sandbox(hook_of(process.sandbox())), process.node

    async def write_locally(self, path: bytes, offset: int, content: memoryview) -> int | None:
        """Write at most `LOCAL_WRITE_BYTES`, and return an error number or 0; None if the node is remote."""
        if self._local is None:
            return None
        writing = self._local.file(
            operation="write",
            path=memoryview(path),
            offset=offset,
            content=content,
            target=memoryview(b""),
            context=None,
            max_content=LOCAL_WRITE_BYTES,
        )
        return (await self.wait(writing)).get("errno", 0)

    async def start(self, request: Sandbox_StartParams_Fields) -> Sandbox_StartResults:
        """Start a command. If this is cancelled, the command does not keep running."""
        starting = start_task(self.wait(self.sandbox.start(**request)))
        try:  # not cancelled, because the command could then start without a handle
            return await shield(starting)
        except asyncio.CancelledError:
            start_task(_kill_once_started(starting))
            del starting  # or the traceback would keep the command's buffers on the node
            raise

    async def call(self, call: Awaitable[_T]) -> _T:
        """Like `wait`, for a call that is answered at once. Raises `NodeLostError` if a node does not."""
        return await (self.wait(call) if self._node is None else self._node.ask(self.wait(call)))

    async def wait(self, call: Awaitable[_T]) -> _T:
        """Await a call. Raises `SandboxEndedError` if the sandbox ends first."""
        try:
            return await call
        except (BrokenError, ClosedError) as broken:
            try:
                reason = await asyncio.wait_for(self._ended(), _EXIT_SECONDS)
            except TimeoutError:
                raise broken from None
        error = SandboxEndedError(f"this interpreter has ended ({reason}); create a new one")
        error.reason = reason
        raise error


async def _kill_once_started(starting: Awaitable[Sandbox_StartResults]) -> None:
    await (await starting).command.signal(number=int(SIGKILL))


class Connect(Protocol):
    """Wakes a session. Inside the block, it is not idle."""

    def __call__(self) -> AbstractAsyncContextManager[Connection]: ...


def encoded(what: str, text: str | os.PathLike[str]) -> bytes:
    """Encode a path or an argument. Raises `LocalError`, which names `what`."""
    given: object = os.fspath(text) if isinstance(text, os.PathLike) else text
    if not isinstance(given, str):
        raise LocalError(f"{what} must be text, not {type(given).__name__}")
    try:
        return bytes_of(given)
    except UnicodeEncodeError as error:
        raise LocalError(f"cannot encode {what} as UTF-8: {error}") from None


def os_error(number: int, path: str | None = None, problem: str = "") -> OSError:
    """Return Python's error for a number, such as `FileNotFoundError`, which is also a `WetwareError`."""
    kind: type = type(OSError(number, ""))
    error = _error_class(kind)(number, problem or os.strerror(number), path)
    if number == errno.EPERM and path is not None:
        error.add_note(
            "a granted directory is read-only unless it is given as writable, and so is any place in it from "
            "which the host imports modules; no path leads out of it"
        )
    return error


@cache
def _error_class(kind: type) -> type[OSError]:
    def reduce(error: OSError) -> tuple[object, ...]:  # `pickle` cannot find this class by its name
        return os_error, (error.errno, error.filename, error.strerror)

    return type(kind.__name__, (kind, WetwareError), {"__reduce__": reduce})
