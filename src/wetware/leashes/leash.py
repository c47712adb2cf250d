"""A leash: something is handed over with rules, a record of what is done with it, and an end.

    shop = leash(Shop(), only=["find", "email"], max_calls={"email": 5}, ask="ada", record=print)
    await node.run(source, capabilities={"shop": shop})                 # Ada is asked before the sixth e-mail
    shop.revoke()

Rules that hold here:

1. A leash is a membrane: what comes through it is on the leash, too, whoever holds it then. `revoke` takes
   back all of it at once.
2. The rules (`rules.py`) name the methods of the thing itself. They hold for whatever else of its kind comes
   through it, such as a narrowed `Http`, with the same counts (test_what_comes_through_is_counted_with_it).
3. A call that is refused, or part of a dry run, reaches nothing.
4. What is recorded was cut before: secrets by their names, and large values (`calls.py`).
5. While somebody is asked, the call waits, and no limit of time counts that (`membrane.deciding`). Everything
   but a yes refuses it.

The named test is in `tests/leashes/test_leash.py`.
"""

from __future__ import annotations

import asyncio
import hashlib
import inspect
import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast

from wetware.base import plain_data
from wetware.base.renamed import renamed_keywords
from wetware.base.units import parse_duration
from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.runtime import outcome
from wetware.capnp.values import to_dict
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.leashes.approvals.local import program_name, questions_here, show
from wetware.leashes.calls import LeashedCall, cut, cut_positional
from wetware.leashes.rules import Ask, Rules
from wetware.leashes.shown import Shown
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.http_capnp import Requester
from wetware.spawn.host_objects import MAX_ARGUMENTS, as_capability, methods_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.membrane import Crossing
    from wetware.capnp.runtime import MethodInfo, Server
    from wetware.leashes.rules import Asked

__all__ = ["Leash", "leash"]

Arguments: TypeAlias = "tuple[Any, Any]"
"""The arguments of a call by their place, and by their names."""

NO_CONTENT: Final = 204
MOST_ASKED: Final = 20_000
"""The most characters or bytes of a value that somebody is asked about."""


@renamed_keywords(most="max_calls")
def leash(
    thing: object,
    *,
    only: Collection[str] | None = None,
    max_calls: int | Mapping[str, int] | None = None,
    ask: Asked = None,
    record: Callable[[LeashedCall], object] | None = None,
    until: float | str | None = None,
    dry_run: bool = False,
    shown: bool = False,
) -> Leash:
    """Put something on a leash, to be handed over in `capabilities`.

    Args:
        thing: a function, an object or a class of this program; or a capability, such as an `Http`, a store
            or an executor.
        only: the names of the methods that can be called; by default all.
        max_calls: the maximum number of calls, in total or per method.
        ask: who approves calls beyond `max_calls`, or all calls if nothing is counted: the name of an
            account, True for the user who runs this program (`ww approve`), or a function of the call, which
            answers True to let it pass. Or, for single methods, a mapping of their names to that, or a list
            of names to ask the user about.
        record: called with each call once it has ended: `print` for lines.
        until: the time from now after which all is taken back: seconds, or text such as "10m".
        dry_run: whether calls are recorded and not done. Functions then give None, and requests an empty
            answer.
        shown: whether `ww ui` shows the last calls to the user who runs this program, and can take it back.

    Raises:
        LocalError: the thing cannot be handed over, or has no method that is named here.
    """
    held = as_capability(thing)
    rules = Rules(only, max_calls, ask)
    name = getattr(thing, "__name__", "call")
    if not shown:
        return Leash(held, rules, record, until, dry_run=dry_run, name=name)
    seen = Shown(name if name != "call" else type(thing).__name__, program_name())
    told = seen.record if record is None else _both(seen.record, record)
    made = Leash(held, rules, told, until, dry_run=dry_run, name=name)
    made.shown = seen
    return made


def _both(
    first: Callable[[LeashedCall], object], second: Callable[[LeashedCall], object]
) -> Callable[[LeashedCall], None]:
    def tell(call: LeashedCall) -> None:
        first(call)
        second(call)

    return tell


class Leash:
    """Something that is handed over on a leash; `leash` makes it.

    Attributes:
        shown: what `ww ui` shows of it, if anything.
        by: who asks in its questions, in words; by default this program.
    """

    def __init__(
        self,
        held: Client | Server,
        rules: Rules,
        record: Callable[[LeashedCall], object] | None,
        until: float | str | None,
        *,
        dry_run: bool,
        name: str,
    ) -> None:
        self._name = name  # of a function
        kind: Any = type(held) if isinstance(held, Client) else held._client  # noqa: SLF001 - of generated classes
        self._methods: Mapping[tuple[int, int], MethodInfo] = kind.METHODS
        if not self._methods:
            raise LocalError("this capability does not say what it is: name the class of its interface")
        names = methods_of(held)
        if not issubclass(kind, HostObject):
            names = {info.name for info in self._methods.values()}
        for wanted in sorted(rules.names):
            if names is None or wanted in names or (issubclass(kind, Requester) and wanted.isupper()):
                continue
            raise LocalError(f"there is no method {wanted!r}; there are: {', '.join(sorted(names))}")
        self._rules = rules
        self._record = record
        self._dry_run = dry_run
        self._held = held
        self._functions: Mapping[str, Callable[..., object]] = (
            {} if methods_of(held) is None else cast("Any", held).functions
        )
        self._begun: dict[Crossing, LeashedCall] = {}
        self._membrane = Membrane(
            self._check, done=None if record is None else self._done, patient=rules.asks
        )
        self._until: float | None = None
        if until is not None:
            try:
                seconds = parse_duration(until) if isinstance(until, str) else float(until)
            except (ValueError, TypeError) as error:
                raise LocalError(f"until: {error}") from None
            self._until = time.monotonic() + seconds
        self.shown: Shown | None = None
        self.by = ""
        self._client: Client | None = None
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def client(self) -> Client:
        """The capability to be handed over."""
        if self._client is None:
            self._loop = asyncio.get_running_loop()
            self._client = self._membrane.wrap(self._held)
            if self._until is not None:
                self._membrane.expire(max(0.0, self._until - time.monotonic()))
            if self.shown is not None:
                self.shown.revoke, self.shown.revoked = (
                    self.revoke,
                    lambda: self._membrane.revoked is not None,
                )
                show(self.shown)
        return self._client

    def revoke(self, reason: str = "the capability was revoked") -> None:
        """Take back the thing and all that came through it, on every node; calls under way fail."""
        if self._loop is None:  # it was handed to nobody
            self._membrane.revoke(reason)
        elif asyncio._get_running_loop() is self._loop:  # noqa: SLF001 - documented
            self._take_back(reason)
        else:  # `wetware.run` has its loop in another thread
            self._loop.call_soon_threadsafe(self._take_back, reason)

    def _take_back(self, reason: str) -> None:
        self._membrane.revoke(reason)
        questions_here().drop(self)

    # --- calls
    def _check(self, crossing: Crossing) -> Content | Awaitable[Content | None] | None:
        """Decide a call; see `membrane.Check`."""
        if not crossing.inward:
            return None
        key = crossing.interface_id, crossing.method_id
        info = self._methods.get(key)
        own = info is not None
        info = info or _known(*key)
        name, arguments = _asked(crossing, info)
        verdict = self._rules.decide(name, *_verbs(info, arguments)) if own else ""
        if isinstance(verdict, str) or self._dry_run or self._membrane.revoked is not None:
            return self._settle(
                crossing, info, (name, arguments), verdict if isinstance(verdict, str) else ""
            )
        return self._ask(crossing, info, (name, arguments), verdict)

    def _settle(
        self, crossing: Crossing, info: MethodInfo | None, asked: tuple[str, Arguments], why: str
    ) -> Content | None:
        """Let a call pass, where there is no reason why not; or answer it in place of the thing."""
        if not why and not self._dry_run:
            if self._record is not None:
                self._begun[crossing] = self._call(*asked, done=True)
            return None
        if self._record is not None:
            self._record(self._call(*asked, error=why, done=False))
        if info is not None and info.interface_id == HostObject._id:  # noqa: SLF001 - of a generated class
            refused = {"raised": "PermissionError", "message": why}
            return _results(info, refused if why else {"result": plain_data.encode(None)})
        if why:
            raise FailedError(why)
        return _dry_results(info)

    async def _ask(
        self, crossing: Crossing, info: MethodInfo | None, asked: tuple[str, Arguments], ask: Ask
    ) -> Content | None:
        """Have somebody decide a call."""
        name, (positional, named) = asked
        who = ask.who if isinstance(ask.who, str) else "the function that decides"
        try:
            if isinstance(ask.who, str):
                answer = await questions_here().ask(
                    ask.who,
                    name or self._name,
                    cut_positional(positional, self._functions.get(name), MOST_ASKED),
                    cast("Mapping[str, object]", cut(named, most=MOST_ASKED)),
                    by=self.by or program_name(),
                    asker=self,
                    same=hashlib.blake2b(repr(asked).encode(errors="replace")).hexdigest(),
                )
            else:
                call = LeashedCall(
                    name or self._name, tuple(positional), named, done=False, began=time.time()
                )
                answer = ask.who(call)
                if inspect.isawaitable(answer):
                    answer = await answer
        except LimitError as error:
            return self._settle(crossing, info, asked, str(error))
        except asyncio.CancelledError:
            if self._membrane.revoked is not None:  # nobody needs the answers any more
                questions_here().drop(self)
            raise
        if answer is True:
            return self._settle(crossing, info, asked, "")
        said = f": {answer}" if isinstance(answer, str) and answer else ""
        return self._settle(crossing, info, asked, f"{who or 'the user'} did not permit it{said}")

    def _call(self, name: str, arguments: Arguments, *, error: str = "", done: bool) -> LeashedCall:
        positional, named = arguments
        return LeashedCall(
            name or self._name,
            cut_positional(positional, self._functions.get(name)),
            cast("Mapping[str, object]", cut(named)),
            error=error,
            done=done,
            began=time.time(),
        )

    def _done(self, crossing: Crossing, error: BaseException | None) -> None:
        """Record a call that has ended."""
        call = self._begun.pop(crossing, None)
        if call is None or self._record is None:
            return
        info = self._methods.get((crossing.interface_id, crossing.method_id)) or _known(
            crossing.interface_id, crossing.method_id
        )
        why, result = "" if error is None else str(error), None
        if crossing.results is not None and info is not None:
            result = to_dict(crossing.results.reader().root(info.results))
            if info.interface_id == HostObject._id:  # noqa: SLF001 - of a generated class
                why = f"{result['raised']}: {result['message']}" if result["raised"] else ""
                result = None if why else plain_data.decode(result["result"])
        seconds = time.time() - call.began
        self._record(
            LeashedCall(call.method, call.arguments, call.named, cut(result), why, True, call.began, seconds)
        )


_known_methods: Final[dict[tuple[int, int], MethodInfo]] = {}


def _known(interface_id: int, method_id: int) -> MethodInfo | None:
    """The description of a method, if a module generated from its schema was imported."""
    key = interface_id, method_id
    if key not in _known_methods:
        found = _find(key)
        if found is None:
            return None
        _known_methods[key] = found
    return _known_methods[key]


def _find(key: tuple[int, int]) -> MethodInfo | None:
    pending: list[type[Client]] = [Client]
    while pending:
        kind = pending.pop()
        if (found := kind.METHODS.get(key)) is not None:
            return cast("MethodInfo", found)
        pending += kind.__subclasses__()
    return None


def _verbs(info: MethodInfo | None, arguments: Arguments) -> Sequence[str]:
    """The further names of a call that rules may use: of a request of HTTP, its method there."""
    if info is None or info.interface_id != Requester._id:  # noqa: SLF001 - of a generated class
        return ()
    request = arguments[1].get("request")
    return ((info.name if request is None else str(request["method"])).upper(),)


def _asked(crossing: Crossing, info: MethodInfo | None) -> tuple[str, Arguments]:
    """The name and the arguments of a call: to the membrane, all methods of a host's object are one."""
    if info is None:
        return f"{crossing.interface_id:#x}.{crossing.method_id}", ([], {})
    params: Any = crossing.params.root(info.params)
    if info.interface_id != HostObject._id:  # noqa: SLF001 - of a generated class
        return info.name, ([], to_dict(params))
    content = params.arguments
    if len(content) > MAX_ARGUMENTS:  # the object refuses it
        return params.method, ([f"{len(content)} bytes"], {})
    try:
        positional, named = plain_data.decode(bytes(content))
    except (WetwareError, ValueError, TypeError):  # as above
        return params.method, ([], {})
    return params.method, (positional, named)


def _results(info: MethodInfo, fields: dict[str, Any]) -> Content:
    made: Any = outcome(cast("Any", info.results).Builder, fields)
    return cast("Content", made)


def _dry_results(info: MethodInfo | None) -> Content:
    """The results of a call that was not done. Raises `FailedError` where they would be a capability."""
    if info is not None and info.interface_id == Requester._id and info.name != "narrowed":  # noqa: SLF001 - as above
        return _results(info, {"response": {"status": NO_CONTENT}})
    results = None if info is None else _results(info, {})
    if results is None or info is None or _holds_capabilities(info):
        raise FailedError(f"{'this' if info is None else info.name} was not done: this is a dry run")
    return results


def _holds_capabilities(info: MethodInfo) -> bool:
    empty = _results(info, {}).reader().root(info.results)
    return any(isinstance(getattr(empty, name, None), Client) for name in vars(info.results))
