"""Serves channels over RPC, implementing the interfaces of `channel.capnp`.

Invariants:

1. A handle can do only what its interface declares, and cannot derive a handle with more rights.
2. A channel lives as long as its handles. When the last handle that could send or close is released,
   receivers get an error after the last value. When the last one that could receive is released, senders get
   an error.
3. A provisionally taken value is put back when its delivery is released, by the receiver or by the loss of
   its connection.
4. Waiting values and calls count toward the quota of the account that created the channel.
5. Large values are copied in steps. Meanwhile, their sender's later sends, selects and closes wait.

Tested in `tests/services/test_channels.py`.
"""

from __future__ import annotations

import asyncio
import random
import weakref
from typing import TYPE_CHECKING, Any, ClassVar, Final, Generic, TypeVar, cast, overload

from wetware.base.quota import AccountQuotas, Quota
from wetware.base.steps import QUEUES
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import DisconnectedError, FailedError, UnimplementedError
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.capnp.rpc.vat import local
from wetware.capnp.wire.copying import check_copied_pointers
from wetware.errors import LimitError, LocalError
from wetware.schema.channel_capnp import (
    Chan_Server,
    Channels_Server,
    Closer_Server,
    Delivery_Server,
    Receivable_Server,
    Receiving_NextResults,
    Receiving_Server,
    Recver_RecvResults,
    Recver_Server,
    Recver_TakeResults,
    Selectable_SelectResults,
    Selectable_Server,
    SendCloser_Server,
    Sender_Server,
)
from wetware.services.channels.core.channel import (
    BLOCKED_CALLS_QUOTA,
    BYTES_QUOTA,
    Case,
    Channel,
    Operation,
    cancel_operation,
    start_operation,
)
from wetware.services.channels.large_values import (
    SMALL_VALUE_BYTES,
    copying_value,
    in_order,
    wait_for_earlier_calls,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.steps import Steps
    from wetware.capnp.client import Client
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.runtime import AnyPointerReader
    from wetware.capnp.wire.reader import StructReader
    from wetware.capnp.wire.struct_builder import StructBuilder
    from wetware.schema.channel_capnp import Receiving_NextResults_Builder, Selectable_Case
    from wetware.services.channels.core.channel import Item, Outcome

__all__ = ["CHANNELS_GRANT", "ChanHandle", "NodeChannels", "Selector", "new_channel"]

K = TypeVar("K")
B = TypeVar("B", bound="StructBuilder")

CHANNELS_GRANT: Final = "channels"
"""The name of the channel factory in sessions, and of its grant in policies."""

_CHANNEL_QUOTA: Final = "channels"
_NODE_LIMITS: Final = {_CHANNEL_QUOTA: 16_384, BLOCKED_CALLS_QUOTA: 65_536, BYTES_QUOTA: 256 << 20}
_ACCOUNT_LIMITS: Final = {_CHANNEL_QUOTA: 1024, BLOCKED_CALLS_QUOTA: 8192, BYTES_QUOTA: 32 << 20}
MAX_CAPACITY: Final = 1 << 20
MAX_SELECT_CASES: Final = 256
MIN_VALUE_BYTES: Final = 256
"""The minimum charge for a value, and the charge for each capability in it: the size of their objects."""
MAX_SETTLED_VALUES: Final = _ACCOUNT_LIMITS[BYTES_QUOTA] // MIN_VALUE_BYTES
CLOSED_MESSAGE: Final = "the channel is closed"


class NodeChannels(Generic[K]):
    """The channels that a node creates for accounts. `K` is the type of accounts.

    Attributes:
        quotas: the usage of each account.
    """

    def __init__(self) -> None:
        self.quotas: AccountQuotas[K] = AccountQuotas(_NODE_LIMITS, _ACCOUNT_LIMITS)
        self._factories: weakref.WeakSet[ChannelsServer] = weakref.WeakSet()
        self._channel_owners: weakref.WeakKeyDictionary[_SharedChannel, object] = weakref.WeakKeyDictionary()

    def factory_for(self, account: K) -> ChannelsServer:
        """Return the capability with which an account creates channels."""
        maker = ChannelsServer(account, self.quotas.for_account(account), self._channel_owners)
        self._factories.add(maker)
        return maker

    def revoke(self, account: K, why: str) -> None:
        """Shut down an account's channels, and prevent the account's sessions from creating new ones."""
        for maker in list(self._factories):
            if maker.account == account:
                maker.revoked = why
        for host, owner in list(self._channel_owners.items()):
            if owner == account:
                resolve_outcomes(host.channel.on_receivers_gone())


class ChannelsServer(Channels_Server):
    """Creates channels for one account.

    Attributes:
        account: the account.
        revoked: why the account's access was revoked; empty if it was not.
    """

    __slots__ = ("_channel_owners", "_quota", "account", "revoked")

    def __init__(
        self, account: object, quota: Quota, made: weakref.WeakKeyDictionary[_SharedChannel, object]
    ) -> None:
        self.account = account
        self.revoked = ""
        self._quota = quota
        self._channel_owners = made

    async def make(self, *, capacity: int, context: Any) -> Any:
        if self.revoked:
            raise FailedError(self.revoked)
        channel = new_channel(capacity, self._quota)
        self._channel_owners[channel.host] = self.account
        return {"channel": channel}


def new_channel(capacity: int = 0, quota: Quota | None = None) -> ChanHandle:
    """Create a channel, and return a handle with all rights.

    Args:
        capacity: the buffer size in values.
        quota: counts the channel and its waiting values and calls. By default the channel gets its own quota,
            with the same limits as an account's quota.

    Raises:
        LimitError: there are too many channels, or the capacity is out of range.
    """
    if not 0 <= capacity <= MAX_CAPACITY:
        raise LimitError(
            f"the capacity of a channel must be 0 to {MAX_CAPACITY}, not {capacity}",
            limit="capacity",
            used=capacity,
            allowed=MAX_CAPACITY,
        )
    quota = Quota(_ACCOUNT_LIMITS) if quota is None else quota
    quota.acquire(_CHANNEL_QUOTA)
    return ChanHandle(_SharedChannel(Channel(capacity, quota), quota))


class _SharedChannel:
    """A channel, and the reference counts of its handles."""

    __slots__ = ("__weakref__", "_quota", "channel", "receivers", "senders")

    def __init__(self, channel: Channel[Receiving_NextResults_Builder], quota: Quota) -> None:
        self.channel = channel
        self.senders = 0
        self.receivers = 0
        self._quota = quota

    def adjust_refcounts(self, *, sends: int, receives: int) -> None:
        """Add `sends` and `receives` to the numbers of handles that can send and receive.

        A handle that can close the channel counts as one that can send.
        """
        self.senders += sends
        self.receivers += receives
        if sends < 0 and not self.senders:
            resolve_outcomes(self.channel.on_senders_gone())
        if receives < 0 and not self.receivers:
            resolve_outcomes(self.channel.on_receivers_gone())
        if not self.senders and not self.receivers:
            self._quota.add(_CHANNEL_QUOTA, -1)


def resolve_outcomes(outcomes: Sequence[Outcome]) -> None:
    """Resolve the futures of the operations that have completed."""
    for outcome in outcomes:
        if not outcome.operation.answer.done():
            outcome.operation.answer.set_result(outcome)
        elif outcome.item is not None:  # the call was cancelled in this loop iteration
            resolve_outcomes(outcome.item.channel.requeue(outcome.item))


def _immediate_outcome(operation: Operation, outcomes: Sequence[Outcome]) -> Outcome | None:
    """Return the outcome of `operation` if it completed immediately.

    Also resolve the futures of all other operations that have completed.
    """
    own = None
    for outcome in outcomes:
        if outcome.operation is operation:
            own = outcome
        else:
            resolve_outcomes((outcome,))
    return own


@overload
async def run_select(*cases: Case[Any]) -> Outcome: ...
@overload
async def run_select(*cases: Case[Any], poll: bool) -> Outcome | None: ...
async def run_select(*cases: Case[Any], poll: bool = False) -> Outcome | None:
    """Wait until one of the cases can proceed, and perform it. A received value must be confirmed later.

    If several cases can proceed, the first one is performed. With `poll`, return None if none can proceed
    immediately.

    Raises:
        FailedError: the case sends to a closed channel.
        DisconnectedError: no handle to the other end of the channel is left.
    """
    operation = Operation(cases, provisional=True)
    outcome = _immediate_outcome(operation, start_operation(operation))
    if outcome is None:
        if poll:
            resolve_outcomes(cancel_operation(operation))
            return None
        answer = operation.answer = asyncio.get_running_loop().create_future()
        try:
            outcome = await answer
        except asyncio.CancelledError:
            resolve_outcomes(cancel_operation(operation))
            if answer.done() and not answer.cancelled() and (item := answer.result().item) is not None:
                resolve_outcomes(item.channel.requeue(item))
            raise
    if outcome.how == "abandoned":
        ends = "send to it" if outcome.case.value is None else "receive from it"
        raise DisconnectedError(
            f"the channel's other end is gone: no other process holds a handle that can {ends}"
        )
    if outcome.how == "closed" and outcome.case.value is not None:
        raise FailedError(f"{CLOSED_MESSAGE}: cannot send")
    return outcome


def _make_send_case(
    host: _SharedChannel, made: Receiving_NextResults_Builder
) -> Case[Receiving_NextResults_Builder]:
    message = made._m  # noqa: SLF001 - the root of its message
    return Case(
        host.channel, made, max(message.size(), MIN_VALUE_BYTES) + len(message.caps) * MIN_VALUE_BYTES
    )


def _message_bytes(struct: StructReader | AnyPointerReader) -> int:
    return sum(map(len, struct._m.segments))  # noqa: SLF001 - the message that contains it


def _checked_ids(numbers: Sequence[int]) -> Sequence[int]:
    """Return the ids of received values, unless there are more than a channel can hold."""
    if len(numbers) > MAX_SETTLED_VALUES:
        raise LocalError(f"cannot settle {len(numbers)} values in one call (maximum {MAX_SETTLED_VALUES})")
    return numbers


def _storing(value: AnyPointerReader) -> Steps[Receiving_NextResults_Builder]:
    """Copy a value out of the message in which it arrived."""
    if _message_bytes(value) <= SMALL_VALUE_BYTES:
        return Receiving_NextResults.new(value=value, open=True)
    return (yield from copying_value(Receiving_NextResults.new(open=True), value))


async def _with_value(results: B, item: Item[Receiving_NextResults_Builder], call: object) -> B:
    """Copy a large value into `results`. If that is cancelled, put the value back."""
    try:
        value = item.value._m.reader().root(Receiving_NextResults).value  # noqa: SLF001 - of the wire layer
        return await in_steps_for(call, copying_value(results, value), item.size)
    except BaseException:
        resolve_outcomes(item.channel.requeue(item))
        raise


class _Delivery(Delivery_Server):
    """A value that was handed to a receiver, which has yet to accept or reject it."""

    __slots__ = ("_item",)

    def __init__(self, item: Item[Any]) -> None:
        self._item: Item[Any] | None = item

    async def accept(self, *, context: Any) -> Any:
        self._settle(accepted=True)

    async def reject(self, *, context: Any) -> Any:
        self._settle(accepted=False)

    def released(self) -> None:
        """Put an unaccepted value back, because the receiver has released this capability or is gone."""
        self._settle(accepted=False)

    def _settle(self, *, accepted: bool) -> None:
        """Act only once: a value that was put back may belong to another receiver by now."""
        item, self._item = self._item, None
        if item is not None:
            resolve_outcomes(item.channel.confirm_receipt(item) if accepted else item.channel.requeue(item))


class _ReceivingServer(Receiving_Server):
    """Serves one receiver of a channel, and tracks the values that it has not yet acknowledged."""

    __slots__ = ("_channel", "_items")

    METHODS: ClassVar = {
        **Receiving_Server.METHODS,
        **{key: method for key, method in Delivery_Server.METHODS.items() if method[0].endswith("reject")},
    }

    def __init__(self, channel: Channel[Any]) -> None:
        self._channel = channel
        self._items: dict[int, Item[Any]] = {}

    async def next(self, *, number: int, accepted: Sequence[int], context: Any) -> Any:
        self._accept(accepted)
        if number in self._items:
            raise LocalError(
                f"the id {number} is in use by an earlier receive call: accept or reject the value from "
                "that call first"
            )
        item = (await run_select(Case(self._channel))).item
        if item is None:
            return {}
        if number in self._items:  # two concurrent calls have chosen the same number
            resolve_outcomes(self._channel.requeue(item))
            raise LocalError(f"the id {number} is in use by a concurrent receive call")
        self._items[number] = item
        return item.value

    async def settle(self, *, accepted: Sequence[int], rejected: Sequence[int], context: Any) -> Any:
        self._accept(accepted)
        for number in _checked_ids(rejected):
            if (item := self._items.pop(number, None)) is not None:
                resolve_outcomes(self._channel.requeue(item))

    async def reject(self, *, context: Any) -> Any:
        """Put back all unacknowledged values. Our node calls this when it loses the receiver's node."""
        self.released()

    def _accept(self, numbers: Sequence[int]) -> None:
        for number in _checked_ids(numbers):
            if (item := self._items.pop(number, None)) is not None:
                resolve_outcomes(self._channel.confirm_receipt(item))

    def released(self) -> None:
        """Put back all unacknowledged values, because the receiver is gone."""
        items, self._items = self._items, {}
        for item in items.values():
            resolve_outcomes(self._channel.requeue(item))


async def _wait_resolved(capability: Client) -> None:
    """Wait until a promised capability has resolved."""
    loop = asyncio.get_running_loop()
    while capability and (end := cast("Cap", hook_of(capability)).resolved()).is_promise:
        step: asyncio.Future[None] = loop.create_future()
        end.watch(lambda step: step.done() or step.set_result(None), step)
        try:
            await step
        finally:
            end.unwatch(step)


# --- operations of handles ---
class _SelectMixin:
    """Implements `select` for every handle that can send or receive."""

    async def select(self, *, cases: Sequence[Selectable_Case], poll: bool, context: Any) -> Any:
        if not 0 < len(cases) <= MAX_SELECT_CASES:
            raise LocalError(f"select() needs 1 to {MAX_SELECT_CASES} cases, not {len(cases)}")
        for case in cases:  # first, because no quota counts the copied values during this wait
            await _wait_resolved(case.channel.send if case.channel.which == "send" else case.channel.receive)
        wanted = await in_order(context, self._reading(cases), _message_bytes(cases[0]))
        outcome = await run_select(*random.sample(wanted, len(wanted)), poll=poll)
        if outcome is None:
            return {"none": True}
        index = next(index for index, case in enumerate(wanted) if case is outcome.case)
        if (item := outcome.item) is None:
            return {"index": index, "open": outcome.how == "sent"}
        if item.size <= SMALL_VALUE_BYTES:
            return {"index": index, "value": item.value.value, "open": True, "delivery": _Delivery(item)}
        results = await _with_value(Selectable_SelectResults.new(index=index, open=True), item, context)
        results.delivery = _Delivery(item)
        return results

    def _reading(self, cases: Sequence[Selectable_Case]) -> Steps[list[Case[Receiving_NextResults_Builder]]]:
        wanted: list[Case[Any]] = []
        # Cases can point to one shared value, which would be copied for each of them.
        left = _message_bytes(cases[0]) + len(cases) * MIN_VALUE_BYTES
        pointers = 0
        for case in cases:
            sends = case.channel.which == "send"
            capability = case.channel.send if sends else case.channel.receive
            handle = local(capability)
            if not isinstance(handle, _Handle):
                raise UnimplementedError(
                    "cannot select on these channels together: they are not all hosted in the same place"
                )
            if ("send" if sends else "receive") not in handle.rights:
                raise LocalError(
                    f"a channel handle in this select is not allowed to {'send' if sends else 'receive'}"
                )
            copied = (yield from _storing(case.value)) if sends else None
            wanted.append(
                Case(handle.host.channel) if copied is None else _make_send_case(handle.host, copied)
            )
            if copied is not None and (left := left - _message_bytes(copied)) < 0:
                raise LocalError("the values of this select overlap in its message: give each case its own")
            if copied is not None:  # each value is a message of its own, and would get the whole limit
                pointers += copied._m.copied_pointers  # noqa: SLF001 - of the wire layer
                check_copied_pointers(case._m, pointers)  # noqa: SLF001 - as above
        return wanted


class Selector(_SelectMixin, Selectable_Server):
    """Performs a `select` on channels of this process. It has only the rights of the handles in a call."""


class _SendMixin(_SelectMixin):
    host: _SharedChannel

    async def send(self, *, value: AnyPointerReader, context: Any) -> Any:
        if (size := _message_bytes(value)) > SMALL_VALUE_BYTES or QUEUES:
            made = await in_order(context, _storing(value), size)
        else:
            made = Receiving_NextResults.new(value=value, open=True)
        await run_select(_make_send_case(self.host, made))


class _ReceiveMixin(_SelectMixin):
    host: _SharedChannel

    async def recv(self, *, context: Any) -> Any:
        outcome = await run_select(Case(self.host.channel))
        if outcome.item is None:
            raise FailedError(CLOSED_MESSAGE)
        item, results = outcome.item, None
        if item.size > SMALL_VALUE_BYTES:
            results = await _with_value(Recver_RecvResults.new(), item, context)
        resolve_outcomes(item.channel.confirm_receipt(item))
        return {"value": item.value.value} if results is None else results

    async def take(self, *, context: Any) -> Any:
        item = (await run_select(Case(self.host.channel))).item
        if item is not None and item.size > SMALL_VALUE_BYTES:
            results = await _with_value(Recver_TakeResults.new(open=True), item, context)
            results.delivery = _Delivery(item)
            return results
        return {} if item is None else {"value": item.value.value, "open": True, "delivery": _Delivery(item)}

    async def receiving(self, *, context: Any) -> Any:
        return {"receiving": _ReceivingServer(self.host.channel)}


class _CloseMixin:
    host: _SharedChannel

    async def close(self, *, context: Any) -> Any:
        await wait_for_earlier_calls(context)
        resolve_outcomes(self.host.channel.close())


# --- handles ---
class _Handle:
    """A counted reference to a channel."""

    HANDOFF: ClassVar[bool | None] = True
    rights: ClassVar[frozenset[str]] = frozenset()

    def __init__(self, host: _SharedChannel) -> None:
        self.host = host
        self._adjust_refcount(1)

    def _adjust_refcount(self, sign: int) -> None:
        sends = not self.rights.isdisjoint({"send", "close"})
        self.host.adjust_refcounts(sends=sign * sends, receives=sign * ("receive" in self.rights))

    def released(self) -> None:
        """Called when the last reference to this handle is gone."""
        self._adjust_refcount(-1)


class _SenderHandle(_Handle, _SendMixin, Sender_Server):
    rights = frozenset({"send"})
    METHODS: ClassVar = {**Sender_Server.METHODS, **Selectable_Server.METHODS}


class _CloseOnlyHandle(_Handle, _CloseMixin, Closer_Server):
    rights = frozenset({"close"})


class _ReceiverHandle(_Handle, _ReceiveMixin, Recver_Server):
    rights = frozenset({"receive"})
    METHODS: ClassVar = {**Recver_Server.METHODS, **Receivable_Server.METHODS, **Selectable_Server.METHODS}


class _SendAndCloseMixin(_SendMixin, _CloseMixin):
    async def new_sender(self, *, context: Any) -> Any:
        return {"sender": _SenderHandle(self.host)}

    async def new_closer(self, *, context: Any) -> Any:
        return {"closer": _CloseOnlyHandle(self.host)}


class _SendAndCloseHandle(_Handle, _SendAndCloseMixin, SendCloser_Server):
    rights = frozenset({"send", "close"})
    METHODS: ClassVar = {**SendCloser_Server.METHODS, **Selectable_Server.METHODS}


class ChanHandle(_Handle, _SendAndCloseMixin, _ReceiveMixin, Chan_Server):
    """A channel handle that can send, receive and close."""

    rights = frozenset({"send", "close", "receive"})
    METHODS: ClassVar = {**Chan_Server.METHODS, **Receivable_Server.METHODS, **Selectable_Server.METHODS}

    async def new_send_closer(self, *, context: Any) -> Any:
        return {"send_closer": _SendAndCloseHandle(self.host)}

    async def new_recver(self, *, context: Any) -> Any:
        return {"recver": _ReceiverHandle(self.host)}
