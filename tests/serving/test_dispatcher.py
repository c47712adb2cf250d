"""Which process gets which request."""

from wetware.serving.core.dispatcher import Dispatcher, Place


def places(dispatcher, count):
    made = [Place() for _ in range(count)]
    for place in made:
        assert dispatcher.add(place) == []
    return made


def test_requests_go_to_who_is_free():
    dispatcher = Dispatcher()
    first, second = places(dispatcher, 2)
    assert dispatcher.offer("a") is first
    assert dispatcher.offer("b") is second
    assert dispatcher.offer("c") is None, "both may be busy"
    assert dispatcher.free(second) == ["c"]
    assert dispatcher.free(first) == []
    assert dispatcher.offer("d") is first


def test_of_several_the_one_with_the_fewest_requests():
    dispatcher = Dispatcher()
    first, second = places(dispatcher, 2)
    assert dispatcher.offer("waits for an hour") is first
    assert dispatcher.free(first) == []
    assert dispatcher.offer("b") is second
    assert dispatcher.free(second) == []
    second.open -= 1
    assert dispatcher.offer("c") is second


def test_who_loops_holds_up_what_it_was_given_alone():
    dispatcher = Dispatcher()
    _looping, other = places(dispatcher, 2)
    dispatcher.offer("loops")
    answered = [number for number in range(20) if dispatcher.offer(number) is other]
    while given := dispatcher.free(other):
        answered += given
    assert answered == list(range(20))


def test_those_that_wait_are_shared_out():
    dispatcher = Dispatcher()
    first, second = places(dispatcher, 2)
    for number in range(12):
        dispatcher.offer(number)
    first.took(1, 0.001)
    second.took(1, 0.001)
    assert dispatcher.free(first) == [2, 3, 4, 5, 6]
    assert dispatcher.free(second) == [7, 8, 9]
    assert dispatcher.free(first) == [10]


def test_who_is_slow_gets_one_at_a_time():
    dispatcher = Dispatcher()
    (place,) = places(dispatcher, 1)
    for number in range(30):
        dispatcher.offer(number)
    place.took(2, 1.0)
    assert dispatcher.free(place) == [1]
    place.took(1, 0.0125)
    assert dispatcher.free(place) == [2, 3, 4, 5]
    place.took(1, 0)
    assert len(dispatcher.free(place)) == 16


def test_what_waits_for_the_first_process():
    dispatcher = Dispatcher()
    assert dispatcher.offer("a") is None
    assert dispatcher.offer("b") is None
    assert dispatcher.withdraw("a")
    assert not dispatcher.withdraw("a")
    assert dispatcher.add(Place()) == ["b"]


def test_one_request_a_process():
    dispatcher = Dispatcher(once=True)
    first, second = places(dispatcher, 2)
    assert dispatcher.offer("a") is first
    assert dispatcher.offer("b") is second
    assert dispatcher.offer("c") is None
    assert dispatcher.free(first) == [], "it has had one"
    third = Place()
    assert dispatcher.add(third) == ["c"]
    assert dispatcher.places == []


def test_a_process_that_has_ended_gets_nothing():
    dispatcher = Dispatcher()
    first, second = places(dispatcher, 2)
    dispatcher.remove(first)
    dispatcher.remove(first)
    assert dispatcher.offer("a") is second
    assert dispatcher.offer("b") is None
    assert dispatcher.free(first) == []
