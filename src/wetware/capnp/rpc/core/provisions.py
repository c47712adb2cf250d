"""The host's side of three-party handoff: matches each `Provide` with its `Accept`.

The two arrive over different connections, in either order.

Invariants:

1. A provision is identified by its giver, its recipient and a token. Each side's own id comes from its
   authenticated connection, so no other vat can accept, replace or cancel it.
2. A provision is accepted at most once.
3. An embargoed `Accept` is answered only after the giver has forwarded the matching `Disembargo`.
4. Every entry ends: by acceptance, by the giver's `Finish` or disconnection, or by a timeout.
5. Entries are bounded per giver and per recipient, over all their connections.

Tests: `tests/capnp/test_rpc_handoff.py`.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.capnp.rpc.core.bootstrap_answer import SettledContent
from wetware.capnp.rpc.core.capability import failed_answer
from wetware.capnp.rpc.core.promise import QueuedAnswer
from wetware.capnp.rpc.exceptions import FailedError

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.capability import Answer, Cap
    from wetware.capnp.rpc.core.network import Network, Timer

__all__ = [
    "MAX_OPEN_PROVISIONS",
    "PROVISION_TIMEOUT_SECONDS",
    "ProvisionKey",
    "Provisions",
    "accept_refused_error",
]

MAX_OPEN_PROVISIONS: Final = 1024
"""The number of provisions of one giver that can wait to be accepted."""
MAX_WAITING_ACCEPTS: Final = 2048
"""The number of `Accept` messages of one recipient that can wait for their provision or `Disembargo`."""
MAX_CLOSED_PROVISIONS: Final = 4096
"""The number of closed provisions that are remembered, so that a late `Accept` fails without a timeout."""
PROVISION_TIMEOUT_SECONDS: Final = 20.0


class ProvisionKey(NamedTuple):
    """Identifies a capability that is offered in a three-party handoff, by giver, recipient and token."""

    giver: bytes
    recipient: bytes
    token: bytes


def accept_refused_error() -> FailedError:
    """Return the error of a failed `Accept`. It is the same for every cause, so it reveals nothing."""
    return FailedError("the capability is not available for handoff; call it through the vine")


class _Provision:
    """The host's record of the messages that have arrived for one handoff.

    Attributes:
        cap: the capability, once the `Provide` message has arrived.
        answer: the answer to the `Accept` message, once that message has arrived.
        embargo: the embargo id of the `Accept`; empty if it has none.
        lifted: the embargo id of the `Disembargo`.
    """

    __slots__ = ("answer", "cap", "embargo", "lifted", "timer")

    def __init__(self, timer: Timer) -> None:
        self.timer = timer
        self.cap: Cap | None = None
        self.answer: Answer | None = None
        self.embargo = b""
        self.lifted = b""


class Provisions:
    """The capabilities that this vat has been asked to provide to third parties in open handoffs."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self._open: dict[ProvisionKey, _Provision] = {}
        self._closed: dict[ProvisionKey, None] = {}  # oldest first
        self._by_giver: Counter[bytes] = Counter()
        self._by_recipient: Counter[bytes] = Counter()

    def __len__(self) -> int:
        return len(self._open)

    def provide(self, key: ProvisionKey, cap: Cap) -> None:
        """Offer a capability to the recipient of a handoff.

        If the handoff is not allowed, withdraw the offer instead.
        """
        network, known = self.network, self._open.get(key)
        if key in self._closed or (known is not None and known.cap is not None):
            return
        allowed = (
            self._by_giver[key.giver] < MAX_OPEN_PROVISIONS
            and network.allows_giver(key.giver)
            and network.is_transferable(cap)
        )
        # Delegating now, not at the Accept, lets a revocation of the giver reach open provisions too.
        delegated = network.delegate(cap, key.giver) if allowed else None
        if delegated is None:
            self.close(key)
            return
        self._get_or_create_provision(key).cap = delegated
        self._by_giver[key.giver] += 1
        self._complete(key)

    def accept(self, key: ProvisionKey, embargo: bytes, agenda: CallbackQueue) -> Answer:
        """Return the answer to an `Accept`, whose results are the provided capability."""
        known = self._open.get(key)
        if (
            key in self._closed
            or (known is not None and known.answer is not None)
            or self._by_recipient[key.recipient] >= MAX_WAITING_ACCEPTS
        ):
            return failed_answer(accept_refused_error())
        entry = self._get_or_create_provision(key)
        answer = entry.answer = QueuedAnswer(agenda)
        entry.embargo = embargo
        self._by_recipient[key.recipient] += 1
        answer.listen(lambda _: self.close(key))  # also runs if the recipient cancels or disconnects
        self._complete(key)
        return answer

    def disembargo(self, key: ProvisionKey, embargo: bytes) -> None:
        """Lift an embargo, because all calls that the recipient sent through the giver have arrived."""
        entry = self._open.get(key)
        if entry is not None:
            entry.lifted = embargo
            self._complete(key)

    def close(self, key: ProvisionKey) -> None:
        """Withdraw the offer of a capability, and fail any `Accept` that is waiting for it. Idempotent."""
        self._closed[key] = None
        if len(self._closed) > MAX_CLOSED_PROVISIONS:
            del self._closed[next(iter(self._closed))]
        entry = self._open.pop(key, None)
        if entry is None:
            return
        entry.timer.cancel()
        if entry.cap is not None:
            _decrement_vat_count(self._by_giver, key.giver)
        if entry.answer is not None:
            _decrement_vat_count(self._by_recipient, key.recipient)
            entry.answer.settle(None, accept_refused_error())

    def _get_or_create_provision(self, key: ProvisionKey) -> _Provision:
        entry = self._open.get(key)
        if entry is None:
            timer = self.network.call_later(PROVISION_TIMEOUT_SECONDS, lambda: self.close(key))
            entry = self._open[key] = _Provision(timer)
        return entry

    def _complete(self, key: ProvisionKey) -> None:
        entry = self._open[key]
        if entry.cap is not None and entry.answer is not None and entry.embargo in (b"", entry.lifted):
            entry.answer.settle(SettledContent(entry.cap), None)


def _decrement_vat_count(counts: Counter[bytes], vat: bytes) -> None:
    counts[vat] -= 1
    if not counts[vat]:
        del counts[vat]
