"""Kept sandboxes whose calls go to the node that a `Router` chooses."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast

from wetware.client.routing import Work
from wetware.kept.client import KeptSandboxes, start_or_withdraw
from wetware.kept.records import SandboxInfo, SandboxOptions

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from wetware.client.routing import NodeAccess, Router
    from wetware.schema import kept_capnp as wire

__all__ = ["FailoverSandboxes"]

_T = TypeVar("_T")
_RECORD_METHODS: Final = frozenset({"info", "set_timeout", "resume"})
"""The methods of a sandbox that need no process."""


class FailoverSandboxes(KeptSandboxes):
    """An account's sandboxes. `reach` returns its session on a node, and `current` on the connected one."""

    def __init__(
        self,
        router: Router,
        account: str,
        reach: Callable[[str], Awaitable[NodeAccess]],
        current: Callable[[], NodeAccess],
    ) -> None:
        self._current, self._wait = current, None
        self._target = cast("wire.Sandboxes", _RoutedSandboxes(router, account, reach))

    @property
    def capability(self) -> wire.Sandboxes:  # type: ignore[override]  # read-only here
        """The capability on the current connection."""
        return self._current().sandboxes.capability


class _RoutedSandboxes:
    """Stands in for a `Sandboxes` capability."""

    def __init__(self, router: Router, account: str, reach: Callable[[str], Awaitable[NodeAccess]]) -> None:
        self.account, self.router, self._reach = account, router, reach

    async def send(
        self, call: Callable[[wire.Sandboxes], Awaitable[_T]], work: Work | None
    ) -> tuple[_T, str]:
        async def reach(peer: str) -> NodeAccess:
            _ = (node := await self._reach(peer)).sandboxes  # raises if this node does not grant them
            return node

        async def request(node: NodeAccess, peer: str) -> tuple[_T, str]:
            there = node.sandboxes
            return await there._call(call(there.capability)), peer  # noqa: SLF001 - it notices a frozen node

        return await self.router.send(reach, request, work)

    async def create(self, *, options: bytes, key: str) -> wire.Sandboxes_CreateResults:
        work = Work(self.account, SandboxOptions.decode(options).template_name)
        reply, peer = await self.send(lambda there: there.create(options=options, key=key), work)
        self.router.note_created(Work(self.account, sandbox=SandboxInfo.decode(reply.info).id), peer)
        return reply

    async def list(self, **fields: object) -> object:
        return (await self.send(partial(_call, "list", fields), None))[0]

    def open(self, **fields: object) -> _Opened:
        return _Opened(self, fields)


class _Opened:
    """Stands in for the promise of `Sandboxes.open`, and for its `sandbox`. Each call opens it again."""

    def __init__(self, sandboxes: _RoutedSandboxes, opening: dict[str, object]) -> None:
        self._sandboxes, self._open = sandboxes, partial(_call, "open", opening)
        self._work = Work(sandboxes.account, sandbox=str(opening["id"]))

    def __await__(self) -> Generator[object, None, object]:
        return self._sandboxes.send(self._open, None).__await__()

    @property
    def sandbox(self) -> _Opened:
        return self

    def __getattr__(self, method: str) -> object:
        async def send(**fields: object) -> object:
            def call(there: wire.Sandboxes) -> Awaitable[object]:
                opened = cast("wire.Sandboxes_OpenResults_Promise", self._open(there))
                sent = _call(method, fields, opened.sandbox)
                return start_or_withdraw(sent) if method == "start" else sent

            reply, _ = await self._sandboxes.send(call, None if method in _RECORD_METHODS else self._work)
            if method == "kill":
                self._sandboxes.router.note_ended(self._work)
            return reply

        return send


def _call(method: str, fields: dict[str, object], target: object) -> Awaitable[object]:
    return cast("Awaitable[object]", getattr(target, method)(**fields))
