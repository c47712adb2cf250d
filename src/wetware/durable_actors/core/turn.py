"""Decides whether a call runs, and what its turn commits. No I/O.

A turn reads the records that `keys_to_read` names. Unless `answer_without_running` ends it, a process runs
the method, and the node commits `writes_for`. Any node may do so for any attempt at any time, since safety
depends on these rules alone, and neither on routing nor on clocks:

1. A commit that changes a key expects the version that the turn has read, so no update is lost.
2. A commit writes the call's receipt, and expects the one that the turn has read, so a call commits once. A
   message needs no receipt: its commit deletes its record, and expects that record's version.
3. If another attempt may exist, the turn writes its receipt even if it has failed or changed nothing.
   Otherwise that attempt could commit after the caller has seen this one's reply.
4. An error's receipt stops only the attempts up to its own, so a later one runs the method again. `Origin`
   has two exceptions for retried work: an error that stays, and a stale receipt that does not. The error of
   a turn that may have undone its awaited calls stays too.
5. A receipt is deleted only when no attempt can commit without it. Usually, its caller has the reply to the
   only attempt that may have run. Otherwise `ClassRecord.swept` has passed the call's stamp by then, or for a
   call of stored work, the claim that each commit expects is gone for good.
6. A change's own commit lists it for each of its `links`, so it is known even if no calling turn commits.
7. Two runs of a turn can share a claim. A change therefore marks its key with each calling run. A run that
   has started before another run's mark must start again, instead of changing that key.

Tests: `tests/durable_actors/test_durable_simulation.py`.
"""

from __future__ import annotations

import enum
import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.backoff import exponential_delay
from wetware.base.guest_protocol.turns import MAX_EFFECTS, MAX_STATE_BYTES
from wetware.durable_actors.core.records import (
    FAILING_ATTEMPTS,
    Change,
    ClassKeys,
    ClassRecord,
    Head,
    Message,
    Receipt,
    account_prefix,
    digest_of,
    joined,
    split,
)
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, MAX_TRANSACTION_KEYS
from wetware.work.core.failure_cause import failure_cause
from wetware.work.core.retries import FIRST_RETRY_SECONDS

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.work.core.call_keys import WorkClaim

__all__ = ["DELETE_METHOD", "MAX_RETRY_SECONDS", "MAX_SPENT_RECEIPTS", "MAX_TURN_SECONDS", "RECEIPT_SECONDS"]
__all__ += ["Awaited", "Effect", "Link", "Origin", "Outcome", "Outgoing", "Reply", "Request", "Response"]
__all__ += [
    "Seen",
    "Status",
    "Writes",
    "after_sweep",
    "answer_without_running",
    "failure",
    "frees_space",
    "is_void",
    "keys_to_read",
    "renewal_for",
    "response_after",
    "within_limits",
    "writes_for",
]

DELETE_METHOD: Final = "__delete__"
"""Deletes a key without opening its state, which may be what is broken."""
RECEIPT_SECONDS: Final = 600
"""How long after its stamp a receipt stays."""
MAX_TURN_SECONDS: Final = 300
_MAX_AGE_SECONDS: Final = RECEIPT_SECONDS - MAX_TURN_SECONDS - 60
"""An older first attempt gets a new stamp. Its receipt could otherwise expire before its turn has ended."""
_MAX_LEAD_SECONDS: Final = 60
MAX_RETRY_SECONDS: Final = 60.0
"""The longest delay between a message's attempts, and so between the end of an outage and its delivery."""
MAX_SPENT_RECEIPTS: Final = 1000
"""In one response. The sweeper finds any others."""
_FINAL_EPOCH: Final = 1 << 62
"""Of an error's receipt that no attempt may pass."""
_MAX_STORED_ERROR_LENGTH: Final = 1000
_MAX_BYTES_OVER_QUOTA: Final = 256
"""What a turn that frees space may add in its reply and its state."""
_MAX_PAYLOAD_BYTES: Final = MAX_TRANSACTION_BYTES - (16 << 10)
_EFFECT_OVERHEAD_BYTES: Final = 4096
"""At most, for the key and the header of a message or an event, and for its record of usage."""


class Link(NamedTuple):
    """A call of a job or a turn whose retries are compared (`retry.py`).

    Attributes:
        record, change: the record that lists it, relative to the account, and its `Change`.
        run: identifies the run of the calling turn. It is empty for a job, whose attempts share no claim.
        epoch: a revision up to which that run knows the listed changes.
    """

    record: str
    change: bytes
    run: str
    epoch: int


class Origin(NamedTuple):
    """What has made a call. The default describes a client, a service or a sandbox.

    Attributes:
        claim: the job, function or message that is behind the call, directly or through turns.
        epoch: a revision that is higher for each new run of the caller. It orders attempts before `attempt`.
        depth: the number of turns that are waiting for this call.
        holders: the keys that those turns hold, as `CLASS/KEY`.
        timeout: how long a turn's call waits for another turn of the key, in seconds.
        links: the calls that wait for this one, and then its own; empty if no retry is compared.
        stale_after: a receipt of an earlier claim is stale if it has no change, and a higher version than
            this; 0 if none is.
        must_be_known: whether the call is withheld, unless a receipt answers it.
        keeps_error: whether an earlier error stays, because the caller may have made up for it.
    """

    claim: WorkClaim | None = None
    epoch: int = 0
    depth: int = 0
    holders: tuple[str, ...] = ()
    timeout: float = math.inf
    links: tuple[Link, ...] = ()
    stale_after: int = 0
    must_be_known: bool = False
    keeps_error: bool = False


class Request(NamedTuple):
    """One attempt at a call.

    Attributes:
        name, key, method: the class, the key and the method.
        arguments: as in `HostObject.call`.
        id: the same for all attempts. The handle chooses it, never its holder, who could otherwise fetch
            another caller's receipt. It is also the method's idempotency key.
        stamp: the time of the first attempt, in seconds since the epoch; unused with a claim.
        attempt: higher for each attempt.
        is_repeated: whether an earlier attempt may have run.
        has_key: whether the first argument is the key, and not meant for the method.
        is_detailed: whether the caller may see all details of an exception.
        message: the message that this call delivers, whose record is the claim.
    """

    name: str
    key: str
    method: str
    arguments: bytes
    id: str
    stamp: int = 0
    attempt: int = 0
    is_repeated: bool = False
    has_key: bool = False
    is_detailed: bool = False
    origin: Origin = Origin()
    message: Message | None = None

    @property
    def address(self) -> str:
        """The class and the key, as `CLASS/KEY`."""
        return f"{self.name}/{self.key}"

    @property
    def is_durable(self) -> bool:
        """Whether another run of its caller can make this call too, without knowing of this attempt."""
        return self.origin.claim is not None or self.origin.depth > 0


class Reply(NamedTuple):
    """What a method has returned or raised, as in `HostObject.call`."""

    result: bytes = b""
    raised: str = ""
    message: str = ""
    traceback: str = ""

    @property
    def is_listed_error(self) -> bool:
        """Whether the class lists the exception in `errors`. Only such a one has its fields in `result`."""
        return bool(self.raised and self.result)


class Status(enum.IntEnum):
    """How an attempt has ended. The numbers are sent between nodes and clients."""

    DONE = 0
    NOT_RUN = 1
    """The key has no owner at present, or another one. The attempt has had no effect."""
    UNKNOWN = 2
    """It may have run, or may still commit. Another attempt finds out."""
    RENEW = 3
    """Its stamp is too far from the node's time. It has had no effect, and there was no other attempt."""
    EXPIRED = 4
    """Its receipt may be gone, or its caller has lost its claim. No attempt can find out any more."""
    OUTDATED = 5
    """The calling run that `reason` names must start again (rule 7). Only a call with `links` gets this."""


class Effect(enum.IntEnum):
    """What a call that is `DONE` has done. The numbers are sent between nodes."""

    CHANGED = 0
    """It may have changed its key, or another one through an awaited call. 0.5.0 sends only this."""
    NONE = 1
    """It has run on the current state, and changed nothing."""
    REPLAYED = 2
    """It was answered from the receipt of an error, or of a call that has changed nothing."""
    WITHHELD = 3
    """It has not run; see `Origin.must_be_known`."""
    DEAD_END = 4
    """It has failed, and a repetition could be wrong; see `Awaited`."""


class Response(NamedTuple):
    """The outcome of an attempt. `reason` explains any status but `DONE`, and `time` is for `RENEW`.

    Attributes:
        receipts: those of the call and of the calls that its turn has awaited, relative to the account. They
            are needed for as long as this call can be repeated.
    """

    status: Status
    reply: Reply = Reply()
    reason: str = ""
    time: int = 0
    receipts: tuple[str, ...] = ()
    effect: Effect = Effect.NONE


class Outgoing(NamedTuple):
    """A message that a turn sends, and that its grants allow."""

    name: str
    key: str
    method: str
    arguments: bytes
    delay: float = 0.0
    label: str = ""


class Awaited(NamedTuple):
    """What the calls that a turn has awaited have done. They stay, even if that turn fails.

    Attributes:
        receipts: see `Response`.
        has_changed: whether one of them may have changed a key, in this run or an earlier one.
        dead_end: why the turn must not run again if it fails; empty if it may.
        outdated: the run that one of them has found `OUTDATED`, if any.
        is_undone: whether one of them may have undone another, so that only a fresh run can succeed.
    """

    receipts: tuple[str, ...] = ()
    has_changed: bool = False
    dead_end: str = ""
    outdated: str = ""
    is_undone: bool = False

    def after_rerun(self) -> Awaited:
        """Return it for a turn that has run before. The calls of that run may still be on their way."""
        return self._replace(receipts=())

    def joined(self, other: Awaited) -> Awaited:
        """Return it for two runs that have not ended. Like `after_rerun`, it has no receipts."""
        has_changed, is_undone = self.has_changed or other.has_changed, self.is_undone or other.is_undone
        return Awaited(
            (), has_changed, self.dead_end or other.dead_end, self.outdated or other.outdated, is_undone
        )


class Outcome(NamedTuple):
    """The results of `Turns.run`, and what the node has seen of that run's calls.

    Attributes:
        rows: the changed ones, by their encoded keys. An empty value deletes its row.
    """

    reply: Reply
    state: bytes = b""
    is_deleted: bool = False
    kept_events: int = -1
    events: Sequence[bytes] = ()
    messages: Sequence[Outgoing] = ()
    cancelled: Sequence[str] = ()
    is_as_loaded: bool = False
    awaited: Awaited = Awaited()
    rows: Mapping[str, bytes] = {}

    @property
    def changes_key(self) -> bool:
        """Whether it has any effect beside its reply."""
        has_effects = self.events or self.messages or self.cancelled or self.kept_events >= 0 or self.rows
        return not self.reply.raised and bool(self.state or self.is_deleted or has_effects)

    @property
    def is_change(self) -> bool:
        """Whether its method has changed its key. A refusal by a new key stores that key, but is not one."""
        return (self._replace(state=b"") if self.is_as_loaded else self).changes_key

    @property
    def effect(self) -> Effect:
        """What it means for the caller's retries."""
        if self.reply.raised and self.awaited.dead_end:
            return Effect.DEAD_END
        return Effect.CHANGED if self.is_change or self.awaited.has_changed else Effect.NONE


class Writes(NamedTuple):
    """A transaction, with keys relative to the store's internal records."""

    expect: Mapping[str, int]
    put: Mapping[str, bytes]
    delete: Sequence[str] = ()


class Seen:
    """What a turn has read, at one revision. Raises `LocalError` if a record is damaged.

    Attributes:
        record: the class's record; None if the class does not exist.
        head, state: the key's. The state is empty if the key does not exist.
        is_upgraded: whether all nodes have this release, and so can read its new forms.
    """

    def __init__(
        self,
        keys: ClassKeys,
        request: Request,
        items: Mapping[str, Item],
        revision: int,
        *,
        is_upgraded: bool,
    ) -> None:
        self.is_upgraded = is_upgraded
        self.keys = keys
        self.items = items
        self.revision = revision
        found = items.get(keys.record)
        record = None if found is None else ClassRecord.read(found.value)
        self.record = None if record is None or record.is_purging else record
        found = items.get(keys.head(request.key))
        self.head, self.state = (Head(), b"") if found is None else split(Head, found.value)

    def version(self, key: str) -> int:
        """Return the version of a record; 0 if it does not exist."""
        found = self.items.get(key)
        return 0 if found is None else found.version

    @property
    def born(self) -> int:
        """The `Head.born` that the key has after this turn, unless that deletes it."""
        return self.head.born if self.state else self.revision

    def rows(self, key: str) -> str:
        """Return the prefix of the rows of the turn's key."""
        return self.keys.rows(key, self.born)


def failure(message: str, raised: str = "ValueError") -> Outcome:
    """Return the outcome of a turn that the node itself fails."""
    return Outcome(Reply(raised=raised, message=message))


def _receipt_key(keys: ClassKeys, request: Request) -> str:
    if request.origin.claim is not None:
        return keys.held + request.id
    return f"{keys.receipts}{request.stamp:020}-{request.id}"


def _marks(keys: ClassKeys, request: Request) -> dict[str, Link]:
    """Return the records of rule 7, one for each calling turn."""
    links = [each for each in request.origin.links if each.run]
    return {keys.held + digest_of(each.record.rpartition("/")[0], request.key): each for each in links}


def keys_to_read(keys: ClassKeys, request: Request, *, is_read_only: bool) -> list[str]:
    """Return the records that a turn begins with."""
    wanted = [keys.record, keys.head(request.key)]
    if not is_read_only:
        wanted.append(keys.lock(request.key))
        if request.message is None:
            wanted.append(_receipt_key(keys, request))
        if (claim := request.origin.claim) is not None:
            wanted += claim.record, *_marks(keys, request)
    return wanted


def answer_without_running(request: Request, seen: Seen, now: float) -> Response | None:
    """Return the response to a call that may write, unless its method must run. The class must exist."""
    assert seen.record is not None, "the caller has checked it"
    claim = request.origin.claim
    if claim is not None and seen.version(claim.record) != claim.version:
        return Response(Status.EXPIRED, reason="the work that has made it was cancelled, or runs elsewhere")
    found = seen.items.get(_receipt_key(seen.keys, request))
    if found is not None and (response := _answer_from_receipt(request, seen.keys, found)) is not None:
        return response
    for record, link in _marks(seen.keys, request).items():
        if seen.version(record) > link.epoch and not seen.items[record].value.endswith(link.run.encode()):
            return Response(Status.OUTDATED, reason=link.run)
    if request.origin.must_be_known:
        return Response(Status.DONE, effect=Effect.WITHHELD)
    if (renewal := renewal_for(request, seen, now)) is not None:
        return renewal
    if claim is None and request.stamp <= seen.record.swept:
        return Response(Status.EXPIRED, reason=f"it was first sent over {RECEIPT_SECONDS // 60} minutes ago")
    return None


def _answer_from_receipt(request: Request, keys: ClassKeys, found: Item) -> Response | None:
    receipt, result = split(Receipt, found.value)
    origin = request.origin
    effect = Effect.REPLAYED if receipt.raised or receipt.epoch else Effect.CHANGED
    if receipt.epoch == _FINAL_EPOCH:
        effect = Effect.DEAD_END
    elif receipt.raised:
        if (origin.epoch, request.attempt) > (receipt.epoch, receipt.attempt) and not origin.keeps_error:
            return None
    # Under the same claim, the run that has seen the old reply could still commit.
    elif receipt.epoch and origin.claim and 0 < origin.stale_after < found.version < origin.claim.version:
        return None
    reply = Reply(result, receipt.raised, receipt.message)
    return Response(Status.DONE, reply, receipts=_own_receipts(request, keys, effect), effect=effect)


def _own_receipts(request: Request, keys: ClassKeys, effect: Effect) -> tuple[str, ...]:
    records = [_receipt_key(keys, request)]
    if request.origin.links and effect is Effect.CHANGED:
        records += request.origin.links[-1].record, *_marks(keys, request)
    return tuple(each.removeprefix(account_prefix(keys.account)) for each in records)


def renewal_for(request: Request, seen: Seen, now: float) -> Response | None:
    """Return `RENEW` if a call needs another stamp, and can still get one. The class must exist."""
    assert seen.record is not None, "the caller has checked it"
    if request.is_repeated or request.is_durable:
        return None
    is_swept = request.stamp <= seen.record.swept
    # A node whose clock is ahead may have swept beyond this one's time.
    time = max(int(now), seen.record.swept + 1)
    if is_swept or not time - _MAX_AGE_SECONDS <= request.stamp <= time + _MAX_LEAD_SECONDS:
        return Response(Status.RENEW, reason="the clocks of the nodes differ", time=time)
    return None


def is_void(request: Request, seen: Seen) -> bool:
    """Return whether a message was sent by its own receiver, which has been deleted since."""
    message = request.message
    claim = request.origin.claim
    if message is None or claim is None or message.sender != request.address:
        return False
    if not seen.state:
        return True
    # A deleted key keeps its record only if it has had events or rows.
    created = seen.items[seen.keys.head(request.key)].created
    return seen.head.born > message.revision or created > message.sent_at(claim.version)


def _max_written_keys(request: Request) -> int:
    """Return how many records a commit can write. Under a quota, each has a second key for its usage."""
    expected = 4 + len(request.origin.links)  # the class, the claim, the receipt, the head and the marks
    return (MAX_TRANSACTION_KEYS - expected) // 2


def within_limits(request: Request, seen: Seen, outcome: Outcome) -> Outcome:
    """Return the outcome of a turn that may write, or a failure if it cannot be committed."""
    if outcome.reply.raised:
        return Outcome(outcome.reply)
    count = len(outcome.events) + len(outcome.messages) + len(outcome.cancelled) + len(outcome.rows)
    links = request.origin.links
    max_effects = min(
        MAX_EFFECTS, _max_written_keys(request) - 3 - 2 * len(links)
    )  # beside receipt, head and trim
    if count > max_effects or len(outcome.state) > MAX_STATE_BYTES:
        return failure(
            f"a call can have {MAX_STATE_BYTES} bytes of state, and {max_effects} effects: send a message to "
            "this key that continues the work"
        )
    if outcome.rows and not (seen.is_upgraded or seen.head.has_rows):
        return failure(f"{request.method} cannot store rows: they need 0.6.0 on all nodes")
    if not (seen.is_upgraded or all(each.key.isprintable() for each in outcome.messages)):
        return failure("cannot send a message: a key that is not printable text needs 0.6.0 on all nodes")
    to_itself = any((each.name, each.key) == (request.name, request.key) for each in outcome.messages)
    if outcome.is_deleted and (outcome.events or to_itself):
        return failure(
            f"{request.method} deletes its key, so its events and its messages to that key would be lost: "
            "send them in another call"
        )
    rewrites_state = outcome.changes_key and not outcome.is_deleted  # even an unchanged one
    sizes = {
        "its result": 0 if request.message else len(outcome.reply.result),
        "the state": len(outcome.state or seen.state) if rewrites_state else 0,
        "its rows": sum(map(len, outcome.rows.values())),
        "its events": sum(map(len, outcome.events)),
        "its messages": sum(len(each.arguments) for each in outcome.messages),
    }
    allowed = _MAX_PAYLOAD_BYTES - (count + len(links[1:])) * _EFFECT_OVERHEAD_BYTES
    if (size := sum(sizes.values())) > allowed:
        return failure(
            f"{request.method} would store {size} bytes (maximum {allowed}), most of them for "
            f"{max(sizes, key=sizes.__getitem__)}: store less in one call, continue in a message to "
            "this key, and return large results from a read-only method"
        )
    return outcome


def writes_for(request: Request, seen: Seen, outcome: Outcome, now: float) -> Writes | None:
    """Return the commit of a turn that may write, or None if it needs none."""
    if outcome.awaited.outdated or not (outcome.changes_key or request.is_repeated or request.is_durable):
        return None
    keys = seen.keys
    expected = [keys.record]
    put: dict[str, bytes] = {}
    delete: list[str] = []
    if (claim := request.origin.claim) is not None:
        expected.append(claim.record)
    if request.message is None:
        expected.append(_receipt_key(keys, request))
        put[_receipt_key(keys, request)] = _receipt_for(request, outcome)
        if claim is not None and request.origin.links and outcome.is_change:
            header = joined(Receipt(claim=claim.record, run=claim.run))
            for link in request.origin.links:
                is_indirect = outcome.awaited.has_changed or link is not request.origin.links[-1]
                change = Change.read(link.change)._replace(is_indirect=is_indirect)
                put[account_prefix(keys.account) + link.record] = header + change.content()
            for record, link in _marks(keys, request).items():
                expected.append(record)
                put[record] = header + link.run.encode()
    elif claim is not None and outcome.reply.raised:
        failed = _after_failure(request.message, claim.version, outcome, now, is_upgraded=seen.is_upgraded)
        put[claim.record] = joined(failed, request.arguments)
    elif claim is not None:
        delete.append(claim.record)
    if outcome.changes_key:
        expected.append(keys.head(request.key))
        _change_key(request, seen, outcome, put, delete)
        delete += [keys.named_message(request.key, label) for label in outcome.cancelled]
        put |= _messages_of(request, seen, outcome, now)
        _drop_events(request, seen, outcome, put, delete)
    # An alarm may set or cancel its own name.
    delete = [key for key in dict.fromkeys(delete) if key not in put]
    return Writes({key: seen.version(key) for key in expected}, put, delete)


def frees_space(request: Request, seen: Seen, outcome: Outcome) -> bool:
    """Return whether a turn may commit in a full store: it drops data for good, and adds next to nothing.

    Its receipt would otherwise keep it from freeing space. Twice the quota bounds abuse.
    """
    if not outcome.changes_key or outcome.events or outcome.messages or len(request.origin.links) > 1:
        return False
    if any(outcome.rows.values()):
        return False
    drops_data = seen.state if outcome.is_deleted else _head_after(seen, outcome).first > seen.head.first
    growth = max(len(outcome.state) - len(seen.state), 0)
    drops_data = drops_data or bool(seen.head.has_rows and outcome.rows and not growth)  # they may not exist
    return bool(drops_data) and len(outcome.reply.result) + growth <= _MAX_BYTES_OVER_QUOTA


def response_after(request: Request, seen: Seen, outcome: Outcome, writes: Writes | None) -> Response:
    """Return the response to a turn that has committed `writes`."""
    if run := outcome.awaited.outdated:
        if any(each.run == run for each in request.origin.links):
            return Response(Status.OUTDATED, reason=run)
        return Response(Status.UNKNOWN, reason="another run of it has changed a key meanwhile")
    receipts = outcome.awaited.receipts
    if writes is not None and request.message is None:
        receipts = (*_own_receipts(request, seen.keys, outcome.effect), *receipts)
    return Response(Status.DONE, outcome.reply, receipts=receipts[:MAX_SPENT_RECEIPTS], effect=outcome.effect)


def after_sweep(request: Request, seen: Seen, writes: Writes, found: Mapping[str, Item]) -> Writes | None:
    """Return a refused commit again, if only a sweep of other calls' receipts was in its way.

    Otherwise each sweep would make all running turns of the class run twice.
    """
    own = seen.keys.record
    versions = {key: found[key].version if key in found else 0 for key in writes.expect}
    if own not in found or {**versions, own: writes.expect[own]} != writes.expect:
        return None
    record = ClassRecord.read(found[own].value)
    is_purged = record.is_purging or found[own].created != seen.items[own].created
    if is_purged or (request.origin.claim is None and request.stamp <= record.swept):
        return None
    return writes._replace(expect=versions)


def _receipt_for(request: Request, outcome: Outcome) -> bytes:
    reply = outcome.reply
    is_unchanged = request.origin.links and outcome.effect is Effect.NONE
    receipt = Receipt(epoch=request.origin.epoch if is_unchanged else 0)
    result = reply.result
    if reply.raised:
        message = reply.message[:_MAX_STORED_ERROR_LENGTH]
        epoch = _FINAL_EPOCH if outcome.awaited.is_undone else request.origin.epoch
        receipt = Receipt(reply.raised, message, epoch, request.attempt)
        result = result if len(result) <= _MAX_PAYLOAD_BYTES else b""  # the fields of a listed exception
    if (claim := request.origin.claim) is not None:
        receipt = replace(receipt, claim=claim.record, run=claim.run)
    return joined(receipt, result)


def _after_failure(
    message: Message, version: int, outcome: Outcome, now: float, *, is_upgraded: bool
) -> Message:
    reply = outcome.reply
    error = reply.message if reply.message.startswith(reply.raised) else f"{reply.raised}: {reply.message}"
    if reply.is_listed_error:  # `raised` is only its built-in base
        error = failure_cause(reply.traceback, max_length=_MAX_STORED_ERROR_LENGTH) or error
    if dead_end := outcome.awaited.dead_end:
        error = f"not retried, because {dead_end} (--fresh makes its calls again); {error}"
    # Any other error may be an outage, after which the message must still run before its successors.
    # 0.5.0 cannot read their number, and counts all attempts.
    listed_errors = (message.listed_errors if is_upgraded else message.attempts) + reply.is_listed_error
    has_failed = bool(dead_end) or (reply.is_listed_error and listed_errors >= FAILING_ATTEMPTS)
    return replace(
        message,
        first_version=message.sent_at(version),
        attempts=message.attempts + 1,
        error=error[:_MAX_STORED_ERROR_LENGTH],
        due=now + exponential_delay(message.attempts, FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS),
        has_failed=has_failed,
        listed_errors=listed_errors if is_upgraded and not has_failed else 0,
    )


def _head_after(seen: Seen, outcome: Outcome) -> Head:
    old = seen.head
    if outcome.is_deleted:
        # Skipping a number ends the streams that have read everything, too.
        last = old.last + bool(old.last and seen.state)
        return Head(first=last + 1, last=last, has_rows=old.has_rows)
    last = old.last + len(outcome.events)
    first = old.first if outcome.kept_events < 0 else max(old.first, last - outcome.kept_events + 1)
    return Head(seen.born, first, last, has_rows=old.has_rows or bool(outcome.rows))


def _change_key(
    request: Request, seen: Seen, outcome: Outcome, put: dict[str, bytes], delete: list[str]
) -> None:
    keys = seen.keys
    if outcome.is_deleted and seen.head.has_rows:
        put[keys.trimmed + request.key] = b""
    elif outcome.is_deleted and not seen.head.last:
        delete.append(keys.head(request.key))
        return
    if outcome.rows and not outcome.is_deleted:
        rows = seen.rows(request.key)
        put |= {rows + row: value for row, value in outcome.rows.items() if value}
        delete += [rows + row for row, value in outcome.rows.items() if not value]
    new = _head_after(seen, outcome)
    for number, event in enumerate(outcome.events, seen.head.last + 1):
        if number >= new.first:
            put[keys.event(request.key, number)] = event
    # Also if only messages are sent: they stem from this state, and no other turn may have changed it.
    put[keys.head(request.key)] = joined(new, b"" if outcome.is_deleted else outcome.state or seen.state)


def _drop_events(
    request: Request, seen: Seen, outcome: Outcome, put: dict[str, bytes], delete: list[str]
) -> None:
    """Delete the trimmed events that fit into the commit, so that a log of fixed length needs no space."""
    trimmed = range(seen.head.first, min(_head_after(seen, outcome).first, seen.head.last + 1))
    capacity = _max_written_keys(request) - len(put) - len(delete) - 1  # one is for the mark
    delete += [seen.keys.event(request.key, number) for number in trimmed[:capacity]]
    if len(trimmed) > capacity:
        put[seen.keys.trimmed + request.key] = b""


def _messages_of(request: Request, seen: Seen, outcome: Outcome, now: float) -> dict[str, bytes]:
    records = {}
    for position, each in enumerate(outcome.messages):
        message = Message(
            name=each.name,
            key=each.key,
            method=each.method,
            sender=request.address,
            label=each.label,
            revision=seen.revision,
            position=position,
            is_delayed=each.delay > 0,
            due=now + each.delay if each.delay > 0 else 0.0,
        )
        if each.label:
            key = seen.keys.named_message(request.key, each.label)
        else:
            key = seen.keys.mail + digest_of(request.name, request.id, seen.revision, position)
        records[key] = joined(message, each.arguments)
    return records
