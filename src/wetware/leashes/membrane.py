"""The membrane of a leash, from which the leashed object can never be unwrapped.

An ordinary membrane unwraps a capability that is passed back in. Behind an executor, a store or a channel
are other programs, so a holder could remove its leash by sending the object through itself. Invariants:

1. The object and its views (`effects.py`) are wrapped by `LeashMembrane`, which unwraps nothing in a call.
   The exception is the channels of a `select`, which the channel's host must recognise and never passes on.
2. All other capabilities in calls and results cross a second, ordinary membrane. A process that an executor
   has returned is therefore recognised when it is passed back.
3. Both membranes are revoked together.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, cast

from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.capability import Cap, failed_answer
from wetware.capnp.rpc.core.promise import QueuedAnswer
from wetware.capnp.rpc.membrane import Membrane, unwrap_outer_membrane
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.runtime import outcome
from wetware.errors import WetwareError
from wetware.leashes.effects import MAX_INSPECTED_CASES
from wetware.schema.channel_capnp import Selectable, Selectable_SelectParams

if TYPE_CHECKING:
    from wetware.capnp.hooks import Content, Hook
    from wetware.capnp.rpc.core.capability import Answer, Path
    from wetware.capnp.rpc.membrane import Check, Crossing
    from wetware.leashes.effects import Interface

__all__ = ["LeashMembrane"]

(_SELECT,) = Selectable.METHODS


class LeashMembrane(Membrane):
    """Wraps a leashed object and its views.

    Args:
        check: Decides on calls to the object and its views.
        others: The membrane for all other capabilities. It also reports every finished call.
        interface: The object's interface.
    """

    __slots__ = ("_methods", "_others", "_views")

    def __init__(self, check: Check, others: Membrane, interface: Interface) -> None:
        super().__init__(check, patient=others.patient)
        self.deciding = others.deciding
        self._others = others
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
                content = self._with_recognisable_channels(content)
            except WetwareError as error:
                if crossing is not None:
                    self._others.ended(crossing, error)
                return failed_answer(error)
        path = self._views.get(key)
        if path is None:
            return self._others.passed(crossing, cap, interface_id, method_id, content, hints, inward)
        # No hints: one of them would tell the callee that nobody needs the results.
        forwarded = self._others.passed(crossing, cap, interface_id, method_id, content, 0, inward)
        # Pipelined calls wait here. On `forwarded`, they would treat the view as any other object.
        answer = QueuedAnswer(Runner.current().agenda)
        answer.listen(lambda _: forwarded.cancel())
        forwarded.listen(lambda _: self._return_view(answer, forwarded, path))
        return answer

    def _return_view(self, answer: Answer, forwarded: Answer, path: Path) -> None:
        """Complete a call, after moving the view in its results to this membrane."""
        if answer.done:
            return
        if (content := forwarded.content) is None:
            answer.settle(None, forwarded.failure)
            return
        try:
            index = content.cap_index(path)
        except WetwareError as error:
            answer.settle(None, error)
            return
        content = copy(content)
        content.caps = [
            _move(hook, self._others, self) if at == index else hook for at, hook in enumerate(content.caps)
        ]
        answer.settle(content, None)

    def _with_recognisable_channels(self, content: Content) -> Content:
        """Rebuild a `select`. Changing its capability table would also unwrap a channel in a sent value."""
        params = content.reader().root(Selectable_SelectParams)
        if len(params.cases) > MAX_INSPECTED_CASES:
            return content  # the host treats the channel as one of another node
        cases = []
        for case in params.cases:
            sends = case.channel.which == "send"
            held = case.channel.send if sends else case.channel.receive
            channel = Client(_move(hook_of(held), self, self._others))
            cases.append(
                {"channel": {"send": channel}, "value": case.value}
                if sends
                else {"channel": {"receive": channel}}
            )
        return cast(
            "Content", outcome(Selectable_SelectParams.Builder, {"cases": cases, "poll": params.poll})
        )

    def revoke(self, reason: str = "the capability was revoked") -> None:
        try:
            super().revoke(reason)
        finally:
            self._others.revoke(reason)


def _move(hook: Hook | None, source: Membrane, target: Membrane) -> Hook | None:
    """Wrap a capability in `target` instead of `source`. Return any other capability as is."""
    end = None if hook is None else hook.resolved()
    wrapped = unwrap_outer_membrane(end) if isinstance(end, Cap) else None
    return target.wrap_hook(wrapped[1]) if wrapped is not None and wrapped[0] is source else hook
