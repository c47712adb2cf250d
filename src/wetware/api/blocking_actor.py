"""An actor, its handles, its streams and its process, for code without asyncio (`BlockingClient.actor`).

A blocking proxy is also a `Proxy` of the background loop, so it can be sent, granted, leashed and compared
like one. Its calls go through a second proxy, whose conventions make received handles block too.

Tests: `tests/api/test_blocking_actors.py`.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Self, cast

from wetware.api.blocking_form import Blocking, blocking, ready
from wetware.api.callback_threads import adopt_callback, wait_with_callbacks
from wetware.blocking import run_in_background, with_async_grants
from wetware.client.actors import start_remote_actor
from wetware.client.remote_process import RemoteProcess
from wetware.errors import LocalError
from wetware.spawn.actor_help import ActorDoc, ActorMethod
from wetware.spawn.actors import Actor
from wetware.spawn.calls.exports import Proxy, Stream
from wetware.spawn.calls.handles import Conventions
from wetware.spawn.calls.host_objects import as_capability, exported_method_names
from wetware.spawn.calls.proxy_method import method_of
from wetware.spawn.process import Input, Output, ProcessHandle, ReceivedProcess

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.capnp.client import Client
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster_client import ClusterClient
    from wetware.pool.core.placement import Condition

__all__ = ["BlockingActor", "BlockingProcess", "BlockingProxy", "BlockingStream", "start_blocking_actor"]


class _Origin:
    """The client from which handles come. It stays connected while one of them is in use."""

    def __init__(self, client: object) -> None:
        self._client = client
        self._pid = os.getpid()

    def __call__(self, handle: object) -> object:
        """Return the blocking form of a received handle."""
        if isinstance(handle, Proxy):
            return BlockingProxy(handle)
        if isinstance(handle, Stream):
            return BlockingStream(handle)
        return BlockingProcess(handle) if isinstance(handle, ReceivedProcess) else handle

    def check_process(self) -> None:
        """Raise `LocalError` in a forked child, in which a call would wait for the parent's event loop."""
        if os.getpid() != self._pid:
            raise LocalError(
                "cannot use an actor or a handle from before a fork: start the actor in this process"
            )


def start_blocking_actor(
    connected: Callable[[], Awaitable[ClusterClient]],
    owner: object,
    kind: object,
    arguments: Sequence[object],
    node: PeerId | str | None,
    where: Sequence[Condition | str] | None,
    spec: Mapping[str, object],
) -> BlockingActor:
    """Start an actor for `owner`, a `BlockingClient`, through the client that `connected` returns."""

    async def start() -> BlockingActor:
        spawn = await (await connected())._actor_spawner(node, where)  # noqa: SLF001 - of its async form
        options = dict(await with_async_grants(spec))
        if isinstance(granted := options.get("capabilities"), Mapping):
            options["capabilities"] = {name: _adopt_grant(each) for name, each in granted.items()}
        conventions = Conventions(adopt=adopt_callback, wrap=_Origin(owner))
        actor = await start_remote_actor(spawn, kind, arguments, options, conventions)
        return BlockingActor(actor)

    return wait_with_callbacks(start)


def _adopt_grant(given: object) -> object:
    """Let a granted function or object run like a callback of the constructor."""
    held = adopt_callback(as_capability(given))
    return given if exported_method_names(held) is None else held


def _check_process(handle: Proxy | Stream) -> None:
    cast("_Origin", handle._conventions.wrap).check_process()  # noqa: SLF001 - a handle has no public attribute


class BlockingProxy(Proxy):
    """A handle whose calls block. `Proxy(handle)` returns its async form, which any event loop can use."""

    def __init__(self, inner: Proxy) -> None:
        super().__init__(inner)
        self._conventions = self._conventions._replace(adopt=None, wrap=None)
        self._inner = inner

    def __getattr__(self, name: str) -> Any:  # type: ignore[explicit-any]  # only its object knows
        if isinstance(self, Actor):
            self._check_name(name)
            return method_of(_call, self, name, ActorMethod)
        if name.startswith("_"):
            raise AttributeError(f"a capability has no attribute {name!r}")
        return method_of(_call, self, name)

    def __setattr__(self, name: str, value: object) -> None:
        if not name.startswith("_"):
            raise AttributeError(f"cannot set {name!r}, because a capability has only methods: call one")
        super().__setattr__(name, value)

    def __call__(self, /, *args: object, **named: object) -> Any:  # type: ignore[explicit-any]  # as above
        return _call(self, "", *args, **named)


def _call(proxy: BlockingProxy, method: str, /, *args: object, **named: object) -> object:
    inner = proxy._inner  # noqa: SLF001 - of this file
    _check_process(inner)
    return wait_with_callbacks(partial(getattr(inner, method) if method else inner, *args, **named))


class BlockingActor(BlockingProxy, Actor["BlockingProcess"]):
    """The blocking form of `Actor`. Its `with` block ends its process on exit."""

    __doc__ = ActorDoc(__doc__)

    _inner: Actor[RemoteProcess]

    def __init__(self, inner: Actor[RemoteProcess]) -> None:
        super().__init__(inner)
        self._actor_class = inner._actor_class  # noqa: SLF001 - an actor has no public attribute
        self._actor_process = inner._actor_process  # noqa: SLF001 - as above
        self._stopper = inner._stopper  # noqa: SLF001 - as above

    def _process_handle(self) -> BlockingProcess:
        _check_process(self._inner)
        return BlockingProcess(self._inner._process_handle())  # noqa: SLF001 - as above

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        _check_process(self._inner)
        run_in_background(partial(self._inner.__aexit__, *error))


class BlockingStream:
    """The blocking form of `Stream`: `for line in seat.history()`."""

    _handle_kind = "stream"

    def __init__(self, inner: Stream) -> None:
        self._inner = inner
        self._origin = cast("_Origin", inner._conventions.wrap)  # noqa: SLF001 - it forgets them at its end

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:  # type: ignore[explicit-any]  # only its generator knows
        async def read() -> list[object]:
            async for item in self._inner:
                return [item]
            return []

        self._origin.check_process()
        for item in wait_with_callbacks(read):
            return item
        raise StopIteration

    def close(self) -> None:
        """Close the generator, and wait until its `finally` blocks have run."""
        self._origin.check_process()
        wait_with_callbacks(self._inner.aclose)

    async def _find_capability(self) -> Client:
        return await self._inner._find_capability()  # noqa: SLF001 - as a handle's


class _BlockingInput(Blocking[Input]):
    write = blocking(Input.write)
    write_eof = blocking(Input.write_eof)


class _BlockingOutput(Blocking[Output]):
    read = blocking(Output.read)


class BlockingProcess(Blocking[RemoteProcess]):
    """The blocking form of `RemoteProcess`, which `process_of` returns for a `BlockingActor`.

    A process that has arrived in a call has no `address`, `info` or `describe`.
    """

    _handle_kind = "process"

    def __init__(self, process: ProcessHandle) -> None:
        self._actor_process = cast("RemoteProcess", process)  # for `link` and `parent`
        super().__init__(ready(self._actor_process))
        self.client = process.client
        self.stdin = _BlockingInput(ready(process.stdin))
        self.stdout = _BlockingOutput(ready(process.stdout))
        self.stderr = _BlockingOutput(ready(process.stderr))

    @property
    def address(self) -> str:
        """The process's cluster-wide address: `pid@peer id`."""
        return self._actor_process.address

    wait = blocking(RemoteProcess.wait)
    monitor = blocking(RemoteProcess.monitor)
    kill = blocking(RemoteProcess.kill)
    pause = blocking(RemoteProcess.pause)
    resume = blocking(RemoteProcess.resume)
    link = blocking(RemoteProcess.link)
    unlink = blocking(RemoteProcess.unlink)
    log = blocking(RemoteProcess.log)
    stack = blocking(RemoteProcess.stack)
    info = blocking(RemoteProcess.info)
    describe = blocking(RemoteProcess.describe)

    def __repr__(self) -> str:
        return repr(self._actor_process)
