"""What a `Sandbox` is made of: a session that this program drives, or a sandbox that the cluster keeps.

Both report a loss of state once: in the result of a snippet, or else as a `StateLostError`.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import logging
import math
import time
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, Literal, Protocol, Self, Unpack

from wetware.errors import LocalError, SandboxBusyError, WetwareError
from wetware.sandbox.agent_limits import step_limits_of
from wetware.sandbox.core.lifecycle import Saving
from wetware.sandbox.core.losses import Loss, notice_of
from wetware.sandbox.replies import Snippet
from wetware.sandbox.result import replaced
from wetware.sandbox.snapshots.saved import NameInUseError
from wetware.sandbox.source_text import require_text
from wetware.sandbox.typed_runs import typed_request, with_classes
from wetware.spawn.options import Options, changed

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.base.typed_values.envelope import Typed
    from wetware.client.remote import RemoteNode
    from wetware.cluster_client import ClusterClient
    from wetware.kept.client import KeptSandbox
    from wetware.kept.records import SandboxInfo
    from wetware.node import Node
    from wetware.sandbox.commands import Commands
    from wetware.sandbox.files import Files
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.steps import StepInput
    from wetware.schema.sandbox_capnp import Ports

__all__ = ["Backend", "KeptBackend", "SessionBackend"]

NAMED_IDLE_SECONDS: Final = 600.0
_INTERRUPTION: Final = "it was paused, forked or closed"
_LEASE_WAIT_SECONDS: Final = 30.0
_LEASE_POLL_INTERVAL_SECONDS: Final = 0.2
ORPHAN_SECONDS: Final = 3600.0
"""How long the cluster keeps an unnamed sandbox whose program has died."""

_log = logging.getLogger("wetware.sandbox")
_ENCLOSING: Final[ContextVar[frozenset[object]]] = ContextVar("snippets", default=frozenset())
"""The snippets that have called the current host function."""


class Backend(Protocol):
    """See the methods of `AsyncSandbox`. `id` is empty for a session. Relative paths start at `directory`."""

    id: str
    directory: str

    async def run(self, source: str, **given: Unpack[StepInput]) -> Result: ...

    def refuse_own_function(self) -> None:
        """Raise `LocalError` in a host function for which the sandbox's code waits."""

    async def files(self) -> Files: ...

    async def commands(self) -> Commands: ...

    async def ports(self) -> Ports | None:
        """Return the capability for its ports, or None if it has no process. It is not woken."""

    async def fork(self, *, force: bool) -> Backend: ...

    async def pause(self, *, force: bool) -> None: ...

    async def close(self, *, delete: bool) -> None: ...

    async def finish_calls(self) -> None:
        """Wait for the clean-up of the host functions that `close` has cancelled."""


class SessionBackend:
    """An interpreter that restarts itself, on the node that `find_node` returns."""

    id = ""

    def __init__(
        self,
        find_node: Callable[[], Awaitable[Node | RemoteNode]],
        node: Node | RemoteNode,
        python: Interpreter,
    ) -> None:
        self._find_node, self._node, self._python = find_node, node, python
        self._snippets: set[object] = set()
        self.directory = python.modes.get("directory", "")
        self._is_named = python.life.saving is not Saving.NEVER
        self._requests = python.supervise(before_request=self._raise_losses).requests

    @classmethod
    async def open(cls, find_node: Callable[[], Awaitable[Node | RemoteNode]], options: Options) -> Self:
        """Start or resume a session, with the limits of an agent's."""
        name, call_in = options.name, options.call_in or "caller"  # also for an awaited step
        # Without step limits of its own, it would take those of its save.
        given = changed(options.without(("name",)), step_limits=step_limits_of(options), call_in=call_in)
        node, idle = await find_node(), math.inf if name is None else NAMED_IDLE_SECONDS
        python = node.interpreter_with(given, idle, None, name, options.expires)
        python.modes |= {"inline_figures": True, "directory": (options.env or {}).get("PWD", "")}
        backend = cls(find_node, node, python)
        await python.__aenter__()
        return backend

    async def _interpreter(self) -> Interpreter:
        node = await self._find_node()
        if getattr(node, "session", None) is not getattr(self._node, "session", None):  # a failover
            await self._python.move_to(node)
            self._node = node
            await self._wait_for_name()
        return self._python

    async def _wait_for_name(self) -> None:
        """Wait while the lost node still has the lease on its name."""
        deadline = time.monotonic() + _LEASE_WAIT_SECONDS
        while self._is_named:
            try:
                return await self._python.recover(wake=True)
            except WetwareError as error:
                if error.error_code != NameInUseError.error_code or time.monotonic() > deadline:
                    raise
            await asyncio.sleep(_LEASE_POLL_INTERVAL_SECONDS)
        return None

    @property
    def _lost_state(self) -> list[Loss]:
        return [each for each in self._python.losses if not each.is_warning]

    def _raise_losses(self) -> None:
        # The error of a host function goes to the sandbox's code, and not to its owner.
        if (losses := self._lost_state) and not self._snippets & _ENCLOSING.get():
            from wetware.kept.records import StateLostError  # a default sandbox starts without it

            self._python.life.acknowledge(losses)
            raise StateLostError.of_losses(losses)

    async def run(self, source: str, **given: Unpack[StepInput]) -> Result:
        self.refuse_own_function()
        python = await self._interpreter()
        snippet = object()
        outer = _ENCLOSING.set(_ENCLOSING.get() | {snippet})
        self._snippets.add(snippet)
        try:
            async with self._requests.interruptible():
                result = await python.run(source, **given)
        finally:
            self._snippets.discard(snippet)
            _ENCLOSING.reset(outer)
        python.life.acknowledge(losses := python.losses)
        return replaced(result, losses=losses) if losses else result

    async def files(self) -> Files:
        return (await self._interpreter()).files

    async def commands(self) -> Commands:
        return (await self._interpreter()).commands

    async def ports(self) -> Ports | None:
        return self._python._ports()  # noqa: SLF001 - not public

    def refuse_own_function(self) -> None:
        if self._snippets & _ENCLOSING.get():  # the two would wait for each other
            raise LocalError(
                "a host function can use only the files and commands of the sandbox that waits for it: "
                "use a second sandbox"
            )

    async def _wait_until_unused(self, *, force: bool) -> None:
        """Wait briefly for its requests; with `force`, end them first. Raises `SandboxBusyError`."""
        self.refuse_own_function()
        await self._requests.wait_until_unused(
            force=_INTERRUPTION if force else "", patience=5 if force else 1
        )

    async def fork(self, *, force: bool) -> SessionBackend:
        await self._wait_until_unused(force=force)
        (copy,) = await (await self._interpreter()).fork(force=force)
        copy.life.set_idle(math.inf)
        copy.life.report(*self._lost_state)
        return SessionBackend(self._find_node, self._node, copy)

    async def pause(self, *, force: bool) -> None:
        await self._wait_until_unused(force=force)
        await self._wake_after_reported_loss()
        await (await self._interpreter()).pause(force=force)

    async def _wake_after_reported_loss(self) -> None:
        """Prepare a whole save. One of only the files would tell the name's next user of a crash again."""
        if self._is_named and self._python.life.has_rescued_files and not self._lost_state:
            with contextlib.suppress(WetwareError):
                await self._python.recover(wake=True)

    async def close(self, *, delete: bool) -> None:
        self._requests.interrupt(_INTERRUPTION)  # a save waits for them
        if delete:
            await (await self._interpreter()).delete()
        else:
            await self._wake_after_reported_loss()
            await self._python.close()
            if self._is_named and self._lost_state:
                _log.warning("a sandbox was closed with an unreported loss: %s", notice_of(self._lost_state))

    async def finish_calls(self) -> None:
        await self._python._finish_calls()  # noqa: SLF001 - not public


class KeptBackend:
    """A kept sandbox, through the client from `find_node`. If it `is_temporary`, closing deletes it."""

    def __init__(
        self,
        find_node: Callable[[], Awaitable[ClusterClient | RemoteNode]],
        info: SandboxInfo,
        *,
        is_temporary: bool,
        typed: Typed,
    ) -> None:
        self._typed = typed
        self._find_node, self.id, self.directory = find_node, info.id, info.directory
        self._handle: tuple[object, KeptSandbox] | None = None
        self._renewing = asyncio.create_task(self._renew()) if is_temporary else None

    @classmethod
    async def create(
        cls,
        find_node: Callable[[], Awaitable[ClusterClient | RemoteNode]],
        template: str,
        name: str | None,
        env: Mapping[str, str] | None,
        typed: Typed,
    ) -> Self:
        """Create a sandbox, unless one has this name."""
        timeout = ORPHAN_SECONDS if name is None else None
        info = await (await find_node()).sandboxes.create(template, key=name or "", env=env, timeout=timeout)
        if info.template != template:
            raise LocalError(
                f"the sandbox {name!r} has the template {info.template!r}, not {template!r}: use another name"
            )
        if names := ", ".join(info.unapplied_env):
            raise LocalError(
                f"the sandbox {name!r} was created with other values of {names:.200}: leave out `env` and "
                "set them in `os.environ`, or use another name"
            )
        return cls(find_node, info, is_temporary=name is None, typed=typed)

    async def handle(self) -> KeptSandbox:
        """Return its handle of the current client."""
        node = await self._find_node()
        if self._handle is None or self._handle[0] is not node:
            self._handle = node, node.sandboxes[self.id]
        return self._handle[1]

    def refuse_own_function(self) -> None:
        """Do nothing: it has no functions of this program."""

    async def finish_calls(self) -> None:
        """Do nothing, for the same reason."""

    async def _renew(self) -> None:
        while True:
            await asyncio.sleep(ORPHAN_SECONDS / 6)
            with contextlib.suppress(WetwareError):  # its user gets the same error
                await (await self.handle()).set_timeout(ORPHAN_SECONDS)

    async def run(self, source: str, **given: Unpack[StepInput]) -> Result:
        decoders = {name: codecs.getincrementaldecoder("utf-8")("replace") for name in ("stdout", "stderr")}
        on_output = given.get("on_output")

        def pass_on(stream: Literal["stdout", "stderr"], content: bytes) -> None:
            if on_output is not None and (text := decoders[stream].decode(content)):
                on_output(text)

        fields, values = getattr(source, "fields", {"exit_code": True}), given.get("values")
        require_text(source)
        request = typed_request({"source": str(source), "values": values or {}}, by_default=not self._typed)
        result = await (await self.handle()).run(
            Snippet(request["source"], **fields),
            stdin=given.get("stdin", b""),
            values=request["values"],
            files=given.get("files"),
            timeout=given.get("timeout"),
            on_output=on_output and pass_on,
        )
        return with_classes(result, self._typed)

    async def files(self) -> Files:
        return (await self.handle()).files

    async def commands(self) -> Commands:
        return (await self.handle()).commands

    async def ports(self) -> Ports:
        return await (await self.handle())._ports()  # noqa: SLF001 - not public

    async def wait_until_deleted(self) -> None:
        """Return once it has expired, or any client has killed it."""
        from wetware.kept.client import END_POLL_INTERVAL_SECONDS  # a local sandbox does not load the client

        while True:
            with contextlib.suppress(WetwareError):  # another node may answer
                return await (await self.handle())._wait_until_deleted()  # noqa: SLF001 - not public
            await asyncio.sleep(END_POLL_INTERVAL_SECONDS)

    async def fork(self, *, force: bool) -> KeptBackend:
        info = await (await self.handle()).fork(force=force)
        await (await self._find_node()).sandboxes[info.id].set_timeout(ORPHAN_SECONDS)
        return KeptBackend(self._find_node, info, is_temporary=True, typed=self._typed)

    async def pause(self, *, force: bool) -> None:
        await (box := await self.handle()).pause(force=force)
        if self._renewing is not None:  # it sleeps on, but its timeout runs again
            await box.resume()

    async def close(self, *, delete: bool) -> None:
        from wetware.kept.client import RelayedSandbox
        from wetware.kept.records import NoSandboxError, StateLostError

        if self._renewing is not None:
            self._renewing.cancel()
        box = await self.handle()
        if delete or self._renewing is not None:
            with contextlib.suppress(NoSandboxError):
                await box.kill()
        else:
            try:
                # Commands outlive clients, and its node then saves it.
                with contextlib.suppress(SandboxBusyError, NoSandboxError):
                    await RelayedSandbox(box).save()
            except StateLostError as error:  # it stays for the next user
                _log.warning("a sandbox was closed with an unreported loss: %s", error.notice)
