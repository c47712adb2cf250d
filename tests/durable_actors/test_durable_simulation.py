"""Holds the real hosts, callers, postmen and sweeps to the invariants of durable actors, in virtual time.

1. Each key's history is linearizable, including reads and deletions.
2. An acknowledged call commits once. A method's error commits no change, even later.
3. State, receipt, messages and events commit together.
4. Every message commits once and in order, or is cancelled or fails with a listed error. None runs early.
5. Streams have no gap or duplicate.
6. A call reaches only its key, and a read-only one commits nothing. `test_capabilities.py` tests the handles.
7. Planned changes fail no call and repeat no turn.
8. After healing, every call ends, and receipts and locks drain.
9. A retried job or message makes no change twice, even with other arguments or through other keys. A job gets
   no stale reply after its last change.
10. Each run of a method reads the rows that belong to its state. Those of deleted keys go.
"""

from collections import Counter
from dataclasses import replace

import pytest
from simulated_world import RANDOM_FAULTS, simulate

from wetware.durable_actors.caller import OUTAGE_SECONDS, Caller
from wetware.durable_actors.core import routing, turn
from wetware.durable_actors.core.records import Message
from wetware.durable_actors.core.retry import Retry
from wetware.durable_actors.core.row_view import RowView
from wetware.durable_actors.node import class_host, mail_follower, sweeper

pytestmark = [pytest.mark.interpreted, pytest.mark.search]
MAX_SEEDS_TO_FIND_A_VIOLATION = 400
RECEIPT_FOR = turn._receipt_for
RESPONSE_TO = Caller.response_to


def forget_replaced_rows(view, expected, version, _replaced, on_commit=RowView.on_commit):
    on_commit(view, expected, version, {})


@pytest.mark.seeds(range(2000), quick=12)
def test_invariants_hold_under_faults(seed):
    assert simulate(seed).violations == []


@pytest.mark.seeds(range(500), quick=4)
def test_planned_changes_fail_no_call_and_repeat_no_turn(seed):
    assert simulate(seed, is_planned=True).violations == []


@pytest.mark.seeds(range(500), quick=3)
def test_invariants_hold_if_nodes_read_alarms_only_when_they_are_near(seed, monkeypatch):
    monkeypatch.setattr(mail_follower, "MAX_HELD_MESSAGES", 0)
    monkeypatch.setattr(mail_follower, "HOLD_SECONDS", 2.0)
    monkeypatch.setattr(mail_follower, "SAVE_SECONDS", 1.0)
    assert simulate(seed).violations == []


@pytest.mark.seeds(range(1000), quick=6)
def test_rows_are_never_torn(seed):
    assert simulate(seed, has_rows=True).violations == []


@pytest.mark.slow
@pytest.mark.parametrize("change", [("covers", lambda *_: True), ("on_commit", forget_replaced_rows)])
def test_rows_are_torn_without_a_safeguard(change, monkeypatch):
    monkeypatch.setattr(RowView, *change)
    histories = (simulate(seed, has_rows=True) for seed in range(MAX_SEEDS_TO_FIND_A_VIOLATION))
    assert any(invariant == 10 for each in histories for invariant, _ in each.violations)


def test_same_seed_gives_the_same_history():
    assert simulate(1).history == simulate(1).history


@pytest.mark.slow
def test_histories_reach_every_fault_and_outcome():
    counts = sum((simulate(seed).counts for seed in range(40)), Counter())
    expected = {*RANDOM_FAULTS, *(status.name for status in turn.Status)}
    expected |= {"kill", "freeze", "confuse", "fill", "set_clock", "update", "scale", "lock", "LimitError"}
    expected |= {"void message", "failed message", "cancelled message", "event", "trimmed stream"}
    expected |= {"message that has outlasted an outage", "released receipt", "released held"}
    expected |= {"withheld call", "rerun of a stale call"}
    expected |= {f"awaited call: {each}" for each in ("ok", "RuntimeError", "TimeoutError")}
    assert expected - counts.keys() == set()


def without_expectation(*parts):
    """Return a change after which commits no longer expect the records with one of these in their keys."""

    def writes_for(*arguments):
        if (writes := turn.writes_for(*arguments)) is None:
            return None
        kept = {key: each for key, each in writes.expect.items() if not any(part in key for part in parts)}
        return writes._replace(expect=kept)

    return class_host, "writes_for", writes_for


def writes_as_for_a_first_attempt(request, *others):
    return turn.writes_for(request._replace(is_repeated=False), *others)


def writes_for_the_last_link(request, *others):
    origin = request.origin._replace(links=request.origin.links[-1:])
    return turn.writes_for(request._replace(origin=origin), *others)


def error_receipt_with(**fields):
    """Return a change after which an error's receipt stops other attempts than the right ones."""
    real = turn._receipt_for

    def receipt_for(request, outcome):
        origin = request.origin._replace(epoch=fields.get("epoch", request.origin.epoch))
        return real(request._replace(attempt=fields.get("attempt", request.attempt), origin=origin), outcome)

    return turn, "_receipt_for", receipt_for


async def releasing_any_receipt(caller, request, *_):
    response = await RESPONSE_TO(caller, request, OUTAGE_SECONDS)
    receipt = f"{request.name}/receipt/{request.stamp:020}-{request.id}"
    return response._replace(receipts=(*response.receipts, receipt))


def receipt_as_for_a_change(request, outcome):
    return RECEIPT_FOR(request, outcome._replace(state=b"changed"))


async def never_repeats(*_):
    return False


REMOVED_SAFEGUARDS = {
    "the key's version": (without_expectation("/key/"), {1, 3, 4}),
    "the expected receipt": (without_expectation("/receipt/", "/held/"), {1, 2}),
    "a repeated call writes": ((class_host, "writes_for", writes_as_for_a_first_attempt), {1, 2}),
    "an error stops earlier attempts": (error_receipt_with(attempt=0), {1, 2}),
    "an error lets later runs pass": (error_receipt_with(epoch=1 << 60), {2}),
    "swept": ((sweeper, "replace", lambda record, swept: replace(record)), {1, 2}),
    "a repeated call keeps its receipt": ((Caller, "response_to", releasing_any_receipt), {1, 2}),
    "a retry is compared": ((Retry, "add_earlier", lambda *_: None), {9}),
    "a change is listed for all callers": ((class_host, "writes_for", writes_for_the_last_link), {9}),
    "a change marks its key": ((turn, "_marks", lambda *_: {}), {9}),
    "a stale receipt is ignored": ((turn, "_receipt_for", receipt_as_for_a_change), {9}),
    "a job's claim": (without_expectation("work/"), {2}),
    "a message's claim": (without_expectation("actor-mail/"), {2, 4}),
    "held receipts last": ((sweeper, "_can_repeat", never_repeats), {2}),
    "the order of messages": ((Message, "sent_at", lambda _message, version: version), {4}),
    "the handover lock": ((class_host.ClassHost, "on_routes_changed", lambda _host: None), {7}),
    "the handover delay": ((routing, "HANDOVER_SECONDS", 0.0), {7}),
}
RARELY_NEEDED = {"a change is listed for all callers", "a change marks its key"}
"""Their search takes long. `test_retry_histories.py` scripts their cases."""


@pytest.mark.slow
@pytest.mark.parametrize(
    "safeguard",
    [
        pytest.param(each, marks=[pytest.mark.nightly] * (each in RARELY_NEEDED))
        for each in REMOVED_SAFEGUARDS
    ],
)
def test_removing_a_safeguard_violates_an_invariant(safeguard, monkeypatch):
    change, invariants = REMOVED_SAFEGUARDS[safeguard]
    monkeypatch.setattr(*change)
    assert any(
        invariant in invariants
        for seed in range(MAX_SEEDS_TO_FIND_A_VIOLATION)
        for invariant, _ in simulate(seed, is_planned=7 in invariants).violations
    )
