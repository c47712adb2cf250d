"""What a simulation of durable actors must have done, judged from each commit and each reply.

A key's state is the name of the last operation that has written it. A write returns the state before it.
"""

import json
import re
from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import NamedTuple

from wetware.durable_actors.core.records import FAILING_ATTEMPTS, Head, Message, split
from wetware.durable_actors.core.turn import DELETE_METHOD, Outcome, Outgoing, Request
from wetware.kv.server import RESERVED_PREFIX
from wetware.raft.testing.linearizability import Operation, check

LISTED_FIELDS = b"fields"
"""The result of an error that the class lists."""


def intended(name):
    """Return an operation's name without the parts that differ between attempts, as the time does."""
    return re.sub(r"@\d+", "", name)


class Intent(NamedTuple):
    """The turn that a commit belongs to."""

    request: Request
    outcome: Outcome
    began: float


@dataclass
class Sent:
    """A committed message that is neither delivered nor cancelled."""

    sender: str
    outgoing: Outgoing
    earliest: float
    incarnation: int
    failures: int = 0
    listed_errors: int = 0
    has_failed: bool = False


class LastWriter:
    """The sequential behaviour of a key. An input is a method and the name of the operation."""

    def initial(self):
        return ""

    def step(self, state, operation):
        method, name = operation.input
        expected = json.dumps(bool(state)) if method == DELETE_METHOD else state
        after = {"write": name, "erase": "", DELETE_METHOD: ""}.get(method, state)
        return operation.returned is None or operation.output == expected, after

    def reads(self, operation):
        return operation.input[0] in ("read", "inspect")


class Ledger:
    """Collects violations, each with the number of its invariant.

    Attributes:
        clock_error: the largest error that any node's clock has had.
        counts: how often each notable case has occurred.
    """

    def __init__(self, keyspace, keys, now):
        self.violations = []
        self.counts = Counter()
        self.clock_error = 0.0
        self.history = []
        self.results = {}
        self.pending = {}
        self.events = {}
        self.first_event = defaultdict(lambda: 1)
        self.last_event = Counter()
        self.observed = set()
        self.lost = set()  # the awaited calls whose outcome is unknown
        self.committed_at = {}  # the revision, by operation
        self.last_change = Counter()  # likewise, by the claim's run
        self._keyspace = keyspace
        self._keys = keys
        self._now = now
        self._states = defaultdict(bytes)
        self._incarnations = Counter()
        self._changes = set()
        self._committed_epochs = {}
        self._failed_epochs = {}

    def require(self, holds, invariant, problem):
        if not holds:
            self.violations.append((invariant, f"at {self._now():.2f}: {problem}"))

    def stored(self, key):
        return self._keyspace.get(RESERVED_PREFIX + key)

    def stored_under(self, prefix):
        return self._keyspace.page(RESERVED_PREFIX + prefix, "", 1000)[0]

    # --- commits
    def on_commit(self, intent, transaction, claim_was_current):
        request, outcome, _ = intent
        name = request.arguments.decode()
        self.require(claim_was_current, 2, f"{name} has committed without its claim")
        if request.message is not None:
            self._on_delivery(name, intent)
        else:
            has_receipt = any(key.endswith(request.id) for key in transaction.puts)
            self.require(has_receipt, 3, f"{name} has committed without a receipt")
        if outcome.reply.raised:
            self.require(not any("/key/" in key for key in transaction.puts), 2, f"{name} failed, but wrote")
            return
        # A call without a change runs again for a later attempt of its job or message.
        is_rerun = request.origin.stale_after and name not in self._changes
        self.require(name not in self.results or is_rerun, 2, f"{name} has committed twice")
        if outcome.changes_key:
            self.require(intended(name) not in self._changes, 9, f"{name} has made a change twice")
            self._changes |= {name, intended(name)}
            if request.origin.claim:
                self.last_change[request.origin.claim.run] = self._keyspace.revision
        self.committed_at[name] = self._keyspace.revision
        self.results[name] = outcome.reply.result
        if outcome.changes_key or not request.origin.stale_after:
            self._committed_epochs[name] = request.origin.epoch
        if outcome.changes_key:
            self._change_key(request.key, outcome, intent.began)
            self._compare_with_store(request.key, outcome)
            if name not in self.observed:  # no client sees its reply, so it took effect now
                self.record(request, outcome.reply.result.decode(), self._now(), self._now())

    def _on_delivery(self, name, intent):
        request, outcome, began = intent
        if (sent := self.pending.get(name)) is None or sent.has_failed:
            self.require(False, 4, f"{name} was delivered, cancelled or given up before")
            return
        self.require(began >= sent.earliest - 2 * self.clock_error, 4, f"{name} has run early")
        if not sent.outgoing.delay:
            lane = sent.sender, request.key
            oldest = next(
                other
                for other, each in self.pending.items()
                if (each.sender, each.outgoing.key) == lane and not (each.outgoing.delay or each.has_failed)
            )
            self.require(oldest == name, 4, f"{name} has overtaken {oldest}")
        is_void = sent.sender == request.key and sent.incarnation != self._incarnations[request.key]
        self.require(not (is_void and outcome.changes_key), 4, f"{name} has outlived the deletion of its key")
        has_run = outcome.changes_key or outcome.reply.raised
        self.require(has_run or is_void, 4, f"{name} was dropped")
        self.counts["void message"] += is_void
        if outcome.reply.raised:
            sent.failures += 1
            sent.listed_errors += outcome.reply.result == LISTED_FIELDS
            sent.has_failed = sent.listed_errors >= FAILING_ATTEMPTS
            self.counts["failed message"] += sent.has_failed
        else:
            self.counts["message that has outlasted an outage"] += sent.failures > FAILING_ATTEMPTS
            del self.pending[name]

    def _change_key(self, key, outcome, began):
        labels = {*outcome.cancelled, *(each.label for each in outcome.messages)} - {""}
        for name, sent in list(self.pending.items()):
            if sent.sender == key and sent.outgoing.label in labels:
                self.counts["cancelled message"] += 1
                del self.pending[name]
        for each in outcome.messages:
            self.pending[each.arguments.decode()] = Sent(
                key, each, began + each.delay, self._incarnations[key]
            )
        for event in outcome.events:
            self.last_event[key] += 1
            self.events[key, self.last_event[key]] = event
        if outcome.is_deleted:
            self._incarnations[key] += 1
            self.last_event[key] += bool(self.last_event[key] and self._states[key])
            self.first_event[key] = self.last_event[key] + 1
        elif outcome.kept_events >= 0:
            self.first_event[key] = max(self.first_event[key], self.last_event[key] - outcome.kept_events + 1)
        self._states[key] = outcome.state

    def _compare_with_store(self, key, outcome):
        found = self.stored(self._keys.head(key))
        head, state = (Head(), b"") if found is None else split(Head, found.value)
        expected = self._states[key], self.first_event[key], self.last_event[key]
        self.require((state, head.first, head.last) == expected, 3, f"{key} has {head}, not {expected}")
        for number in range(head.first, head.last + 1):
            event = self.stored(self._keys.event(key, number))
            is_right = event is not None and event.value == self.events.get((key, number))
            self.require(is_right, 3, f"event {number} of {key} is {event}")
        if outcome.messages or outcome.cancelled:
            self.compare_messages()

    def compare_messages(self):
        stored = [split(Message, item.value) for item in self.stored_under(self._keys.mail)]
        found = {name.decode(): message.has_failed for message, name in stored}
        expected = {name: sent.has_failed for name, sent in self.pending.items()}
        self.require(found == expected, 3, f"the stored messages are {found}, not {expected}")

    def has_changed(self, request):
        """Return whether a call has changed a key, itself or through an awaited call, or may have."""
        name = intended(request.arguments.decode())
        return any(each == name or each.startswith(f"{name}/") for each in self._changes | self.lost)

    # --- replies
    def record(self, request, output, called, returned):
        operation = request.method, request.arguments.decode()
        self.history.append(Operation(operation[1], request.key, operation, output, called, returned))

    def on_result(self, request, result):
        name = request.arguments.decode()
        if request.method == "write" or (request.is_durable and request.method != "read"):
            self.require(name in self.results, 2, f"{name} was acknowledged, but not committed")
        self.require(self.results.get(name, result) == result, 2, f"{name} has returned another result")

    def on_error(self, request):
        """Note that no run of a call may commit, up to the one that has seen this error."""
        name = request.arguments.decode()
        self._failed_epochs[name] = max(request.origin.epoch, self._failed_epochs.get(name, 0))

    def finish(self):
        for name, epoch in self._failed_epochs.items():
            has_committed = self._committed_epochs.get(name, epoch + 1) <= epoch
            self.require(not has_committed, 2, f"{name} has failed, and yet committed")
        violation = check(self.history, LastWriter())
        self.require(violation is None, 1, violation)
