"""Functions that wait: ordinary Python that goes on after days, on whichever node is there then.

    async def refund(orders):
        for order in orders:
            if order["amount"] > 100 and not await ask("ada", f"refund {order}?"):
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

import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar, Unpack

from wetware.errors import LimitError, LocalError
from wetware.kv.client import Store
from wetware.process.reasons import Exited
from wetware.sandbox.function_source import last_function, source_of
from wetware.spawn.host_objects import exported
from wetware.work.answers import give_answer, remove_all
from wetware.work.core.functions import (
    ANSWER,
    ENDED,
    FUNCTION,
    FUNCTIONS,
    GIVEN,
    STATE,
    Ended,
    Function,
    Given,
    State,
)
from wetware.work.core.records import has_later_names
from wetware.work.guest_objects import FunctionsObject
from wetware.work.jobs import MOST, JobResult, Jobs
from wetware.work.kept_spec import NamedSpec, blobs_in, kept_spec
from wetware.work.results import unpack

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from wetware.capnp.runtime import Server
    from wetware.kv.core.transaction import Item
    from wetware.process.reasons import ExitReason
    from wetware.wasm.limits import Limits
    from wetware.work.access import Access

__all__ = ["FunctionSpec", "FunctionState", "Functions"]

T = TypeVar("T")

CALLED: Final = ("ask", "expect", "sleep")
"""The names that a function can call besides what it is given."""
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
        stays: what keeps its process, though it waits; empty where it needs none.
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
        """Start a function; returns its name.

        Args:
            function: a function of this program, whose source is sent; or source, whose last function it is.
                It can call `ask`, `sleep` and `expect`.
            *arguments: its arguments: plain data.
            name: its name; a function of the same name is started once. By default, a new one.
            **spec: what it is given: see `FunctionSpec`.

        Raises:
            LocalError: something cannot be kept for later, or the name was used for another function.
            LimitError: an argument is too large, or there are too many functions.
        """
        called = last_function(function) if isinstance(function, str) else function.__name__
        name = name or f"{called}-{secrets.token_hex(4)}"
        _check_name(name)
        if "secrets" in spec:
            raise LocalError(
                "the memory of a function is saved, and would have its `secrets` unencrypted: give "
                "`secret_headers`, which it never sees, or have it call an object that holds them"
            )
        kept = kept_spec(spec, FunctionSpec, "start")
        variables = [*(kept.get("capabilities") or ()), *(kept.get("values") or ()), *CALLED]
        source = function if isinstance(function, str) else source_of(function, variables)
        # They stand last, so that the same start has the same bytes in all versions.
        if objects := kept.pop("capabilities", None):
            kept["capabilities"] = objects
        content = Given(source, called, list(arguments), kept).content()
        if len(content) > MOST:
            raise LimitError(
                f"the function and its arguments come to {len(content)} bytes, and {MOST} are kept: send a "
                "blob, and give its CID in `dirs`",
                limit="work-bytes",
                used=len(content),
                allowed=MOST,
            )
        absent = {f"{kind}{name}": 0 for kind in (FUNCTION, GIVEN, ENDED)}
        task = Function(started=time.time(), named=has_later_names(kept))
        put = {f"{FUNCTION}{name}": task.content(), f"{GIVEN}{name}": content}
        outcome = await self._ask(partial(Store.commit, expect=absent, put=put, blobs=blobs_in(kept)))
        # the same call may have been answered by a node that was lost then
        if not outcome and not any(item.value == content for item in outcome.found):
            raise LocalError(f"there is a function {name!r} already: give another name, or remove it")
        return name

    async def states(self) -> AsyncIterator[FunctionState]:
        """The functions and their states, by name: first those that have not ended."""

        async def listed(store: Store, prefix: str) -> list[Item]:
            return [item async for item in store.items(prefix)]

        answered = {item.key.removeprefix(ANSWER) for item in await self._ask(partial(listed, prefix=ANSWER))}
        for item in await self._ask(partial(listed, prefix=FUNCTION)):
            name, task = item.key.removeprefix(FUNCTION), Function.read(item.value)
            asks = {f"{name}/{number}": (wait[0], wait[1]) for number, wait in task.asks.items()}
            open_ones = {address: ask for address, ask in asks.items() if address not in answered}
            until = task.due if 0 < task.due < float("inf") else None
            state: Any = "running" if task.holder or not task.turn else "waiting"
            yield FunctionState(name, state, until, open_ones, tuple(task.lines), tuple(task.stays))
        for item in await self._ask(partial(listed, prefix=ENDED)):
            reason = unpack(Ended.read(item.value).result)["reason"]
            state = "done" if reason == Exited(0) else "failed"
            yield FunctionState(item.key.removeprefix(ENDED), state, reason=reason)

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
        """Give an answer that a function expects.

        Args:
            address: the address of the answer, as the function has told it.
            answer: the answer: plain data.

        Raises:
            LocalError: nobody expects it: it was given already, or the function waits for it no more.
        """
        name, _, number = address.rpartition("/")
        give = partial(give_answer, name=name, number=number, answer=answer, to_anybody=True)
        if not await self._ask(give):
            raise LocalError(f"no function expects the answer {address!r}")

    async def remove(self, *names: str) -> None:
        """End functions, and remove them with their results; ended ones, too."""
        for name in names:
            _check_name(name)
            await self._ask(partial(_remove, name=name))


async def _remove(store: Store, name: str) -> None:
    await store.delete(*(f"{kind}{name}" for kind in (FUNCTION, GIVEN, STATE)))
    await remove_all(store, f"{ANSWER}{name}/")  # before the name can be used again
    await store.delete(f"{ENDED}{name}")


def _check_name(name: str) -> None:
    if not name or len(name) > LONGEST_NAME or "/" in name or not name.isprintable():
        raise LocalError(f"{name!r} is no name of a function: up to {LONGEST_NAME} characters, and no slash")
