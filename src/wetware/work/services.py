"""Services: programs of which a cluster keeps a number of replicas running until they are removed.

    web = await client.service("web")                     # node.service(…) for an embedder
    await web.run("app.py", replicas=3, serve="0.0.0.0:8080", where=["zone=north"])
    await web.ready()
    await web.update("app.py")                            # one copy after the other
    for state in await client.services(): ...

Rules that hold here:

1. All of it lies in the cluster's store: there is no driver (`work/core/replicas.py`).
2. A change is one transaction, on condition that nobody else has changed the service meanwhile.

`tests/work/test_services.py` holds it to that.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar, Unpack

from wetware.base.renamed import renamed_keywords
from wetware.client.core.placement import Condition
from wetware.errors import LocalError, RemoteError
from wetware.kv.client import Store
from wetware.serving.settings import Serve
from wetware.spawn.host_objects import exported
from wetware.work.access import named
from wetware.work.answers import remove_all
from wetware.work.core.records import PROGRAM, USE, has_later_names
from wetware.work.core.replicas import COPY, PLACEMENT, SERVICE, VERSION, Copy, Version, replica_of
from wetware.work.core.replicas import Service as Wished
from wetware.work.core.waiting import WAITING, Waiting
from wetware.work.guest_objects import ServiceObject
from wetware.work.stored_spec import NamedSpec, blobs_in, stored_spec

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from wetware.capnp.runtime import Server
    from wetware.wasm.limits import Limits
    from wetware.work.access import Access

__all__ = ["CopyState", "Service", "ServiceSpec", "ServiceState", "services"]

T = TypeVar("T")
_Records = dict[str, tuple[bytes, int]]
_Change = tuple[Wished, dict[str, bytes], list[str]]
"""The desired state, further records to write, and keys to delete."""

MOST_COPIES: Final = 100
"""The most copies of a service, all of which one transaction writes."""
INLINE: Final = 64 * 1024
"""The most bytes of a program that the store itself keeps; a larger one is a blob."""
MAX_NAME_LENGTH: Final = 200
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
        trouble: why the last update was rolled back; empty if it was not.
        where: the conditions for a node.
        copies: the copies, by number.
        waiting: the reasons of the nodes that do not start its replicas.
    """

    name: str
    wished: int
    version: int
    trouble: str
    where: tuple[str, ...]
    copies: tuple[CopyState, ...]
    waiting: tuple[str, ...] = ()

    @property
    def ready(self) -> int:
        """The number of copies that are ready."""
        return sum(copy.state == "ready" for copy in self.copies)

    @property
    def settled(self) -> bool:
        """Whether all copies are ready, in the wished version."""
        current = all(copy.state == "ready" and copy.version == self.version for copy in self.copies)
        return current and len(self.copies) == self.wished

    def __str__(self) -> str:
        """The state in a few words."""
        if self.waiting and any(copy.state in ("waiting", "failing") for copy in self.copies):
            return f"waiting: {self.waiting[0]}"
        failing = [c for c in self.copies if c.state != "ready" and c.ends and c.version == self.version]
        if failing:
            worst = max(failing, key=lambda copy: copy.ends)
            times = f"{worst.ends} times in a row" if worst.ends > 1 else "once"
            return f"copy {worst.number} has ended {times}: {worst.why}"
        if self.where and all(copy.state == "waiting" for copy in self.copies):
            return f"waiting for a node where {' and '.join(self.where)}"
        if any(copy.version != self.version for copy in self.copies):
            done = sum(copy.version == self.version for copy in self.copies)
            return f"updating: {done} of {self.wished}"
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
        if type(name) is not str or not name or "/" in name:
            raise LocalError(f"invalid service name {name!r}: use non-empty text without a slash")
        self.name = name
        self._updated_to = 0  # the version of this object's last update, until `ready` has reported it
        self._access = access

    @property
    def capability(self) -> Server:
        """The object that a program gets where this is among its `capabilities`: see `ServiceObject`."""
        return exported(ServiceObject(self))

    async def _ask(self, question: Callable[[Store], Awaitable[T]]) -> T:
        return await self._access.work(lambda work: question(work.narrowed(f"{self.name}/")))

    @renamed_keywords(copies="replicas")
    async def run(
        self,
        program: str | Path | bytes,
        *,
        replicas: int | None = None,
        where: Sequence[str] = (),
        max_surge: int | None = None,
        **spec: Unpack[ServiceSpec],
    ) -> None:
        """Declare the service: create it, or update and scale it to match. `ready` waits for the replicas.

        Repeating the same call changes nothing.

        Args:
            program: a program's file, directory or bytes.
            replicas: the number of replicas; by default the present number, or 1 for a new service.
            where: the conditions for a node, such as "gpu=yes".
            max_surge: 1 to have each new replica ready before an update stops the old one; by default the
                present setting, or 0 for a new service.
            **spec: what each replica is given: see `ServiceSpec`.

        Raises:
            LocalError: a queue has this name, an argument is invalid, or the program cannot be read.
        """
        count = 1 if replicas is None else replicas
        _check_replicas(count)
        version, blobs = await self._version(program, where, max_surge, spec)
        while (found := await self._records()).get(SERVICE) is None:
            if USE in found or PROGRAM in found:
                raise LocalError(f"{self.name!r} is the name of a queue: give the service another one")
            if len(self.name) > MAX_NAME_LENGTH or not self.name.isprintable():
                raise LocalError(
                    f"invalid service name {self.name!r}: use up to {MAX_NAME_LENGTH} printable characters"
                )
            put = {
                SERVICE: Wished(count).content(),
                f"{VERSION}1": version.content(),
                **{f"{COPY}{number}": Copy().content() for number in range(count)},
            }
            absent = {SERVICE: 0, USE: 0, PROGRAM: 0}
            if await self._ask(partial(Store.commit, expect=absent, put=put, blobs=blobs)):
                self._updated_to = 0
                return
        await self._update(version, blobs, keep_surge=max_surge is None, restart=False)
        if replicas is not None:
            await self.scale(replicas)

    async def update(
        self,
        program: str | Path | bytes,
        *,
        where: Sequence[str] = (),
        max_surge: int | None = None,
        **spec: Unpack[ServiceSpec],
    ) -> None:
        """Replace the replicas one at a time, even if nothing has changed. `ready` waits for the outcome.

        The update is rolled back if no node can run it, or a new replica does not become ready.

        Args:
            program: as for `run`.
            where: as for `run`.
            max_surge: as for `run`.
            **spec: as for `run`. Give all of it: nothing is inherited from the previous version.

        Raises:
            LocalError: there is no such service, an argument is invalid, or the program cannot be read.
        """
        version, blobs = await self._version(program, where, max_surge, spec)
        await self._update(version, blobs, keep_surge=max_surge is None, restart=True)

    async def _update(self, version: Version, blobs: list[str], *, keep_surge: bool, restart: bool) -> None:
        def change(wished: Wished, found: _Records) -> _Change | None:
            current = None
            with contextlib.suppress(LocalError, KeyError):  # an update must be able to replace a damaged one
                current = Version.read(found[f"{VERSION}{wished.version}"][0])
            new = replace(version, max_surge=current.max_surge) if keep_surge and current else version
            if not restart and Version.read(new.content()) == current:
                return None
            number = self._updated_to = wished.latest + 1
            then = replace(
                wished, version=number, latest=number, before=wished.before or wished.version, trouble=""
            )
            return then, {f"{VERSION}{number}": new.content()}, []

        self._updated_to = 0
        await self._change(change, blobs)

    @renamed_keywords(copies="replicas")
    async def scale(self, replicas: int) -> None:
        """Change the number of replicas. Raises `LocalError` if there is no such service."""
        _check_replicas(replicas)

        def change(wished: Wished, found: _Records) -> _Change | None:
            if wished.copies == replicas:
                return None
            new = {
                f"{COPY}{number}": Copy(version=wished.version).content()
                for number in range(wished.copies, replicas)
            }
            gone = [f"{COPY}{slot}" for slot in _slots(found) if replica_of(slot) >= replicas]
            return replace(wished, copies=replicas), new, gone

        await self._change(change)

    async def remove(self) -> None:
        """End all copies, and forget the service. Raises `LocalError` where there is none."""
        found = await self._records()
        if SERVICE not in found:
            raise self._missing()
        # first the service itself: its copies end with it, whatever becomes of this program
        await self._ask(lambda store: store.delete(SERVICE, *(key for key in found if key.startswith(COPY))))
        for prefix in (COPY, VERSION, PLACEMENT):
            await self._ask(partial(remove_all, prefix=prefix))

    async def state(self) -> ServiceState:
        """The state of the service and its copies. Raises `LocalError` where there is no such service."""
        found = await self._records()
        if SERVICE not in found:
            raise self._missing()
        wished = Wished.read(found[SERVICE][0])
        copies = [
            _state(replica_of(slot), Copy.read(value), version)
            for slot, (value, version) in _slots(found).items()
        ]
        copies.sort(key=lambda copy: (copy.number, copy.version))
        version = found.get(f"{VERSION}{wished.version}")
        where = () if version is None else tuple(Version.read(version[0]).where)
        waiting = []
        for key, (value, _) in found.items():
            with contextlib.suppress(LocalError):
                waiting += [str(Waiting.read(value))] if key.startswith(WAITING) else []
        return ServiceState(
            self.name, wished.copies, wished.version, wished.trouble, where, tuple(copies), tuple(waiting)
        )

    async def ready(self) -> ServiceState:
        """Wait until all copies are ready in the wished version; returns the state.

        Raises:
            RemoteError: the update was rolled back, or a replica keeps failing; the message says why.
            LocalError: there is no such service.
        """
        # The rollback may have happened before this call.
        wished = self._updated_to or (await self.state()).version
        async for state in self.states():
            if state.trouble and state.version < wished:
                self._updated_to = 0
                raise RemoteError(f"{self.name}: {state.trouble}{_output(state)}")
            current = [copy for copy in state.copies if copy.version == state.version]
            if any(copy.ends >= TIMES for copy in current if copy.state != "ready"):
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

    async def _change(
        self, change: Callable[[Wished, _Records], _Change | None], blobs: Sequence[str] = ()
    ) -> None:
        """Apply a change, unless it is None; compute it again if the service has changed meanwhile."""
        while True:
            if SERVICE not in (found := await self._records()):
                raise self._missing()
            content, revision = found[SERVICE]
            if (changed := change(Wished.read(content), found)) is None:
                return
            wished, put, delete = changed
            put = {SERVICE: wished.content(), **put}
            write = partial(Store.commit, expect={SERVICE: revision}, put=put, delete=delete, blobs=blobs)
            if await self._ask(write):
                return

    def _missing(self) -> LocalError:
        return LocalError(f"there is no service {self.name!r}; `ww service ls` shows those that there are")

    async def _version(
        self, program: str | Path | bytes, where: Sequence[str], max_surge: int | None, spec: ServiceSpec
    ) -> tuple[Version, list[str]]:
        """A version, and the blobs that it names."""
        from wetware.wasm.loading.loader import program_bytes  # it brings the engine along

        if max_surge is not None and (type(max_surge) is not int or max_surge not in (0, 1)):
            raise LocalError(f"invalid max_surge {max_surge!r}: use 0 or 1")
        lists: dict[str, Any] = {"where": where, "args": spec.get("args") or ()}
        for label, texts in lists.items():
            if (
                not isinstance(texts, Collection)
                or isinstance(texts, str)
                or not all(isinstance(t, str) for t in texts)
            ):
                raise LocalError(f"`{label}` must be a list of strings, not {texts!r}")
        for each in where:
            Condition.parse(each)
        kept = stored_spec(spec, ServiceSpec, "run")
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
        version = replace(version, max_surge=max_surge or 0, grants="grants" in kept)
        if len(source) <= INLINE:
            return replace(version, source=source), blobs_in(kept)
        cid = str(await self._access.blobs(lambda blobs: blobs.put(source, pin=False, name=name)))
        return replace(version, blob=cid), [cid, *blobs_in(kept)]


def _check_replicas(replicas: int) -> None:
    if type(replicas) is not int or not 0 <= replicas <= MOST_COPIES:
        raise LocalError(f"invalid number of replicas {replicas!r}: use an integer from 0 to {MOST_COPIES}")


def _slots(found: _Records) -> dict[int, tuple[bytes, int]]:
    """Return the records of the replicas, by slot."""
    slots = {key.removeprefix(COPY): record for key, record in found.items() if key.startswith(COPY)}
    return {int(slot): record for slot, record in slots.items() if slot.isdecimal()}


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
