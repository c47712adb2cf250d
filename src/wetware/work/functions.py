"""Durable functions: ordinary Python that is suspended while it waits, and resumes on any node.

    async def refund(orders):
        for order in orders:
            if order["amount"] > 100 and not await approve("ada", f"refund {order}?"):
                continue
            await shop.pay(order)

    await client.functions.start(refund, orders, name="april", capabilities={"shop": "cluster/shop"})
    print(await client.functions.wait("april"))        # from any machine, at any time

Rules that hold here:

1. A function has what it is given by name, as of `names.py`: whoever has started it may be gone.
2. `answer` gives answers that the function expects from whoever knows their address. What it asks a person
   is answered as all questions are (`leashes/approvals/`).

`tests/work/test_functions.py` holds it to that.
"""

from __future__ import annotations

import contextlib
import re
import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar, Unpack

from wetware.base.units import format_duration
from wetware.errors import LimitError, LocalError
from wetware.kv.client import Store
from wetware.kv.core.transaction import MAX_TRANSACTION, CompactedError
from wetware.process.reasons import Exited, Killed, Trapped
from wetware.sandbox.function_source import last_function, source_of
from wetware.sandbox.source_text import reject_file_name
from wetware.spawn.host_objects import exported
from wetware.work.answers import give_answer, remove_all
from wetware.work.core.functions import (
    ANSWER,
    BUILT_IN,
    CANCEL,
    DIGEST,
    EARLY,
    ENDED,
    FUNCTION,
    FUNCTIONS,
    GIVEN,
    REGISTERED,
    RUNTIME,
    STATE,
    Ended,
    Function,
    Given,
    State,
)
from wetware.work.core.records import has_later_names
from wetware.work.guest_objects import FunctionsObject
from wetware.work.jobs import JobResult, Jobs
from wetware.work.results import pack, unpack
from wetware.work.stored_spec import NamedSpec, blobs_in, stored_spec

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from wetware.capnp.runtime import Server
    from wetware.kv.core.transaction import Item
    from wetware.process.reasons import ExitReason
    from wetware.wasm.limits import Limits
    from wetware.work.access import Access
    from wetware.work.core.waiting import Waiting

__all__ = ["FunctionSpec", "FunctionState", "Functions"]

T = TypeVar("T")

MAX_START_BYTES: Final = MAX_TRANSACTION - 8192
"""The maximum size of a function's source, arguments and settings, which one transaction writes."""
_NEEDS_RUNTIME: Final = re.compile(r"\b(approve|timedelta)\b")
LONGEST_NAME: Final = 100


class FunctionSpec(NamedSpec, total=False):
    """The inputs, rights and limits of a function.

    Attributes:
        values: variables, by name.
        files: files in its memory, by name.
        packages: the packages that it may import.
        imports: modules that are imported already.
        limits: the limits of its process.
        env: all environment variables.
    """

    values: Mapping[str, object]
    files: Mapping[str, bytes | str]
    packages: Sequence[str]
    imports: Sequence[str]
    limits: Limits | Mapping[str, Any]
    env: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class FunctionState:
    """The state of a function.

    Attributes:
        name: the name of the function.
        state: `waiting`, for a time or an answer; `running`; `done` or `failed`.
        until: the time until which it waits, in seconds since 1970; None where it waits for answers alone.
        asks: the answers that it waits for: who is asked, and what; by their addresses.
        lines: the lines at which it waits.
        stays: what keeps it from being suspended or, if it is waiting, from being started.
        reason: how it has ended; None before.
    """

    name: str
    state: Literal["waiting", "running", "done", "failed"]
    until: float | None = None
    asks: Mapping[str, tuple[str, str]] | None = None
    lines: tuple[str, ...] = ()
    stays: tuple[str, ...] = ()
    reason: ExitReason | None = None


class _Results(Jobs):
    _tasks = FUNCTION
    _results = ENDED

    async def _whole(self, key: str, version: int, content: bytes) -> JobResult:
        return await super()._whole(key, version, Ended.read(content).result)


class Functions:
    """The functions of an account.

    Args:
        access: the ways to the account's work.
    """

    def __init__(self, access: Access) -> None:
        self._access = access
        self._queue = _Results(access, FUNCTIONS)

    @property
    def capability(self) -> Server:
        """The object that a program gets where this is among its `capabilities`: see `FunctionsObject`."""
        return exported(FunctionsObject(self))

    async def _ask(self, question: Callable[[Store], Awaitable[T]]) -> T:
        return await self._access.work(lambda work: question(work.narrowed(f"{FUNCTIONS}/")))

    async def start(
        self,
        function: Callable[..., Any] | str,
        *arguments: Any,
        name: str = "",
        **spec: Unpack[FunctionSpec],
    ) -> str:
        """Start a function, and return its name. Repeating the same call changes nothing.

        Args:
            function: a function of this program, whose source is sent; source, whose last function is called;
                or the name of a registered function.
            *arguments: its arguments: plain data.
            name: the name of this start; by default, a new one.
            **spec: what it is given: see `FunctionSpec`.

        Raises:
            LocalError: an argument cannot be stored, or the name was used with other source or arguments.
            LimitError: the arguments are too large.
        """
        if isinstance(function, str) and function.isidentifier():
            if spec:
                raise LocalError(f"{function!r} is a registered function: pass {min(spec)!r} to `register`")
            return await self.start_registered(function, *arguments, name=name)
        return await self._start(replace(_given(function, spec, "start"), arguments=list(arguments)), name)

    async def start_registered(self, function: str, *arguments: Any, name: str = "") -> str:
        """Start a registered function, like `start`, but never run `function` as source."""
        key = f"{REGISTERED}{function}"
        valid = function.isidentifier() and len(function) <= LONGEST_NAME
        if not valid or (found := await self._ask(lambda store: store.get(key))) is None:
            raise LocalError(
                f"no function is registered as {function[:LONGEST_NAME]!r}: see `functions.register`"
            )
        return await self._start(replace(Given.read(found.value), arguments=list(arguments)), name)

    async def _start(self, given: Given, name: str) -> str:
        name = name or f"{given.name[: LONGEST_NAME - 9]}-{secrets.token_hex(4)}"
        _check_name(name)
        content = _content(given)
        task = Function(started=time.time(), named=has_later_names(given.spec))
        if "grants" in given.spec or _NEEDS_RUNTIME.search(given.source):
            task = replace(task, runtime=RUNTIME, unique=True)  # an older node would fail it
        digest = blake2b(content, digest_size=32).digest()
        absent = {f"{kind}{name}": 0 for kind in (FUNCTION, GIVEN, ENDED)}
        put = {f"{FUNCTION}{name}": task.content(), f"{GIVEN}{name}": content, f"{DIGEST}{name}": digest}
        outcome = await self._ask(partial(Store.commit, expect=absent, put=put, blobs=blobs_in(given.spec)))
        if outcome or any(item.value == content for item in outcome.found):
            return name
        stored = await self._ask(lambda store: store.get(f"{DIGEST}{name}"))
        if stored is None or stored.value != digest:
            raise LocalError(
                f"function {name!r} has other source or arguments: use another name, or remove it"
            )
        return name

    async def register(
        self, function: Callable[..., Any] | str, *, name: str = "", **spec: Unpack[FunctionSpec]
    ) -> str:
        """Store a function that programs holding this object may start, and return its name.

        Registering a name again affects only later starts.

        Args:
            function: a function or source, as for `start`.
            name: an identifier; by default, the function's own name.
            **spec: what each start is given: see `FunctionSpec`.
        """
        given = _given(function, spec, "register")
        name = name or given.name
        if not (str(name).isidentifier() and len(name) <= LONGEST_NAME):
            raise LocalError(f"invalid name {name!r}: use an identifier of up to {LONGEST_NAME} characters")
        put = {f"{REGISTERED}{name}": _content(given)}
        await self._ask(partial(Store.commit, put=put, blobs=blobs_in(given.spec)))
        return name

    async def registered(self) -> list[str]:
        """Return the names of the registered functions."""
        return [item.key.removeprefix(REGISTERED) for item in await self._items(REGISTERED)]

    async def unregister(self, name: str) -> None:
        """Remove a registration. Functions that were started from it continue."""
        _check_name(name)
        await self._ask(lambda store: store.delete(f"{REGISTERED}{name}"))

    async def _items(self, prefix: str) -> list[Item]:
        async def listed(store: Store) -> list[Item]:
            return [item async for item in store.items(prefix)]

        return await self._ask(listed)

    async def states(self) -> AsyncIterator[FunctionState]:
        """Yield the state of each function, by name: first those that have not ended."""
        answered = {item.key for kind in (ANSWER, EARLY) for item in await self._items(kind)}
        active = {item.key.removeprefix(FUNCTION): item.value for item in await self._items(FUNCTION)}
        ended = {item.key.removeprefix(ENDED): item.value for item in await self._items(ENDED)}
        reasons = await self._queue.waiting()
        for name, content in active.items():
            if name not in ended:  # else it ended between the two listings
                yield _active_state(name, content, answered, reasons)
        for name, content in ended.items():
            try:
                reason = unpack(Ended.read(content).result)["reason"]
            except (LocalError, LookupError, ValueError) as error:  # one record must not fail the listing
                reason = Trapped(f"its result cannot be read: {error}")
            yield FunctionState(name, "done" if reason == Exited(0) else "failed", reason=reason)

    async def result(self, name: str) -> JobResult | None:
        """The result of a function; None as long as it has not ended."""
        return await self._queue.result(name)

    async def wait(self, name: str) -> JobResult:
        """The result of a function, once it has ended. Raises `LocalError` where there is none."""
        while True:
            since = await self._ask(Store.revision)
            if (found := await self.result(name)) is not None:
                return found
            if await self._ask(lambda store: store.get(f"{FUNCTION}{name}")) is None:
                if (found := await self.result(name)) is not None:
                    return found
                raise LocalError(f"there is no function {name!r}")
            with contextlib.suppress(CompactedError):
                await self._ask(partial(Store.changes, prefix=f"{FUNCTION}{name}", since=since))

    def results(self, after: int = 0, *, follow: bool = False) -> AsyncIterator[JobResult]:
        """The results of all functions, as of `Jobs.results`."""
        return self._queue.results(after, follow=follow)

    async def output(self, name: str) -> tuple[str, str] | None:
        """The end of both output streams of a function that has not ended. None without such a function."""

        async def read(store: Store) -> tuple[Item | None, Item | None]:
            return await store.get(f"{FUNCTION}{name}"), await store.get(f"{STATE}{name}")

        function, item = await self._ask(read)
        if function is None:
            return None
        state = State() if item is None else State.read(item.value)
        return state.stdout.decode(errors="replace"), state.stderr.decode(errors="replace")

    async def answer(self, address: str, answer: Any = None) -> None:
        """Answer a function's `expect`. An answer that arrives before the function waits is kept.

        Args:
            address: the reply's address; or `NAME/N` for the Nth wait of the current start of that name.
            answer: plain data.

        Raises:
            LocalError: the wait is over or has an answer, or there is no such function.
        """
        if not await self._ask(partial(give_answer, address=str(address), answer=answer)):
            raise LocalError(f"no function expects the answer {address!r}")

    async def cancel(self, *names: str) -> int:
        """Cancel functions, and return how many of them had not ended.

        Each gets a `CancelledError` and ten seconds to clean up. Its result has the reason "killed".
        """
        for name in names:
            _check_name(name)
        return sum([await self._ask(partial(_cancel, name=name)) for name in dict.fromkeys(names)])

    async def remove(self, *names: str) -> None:
        """End functions, and remove them with their results; ended ones, too."""
        for name in names:
            _check_name(name)
            await self._ask(partial(_remove, name=name))


def _given(function: Callable[..., Any] | str, spec: Mapping[str, Any], method: str) -> Given:
    """Validate a function and its settings; return their record, without arguments."""
    if "secrets" in spec:
        raise LocalError(
            "the memory of a function is saved, and would have its `secrets` unencrypted: give "
            "`secret_headers`, which it never sees, or have it call an object that holds them"
        )
    kept = stored_spec(spec, FunctionSpec, method)
    variables = [*(spec.get("capabilities") or ()), *(kept.get("values") or ()), *BUILT_IN]
    if isinstance(function, str):
        source = function.removeprefix("\ufeff")
        reject_file_name(source)
        called = last_function(source)
    else:
        source, called = source_of(function, variables), function.__name__
    # They come last, so that the same start has the same bytes in all versions.
    if objects := kept.pop("capabilities", None):
        kept["capabilities"] = objects
    return Given(source, called, [], kept)


def _content(given: Given) -> bytes:
    content = given.content()
    if len(content) > MAX_START_BYTES:
        raise LimitError(
            f"source and arguments are too large: {len(content)} bytes (maximum {MAX_START_BYTES}); "
            "send the data as a blob, and pass its CID in `dirs`",
            limit="work-bytes",
            used=len(content),
            allowed=MAX_START_BYTES,
        )
    return content


def _active_state(name: str, content: bytes, answered: set[str], reasons: list[Waiting]) -> FunctionState:
    try:
        task = Function.read(content)
    except LocalError as error:  # one record must not fail the listing
        return FunctionState(name, "waiting", asks={}, stays=(f"a node that can read it ({error})",))
    asks = {
        f"{task.identity(name)}/{number}": (to, what)
        for number, (to, what, _) in task.asks.items()
        if f"{ANSWER}{name}/{number}" not in answered
        and (to or f"{EARLY}{name}/{task.start_id}/{number}" not in answered)
    }
    until = task.due if 0 < task.due < float("inf") else None
    stays = (
        tuple(task.stays)
        if task.holder
        else tuple(
            f"a node that can start it, for {_age(each.since)} ({each})"
            for each in reasons
            if each.covers(FUNCTION, name)
        )
    )
    state: Any = "running" if task.holder or not (task.turn or stays) else "waiting"
    return FunctionState(name, state, until, asks, tuple(task.lines), stays)


def _age(since: float) -> str:
    return format_duration(max(0, round(time.time() - since)))


async def _cancel(store: Store, name: str) -> bool:
    while (found := await store.get(f"{FUNCTION}{name}")) is not None:
        task = Function.read(found.value)
        put, delete = {f"{CANCEL}{name}/{task.start_id}": b""}, []
        if not (task.turn or task.holder):  # it has nothing to clean up, and perhaps no node can start it
            put = {f"{ENDED}{name}": Ended(pack(Killed(), None, begun=0), time.time()).content()}
            delete = [found.key, f"{GIVEN}{name}"]
        if await store.commit(expect={found.key: found.version}, put=put, delete=delete):
            return True
    return False


async def _remove(store: Store, name: str) -> None:
    await store.delete(*(f"{kind}{name}" for kind in (FUNCTION, GIVEN, STATE)))
    for kind in (ANSWER, EARLY, CANCEL):  # before the name can be used again
        await remove_all(store, f"{kind}{name}/")
    await store.delete(f"{ENDED}{name}", f"{DIGEST}{name}")


def _check_name(name: object) -> None:
    if not (
        isinstance(name, str) and 0 < len(name) <= LONGEST_NAME and "/" not in name and name.isprintable()
    ):
        raise LocalError(
            f"invalid function name {name!r}: use 1 to {LONGEST_NAME} printable characters, without a slash"
        )
