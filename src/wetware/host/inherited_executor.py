"""Gives a child its own executor behind the same proxies, such as leashes, as the one that was passed to it.

The node cannot look behind a proxy, which may be on another machine. Instead it calls through the proxy to
itself, and every membrane on the way wraps the result. Invariants:

1. A token is valid for one spawn, and only for an executor of this node and of the spawner's account.
2. The child's executor has the rights of the one that was passed, but does not keep that one's session open.
3. If the call does not come back to this node, the child gets the proxy itself, and so no more authority.

Tests: `tests/leashes/test_executor_leash.py`.
"""

from __future__ import annotations

import asyncio
import secrets
import weakref
from typing import TYPE_CHECKING

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import WetwareError
from wetware.schema.inheritance_capnp import Inheritable, Inheritance_Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.keys.identity import PeerId
    from wetware.host.process import Process
    from wetware.schema.core_capnp import Executor, Executor_Server
    from wetware.schema.inheritance_capnp import (
        Inheritance,
        Inheritance_ExecutorOfResults_Fields,
    )

__all__ = ["Inheritances", "InheritedExecutor"]


class InheritedExecutor:
    """Takes the place of a proxied executor in a `SpawnPlan`."""

    def __init__(self, source: Inheritance, children: weakref.WeakValueDictionary[int, Process]) -> None:
        self.source = source
        self._children = children

    def executor_of(self, process: Process) -> Executor:
        """Return the executor for a process of this spawn. A web application has several."""
        self._children[process.pid] = process
        return self.source.executor_of(pid=process.pid).executor


class _InheritanceServer(Inheritance_Server):
    def __init__(
        self,
        create: Callable[[Process], Executor_Server],
        children: weakref.WeakValueDictionary[int, Process],
    ) -> None:
        self._create = create
        self._children = children

    async def executor_of(self, *, pid: int, context: object) -> Inheritance_ExecutorOfResults_Fields:
        # An executor that is made after its process has ended would miss the revocation that ended it.
        if (process := self._children.pop(pid, None)) is None or not process.entry.live:
            raise FailedError(f"process {pid} is not waiting for this executor")
        return {"executor": self._create(process)}


class Inheritances:
    """A node's spawns that are waiting for their call through a proxied executor."""

    def __init__(self) -> None:
        self._waiting: dict[tuple[bytes, PeerId | None], weakref.WeakValueDictionary[int, Process]] = {}

    async def request(
        self, passed: Executor, account: PeerId | None, seconds: float | None
    ) -> InheritedExecutor | Executor:
        """Return what a child gets for the executor that `account` has passed. Waits at most `seconds`."""
        token = secrets.token_bytes(16)
        children = self._waiting[token, account] = weakref.WeakValueDictionary()
        try:
            async with asyncio.timeout(seconds):
                answer = await Inheritable(hook_of(passed)).inherit(token=token)
            return passed if (token, account) in self._waiting else InheritedExecutor(answer.source, children)
        except WetwareError, TimeoutError:
            return passed
        finally:
            self._waiting.pop((token, account), None)

    def answer(
        self, token: bytes, account: PeerId | None, create: Callable[[Process], Executor_Server]
    ) -> Inheritance_Server:
        """Serve `Inheritable.inherit` for an executor of `account`."""
        if (children := self._waiting.pop((token, account), None)) is None:
            raise FailedError("no spawn of this account is waiting for an executor on this node")
        return _InheritanceServer(create, children)
