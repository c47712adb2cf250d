"""Runs classes on a node that is not in a cluster, without services.

The keys are stored as in a cluster. The code is not, so its capabilities can be the program's own objects.
"""

from __future__ import annotations

import asyncio
import itertools
from functools import partial
from typing import TYPE_CHECKING, Protocol

from wetware.durable_actors.core.records import ClassKeys
from wetware.durable_actors.granted import ActorGrant
from wetware.durable_actors.node.turn_process import Launched
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.schema.actors_capnp import Turns
from wetware.spawn.options import Kind, Options, Role, accepted_by, changed
from wetware.work.core.replicas import ReadyReplica
from wetware.work.grant_spec import describe_actor
from wetware.work.node.named_objects import DEFAULT_CALL_TIMEOUT_SECONDS
from wetware.work.stored_spec import call_seconds

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.durable_actors.deployment import Deployment
    from wetware.durable_actors.node.hosts import Hosts, RunningClass
    from wetware.durable_actors.node.turn_process import TurnCalls
    from wetware.host.process import Process
    from wetware.sandbox.spawner import Purpose
    from wetware.wasm.runtime.program import Program

__all__ = ["EmbeddedDeployer", "LocalNode"]


class LocalNode(Protocol):
    """The methods of `Node` that start a process."""

    async def load(self, source: bytes) -> Program: ...

    async def spawn_with(self, program: Program, options: Options, purpose: Purpose) -> Process: ...


class EmbeddedDeployer:
    """The `Deployer` of a node outside a cluster."""

    def __init__(self, hosts: Hosts, node: LocalNode) -> None:
        self.hosts = hosts
        self._node = node
        self._fences = itertools.count(1)
        self._current: dict[str, tuple[Deployment, RunningClass]] = {}
        self._running: set[RunningClass] = set()  # also those that are starting or draining
        self._changing = asyncio.Lock()

    async def deploy(self, deployment: Deployment, create: Callable[[], Awaitable[object]]) -> None:
        """See `Deployer`."""
        _check_needs_no_cluster(deployment)
        options, name = deployment.options, deployment.name
        capabilities = options.capabilities or {}
        seconds = call_seconds(options) if "call_timeout" in options.given else DEFAULT_CALL_TIMEOUT_SECONDS
        stored = {variable: describe_actor(variable, held) for variable, held in capabilities.items()}
        grants = {variable: ActorGrant.read(each) for variable, each in stored.items() if each is not None}
        objects = {variable: capabilities[variable] for variable in capabilities.keys() - grants.keys()}
        options = changed(options, name=name, capabilities=objects)
        async with self._changing:
            await create()
            if name in self._current and self._current[name][0] == deployment:
                return
            keys = ClassKeys(self.hosts.me, name)
            options = await self.hosts.seeded(options, keys)
            launch = partial(self._launch, await self._node.load(deployment.program), options)
            replica = ReadyReplica(0, self.hosts.me, next(self._fences), 0)
            new = self.hosts.run_class(keys, replica.run, deployment.settings, grants, seconds, launch)
            self._running.add(new)
            try:
                await new.pool.start()
            except BaseException:
                await self._close(new)
                raise
            old = self._current.get(name)
            self._current[name] = deployment, new
            self.hosts.set_replicas(*keys, [replica])
        if old is not None:
            await self._retire(old[1])

    async def _launch(self, program: Program, options: Options, calls: TurnCalls) -> Launched:
        held = {**(options.capabilities or {}), **calls.capabilities()}
        process = await self._node.spawn_with(program, changed(options, capabilities=held), "process")
        try:
            return Launched(await process.capability(Turns), process.kill, process.monitor)
        except BrokenError:
            problem = f"the class {options.name} has ended while it started ({await process.monitor()})"
            raise RemoteError(f"{problem}: its output on stderr has the cause") from None
        except BaseException:
            process.kill()
            raise

    async def remove(self, name: str) -> bool:
        """See `Deployer`."""
        async with self._changing:
            old = self._current.pop(name, None)
            self.hosts.forget(self.hosts.me, name)
        if old is not None:
            await self._retire(old[1])
            if name not in self._current:  # the node had to keep it while its replica was stopping
                self.hosts.forget(self.hosts.me, name)
        return old is not None

    async def replicas(self) -> dict[str, tuple[int, int]]:
        """See `Deployer`."""
        return dict.fromkeys(self._current, (1, 1))

    async def _retire(self, running: RunningClass) -> None:
        try:
            await running.drain()
        finally:
            await self._close(running)

    async def _close(self, running: RunningClass) -> None:
        self._running.discard(running)
        await running.close()

    async def close(self) -> None:
        """Stop all classes. Their running turns change nothing."""
        for name in self._current:
            self.hosts.forget(self.hosts.me, name)
        self._current.clear()
        while self._running:
            await self._close(next(iter(self._running)))


def _check_needs_no_cluster(deployment: Deployment) -> None:
    capabilities = deployment.options.capabilities or {}
    used = [name for name in deployment.options.having(Role.GRANT) if name not in accepted_by(Kind.SPAWN)]
    used += ["where"] if deployment.where else []
    used += [f"the name {held!r}" for held in capabilities.values() if isinstance(held, str)]
    if used:
        raise LocalError(
            f"a durable actor needs a cluster for {used[0]}: open one with `Cluster(node)`, or pass objects "
            "such as a function or a `wetware.Http` in `capabilities`"
        )
