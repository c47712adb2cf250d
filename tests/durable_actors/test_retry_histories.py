"""Scripted histories of retried work on simulated nodes, with the real comparison of its calls."""

import asyncio
import contextlib
import itertools
import random
import tracemalloc
import weakref
from collections import Counter
from types import SimpleNamespace

import pytest
from simulated_nodes import KEYS, SETTINGS, awaited_call, job_attempt, turn_calls
from simulated_world import World
from virtual_time import in_virtual_time

from wetware.base.guest_protocol.attempts import WITHHELD, call_checksum
from wetware.base.guest_protocol.turns import MAX_EFFECTS
from wetware.durable_actors.core.records import (
    FAILING_ATTEMPTS,
    Change,
    ClassKeys,
    Head,
    Message,
    digest_of,
    joined,
    split,
)
from wetware.durable_actors.core.retry import Retry
from wetware.durable_actors.core.turn import (
    Link,
    Origin,
    Outcome,
    Outgoing,
    Reply,
    Request,
    Response,
    Seen,
    Status,
    failure,
    frees_space,
    within_limits,
    writes_for,
)
from wetware.durable_actors.core.turn_queue import MAX_DEPTH
from wetware.durable_actors.node.class_host import LocalReplica
from wetware.durable_actors.wire import read_response
from wetware.errors import LimitError, WetwareError
from wetware.kv.core.transaction import Transaction
from wetware.schema import actors_capnp
from wetware.work.core.call_keys import WorkClaim
from wetware.work.core.replicas import ReadyReplica, RunId

pytestmark = pytest.mark.search

RUN = RunId(0, 1)
JOB = f"work/{KEYS.account}/queue/job/a"
MAIL = KEYS.mail + digest_of("message")
CHANGE = Outcome(Reply(b"true"), b"changed")
REFUSAL = Outcome(Reply(b"false"))


class Stage:
    """Runs the functions in `methods` as turns. Each gets a function for its own calls, and its argument.

    Attributes:
        changes: the committed calls that have changed a key, as `METHOD(ARGUMENT)`.
    """

    def __init__(self, **methods):
        self.world = World(random.Random(0), is_planned=True)
        self.world.ledger.on_commit = self._on_commit
        self.methods = {"pay": pay, **methods}
        self.changes = []
        self.x, self.y, _ = self.world.nodes.values()
        for node in self.x, self.y:
            node.host.replicas[RUN] = LocalReplica(SETTINGS, SimpleNamespace(run=self._runner(node)))
        self.route(self.x, self.x, self.y)

    def route(self, owner, *nodes):
        for node in nodes:
            node.see([ReadyReplica(RUN.slot, owner.name, RUN.fence, owner.lease)])

    def _on_commit(self, intent, *_):
        if intent.outcome.changes_key:
            self.changes.append(f"{intent.request.method}({intent.request.arguments.decode()})")

    def _runner(self, node):
        async def run(turn):
            calls = turn_calls(node, turn)

            def call(key, method, argument=""):
                return awaited_call(node, calls, key, method, argument.encode())

            call.attempt = calls._running_attempt()
            try:
                outcome = await self.methods[turn.request.method](call, turn.request.arguments.decode())
            except WetwareError as error:
                outcome = failure(str(error), "RuntimeError")
            return calls.with_awaited(outcome)

        return run

    def attempt(self):
        """End the job's claim, and return the function for the calls of its next attempt."""
        claim = WorkClaim(JOB, self.world.write({JOB: b"claim"}), "run")
        attempt, counts = job_attempt(self.y, claim), Counter()

        async def call(key, method, argument=""):
            request = Request(
                KEYS.name, key, method, argument.encode(), "", origin=Origin(claim, claim.version)
            )
            if (call_id := attempt.retry.take_withheld_id(request)) is None:
                counts[key, method, argument] += 1
                call_id = digest_of(key, method, argument, counts[key, method, argument])
            return await attempt.call(request._replace(id=call_id), 60)

        call.attempt = attempt
        return call

    def send(self, key, method):
        self.world.write({MAIL: joined(Message(KEYS.name, key, method, "Cell/sender"))})
        self.world.store._notify_watchers()

    def message(self):
        found = self.world.ledger.stored(MAIL)
        return found and split(Message, found.value)[0]

    def held(self):
        return {item.key: len(item.value) for item in self.world.ledger.stored_under(KEYS.held)}


async def pay(_call, _argument):
    return CHANGE


def in_turn(*outcomes):
    """Return a method with these outcomes, of which the last one stays."""
    following = itertools.chain(outcomes, itertools.repeat(outcomes[-1]))

    async def method(_call, _argument):
        return next(following)

    return method


# --- errors before a change
@pytest.mark.parametrize("reads", [False, True])
@in_virtual_time
async def test_error_that_the_program_has_made_up_for_is_not_run_again(reads):
    stage = Stage(pay=in_turn(failure("the provider is away"), CHANGE), read=in_turn(REFUSAL))
    for _ in range(3):
        call = stage.attempt()
        if reads:
            await call("a", "read")
        assert (await call("a", "pay", "card")).message == "the provider is away"
        assert not (await call("a", "pay", "card")).raised
    assert stage.changes == ["pay(card)"]


@in_virtual_time
async def test_error_before_a_change_with_other_arguments_is_neither_replayed_nor_run_before_it():
    stage = Stage(pay=in_turn(failure("the provider is away"), CHANGE))
    for raised in "ValueError", WITHHELD, WITHHELD:
        call = stage.attempt()
        assert [(await call("a", "pay", each)).raised for each in ("card", "bank")] == [raised, ""]
    assert stage.changes == ["pay(bank)"]
    assert not (await call("a", "pay", "card")).raised
    assert stage.changes == ["pay(bank)", "pay(card)"]


@in_virtual_time
async def test_error_beside_a_concurrent_change_runs_again_once_that_is_repeated():
    stage = Stage(pay=in_turn(failure("the provider is away"), CHANGE))
    call = stage.attempt()
    replies = await asyncio.gather(call("a", "pay", "1"), call("a", "pay", "2"))
    assert [each.raised for each in replies] == ["ValueError", ""]
    call = stage.attempt()
    assert [(await call("a", "pay", each)).raised for each in "121"] == [WITHHELD, "", ""]
    assert stage.changes == ["pay(2)", "pay(1)"]


@in_virtual_time
async def test_call_that_never_arrived_is_withheld_if_the_program_has_made_up_for_it():
    stage = Stage(read=in_turn(REFUSAL))
    call = stage.attempt()
    stage.world.store.full = True
    with pytest.raises(LimitError):
        await call("a", "pay")
    stage.world.store.full = False
    await call("a", "pay")
    call = stage.attempt()
    await call("a", "read")
    assert ((await call("a", "pay")).raised, stage.changes) == (WITHHELD, ["pay()"])


@in_virtual_time
async def test_message_that_meets_an_outage_during_a_withheld_call_is_retried():
    attempts = itertools.count()

    async def settle(call, _argument):
        attempt = next(attempts)
        if attempt > 0:
            await call("a", "pay", "new")  # it waits for its sibling
        if 0 < attempt < 8:
            return failure("the sibling's dependency is down", "TimeoutError")
        await call("a", "pay", "old")
        return failure("down", "TimeoutError") if attempt == 0 else await call("a", "pay", "new")

    stage = Stage(settle=settle)
    stage.send("order", "settle")
    await asyncio.sleep(600)
    assert stage.changes == ["pay(old)", "pay(new)"]


# --- undone work
async def report_undo(call, method="release"):
    await call.attempt.report_failure([[call_checksum(method, b"")]], [], has_given_up=False)


@pytest.mark.parametrize("is_booked", [False, True])
@in_virtual_time
async def test_refused_calls_are_not_changes_and_their_report_adds_no_record(is_booked):
    stage = Stage(release=pay)
    call = stage.attempt()
    if is_booked:
        await call("a", "pay")
    before = stage.held()
    stage.world.store.full = True
    for method in "pay", "release":
        with pytest.raises(LimitError):
            await call("a", method)
    stage.world.store.full = False  # a quota does not stop what is written to the reserve
    await report_undo(call)
    assert (call.attempt.awaited.dead_end, stage.held()) == ("", before)


@in_virtual_time
async def test_calls_of_unknown_outcome_that_have_not_committed_leave_no_record():
    stage = Stage(release=pay)
    call = stage.attempt()
    stage.x.unfrozen.clear()
    for method in "pay", "release":
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(call("a", method), 1)
    await report_undo(call)
    assert (call.attempt.awaited.dead_end, stage.held()) == ("", {})


@in_virtual_time
async def test_undone_work_is_marked_without_any_further_space():
    stage = Stage(release=pay)
    call = stage.attempt()
    await call("a", "pay")
    await call("a", "release")
    before = stage.held()
    await report_undo(call)
    assert "release may have undone pay" in call.attempt.awaited.dead_end
    assert stage.held() == before
    assert "--fresh" in (await stage.attempt()("a", "pay")).message


def forwarding(key, method, outcome=REFUSAL):
    """Return a method that awaits another key's."""

    async def forward(call, _argument):
        await call(key, method)
        return outcome

    return forward


@pytest.mark.parametrize("attempts", [1, 2])
@pytest.mark.parametrize(
    ("change", "undo", "is_undone"),
    [
        (("shop", "book"), ("seats", "release"), True),
        (("shop", "book_and_count"), ("seats", "release"), True),
        (("seats", "pay"), ("shop", "cancel"), True),
        (("shop", "book"), ("desk", "cancel"), True),
        (("shop", "pay"), ("seats", "release"), False),
    ],
)
@in_virtual_time
async def test_call_that_has_changed_another_key_counts_as_a_change_of_any(change, undo, is_undone, attempts):
    stage = Stage(
        book=forwarding("seats", "pay"),
        book_and_count=forwarding("seats", "pay", CHANGE),
        cancel=forwarding("seats", "release"),
        release=pay,
    )
    for _ in range(attempts):
        call = stage.attempt()
        await call(*change)
    await call(*undo)
    await report_undo(call, undo[1])
    assert bool(call.attempt.dead_end) == is_undone
    assert bool((await stage.attempt()(*change)).raised) == is_undone


@in_virtual_time
async def test_call_that_is_refused_after_it_has_changed_another_key_still_counts():
    async def book(call, _argument):
        await call("seats", "pay")
        stage.world.store.full = True
        return CHANGE

    stage = Stage(book=book, release=pay)
    call = stage.attempt()
    with pytest.raises(WetwareError, match="the store is full"):
        await call("shop", "book")
    stage.world.store.full = False
    await call("seats", "release")
    await report_undo(call)
    assert "release may have undone book" in call.attempt.dead_end


@in_virtual_time
async def test_undo_that_is_refused_after_it_has_changed_another_key_still_counts():
    async def cancel(call, _argument):
        await call("seats", "release")
        stage.world.store.full = True
        return CHANGE

    stage = Stage(cancel=cancel, release=pay)
    call = stage.attempt()
    await call("seats", "pay")
    with pytest.raises(WetwareError, match="the store is full"):
        await call("shop", "cancel")
    stage.world.store.full = False
    await report_undo(call, "cancel")
    assert "cancel may have undone pay" in call.attempt.dead_end


@in_virtual_time
async def test_error_of_a_turn_that_has_undone_its_work_stays_and_ends_only_a_caller_that_it_fails():
    async def book(call, _argument):
        await call("seats", "pay")
        await call("seats", "release")
        await report_undo(call)
        return failure("sold out")

    stage = Stage(book=book, release=pay)
    for _ in range(2):
        call = stage.attempt()
        assert (await call("trip", "book")).message == "sold out"
        assert (call.attempt.dead_end, call.attempt.awaited.has_changed) == ("", True)
    await call.attempt.report_failure([], [call_checksum("book", b"")], has_given_up=False)
    assert "book cannot be repeated" in call.attempt.dead_end
    assert stage.changes == ["pay()", "release()"]


# --- turns that never commit
@pytest.mark.parametrize("depth", [1, 3])
@in_virtual_time
async def test_change_through_a_turn_that_never_commits_is_not_made_again(depth):
    async def forward(call, argument):
        level, _, time = argument.partition("@")
        if int(level) > 1:
            return Outcome(await call(f"agent{level}", "forward", f"{int(level) - 1}@{time}"))
        reply = await call("a", "pay", time)
        await asyncio.sleep(100)
        return Outcome(reply)

    stage = Stage(forward=forward)
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(stage.attempt()("agent", "forward", f"{depth}@9:00"), 50)
    reply = await stage.attempt()("agent", "forward", f"{depth}@9:01")
    assert (reply.raised, stage.changes) == (WITHHELD, ["pay(9:00)"])


# --- two runs under one claim
async def overlap_runs(stage, is_paying):
    """Kill the node of a turn whose awaited call is running, and let the turn's next run start."""
    await is_paying.wait()
    stage.x.store.cut = True
    stage.x.delivering.cancel()
    stage.route(stage.y, stage.x, stage.y)
    await asyncio.sleep(600)


def staged_payment(**methods):
    """Return a stage whose key "a" is always on the node y, and takes a while to pay."""
    is_paying = asyncio.Event()

    async def pay_slowly(_call, _argument):
        is_paying.set()
        await asyncio.sleep(3)
        return CHANGE

    stage = Stage(pay=pay_slowly, **methods)
    for node in stage.x, stage.y:
        routes = node.host.routes
        at_y = ReadyReplica(RUN.slot, stage.y.name, RUN.fence, stage.y.lease)
        node.host.routes = SimpleNamespace(
            owner=lambda key, routes=routes, at_y=at_y: at_y if key == "a" else routes.owner(key),
            update=routes.update,
            handover_delay=lambda *_: 0,
        )
        node.host.on_routes_changed = lambda: None  # a dead node locks nothing
    return stage, is_paying


@pytest.mark.parametrize("way", ["direct", "after a read", "through a turn"])
@in_virtual_time
async def test_message_that_is_delivered_again_during_its_awaited_call_pays_once(way):
    times = map(str, itertools.count())

    async def settle(call, _argument):
        if way == "after a read":
            await call("a", "read")
            if stage.changes:
                return REFUSAL
        return Outcome(
            await call(*(["agent", "forward"] if way == "through a turn" else ["a", "pay"]), next(times))
        )

    async def forward(call, argument):
        return Outcome(await call("a", "pay", argument))

    stage, is_paying = staged_payment(settle=settle, forward=forward, read=in_turn(REFUSAL))
    stage.send("order", "settle")
    await overlap_runs(stage, is_paying)
    assert stage.changes == ["pay(0)"]


@in_virtual_time
async def test_turn_that_repeats_the_calls_of_an_overlapping_run_continues_without_an_error():
    async def settle(call, _argument):
        await call("a", "pay", "1")
        return Outcome(await call("a", "pay", "2"))

    stage, is_paying = staged_payment(settle=settle)
    stage.send("order", "settle")
    errors = set()

    async def watch():
        while (message := stage.message()) is not None:
            errors.add(message.error)
            await asyncio.sleep(0.1)

    await asyncio.gather(overlap_runs(stage, is_paying), asyncio.wait_for(watch(), 600))
    assert (stage.changes, errors) == (["pay(1)", "pay(2)"], {""})


# --- beside nodes of 0.5.0
def as_from_an_old_node(response):
    """Return a response as it is read if its sender knows neither receipts nor effects."""
    sent = actors_capnp.Response.new(reply={"result": response.reply.result})
    return read_response(sent) if response.status is Status.DONE else response


@in_virtual_time
async def test_turn_whose_awaited_call_an_old_node_has_answered_does_not_run_again():
    runs = []

    async def forward(call, _argument):
        runs.append(None)
        return Outcome(await call("a", "pay"))

    stage = Stage(forward=forward)
    real = stage.x.host.call

    async def call_here(request):
        if request.key != "a":
            return await real(request)
        return as_from_an_old_node(Response(Status.DONE, Reply(b"true")))

    stage.x.host.call = call_here
    for _ in range(2):
        await stage.attempt()("agent", "forward")
    assert len(runs) == 1


@in_virtual_time
async def test_refusal_during_an_upgrade_stays_because_an_unlisted_change_may_have_followed():
    stage = Stage(allow=in_turn(REFUSAL, CHANGE))
    for is_upgraded in False, False, True:
        stage.world.is_upgraded = is_upgraded
        assert (await stage.attempt()("a", "allow")).result == b"false"


@pytest.mark.parametrize("is_upgraded", [False, True])
@pytest.mark.parametrize("key", ["Jean Paul", "Jean\xa0Paul"])
def test_message_to_a_key_that_an_old_node_would_refuse_needs_the_upgrade(key, is_upgraded):
    request = Request(KEYS.name, "a", "greet", b"", digest_of())
    outcome = CHANGE._replace(messages=[Outgoing(KEYS.name, key, "hear", b"")])
    reply = within_limits(request, Seen(KEYS, request, {}, 1, is_upgraded=is_upgraded), outcome).reply
    assert ("0.6.0 on all nodes" in reply.message) == (not is_upgraded and "\xa0" in key)


# --- the size of a commit
@pytest.mark.parametrize("depth", [0, 2, MAX_DEPTH])
def test_largest_commit_fits_into_a_transaction_with_its_records_of_usage(depth):
    keys, key = ClassKeys("a" * 52, "c" * 64), "k" * 256
    change = Change(keys.name, key, "m" * 80, bytes(1000), 0).content()
    records = [f"{keys.name}/held/{digest_of(level)}/{digest_of()}" for level in range(depth + 1)]
    links = tuple(Link(each, change, digest_of(), 1) for each in records)
    origin = Origin(WorkClaim("w" * 600, 1, "r" * 100), depth=depth, links=links)
    request = Request(keys.name, key, "m" * 80, b"", digest_of(), origin=origin)
    head = SimpleNamespace(value=joined(Head(last=1000), b"state"), version=1)
    seen = Seen(keys, request, {keys.head(key): head}, 1, is_upgraded=True)

    def largest(outcomes):
        return next(each for each in outcomes if within_limits(request, seen, each) is each)

    busy = CHANGE._replace(kept_events=MAX_EFFECTS)
    busy = largest(busy._replace(events=[b"x"] * count) for count in range(MAX_EFFECTS, 0, -1))
    assert len(busy.events) == MAX_EFFECTS or depth > 2
    large = largest(CHANGE._replace(reply=Reply(bytes(size))) for size in range(1 << 20, 0, -512))
    # Each link adds records, so a deep call could fill the reserve by dropping one small event.
    assert frees_space(request, seen, CHANGE._replace(kept_events=999)) == (depth == 0)
    for outcome in busy, large:
        expect, put, delete = writes_for(request, seen, outcome, 0.0)
        usage = {f"{'u' * 100}{digest_of(each)}": b"1048576 " + each.encode() for each in put}
        Transaction(expect, put | usage, (*delete, *map(digest_of, delete))).check()


# --- memory
def test_calls_that_store_nothing_take_little_memory():
    retry = Retry()
    tracemalloc.start()
    try:
        for number in range(30_000):
            request = Request(KEYS.name, f"{number:0256}", "m" * 80, b"", digest_of(number))
            retry.on_read(request.name, f"{-number:0256}")
            retry.on_call(request)
            retry.on_error(request)
        size, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert size < 4 << 20


@in_virtual_time
async def test_undo_is_detected_after_more_calls_than_are_remembered(monkeypatch):
    monkeypatch.setattr("wetware.durable_actors.core.retry.MAX_REMEMBERED_CALLS", 2)
    stage = Stage(release=pay)
    call = stage.attempt()
    for key in "abcd":
        await call(key, "pay")
    await call("a", "release")
    await report_undo(call)
    assert "release may have undone pay" in call.attempt.dead_end


@in_virtual_time
async def test_idle_process_does_not_keep_its_last_attempt():
    node = Stage().x
    calls = turn_calls(node, SimpleNamespace(request=Request(KEYS.name, "a", "pay", b"", digest_of())))
    attempt = weakref.ref(calls._running_attempt())
    calls.set_turn(None)
    assert attempt() is None


# --- listed errors
@in_virtual_time
async def test_listed_error_after_an_outage_is_tried_five_times():
    outage = [failure("the provider is away")] * 7
    stage = Stage(settle=in_turn(*outage, Outcome(Reply(b"fields", "ValueError", "declined"))))
    stage.send("order", "settle")
    await asyncio.sleep(3600)
    assert (stage.message().has_failed, stage.message().attempts) == (True, len(outage) + FAILING_ATTEMPTS)


@in_virtual_time
async def test_failed_message_has_the_form_of_the_previous_release_during_an_upgrade():
    stage = Stage(settle=in_turn(Outcome(Reply(b"fields", "ValueError", "declined"))))
    stage.world.is_upgraded = False
    stage.send("order", "settle")
    while not stage.message().has_failed:
        assert stage.message().needs is None
        await asyncio.sleep(0.5)
    assert (stage.message().attempts, stage.message().needs) == (FAILING_ATTEMPTS, None)
