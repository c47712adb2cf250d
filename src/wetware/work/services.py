"""Services: programs of which a cluster keeps so many copies running, until they are removed.

    web = await client.service("web")                     # node.service(…) for an embedder
    await web.run("app.py", copies=3, serve="0.0.0.0:8080", where=["zone=north"])
    await web.ready()
    await web.update("app.py")                            # one copy after the other
    for state in await client.services(): ...

Rules that hold here:

1. All of it lies in the cluster's store: there is no driver (`work/core/copies.py`).
2. A change is one transaction, on condition that nobody else has changed the service meanwhile.

`tests/work/test_services.py` holds it to that.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar, Unpack

from wetware.client.core.placement import Condition
from wetware.errors import LocalError, RemoteError
from wetware.kv.client import Store
from wetware.serving.settings import Serve
from wetware.spawn.host_objects import exported
from wetware.work.access import named
from wetware.work.core.copies import COPY, SERVICE, VERSION, Copy, Version
from wetware.work.core.copies import Service as Wished
from wetware.work.core.records import PROGRAM, USE, has_later_names
from wetware.work.guest_objects import ServiceObject
from wetware.work.kept_spec import NamedSpec, blobs_in, kept_spec

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from wetware.capnp.runtime import Server
    from wetware.wasm.limits import Limits
    from wetware.work.access import Access

__all__ = ["CopyState", "Service", "ServiceSpec", "ServiceState", "services"]

T = TypeVar("T")

MOST_COPIES: Final = 100
"""The most copies of a service, all of which one transaction writes."""
INLINE: Final = 64 * 1024
"""The most bytes of a program that the store itself keeps; a larger one is a blob."""
TIMES: Final = 3
"""Ends in a row after which a copy counts as one that does not stay."""


class ServiceSpec(NamedSpec, total=False):
    """The inputs, rights and limits of each copy: those of `SpawnSpec` for which nobody has to be there.

    Attributes:
        args: the arguments after the program's name.
        env: all environment variables, besides `WW_SERVICE`, `WW_COPY` and `WW_FENCE`.
        secrets: further environment variables, each with the name of the secret that has its value.
        limits: the limits of each copy.
        serve: the address on its node, `HOST:PORT`, at which a copy answers HTTP requests; or a `Serve`.
        isolation: "process" for an operating-system process of its own.
    """

    args: Sequence[str]
    env: Mapping[str, str]
    secrets: Mapping[str, str]
    limits: Limits | Mapping[str, Any]
    serve: str | Serve
    isolation: Literal["shared", "process"]


@dataclass(frozen=True, slots=True)
class CopyState:
    """The state of a copy.

    Attributes:
        number: the number of the copy, from 0.
        state: `ready`, `starting`, `waiting` for a node, or `failing`: it has ended, and is started again
            later.
        version: the version of the service that it runs.
        process: the name of its process, `PID@PEER`; empty before it is ready.
        address: the URL at which it answers requests; empty for none.
        fence: the number of its run; each later run has a larger one.
        ends: how often in a row it has ended.
        why: how it has ended last; empty as long as it has not.
        said: the end of what it had written then.
    """

    number: int
    state: Literal["ready", "starting", "waiting", "failing"]
    version: int
    process: str
    address: str
    fence: int
    ends: int
    why: str
    said: str


@dataclass(frozen=True, slots=True)
class ServiceState:
    """The state of a service.

    Attributes:
        name: the name of the service.
        wished: the number of copies that it is to have.
        version: the version that they are to have.
        trouble: why the last update was taken back; empty if it was not.
        where: the conditions for a node.
        copies: the copies, by number.
    """

    name: str
    wished: int
    version: int
    trouble: str
    where: tuple[str, ...]
    copies: tuple[CopyState, ...]

    @property
    def ready(self) -> int:
        """The number of copies that are ready."""
        return sum(copy.state == "ready" for copy in self.copies)

    @property
    def settled(self) -> bool:
        """Whether all copies are ready, in the wished version."""
        return all(copy.state == "ready" and copy.version == self.version for copy in self.copies)

    def __str__(self) -> str:
        """The state in a few words."""
        failing = [copy for copy in self.copies if copy.state != "ready" and copy.ends]
        if failing:
            worst = max(failing, key=lambda copy: copy.ends)
            times = f"{worst.ends} times in a row" if worst.ends > 1 else "once"
            return f"copy {worst.number} has ended {times}: {worst.why}"
        if self.where and all(copy.state == "waiting" for copy in self.copies):
            return f"waiting for a node where {' and '.join(self.where)}"
        if any(copy.version != self.version for copy in self.copies):
            done = sum(copy.version == self.version for copy in self.copies)
            return f"updating: {done} of {len(self.copies)}"
        if self.trouble:
            return self.trouble
        return "ready" if self.settled else "starting"


class Service:
    """A service of this account, which may not be there yet.

    Args:
        access: the ways to the account's work.
        name: the name of the service.
    """

    def __init__(self, access: Access, name: str) -> None:
        if not name or "/" in name:
            raise LocalError(f"{name!r} is no name of a service: it has characters, and no slash")
        self.name = name
        self._access = access

    @property
    def capability(self) -> Server:
        """The object that a program gets where this is among its `capabilities`: see `ServiceObject`."""
        return exported(ServiceObject(self))

    async def _ask(self, question: Callable[[Store], Awaitable[T]]) -> T:
        return await self._access.work(lambda work: question(work.narrowed(f"{self.name}/")))

    async def run(
        self,
        program: str | Path | bytes,
        *,
        copies: int = 1,
        where: Sequence[str] = (),
        **spec: Unpack[ServiceSpec],
    ) -> None:
        """Have the cluster keep copies of a program running from now on; `ready` waits for them.

        Where the service runs so already, this changes nothing.

        Args:
            program: a program's file, directory or bytes.
            copies: the number of copies, on as many nodes as there are.
            where: the conditions for a node, such as "gpu=yes".
            **spec: what each copy is given: see `ServiceSpec`.

        Raises:
            LocalError: there is another service, or a queue, of this name; something cannot be kept for
                later, or be read.
        """
        _check_copies(copies)
        version, blobs = await self._version(program, where, spec)
        put = {
            SERVICE: Wished(copies).content(),
            f"{VERSION}1": version.content(),
            **{f"{COPY}{number}": Copy().content() for number in range(copies)},
        }
        absent = {SERVICE: 0, USE: 0, PROGRAM: 0}
        done = await self._ask(partial(Store.commit, expect=absent, put=put, blobs=blobs))
        if done:
            return
        found = await self._records()
        if any(found.get(key, (b"",))[0] != put[key] for key in (SERVICE, f"{VERSION}1")):
            taken = "is there already: `update` changes it" if SERVICE in found else "is the name of a queue"
            raise LocalError(f"{self.name!r} {taken}")

    async def update(
        self, program: str | Path | bytes, *, where: Sequence[str] = (), **spec: Unpack[ServiceSpec]
    ) -> None:
        """Have the copies replaced by those of another program, one after the other.

        Where a new one does not become ready, the service goes back to what it was. `ready` waits for either.

        Args:
            program: as for `run`.
            where: as for `run`.
            **spec: as for `run`, all of it: nothing is taken over from the version before.

        Raises:
            LocalError: there is no such service; something cannot be kept for later, or be read.
        """
        version, blobs = await self._version(program, where, spec)

        def change(wished: Wished) -> tuple[Wished, dict[str, bytes], list[str]]:
            number = wished.latest + 1
            then = replace(
                wished, version=number, latest=number, before=wished.before or wished.version, trouble=""
            )
            return then, {f"{VERSION}{number}": version.content()}, []

        await self._change(change, blobs)

    async def scale(self, copies: int) -> None:
        """Change the number of copies. Raises `LocalError` where there is no such service."""
        _check_copies(copies)

        def change(wished: Wished) -> tuple[Wished, dict[str, bytes], list[str]]:
            new = {
                f"{COPY}{number}": Copy(version=wished.version).content()
                for number in range(wished.copies, copies)
            }
            return replace(wished, copies=copies), new, [f"{COPY}{at}" for at in range(copies, wished.copies)]

        await self._change(change)

    async def remove(self) -> None:
        """End all copies, and forget the service. Raises `LocalError` where there is none."""
        found = await self._records()
        if SERVICE not in found:
            raise self._missing()
        # first the service itself: its copies end with it, whatever becomes of this program
        await self._ask(lambda store: store.delete(SERVICE, *(key for key in found if key.startswith(COPY))))
        await self._ask(lambda store: store.delete(*(key for key in found if key.startswith(VERSION))))

    async def state(self) -> ServiceState:
        """The state of the service and its copies. Raises `LocalError` where there is no such service."""
        found = await self._records()
        if SERVICE not in found:
            raise self._missing()
        wished = Wished.read(found[SERVICE][0])
        copies = [
            _state(int(key.removeprefix(COPY)), Copy.read(value), version)
            for key, (value, version) in found.items()
            if key.startswith(COPY)
        ]
        copies.sort(key=lambda copy: copy.number)
        version = found.get(f"{VERSION}{wished.version}")
        where = () if version is None else tuple(Version.read(version[0]).where)
        return ServiceState(self.name, wished.copies, wished.version, wished.trouble, where, tuple(copies))

    async def ready(self) -> ServiceState:
        """Wait until all copies are ready in the wished version; returns the state.

        Raises:
            RemoteError: the update was taken back, or a copy ends again and again; the message says why.
            LocalError: there is no such service.
        """
        wished = (await self.state()).version
        async for state in self.states():
            if state.trouble and state.version != wished:
                raise RemoteError(f"{self.name}: {state.trouble}{_output(state)}")
            if any(copy.ends >= TIMES for copy in state.copies if copy.state != "ready"):
                raise RemoteError(f"{self.name}: {state}{_output(state)}")
            if state.settled:
                return state
        raise AssertionError("states have no end")

    async def states(self) -> AsyncIterator[ServiceState]:
        """The state now, and after each change. Raises `LocalError` when the service was removed."""
        while True:
            since = await self._ask(Store.revision)
            yield await self.state()
            events: list[Any] = []
            while not events:
                try:
                    events, since = await self._ask(partial(Store.changes, prefix="", since=since))
                except RemoteError:  # so much has changed that it is not kept: look again
                    break

    async def _records(self) -> dict[str, tuple[bytes, int]]:
        async def listed(store: Store) -> dict[str, tuple[bytes, int]]:
            return {item.key: (item.value, item.version) async for item in store.items()}

        return await self._ask(listed)

    async def _wished(self) -> tuple[Wished, int] | None:
        found = await self._ask(lambda store: store.get(SERVICE))
        return None if found is None else (Wished.read(found.value), found.version)

    async def _change(
        self,
        change: Callable[[Wished], tuple[Wished, dict[str, bytes], list[str]]],
        blobs: Sequence[str] = (),
    ) -> None:
        """Change what is wished, with other records, on condition that nobody else does so meanwhile."""
        while True:
            if (found := await self._wished()) is None:
                raise self._missing()
            wished, put, delete = change(found[0])
            put = {SERVICE: wished.content(), **put}
            write = partial(Store.commit, expect={SERVICE: found[1]}, put=put, delete=delete, blobs=blobs)
            if await self._ask(write):
                return

    def _missing(self) -> LocalError:
        return LocalError(f"there is no service {self.name!r}; `ww service ls` shows those that there are")

    async def _version(
        self, program: str | Path | bytes, where: Sequence[str], spec: ServiceSpec
    ) -> tuple[Version, list[str]]:
        """A version, and the blobs that it names."""
        from wetware.wasm.loading.loader import program_bytes  # it brings the engine along

        for each in where:
            Condition.parse(each)
        kept = kept_spec(spec, ServiceSpec, "run")
        if (serve := kept.get("serve")) is not None:
            serve = serve if isinstance(serve, Serve) else Serve(str(serve))
            if serve.key:
                raise LocalError(
                    "the key of a certificate would lie open in the store: serve http, and put a proxy with "
                    "the certificate in front"
                )
            kept["serve"] = asdict(serve)
        source = await program_bytes(program)
        name = "program" if isinstance(program, bytes) else Path(program).name
        version = Version(b"", "", name, list(where), kept, named=has_later_names(kept, "capabilities"))
        if len(source) <= INLINE:
            return replace(version, source=source), blobs_in(kept)
        cid = str(await self._access.blobs(lambda blobs: blobs.put(source, pin=False, name=name)))
        return replace(version, blob=cid), [cid, *blobs_in(kept)]


def _check_copies(copies: int) -> None:
    if not 0 <= copies <= MOST_COPIES:
        raise LocalError(f"a service has up to {MOST_COPIES} copies, not {copies}")


def _state(number: int, copy: Copy, version: int) -> CopyState:
    state: Literal["ready", "starting", "waiting", "failing"] = "failing" if copy.ends else "waiting"
    if copy.holder:
        state = "ready" if copy.ready else "starting"
    fence = copy.fence or version if copy.holder else 0
    return CopyState(
        number, state, copy.version, copy.process, copy.address, fence, copy.ends, copy.why, copy.said
    )


def _output(state: ServiceState) -> str:
    said = next((copy.said for copy in state.copies if copy.said), "").rstrip()
    return f"\n{said}" if said else ""


async def services(access: Access) -> list[ServiceState]:
    """The services of an account."""
    states = []
    for name in (await access.work(named))[1]:
        with contextlib.suppress(LocalError):  # it was removed meanwhile
            states.append(await Service(access, name).state())
    return states
