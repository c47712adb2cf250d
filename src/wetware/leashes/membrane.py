"""The membrane of a leash, from which the leashed object can never be unwrapped.

An ordinary membrane unwraps a capability that is passed back in. Behind an executor, a store or a channel
are other programs, so a holder could remove its leash by sending the object through itself. Invariants:

1. The object and its views (`effects.py`) are wrapped by `LeashMembrane`, which unwraps nothing in a call.
   The exception is the channels of a `select`, which the channel's host must recognise and never passes on.
2. All other capabilities cross an `OthersMembrane`. The leash's first one serves the object and the objects
   that it returns, which must recognise each other, so it unwraps for them.
3. A process's exports, a store's entries and a channel's values belong to other programs. Each such source
   has its own `OthersMembrane`, which unwraps only what has come from that source.
4. The capabilities that a spawn gives to its child, and the values in a `select`, are never unwrapped.
5. A `select` on channels of several sources is performed by an object that may have all their originals.
6. The membranes are revoked together.
7. A process's address is replaced by one that allows only links, and that ends with the leash. A lease
   that the holder derives is never unwrapped, or it could be left in a store and outlive the leash.
"""

from __future__ import annotations

import weakref
from contextlib import ExitStack, suppress
from copy import copy
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.capability import BrokenCap, Cap, failed_answer
from wetware.capnp.rpc.core.promise import QueuedAnswer
from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise
from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.capnp.rpc.membrane import Membrane, membrane_of, methods, unwrap_membranes, unwrap_outer_membrane
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.runtime import outcome
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import LocalError, WetwareError
from wetware.process.references import link_reference
from wetware.schema.capstore_capnp import VersionedStore
from wetware.schema.channel_capnp import Chan, Receivable, Receiving, Selectable, Selectable_SelectParams
from wetware.schema.core_capnp import Executor, Executor_SpawnParams
from wetware.schema.process_capnp import (
    AddressLease,
    AddressLease_DeriveResults,
    Process,
    Process_AddressResults,
)
from wetware.services.capstore.liveness import is_lost
from wetware.services.channels.server import MAX_SELECT_CASES, Selector
from wetware.services.volumes import MAX_DIRECTORIES

if TYPE_CHECKING:
    from collections.abc import Callable, Container

    from wetware.capnp.hooks import Content, Hook
    from wetware.capnp.rpc.core.capability import Answer, Path
    from wetware.capnp.rpc.membrane import Check, Crossing
    from wetware.leashes.effects import Interface
    from wetware.schema.channel_capnp import Selectable_Case

__all__ = ["LeashMembrane", "OthersMembrane"]

(_SELECT,) = Selectable.METHODS
(_RECEIVING,) = Receivable.METHODS
(_ADDRESS,) = methods(Process, "address")
(_DERIVE,) = methods(AddressLease, "derive")
(_SPAWN,) = methods(Executor, "spawn")
(_INTRODUCE,) = methods(Executor, "introduce")
_SPAWNING: Final = methods(Executor, "spawn", "exec", "execCached")
_RELAYING: Final = (
    methods(Process, "bootstrap")
    | methods(VersionedStore, "get", "set", "compareAndSet")
    | methods(Chan, "send", "recv", "take")
    | methods(Receiving, "next")
)
"""The methods with which an object passes capabilities to or from other programs."""
_FIRST: Final = (0,)
_LEASE_PATH: Final = (2,)
_RECOGNISED_PATHS: Final = ((0, 8), (0, 9), (0, 11))  # `request.parent`, `.source` and `.state`
_MAX_INSPECTED_GRANTS: Final = 1024
_SPARE_WORDS: Final = 4096
"""What the copy of a `select` may read beyond twice its size."""


class _Envelope(Membrane):
    """Marks a capability that must cross as it is. `OthersMembrane` removes the mark before any call."""

    __slots__ = ()


class _Seal(Membrane):
    """Hides a wrapper from its own membrane, which would unwrap it. Calls and results pass unchanged."""

    __slots__ = ()

    def send(
        self, cap: Cap, interface_id: int, method_id: int, content: Content, hints: int, inward: bool
    ) -> Answer:
        return cap.send(interface_id, method_id, content, hints)


class _OptionalBootstrap(Membrane):
    """Makes a missing bootstrap capability fail as `unimplemented`, which `select` explains to its caller."""

    __slots__ = ()

    def send(
        self, cap: Cap, interface_id: int, method_id: int, content: Content, hints: int, inward: bool
    ) -> Answer:
        answer = QueuedAnswer(Runner.current().agenda)
        forwarded = cap.send(interface_id, method_id, content, hints)

        def complete(_: object) -> None:
            if isinstance(forwarded.failure, FailedError) and isinstance(cap.resolved(), BrokenCap):
                answer.settle(None, UnimplementedError(str(forwarded.failure)))
            else:
                answer.settle(forwarded.content, forwarded.failure)

        answer.listen(lambda _: forwarded.cancel())
        forwarded.listen(complete)
        return answer


class OthersMembrane(Membrane):
    """Wraps the capabilities that cross a leash, other than the leashed object and its views.

    Attributes:
        first: The membrane that the leash created, of which the others are branches.
        branches: The branches, if this is `first`.
        sources: The branch for each process, store and channel, if this is `first`.
        addresses: The reference that was given out for each process, and its lease, if this is `first`.
    """

    __slots__ = ("__weakref__", "_prune_at", "addresses", "branches", "first", "sources")

    CHECKS_FRAMES = True

    def __init__(
        self,
        check: Check | None,
        *,
        done: Callable[[Crossing, BaseException | None], None] | None,
        patient: bool,
    ) -> None:
        super().__init__(check, done=done, patient=patient)
        self.first = self
        self.branches = weakref.WeakSet[OthersMembrane]()
        self.sources = weakref.WeakKeyDictionary[Cap, OthersMembrane]()
        self.addresses = weakref.WeakKeyDictionary[Cap, tuple[bytes, AddressLease]]()
        self._prune_at = 0

    def _branch(self, source: Cap | None = None) -> OthersMembrane:
        """Return the membrane for the capabilities of a source, or a new one."""
        first = self.first
        branch = None if source is None else first.sources.get(source.resolved())
        if branch is None:
            branch = OthersMembrane(self._check, done=self._done, patient=self.patient)
            branch.first, branch.deciding, branch.revoked = first, first.deciding, first.revoked
            first.branches.add(branch)
        return branch

    def _assign(self, source: Cap | None, branch: OthersMembrane) -> None:
        if source is not None:
            self.first.sources[source.resolved()] = branch

    def wrap_or_unwrap(self, cap: Cap, *, inward: bool) -> Cap:
        owner = membrane_of(cap)
        if isinstance(owner, LeashMembrane) and owner.others is self.first:
            return cap  # a second wrapper would unwrap everything that a child obtains through the first
        if isinstance(owner, _Envelope):
            return owner.wrap_or_unwrap(cap, inward=False)
        if isinstance(owner, OthersMembrane) and owner is not self and owner.first is self.first:
            is_holders_own = unwrap_outer_membrane(cap) is None
            return owner.wrap_or_unwrap(cap, inward=inward) if is_holders_own or self is self.first else cap
        return super().wrap_or_unwrap(cap, inward=inward)

    def _original(self, hook: Hook | None) -> Cap | None:
        """Return the capability that `hook` wraps, if the objects behind this membrane may have it."""
        end = None if hook is None else hook.resolved()
        owner = membrane_of(end) if isinstance(end, Cap) else None
        if isinstance(owner, OthersMembrane) and (owner is self or owner.first is self):
            return _unwrapped(hook, owner)
        return None

    def passed(
        self,
        crossing: Crossing | None,
        cap: Cap,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        inward: bool,
    ) -> Answer:
        key = interface_id, method_id

        def through(membrane: Membrane, params: Content, hints: int = hints) -> Answer:
            return Membrane.passed(membrane, crossing, cap, interface_id, method_id, params, hints, inward)

        def relayed(source: Cap | None, branch: OthersMembrane, params: Content) -> Answer:
            self._assign(source, branch)
            answer = through(branch, params)
            if source is not None and source.is_promise:
                answer.listen(lambda _: self._assign(source, branch))
            return answer

        if not inward:
            return through(self, content)
        if key == _ADDRESS:
            return self._with_leased_address(cap, through(self, content, 0))
        if key == _DERIVE:
            seal = partial(_Seal().wrap_or_unwrap_all, inward=True)
            return _with_changed_results(through(self, content, 0), seal)
        if key in _RELAYING:
            return relayed(cap, self._branch(cap), content)
        if key == _RECEIVING:  # its result delivers the values of this channel
            self._assign(cap, branch := self._branch(cap))
            answer = through(self, content)
            answer.listen(lambda _: self._assign_result(answer, branch))
            return answer
        try:
            if key == _INTRODUCE:
                process = self._original(_first_capability(content))
                branch = self._branch(process)
                return relayed(process, branch, self._moved(content, branch, {content.cap_index(_FIRST)}))
            if key == _SELECT:
                if self is not self.first and (trusted := self._trusted_selector(content)) is not None:
                    return self.first.passed(crossing, trusted, *key, content, hints, inward)
                branch = self._branch()
                return through(branch, _with_moved_channels(content, partial(self._move_to, branch)))
            if key in _SPAWNING and content.caps:
                branch = self._branch()
                recognised = _recognised_in_spawn(content) if key == _SPAWN else set()
                answer = through(self, self._spawn_for(branch, content, recognised))
                answer.listen(lambda _: self._assign_result(answer, branch))
                return answer
        except WetwareError as error:
            if crossing is not None:
                self.ended(crossing, error)
            return failed_answer(error)
        return through(self, content)

    def _moved(self, content: Content, branch: Membrane, indices: Container[int | None]) -> Content:
        """Return the content in which `branch` would unwrap those entries that this membrane would."""
        moved = copy(content)
        moved.caps = [
            self._move_to(branch, hook) if at in indices else hook for at, hook in enumerate(content.caps)
        ]
        return moved

    def _move_to(self, branch: Membrane, hook: Hook | None) -> Hook | None:
        original = self._original(hook)
        return hook if original is None else branch.wrap_hook(original)

    def _trusted_selector(self, content: Content) -> Cap | None:
        """Return an object that may have all the channels of a `select`, or None if its target will do."""
        params = content.reader().root(Selectable_SelectParams)
        cases = params.cases[:MAX_SELECT_CASES]
        channels = [_channel_of(case) for case in cases]
        for channel in channels:
            if (original := _unwrapped(channel, self.first)) is not None:
                return original
        originals = [self.first._original(each) for each in channels]  # noqa: SLF001 - of this class
        if originals == [self._original(each) for each in channels]:
            return None
        if not params.poll and all(case.channel.which != "send" for case in cases):
            return None  # the caller then receives from each channel, which works with every host
        # A channel could be any program's object, but the peer that provides all of them has them anyway.
        peers = {
            each.connection if isinstance(each, ImportCap | RemotePromise) else None for each in originals
        }
        if len(peers) == 1 and (peer := peers.pop()) is not None:
            return _OptionalBootstrap().wrap_hook(peer.bootstrap())
        return cast("Cap", hook_of(Selector()))

    def _with_leased_address(self, process: Cap, forwarded: Answer) -> Answer:
        """Give out a reference of this leash's own, since the owner's would outlive a revocation."""
        issuer = _unwrapped(forwarded.pipeline(_LEASE_PATH), self)
        derived = forwarded if issuer is None else issuer.send(*_DERIVE, MessageBuilder())

        def change(results: Content) -> Content:
            address = results.reader().root(Process_AddressResults)
            reference = self._leased_reference(process, derived) if address.lease else address.reference
            fields = {"node": address.node, "reference": link_reference(reference), "pid": address.pid}
            return cast(
                "Content", outcome(Process_AddressResults.Builder, {**fields, "lease": address.lease})
            )

        return _with_changed_results(forwarded, change, after=derived)

    def _leased_reference(self, process: Cap, derived: Answer) -> bytes:
        """Return the process's reference, and hold its lease until the process is released or revoked."""
        if self.revoked is not None or derived.content is None:
            raise cast("WetwareError", self.revoked or derived.failure)
        key = unwrap_membranes(process.resolved())  # a wrapper may not outlive this call
        known = self.first.addresses.get(key)
        if known is None or is_lost(known[1]):
            results = derived.content.reader().root(AddressLease_DeriveResults)
            self.first._prune_addresses()  # noqa: SLF001 - of this class
            known = self.first.addresses[key] = link_reference(results.reference), results.lease
        return known[0]

    def _prune_addresses(self) -> None:
        """Forget lost processes. A program can name its process as the lease, so that the key stays."""
        if len(self.addresses) >= self._prune_at:
            for process in [each for each in self.addresses if is_lost(Client(each))]:
                del self.addresses[process]
            self._prune_at = 2 * len(self.addresses)

    def _spawn_for(self, child: Membrane, content: Content, recognised: Container[int | None]) -> Content:
        """Let the capabilities cross `child` instead of this membrane, except those for the node itself."""
        marked, envelope = copy(content), _Envelope()
        marked.caps = [
            hook
            if crossed is None or (at in recognised and self._original(hook) is not None)
            else envelope.wrap_hook(crossed)
            for at, (hook, crossed) in enumerate(
                zip(content.caps, child.wrap_or_unwrap_all(content, inward=False).caps, strict=True)
            )
        ]
        return marked

    def _assign_result(self, answer: Answer, branch: OthersMembrane) -> None:
        """Give the returned source a branch. A child's exports then recognise what it passes to grants."""
        if (results := answer.content) is not None:
            with suppress(WetwareError):  # the caller learns of malformed results when it reads them
                self._assign(self._original(_first_capability(results)), branch)

    def revoke(self, reason: str = "the capability was revoked") -> None:
        self.addresses.clear()
        with ExitStack() as stack:  # so that one failure spares none
            for branch in list(self.branches):
                stack.callback(branch.revoke, reason)
            super().revoke(reason)


class LeashMembrane(Membrane):
    """Wraps a leashed object and its views.

    Args:
        check: Decides on calls to the object and its views.
        others: The membrane for all other capabilities. It also reports every finished call.
        interface: The object's interface.
        describe_rules: Returns a phrase for each rule (`DescribedLeash` in `host/process_grants.py`).
    """

    __slots__ = ("_methods", "_views", "describe_rules", "others")

    CHECKS_FRAMES = True

    def __init__(
        self, check: Check, others: Membrane, interface: Interface, describe_rules: Callable[[], list[str]]
    ) -> None:
        super().__init__(check, patient=others.patient)
        self.deciding = others.deciding
        self.others = others
        self.describe_rules = describe_rules
        self._views = interface.views
        self._methods = interface.methods

    def passed(
        self,
        crossing: Crossing | None,
        cap: Cap,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        inward: bool,
    ) -> Answer:
        key = interface_id, method_id
        if key == _SELECT and key in self._methods:
            try:
                content = _with_moved_channels(content, lambda hook: _move(hook, self, self.others))
            except WetwareError as error:
                if crossing is not None:
                    self.others.ended(crossing, error)
                return failed_answer(error)
        path = self._views.get(key)
        if path is None:
            return self.others.passed(crossing, cap, interface_id, method_id, content, hints, inward)
        # No hints: one of them would tell the callee that nobody needs the results.
        forwarded = self.others.passed(crossing, cap, interface_id, method_id, content, 0, inward)
        return _with_changed_results(forwarded, lambda results: _move_at(results, path, self.others, self))

    def revoke(self, reason: str = "the capability was revoked") -> None:
        try:
            super().revoke(reason)
        finally:
            self.others.revoke(reason)


def _first_capability(content: Content) -> Hook | None:
    index = content.cap_index(_FIRST)
    return content.caps[index] if index is not None and index < len(content.caps) else None


def _channel_of(case: Selectable_Case) -> Hook | None:
    return hook_of(case.channel.send if case.channel.which == "send" else case.channel.receive)


def _with_moved_channels(content: Content, move: Callable[[Hook | None], Hook | None]) -> Content:
    """Rebuild a `select`. Changing its capability table would also unwrap a channel in a sent value."""
    reader = copy(content.reader())
    # Cases can point to one shared value, which would be copied for each of them.
    reader.budget = min(reader.budget, sum(map(len, reader.segments)) // 4 + _SPARE_WORDS)
    params, cases = reader.root(Selectable_SelectParams), []
    if len(params.cases) > MAX_SELECT_CASES:
        raise LocalError(f"select() needs 1 to {MAX_SELECT_CASES} cases, not {len(params.cases)}")
    for case in params.cases:
        sends = case.channel.which == "send"
        channel = Client(move(_channel_of(case)))
        cases.append(
            {"channel": {"send": channel}, "value": case.value}
            if sends
            else {"channel": {"receive": channel}}
        )
    return cast("Content", outcome(Selectable_SelectParams.Builder, {"cases": cases, "poll": params.poll}))


def _recognised_in_spawn(content: Content) -> set[int | None]:
    """Return the entries of a spawn's capability table that the node uses, and the child does not get."""
    numbered, unusable = copy(content), LocalError("a placeholder")
    numbered.caps = [BrokenCap(unusable) for _ in content.caps]
    entries = {id(hook): at for at, hook in enumerate(numbered.caps)}
    request = numbered.reader().root(Executor_SpawnParams).request
    used = {content.cap_index(path) for path in _RECOGNISED_PATHS}
    used |= {entries.get(id(hook_of(each.volume))) for each in request.dirs[:MAX_DIRECTORIES]}
    session = request.session
    if used <= {None} or len(session.extra) > _MAX_INSPECTED_GRANTS:
        return set()
    # Two fields can point to one entry, which would then reach the child unwrapped.
    granted = (session.view, session.exec, session.cap_store, session.accounts)
    return used - {
        entries.get(id(hook_of(each))) for each in (*granted, *(each.client for each in session.extra))
    }


def _with_changed_results(
    forwarded: Answer, change: Callable[[Content], Content], *, after: Answer | None = None
) -> Answer:
    # Pipelined calls wait here. On `forwarded`, they would reach the unchanged results.
    answer = QueuedAnswer(Runner.current().agenda)

    def complete(_: object) -> None:
        if answer.done:
            return
        try:
            content = None if forwarded.content is None else change(forwarded.content)
        except WetwareError as error:
            answer.settle(None, error)
        else:
            answer.settle(content, forwarded.failure)

    answer.listen(lambda _: forwarded.cancel())
    if after is None:
        forwarded.listen(complete)
    else:
        answer.listen(lambda _: after.cancel())
        forwarded.listen(lambda done: after.listen(complete) if done.failure is None else complete(done))
    return answer


def _move_at(content: Content, path: Path, source: Membrane, target: Membrane) -> Content:
    """Return the content with `_move` applied to the capability at `path`."""
    index, moved = content.cap_index(path), copy(content)
    moved.caps = [
        _move(hook, source, target) if at == index else hook for at, hook in enumerate(content.caps)
    ]
    return moved


def _move(hook: Hook | None, source: Membrane, target: Membrane) -> Hook | None:
    """Wrap a capability in `target` instead of `source`. Return any other capability as is."""
    inner = _unwrapped(hook, source)
    return hook if inner is None else target.wrap_hook(inner)


def _unwrapped(hook: Hook | None, membrane: Membrane) -> Cap | None:
    """Return the capability that `membrane` has wrapped in `hook`, or None if it has not."""
    end = None if hook is None else hook.resolved()
    wrapped = unwrap_outer_membrane(end) if isinstance(end, Cap) else None
    return wrapped[1] if wrapped is not None and wrapped[0] is membrane else None
