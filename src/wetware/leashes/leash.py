"""A leash is a revocable proxy that enforces a call policy, and can record calls and request approval.

    shop = leash(Shop(), only=["find", "email"], max_calls={"email": 5}, ask="ada", record=print)
    await node.run(source, capabilities={"shop": shop})  # Ada must approve the sixth e-mail
    shop.revoke()

Invariants:

1. A leash is a membrane: capabilities obtained through it are leashed too, even after they are passed on.
   `revoke` revokes all of them at once.
2. The rules (`rules.py`) name methods of the wrapped object. They also apply, with the same counters, to
   capabilities of the same interface obtained through it, such as a narrowed `Http`.
3. A call that is refused, or is part of a dry run, never reaches the target.
4. Records are sanitised: secrets are redacted by name, and large values are truncated (`calls.py`).
5. A call that needs approval waits, and the wait does not count against time limits (`membrane.deciding`).
   Any answer other than True refuses it. So do waiting calls whose arguments exceed `MAX_DECODED_BYTES`.
6. Arguments are decoded only if a record, an approver or an HTTP rule may need them. A call whose arguments
   are too large for that is refused, so that it cannot hide them.
"""

from __future__ import annotations

import asyncio
import hashlib
import inspect
import logging
import time
from collections.abc import Mapping
from copy import copy
from functools import cache
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast

from wetware.base import plain_data
from wetware.base.renamed import renamed_keywords
from wetware.base.units import parse_duration
from wetware.capnp.client import Client
from wetware.capnp.rpc.core.limits import NODE_COPIED_POINTERS
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.runtime import outcome
from wetware.capnp.values import to_dict
from wetware.capnp.wire.message_reader import Sender
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.leashes.approvals.local import local_approval_requests, program_name, register_leash
from wetware.leashes.calls import LeashedCall, sanitize, sanitize_positional
from wetware.leashes.rules import HTTP_METHODS, NeedsApproval, Rules
from wetware.leashes.visible_leashes import LeashStatus
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.http_capnp import Requester
from wetware.spawn.decoded_arguments import DecodedArguments
from wetware.spawn.host_objects import (
    MAX_ARGUMENT_BYTES,
    MAX_DECODED_BYTES,
    as_capability,
    exported_method_names,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.membrane import Crossing
    from wetware.capnp.runtime import MethodInfo, Server
    from wetware.leashes.rules import ApprovalRule

__all__ = ["Leash", "check_method_names", "leash"]

Arguments: TypeAlias = "tuple[Any, Any]"
"""The positional and keyword arguments of a call."""

log: Final = logging.getLogger("wetware.leashes")

HTTP_ALTERNATIVES: Final = {
    "get": ("request", "GET"),
    "post": ("request", "POST"),
    "request": ("get", "post", "GET", "POST"),
}
"""For each RPC method of `Http`, the names in `only` that let a program send its requests another way."""
NO_CONTENT_STATUS: Final = 204
MAX_APPROVAL_VALUE_LENGTH: Final = 20_000
"""The maximum number of characters or bytes of a value in an approval request."""


@renamed_keywords(most="max_calls")
def leash(
    thing: object,
    *,
    only: Collection[str] | None = None,
    max_calls: int | Mapping[str, int] | None = None,
    ask: ApprovalRule = None,
    record: Callable[[LeashedCall], object] | None = None,
    until: float | str | None = None,
    dry_run: bool = False,
    shown: bool = False,
) -> Leash:
    """Wrap an object in a revocable proxy that enforces a call policy. Pass the result in `capabilities`.

    Args:
        thing: A Python function, object or class, or a capability such as an `Http`, a key-value store or an
            executor.
        only: The names of the methods that can be called; by default all.
        max_calls: The maximum number of calls, in total or per method.
        ask: Who approves calls beyond `max_calls`, or all calls if `max_calls` is not set: an account name,
            True for the user who runs this program (`ww approve`), or a function that receives the call and
            returns True to allow it. For individual methods, pass a mapping from method names to approvers,
            or a list of method names that the user must approve.
        record: Called with each call once it has finished. Pass `print` for one line per call.
        until: The duration after which the proxy is revoked: a number of seconds, or text such as "10m".
        dry_run: Whether to record calls without performing them. Functions then return None, and HTTP
            requests return an empty response.
        shown: Whether `ww ui` shows the latest calls to the user who runs this program, and can revoke the
            leash.

    Raises:
        LocalError: The object cannot be exported, or lacks a method that the rules name.
    """
    held = as_capability(thing)
    rules = Rules(only, max_calls, ask)
    name = getattr(thing, "__name__", "call")
    if not shown:
        return Leash(held, rules, record, until, dry_run=dry_run, name=name)
    seen = LeashStatus(name if name != "call" else type(thing).__name__, program_name())
    recorder = seen.record_call if record is None else _combine_callbacks(seen.record_call, record)
    made = Leash(held, rules, recorder, until, dry_run=dry_run, name=name)
    made.shown = seen
    return made


def _combine_callbacks(
    first: Callable[[LeashedCall], object], second: Callable[[LeashedCall], object]
) -> Callable[[LeashedCall], None]:
    def record_both(call: LeashedCall) -> None:
        first(call)
        second(call)

    return record_both


def check_method_names(rules: Rules, kind: type[Client], exported: Collection[str] | None = None) -> None:
    """Raise `LocalError` if the rules name a method that an interface does not have.

    Also warns about HTTP rules that a program can bypass.

    Args:
        rules: The rules.
        kind: The generated class of the interface.
        exported: The method names of an exported Python object, if they are known.
    """
    names = exported if issubclass(kind, HostObject) else {info.name for info in kind.METHODS.values()}
    if names is None:
        return
    valid = [*sorted(names), *(sorted(HTTP_METHODS) if issubclass(kind, Requester) else ())]
    if unknown := rules.names.difference(valid):
        raise LocalError(
            f"the leashed object has no method {min(unknown)!r}; its methods are: {', '.join(valid)}"
        )
    if issubclass(kind, Requester):
        for name, alternatives in HTTP_ALTERNATIVES.items():
            if rules.restricts(name) and rules.allows_any(*alternatives):
                _warn_about_http_rule(name)


@cache  # a node creates the leashes of its policy again at each login
def _warn_about_http_rule(name: str) -> None:
    log.warning(
        "the leash rule for %r matches only that RPC method, so a program can bypass it by calling %r: %s",
        name,
        HTTP_ALTERNATIVES[name][0],
        "use a rule for all calls, such as max_calls=10" if name == "request" else f"write {name.upper()!r}",
    )


class Leash:
    """A revocable proxy that enforces a call policy. Create one with `leash`.

    Attributes:
        shown: The state that `ww ui` shows, or None.
        by: The requester's name in approval requests; by default this program's.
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
        self._name = name  # the method name to record for a plain function
        kind: Any = type(held) if isinstance(held, Client) else held._client  # noqa: SLF001 - of generated classes
        self._methods: Mapping[tuple[int, int], MethodInfo] = kind.METHODS
        if not self._methods:
            raise LocalError("the capability's interface is unknown: cast it to its generated class")
        check_method_names(rules, kind, exported_method_names(held))
        self._rules = rules
        self._record = record
        self._dry_run = dry_run
        self._target = held
        self._functions: Mapping[str, Callable[..., object]] = (
            {} if exported_method_names(held) is None else cast("Any", held).functions
        )
        self._in_flight: dict[Crossing, LeashedCall] = {}
        self._waiting = DecodedArguments()  # of the calls that await approval
        self._membrane = Membrane(
            self._check,
            done=None if record is None else self._on_call_finished,
            patient=rules.may_need_approval,
        )
        self._until: float | None = None
        if until is not None:
            try:
                seconds = parse_duration(until) if isinstance(until, str) else float(until)
            except (ValueError, TypeError) as error:
                raise LocalError(f"until: {error}") from None
            self._until = time.monotonic() + seconds
        self.shown: LeashStatus | None = None
        self.by = ""
        self._client: Client | None = None
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def client(self) -> Client:
        """The capability for this proxy, which can be granted to a guest."""
        if self._client is None:
            self._loop = asyncio.get_running_loop()
            self._client = self._membrane.wrap(self._target)
            if self._until is not None:
                self._membrane.expire(max(0.0, self._until - time.monotonic()))
            if self.shown is not None:
                self.shown.revoke, self.shown.revoked = (
                    self.revoke,
                    lambda: self._membrane.revoked is not None,
                )
                register_leash(self.shown)
        return self._client

    def _as_client(self) -> Client:
        """Return the wrapped capability, so that a `Leash` can be passed in RPC parameters and results."""
        return self.client

    def revoke(self, reason: str = "the capability was revoked") -> None:
        """Revoke the capability and everything obtained through it, on every node. Calls in flight fail."""
        if self._loop is None:  # it was never granted
            self._membrane.revoke(reason)
        elif asyncio._get_running_loop() is self._loop:  # noqa: SLF001 - documented
            self._revoke_on_loop(reason)
        else:  # `wetware.run` runs its loop in another thread
            self._loop.call_soon_threadsafe(self._revoke_on_loop, reason)

    def _revoke_on_loop(self, reason: str) -> None:
        self._membrane.revoke(reason)
        local_approval_requests().drop(self)

    # --- calls
    def _check(self, crossing: Crossing) -> Content | Awaitable[Content | None] | None:
        """Apply the rules to a call; see `membrane.Check`."""
        if not crossing.inward:
            return None
        key = crossing.interface_id, crossing.method_id
        info = self._methods.get(key)
        own = info is not None
        info = info or _method_info(*key)
        needed = self._record is not None or self._rules.may_need_approval or key[0] == Requester._id  # noqa: SLF001 - of a generated class
        try:
            name, arguments = _decode_call(crossing, info, with_arguments=needed)
        except LimitError as error:
            if self._record is not None and info is not None:
                self._record(self._new_call_record(info.name, ([], {}), error=str(error), done=False))
            raise
        verdict = self._rules.decide(name, _http_method(info, arguments)) if own else ""
        if isinstance(verdict, str) or self._dry_run or self._membrane.revoked is not None:
            return self._forward_or_respond(
                crossing, info, (name, arguments), verdict if isinstance(verdict, str) else ""
            )
        return self._request_approval(crossing, info, (name, arguments), verdict)

    def _forward_or_respond(
        self, crossing: Crossing, info: MethodInfo | None, decoded: tuple[str, Arguments], why: str
    ) -> Content | None:
        """Forward the call to the target, or respond without calling the target.

        The target is not called in a dry run, or if `why` gives a reason to refuse the call.
        """
        if not why and not self._dry_run:
            if self._record is not None:
                self._in_flight[crossing] = self._new_call_record(*decoded, done=True)
            return None
        if self._record is not None:
            self._record(self._new_call_record(*decoded, error=why, done=False))
        if info is not None and info.interface_id == HostObject._id:  # noqa: SLF001 - of a generated class
            refused = {"raised": "PermissionError", "message": why}
            return _build_results(info, refused if why else {"result": plain_data.encode(None)})
        if why:
            raise FailedError(why)
        return _dry_run_results(info)

    async def _request_approval(
        self, crossing: Crossing, info: MethodInfo | None, decoded: tuple[str, Arguments], ask: NeedsApproval
    ) -> Content | None:
        """Request approval for a call, and then forward or refuse it."""
        name, (positional, named) = decoded
        who = ask.who if isinstance(ask.who, str) else "the approval callback"
        if self._waiting.size > MAX_DECODED_BYTES:
            why = (
                f"the calls that await approval are too large: {self._waiting.size} bytes "
                f"(maximum {MAX_DECODED_BYTES}); call again once they are answered"
            )
            return self._forward_or_respond(crossing, info, decoded, why)
        try:
            with self._waiting.holding(decoded, crossing.params.sender):
                if isinstance(ask.who, str):
                    answer = await local_approval_requests().ask(
                        ask.who,
                        name or self._name,
                        sanitize_positional(positional, self._functions.get(name), MAX_APPROVAL_VALUE_LENGTH),
                        cast("Mapping[str, object]", sanitize(named, max_length=MAX_APPROVAL_VALUE_LENGTH)),
                        by=self.by or program_name(),
                        requester=self,
                        dedup_key=hashlib.blake2b(repr(decoded).encode(errors="replace")).hexdigest(),
                    )
                else:
                    call = LeashedCall(
                        name or self._name, tuple(positional), named, done=False, began=time.time()
                    )
                    answer = ask.who(call)
                    if inspect.isawaitable(answer):
                        answer = await answer
        except LimitError as error:
            return self._forward_or_respond(crossing, info, decoded, str(error))
        except asyncio.CancelledError:
            if self._membrane.revoked is not None:  # the answers are no longer needed
                local_approval_requests().drop(self)
            raise
        if answer is True:
            return self._forward_or_respond(crossing, info, decoded, "")
        detail = f": {answer}" if isinstance(answer, str) and answer else ""
        return self._forward_or_respond(
            crossing, info, decoded, f"{who or 'the user'} did not permit it{detail}"
        )

    def _new_call_record(
        self, name: str, arguments: Arguments, *, error: str = "", done: bool
    ) -> LeashedCall:
        positional, named = arguments
        return LeashedCall(
            name or self._name,
            sanitize_positional(positional, self._functions.get(name)),
            cast("Mapping[str, object]", sanitize(named)),
            error=error,
            done=done,
            began=time.time(),
        )

    def _on_call_finished(self, crossing: Crossing, error: BaseException | None) -> None:
        """Record a finished call."""
        call = self._in_flight.pop(crossing, None)
        if call is None or self._record is None:
            return
        info = self._methods.get((crossing.interface_id, crossing.method_id)) or _method_info(
            crossing.interface_id, crossing.method_id
        )
        why = "" if error is None else str(error)
        result: object = None
        if crossing.results is not None and info is not None:
            result = fields = _decode_results(crossing.results, info)
            if info.interface_id == HostObject._id:  # noqa: SLF001 - of a generated class
                why = f"{fields['raised']}: {fields['message']}" if fields["raised"] else ""
                result = None if why else _decode_plain_result(fields["result"])
        seconds = time.time() - call.began
        self._record(
            LeashedCall(
                call.method, call.arguments, call.named, sanitize(result), why, True, call.began, seconds
            )
        )


_known_methods: Final[dict[tuple[int, int], MethodInfo]] = {}


def _method_info(interface_id: int, method_id: int) -> MethodInfo | None:
    """Return a method's description, if the module generated from its schema has been imported."""
    key = interface_id, method_id
    if key not in _known_methods:
        found = _find_method_info(key)
        if found is None:
            return None
        _known_methods[key] = found
    return _known_methods[key]


def _find_method_info(key: tuple[int, int]) -> MethodInfo | None:
    pending: list[type[Client]] = [Client]
    while pending:
        kind = pending.pop()
        if (found := kind.METHODS.get(key)) is not None:
            return cast("MethodInfo", found)
        pending += kind.__subclasses__()
    return None


def _http_method(info: MethodInfo | None, arguments: Arguments) -> str | None:
    """Return the HTTP method, such as GET, if the call sends an HTTP request."""
    if info is None or info.interface_id != Requester._id or info.name == "narrowed":  # noqa: SLF001 - of a generated class
        return None
    request = arguments[1].get("request")
    return (info.name if request is None else str(request["method"])).upper()


def _decode_results(results: Content, info: MethodInfo) -> dict[str, Any]:
    """Decode results for a record, within the limits of a call: the callee may be a guest too."""
    reader = copy(results.reader())  # the caller reads the original, without this limit
    reader.sender = Sender(NODE_COPIED_POINTERS)
    try:
        return to_dict(reader.root(info.results))
    except LimitError:
        return {"results": "too large to record"}


def _decode_plain_result(content: bytes) -> object:
    return f"{len(content)} bytes" if len(content) > MAX_ARGUMENT_BYTES else plain_data.decode(content)


def _decode_call(
    crossing: Crossing, info: MethodInfo | None, *, with_arguments: bool
) -> tuple[str, Arguments]:
    """Decode the method name and the arguments of a call.

    Calls to a Python object all use one RPC method, so their real name is taken from the parameters.
    """
    if info is None:
        return f"{crossing.interface_id:#x}.{crossing.method_id}", ([], {})
    params: Any = crossing.params.root(info.params)
    if info.interface_id != HostObject._id:  # noqa: SLF001 - of a generated class
        return info.name, ([], to_dict(params) if with_arguments else {})
    if not with_arguments:
        return params.method, ([], {})
    content = params.arguments
    if len(content) > MAX_ARGUMENT_BYTES:  # the target will refuse it
        return params.method, ([f"{len(content)} bytes"], {})
    try:
        positional, named = plain_data.decode(bytes(content))
    except (WetwareError, ValueError, TypeError):  # the target will refuse it
        return params.method, ([], {})
    return params.method, (positional, named)


def _build_results(info: MethodInfo, fields: dict[str, Any]) -> Content:
    made: Any = outcome(cast("Any", info.results).Builder, fields)
    return cast("Content", made)


def _dry_run_results(info: MethodInfo | None) -> Content:
    """Return the results of a dry-run call. Raises `FailedError` if they would contain a capability."""
    if info is not None and info.interface_id == Requester._id and info.name != "narrowed":  # noqa: SLF001 - as above
        return _build_results(info, {"response": {"status": NO_CONTENT_STATUS}})
    results = None if info is None else _build_results(info, {})
    if results is None or info is None or _results_contain_capabilities(info):
        raise FailedError(f"{'the call' if info is None else info.name} was skipped: this is a dry run")
    return results


def _results_contain_capabilities(info: MethodInfo) -> bool:
    empty = _build_results(info, {}).reader().root(info.results)
    return any(isinstance(getattr(empty, name, None), Client) for name in vars(info.results))
