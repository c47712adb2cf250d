"""Dispatching requests to processes."""

from wetware.serving.core.dispatcher import Dispatcher, WorkerSlot


def slots(dispatcher, count):
    made = [WorkerSlot() for _ in range(count)]
    for place in made:
        assert dispatcher.add(place) == []
    return made


def test_request_goes_to_an_idle_process_or_waits_until_one_is_idle():
    dispatcher = Dispatcher()
    first, second = slots(dispatcher, 2)
    assert dispatcher.assign_or_enqueue("a") is first
    assert dispatcher.assign_or_enqueue("b") is second
    assert dispatcher.assign_or_enqueue("c") is None, "both may be busy"
    assert dispatcher.next_batch(second) == ["c"]
    assert dispatcher.next_batch(first) == []
    assert dispatcher.assign_or_enqueue("d") is first


def test_process_with_the_fewest_requests_is_preferred():
    dispatcher = Dispatcher()
    first, second = slots(dispatcher, 2)
    assert dispatcher.assign_or_enqueue("waits for an hour") is first
    assert dispatcher.next_batch(first) == []
    assert dispatcher.assign_or_enqueue("b") is second
    assert dispatcher.next_batch(second) == []
    second.open -= 1
    assert dispatcher.assign_or_enqueue("c") is second


def test_stuck_process_delays_only_its_own_requests():
    dispatcher = Dispatcher()
    _looping, other = slots(dispatcher, 2)
    dispatcher.assign_or_enqueue("loops")
    answered = [number for number in range(20) if dispatcher.assign_or_enqueue(number) is other]
    while given := dispatcher.next_batch(other):
        answered += given
    assert answered == list(range(20))


def test_queued_requests_are_shared_among_processes():
    dispatcher = Dispatcher()
    first, second = slots(dispatcher, 2)
    for number in range(12):
        dispatcher.assign_or_enqueue(number)
    first.record_latency(1, 0.001)
    second.record_latency(1, 0.001)
    assert dispatcher.next_batch(first) == [2, 3, 4, 5, 6]
    assert dispatcher.next_batch(second) == [7, 8, 9]
    assert dispatcher.next_batch(first) == [10]


def test_slow_process_gets_one_request_at_a_time_and_a_fast_process_gets_batches():
    dispatcher = Dispatcher()
    (place,) = slots(dispatcher, 1)
    for number in range(30):
        dispatcher.assign_or_enqueue(number)
    place.record_latency(2, 1.0)
    assert dispatcher.next_batch(place) == [1]
    place.record_latency(1, 0.0125)
    assert dispatcher.next_batch(place) == [2, 3, 4, 5]
    place.record_latency(1, 0)
    assert len(dispatcher.next_batch(place)) == 16


def test_requests_queue_until_the_first_process_starts():
    dispatcher = Dispatcher()
    assert dispatcher.assign_or_enqueue("a") is None
    assert dispatcher.assign_or_enqueue("b") is None
    assert dispatcher.remove_queued_request("a")
    assert not dispatcher.remove_queued_request("a")
    assert dispatcher.add(WorkerSlot()) == ["b"]


def test_once_option_sends_only_one_request_to_each_process():
    dispatcher = Dispatcher(once=True)
    first, second = slots(dispatcher, 2)
    assert dispatcher.assign_or_enqueue("a") is first
    assert dispatcher.assign_or_enqueue("b") is second
    assert dispatcher.assign_or_enqueue("c") is None
    assert dispatcher.next_batch(first) == [], "it has had one"
    third = WorkerSlot()
    assert dispatcher.add(third) == ["c"]
    assert dispatcher.slots == []


def test_removed_process_gets_no_requests():
    dispatcher = Dispatcher()
    first, second = slots(dispatcher, 2)
    dispatcher.remove(first)
    dispatcher.remove(first)
    assert dispatcher.assign_or_enqueue("a") is second
    assert dispatcher.assign_or_enqueue("b") is None
    assert dispatcher.next_batch(first) == []
