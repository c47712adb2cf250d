"""Scheduling of callbacks and writes around reads, on a manually stepped event loop."""

from collections import deque

import pytest

from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.turns import WriteBatcher


class Loop:
    """The loop methods that `WriteBatcher` uses, plus a record of reported errors."""

    def __init__(self):
        self._ready = deque()
        self.told = []

    def call_soon(self, what):
        self._ready.append(what)

    def call_exception_handler(self, context):
        self.told.append(context["exception"])

    def turn(self):
        for _ in range(len(self._ready)):
            self._ready.popleft()()


class Handle:
    """Stands in for `asyncio.Handle`."""

    def __init__(self, what):
        self._run = what
        self.stopped = False

    def __call__(self):
        self._run()

    def cancelled(self):
        return self.stopped


class Veiled(Loop):
    """A loop that hides its ready queue, like third-party loops."""

    def __getattribute__(self, name):
        if name == "_ready":
            raise AttributeError(name)
        return super().__getattribute__(name)

    def call_soon(self, what):
        object.__getattribute__(self, "_ready").append(what)

    @property
    def waiting(self):
        return object.__getattribute__(self, "_ready")


class Connection:
    def __init__(self, done):
        self.done = done

    def flush_pending_output(self):
        self.done.append("written")


@pytest.fixture
def loop():
    return Loop()


@pytest.fixture
def turns(loop):
    return WriteBatcher(loop, CallbackQueue(lambda: None))


def read(turns, *what):
    """Handle a read whose messages schedule these callbacks."""
    turns.reading = True
    for one in what:
        turns.call_soon(one)
    turns.reading = False
    turns.run_callbacks()


def test_callbacks_scheduled_during_a_read_run_in_order_right_after_the_read(loop, turns):
    done = []
    read(turns, lambda: done.append(1), lambda: (done.append(2), turns.call_soon(lambda: done.append(3))))
    assert done == [1, 2, 3]
    assert not loop._ready


def test_callback_scheduled_outside_a_read_runs_in_the_next_iteration(loop, turns):
    done = []
    turns.call_soon(lambda: done.append(1))
    assert not done
    loop.turn()
    assert done == [1]


def test_callback_already_queued_in_the_event_loop_runs_before_callbacks_scheduled_by_a_socket_read(
    loop, turns
):
    done = []
    loop.call_soon(lambda: done.append("another"))
    read(turns, lambda: done.append(1))
    assert not done
    loop.turn()
    assert done == ["another", 1]


def test_callbacks_queued_by_a_socket_read_wait_if_an_event_loop_callback_becomes_ready(loop, turns):
    done = []
    read(turns, lambda: loop.call_soon(lambda: done.append("another")), lambda: done.append(1))
    assert not done
    loop.turn()
    assert done == ["another", 1]


def last_read(turns, *ready):
    """Handle the last read of a loop iteration, whose messages wake tasks."""
    turns.begin_read()
    turns.reading = True
    for one in ready:
        turns._loop.call_soon(one)
    turns.reading = False
    turns.run_callbacks()


def test_tasks_woken_by_the_last_socket_read_of_a_loop_iteration_run_in_that_iteration(loop, turns):
    done = []

    def called():
        done.append("called")
        turns.write_soon(Connection(done))

    cancelled = Handle(lambda: done.append("cancelled"))
    cancelled.stopped = True
    last_read(turns, Handle(called), cancelled, Handle(lambda: done.append("another")))
    assert done == ["called", "another", "written"]
    assert not loop._ready


def test_task_woken_by_a_read_waits_its_turn_if_the_event_loop_has_other_callbacks(loop, turns):
    done = []
    loop.call_soon(Handle(lambda: done.append("another")))
    last_read(turns, Handle(lambda: done.append("woken")))
    assert not done
    loop.turn()
    assert done == ["another", "woken"]
    loop.call_soon(Handle(lambda: done.append("later")))
    turns.run_callbacks()  # outside a read, it is unknown whether others are waiting
    assert done == ["another", "woken"]


def test_tasks_that_wake_each_other_do_not_starve_the_loop(loop, turns):
    done = []

    def again():
        done.append(1)
        loop.call_soon(Handle(again))

    last_read(turns, Handle(again))
    assert 0 < len(done) < 100
    assert len(loop._ready) == 1


def test_self_rescheduling_callback_does_not_starve_the_loop(loop, turns):
    done = []

    def again():
        done.append(1)
        turns.call_soon(again)

    read(turns, again)
    assert 0 < len(done) < 100
    assert len(loop._ready) == 1


def test_failing_callback_is_reported_and_later_callbacks_run(loop, turns):
    done = []
    read(turns, lambda: 1 / 0, lambda: done.append(1))
    assert done == [1]
    assert [type(error) for error in loop.told] == [ZeroDivisionError]


def test_keyboard_interrupt_propagates_and_remaining_callbacks_run_later(loop, turns):
    done = []

    def interrupted():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        read(turns, interrupted, lambda: done.append(1))
    assert not turns.reading
    loop.turn()
    assert done == [1]


def test_loop_without_a_visible_ready_queue_still_runs_callbacks():
    loop, done = Veiled(), []
    turns = WriteBatcher(loop, CallbackQueue(lambda: None))
    read(turns, lambda: done.append(1))
    turns.write_soon(Connection(done))
    turns.flush_if_idle()
    assert not done
    for what in list(loop.waiting):
        what()
    assert done == [1, "written"]


def test_writes_are_batched_once_per_iteration(loop, turns):
    done = []
    turns.write_soon(Connection(done))
    turns.write_soon(Connection(done))
    assert len(loop._ready) == 1
    loop.turn()
    assert done == ["written"] * 2


def test_write_is_deferred_until_the_queued_callbacks_have_run(loop):
    done = []
    agenda = CallbackQueue(lambda: None)
    turns = WriteBatcher(loop, agenda)

    def handle(_):
        turns.write_soon(Connection(done))
        turns.flush_if_idle()
        assert not done  # later callbacks may have more to write
        turns.flush()
        assert done == ["written"]

    agenda.post(handle, None)
    agenda.post(done.append, "another")
    agenda.run()
    assert done == ["written", "another"]


def test_pending_write_is_flushed_early_if_the_event_loop_is_idle(loop, turns):
    done = []
    turns.write_soon(Connection(done))
    loop.call_soon(lambda: None)
    turns.flush_if_idle()
    assert not done  # another one may have more to write
    loop.turn()
    assert done == ["written"]
    turns.write_soon(Connection(done))
    turns.flush_if_idle()
    assert done == ["written"] * 2
    turns.write_soon(Connection(done))  # the requested iteration has not run yet
    loop.turn()
    assert done == ["written"] * 3
