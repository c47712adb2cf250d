"""The I/O-free channel core, checked with readable transcripts and generated histories."""

import random

import pytest

from wetware.base.quota import Quota
from wetware.errors import LimitError, LocalError
from wetware.services.channels.core.channel import (
    BLOCKED_CALLS_QUOTA,
    BYTES_QUOTA,
    Case,
    Channel,
    Operation,
    cancel_operation,
    start_operation,
)


def quota(size=1 << 30, calls=1 << 20):
    return Quota({BYTES_QUOTA: size, BLOCKED_CALLS_QUOTA: calls})


class Bench:
    """Channels and named operations. `do` returns the completed operations as text."""

    def __init__(self, **capacities):
        self.quota = quota()
        self.channels = {name: Channel(capacity, self.quota) for name, capacity in capacities.items()}
        self.operations = {}
        self.items = {}

    def do(self, text):
        """Start an operation: `NAME: CHANNEL!VALUE | CHANNEL? …`. Receives `on approval` need an `accept`."""
        verb, _, rest = text.partition(" ")
        if verb.endswith(":"):
            cases = []
            for word in rest.removesuffix(" on approval").split(" | "):
                channel, mark, value = word.partition("!") if "!" in word else word.partition("?")
                cases.append(Case(self.channels[channel], value if mark == "!" else None, 1))
            operation = Operation(cases, provisional=rest.endswith(" on approval"))
            self.operations[verb[:-1]] = operation
            outcomes = start_operation(operation)
        elif verb in ("accept", "return"):
            item = self.items.pop(rest)
            outcomes = (item.channel.confirm_receipt if verb == "accept" else item.channel.requeue)(item)
        elif verb == "withdraw":
            outcomes = cancel_operation(self.operations[rest])
        else:
            outcomes = getattr(self.channels[rest], verb)()
        return ", ".join(map(self.say, outcomes))

    def say(self, outcome):
        name = next(name for name, each in self.operations.items() if each is outcome.operation)
        if outcome.item is not None:
            self.items[name] = outcome.item
            return f"{name} got {outcome.item.value}"
        return f"{name} {outcome.how}"


def tell(bench, text):
    """Run each line as a command, and check the completions listed after `->`."""
    for line in filter(None, map(str.strip, text.splitlines())):
        what, _, outcome = line.partition(" -> ")
        assert bench.do(what) == outcome, line


def test_unbuffered_channel_pairs_senders_and_receivers_in_order():
    tell(
        Bench(c=0),
        """
        s1: c!one
        s2: c!two
        r1: c? -> r1 got one, s1 sent
        r2: c? -> r2 got two, s2 sent
        r3: c?
        r4: c?
        s3: c!three -> r3 got three, s3 sent
        s4: c!four -> r4 got four, s4 sent
        """,
    )


def test_buffered_channel_blocks_when_full_and_drains_after_close():
    tell(
        Bench(c=2),
        """
        s1: c!1 -> s1 sent
        s2: c!2 -> s2 sent
        s3: c!3
        r1: c? -> r1 got 1, s3 sent
        close c
        s4: c!4 -> s4 closed
        r2: c? -> r2 got 2
        r3: c? -> r3 got 3
        r4: c? -> r4 closed
        """,
    )


def test_waiting_operations_fail_when_the_channel_is_closed():
    bench = Bench(c=0, d=0)
    tell(bench, "s: c!1\nr: d?\nclose c -> s closed\nclose d -> r closed")
    with pytest.raises(LocalError, match="already closed"):
        bench.do("close c")


def test_select_completes_exactly_one_case():
    tell(
        Bench(a=0, b=0, c=1),
        """
        x: a? | b? | c?
        s1: b!1 -> x got 1, s1 sent
        s2: a!2
        s3: c!3 -> s3 sent
        y: a? | c? -> y got 2, s2 sent
        z: a!4 | b!5
        r1: b? -> r1 got 5, z sent
        r2: a?
        w: c? | a!6 -> w got 3
        """,
    )


def test_two_selects_pair_with_each_other():
    tell(Bench(a=0, b=0), "x: a!1 | b?\ny: a? | b!2 -> y got 1, x sent\nr: a?\ns: b!3")


def test_send_case_of_a_select_never_matches_a_receive_case_of_the_same_select():
    tell(Bench(a=0), "x: a!1 | a?\ny: a!2 | a? -> x got 2, y sent")


def test_redelivered_value_keeps_its_position_in_the_queue():
    tell(
        Bench(c=2),
        """
        s1: c!1 -> s1 sent
        s2: c!2 -> s2 sent
        r1: c? on approval -> r1 got 1
        r2: c? on approval -> r2 got 2
        return r2
        return r1
        r3: c? on approval -> r3 got 1
        accept r3
        r4: c? -> r4 got 2
        """,
    )


def test_unbuffered_send_waits_for_acknowledgement():
    tell(
        Bench(a=0, b=0),
        """
        x: a!1 | b!2
        r1: a? on approval -> r1 got 1
        r2: b?
        return r1 -> r2 got 2, x sent
        y: a!3
        r3: a? on approval -> r3 got 3
        accept r3 -> y sent
        """,
    )


@pytest.mark.search
def test_close_is_reported_only_after_unacknowledged_values_are_redelivered():
    tell(
        Bench(c=1),
        """
        s1: c!1 -> s1 sent
        r1: c? on approval -> r1 got 1
        close c
        r2: c?
        r3: c?
        return r1 -> r2 got 1, r3 closed
        """,
    )


def test_withdrawn_operations_are_skipped():
    tell(
        Bench(c=0),
        """
        s1: c!1
        s2: c!2
        withdraw s1
        r1: c? -> r1 got 2, s2 sent
        r2: c?
        withdraw r2
        s3: c!3
        r3: c? on approval -> r3 got 3
        withdraw s3
        return r3
        r4: c?
        """,
    )


def test_channel_operation_fails_when_all_senders_or_all_receivers_are_gone():
    tell(Bench(c=1), "s1: c!1 -> s1 sent\non_senders_gone c\nr1: c? -> r1 got 1\nr2: c? -> r2 abandoned")
    bench = Bench(c=1)
    tell(bench, "s1: c!1 -> s1 sent\ns2: c!2\non_receivers_gone c -> s2 abandoned\ns3: c!3 -> s3 abandoned")
    assert set(bench.quota.used.values()) == {0}


def test_pending_operations_and_bytes_are_limited():
    channel = Channel(5, quota(size=3, calls=2))
    start_operation(Operation([Case(channel, "x", 2)]))
    with pytest.raises(LimitError, match="bytes in channels"):
        start_operation(Operation([Case(channel, "x", 2)]))
    start_operation(Operation([Case(channel)]))
    start_operation(Operation([Case(channel)]))
    other = Channel(0, channel._quota)
    start_operation(Operation([Case(other)]))
    with pytest.raises(LimitError, match="waiting channel operations"):
        start_operation(Operation([Case(other), Case(other)]))
    assert channel._quota.used == {BYTES_QUOTA: 0, BLOCKED_CALLS_QUOTA: 2}


# --- generated histories ---
class History:
    """Random operations on a few channels. After each step, no operation that could complete is pending."""

    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.quota = quota()
        self.channels = [Channel(self.rng.choice((0, 0, 1, 3)), self.quota) for _ in range(3)]
        self.closed = set()
        self.waiting, self.approving = [], []
        self.sent, self.got, self.ended = {}, [], set()
        self.last = {}

    def step(self):
        rng = self.rng
        match rng.randrange(12):
            case 0 if self.waiting:
                operation = rng.choice(self.waiting)
                self.waiting.remove(operation)
                self.ended.add(operation)
                self.take(cancel_operation(operation))
            case 1 | 2 | 3 if self.approving:
                item = self.approving.pop(rng.randrange(len(self.approving)))
                if rng.random() < 0.5:
                    self.got.append(item.value)
                    self.take(item.channel.confirm_receipt(item))
                else:
                    self.take(item.channel.requeue(item))
            case 4 if rng.random() < 0.02:
                channel = rng.choice(self.channels)
                if channel not in self.closed:
                    self.closed.add(channel)
                    self.take(channel.close())
            case _:
                cases = []
                for _ in range(rng.choice((1, 1, 1, 2, 3))):
                    channel = rng.choice(self.channels)
                    value = len(self.sent) if rng.random() < 0.5 else None
                    if value is not None:
                        self.sent[value] = channel
                    cases.append(Case(channel, value, 1))
                operation = Operation(cases, provisional=rng.random() < 0.3)
                self.waiting.append(operation)
                self.take(start_operation(operation))

    def take(self, outcomes):
        for operation, case, how, item in outcomes:
            assert operation not in self.ended, "it has ended before"
            self.ended.add(operation)
            self.waiting.remove(operation)
            assert case in operation.cases
            assert (how == "received") == (item is not None)
            if how == "closed":
                assert case.channel in self.closed
            if item is not None:
                assert case.value is None
                assert item.channel is case.channel is self.sent[item.value]
                self.approving.append(item) if operation.provisional else self.got.append(item.value)
        self.check()

    def check(self):
        assert len(self.got) == len(set(self.got)), "a value came twice"
        for channel in self.channels:
            free = [i for i in channel._items.values() if not i.taken]
            free = [i for i in free if i.sender is None or i.sender.operation.is_waiting]
            receivers = [c.operation for c in channel._receivers if c.operation.is_waiting]
            blocked = [i for i in free if i.sender is not None]
            pairs = [
                (r, i) for r in receivers for i in free if i.sender is None or i.sender.operation is not r
            ]
            assert not pairs, "a receiver waits beside a value"
            assert len(channel) <= channel._capacity
            if channel in self.closed:
                assert not blocked
                assert not receivers or channel._items
            else:
                assert not blocked or len(channel) == channel._capacity, (
                    "a sender waits beside an empty place"
                )

    def finish(self):
        """Close and drain the channels, and check that every sent value was received."""
        for channel in self.channels:
            if channel not in self.closed:
                self.closed.add(channel)
                self.take(channel.close())
        for _ in range(10_000):
            if self.approving:
                item = self.approving.pop()
                self.got.append(item.value)
                self.take(item.channel.confirm_receipt(item))
            elif waits := [channel for channel in self.channels if channel._items]:
                operation = Operation([Case(waits[0])])
                self.waiting.append(operation)
                self.take(start_operation(operation))
            else:
                break
        assert not self.waiting
        assert set(self.quota.used.values()) == {0}


@pytest.mark.slow
@pytest.mark.seeds(range(60), quick=20)
def test_generated_histories_keep_channel_invariants(seed):
    history = History(seed)
    for _ in range(600):
        history.step()
    history.finish()
    assert len(history.got) > 20


@pytest.mark.slow
@pytest.mark.parametrize("capacity", [0, 1, 7])
def test_values_arrive_in_order_despite_redeliveries(capacity):
    """Uses one sender and one receiver."""
    rng = random.Random(capacity)
    channel = Channel(capacity, quota())
    got, approving, sent = [], [], 0
    while len(got) < 2000:
        if rng.random() < 0.5:
            outcomes = start_operation(Operation([Case(channel, sent, 1)]))
            sent += 1
        elif approving:
            item = approving.pop()
            if rng.random() < 0.6:
                got.append(item.value)
                outcomes = channel.confirm_receipt(item)
            else:
                outcomes = channel.requeue(item)
        elif not channel._receivers:
            outcomes = start_operation(Operation([Case(channel)], provisional=True))
        else:
            continue
        approving += [outcome.item for outcome in outcomes if outcome.item is not None]
    assert got == list(range(2000))


@pytest.mark.interpreted
def test_receive_does_not_scan_provisionally_taken_values(monkeypatch):
    bench, visited = Bench(c=100), []
    for number in range(100):
        bench.do(f"s{number}: c!{number}")
    monkeypatch.setattr(
        f"{Channel.__module__}._is_available", lambda item: visited.append(item) or not item.taken
    )
    for number in range(99):
        bench.do(f"r{number}: c? on approval")
    assert len(visited) < 200
    for number in (7, 3, 5):
        bench.do(f"return r{number}")
    assert [bench.do("r: c?") for _ in range(4)] == [f"r got {number}" for number in (3, 5, 7, 99)]
