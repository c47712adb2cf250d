"""When an isolated Python guest that is computing gets signals."""

import os
import threading
from types import SimpleNamespace

import pytest

from wetware.wasm.isolation.guest_watch import SignalInterrupter


class Guest:
    """Stands in for a watched fiber, and counts its signals."""

    def __init__(self):
        self.signals, self.unread, self.gathered = 0, None, None
        self.threads = None
        self.inputs = {0: SimpleNamespace(available=lambda _fiber: self.unread)}

    def interrupt(self):
        self.signals += 1


@pytest.fixture
def pipe():
    ends = os.pipe()
    yield ends
    for end in ends:
        os.close(end)


@pytest.fixture
def roused():
    return []


@pytest.fixture
def watch(roused):
    return SimpleNamespace(lock=threading.Lock(), start_watching=roused.append)


def test_busy_guest_is_interrupted_at_every_poll_while_a_message_from_the_node_is_unread(pipe, watch):
    guest = Guest()
    signals = SignalInterrupter(guest, watch, pipe[0])
    signals.on_computing_started()
    signals.poll_output()
    assert guest.signals == 0
    os.write(pipe[1], b"a message of the node")
    signals.poll_output()
    signals.poll_output()
    assert guest.signals == 2
    signals.on_computing_stopped()
    signals.poll_output()
    assert guest.signals == 2


def test_guest_is_interrupted_only_while_it_has_unread_stdin(pipe, watch):
    guest = Guest()
    signals = SignalInterrupter(guest, watch, pipe[0])
    guest.unread = 7
    signals.on_computing_started()
    signals.poll_output()
    signals.on_computing_stopped()
    assert guest.signals == 1
    guest.unread = None
    signals.on_computing_started()
    signals.poll_output()
    assert guest.signals == 1


def test_guest_is_interrupted_if_a_host_call_has_consumed_the_notification_of_the_node(pipe, watch):
    guest, open_requests = Guest(), ["poll"]
    signals = SignalInterrupter(guest, watch, pipe[0], lambda: bool(open_requests))
    signals.on_computing_started()
    signals.poll_output()
    assert guest.signals == 0
    open_requests.clear()
    signals.poll_output()
    assert guest.signals == 1


def test_watcher_thread_is_kept_awake_only_while_the_guest_is_busy(pipe, watch, roused):
    signals = SignalInterrupter(Guest(), watch, pipe[0])
    signals.on_computing_started()
    roused.clear()
    assert signals.poll_output(last=True)
    assert roused == [signals]
    signals.on_computing_stopped()
    assert not signals.poll_output(last=True)
    assert roused == [signals]


def test_a_guest_that_cannot_be_interrupted_gets_no_signal(pipe, watch):
    guest = Guest()
    guest.interrupt = None
    guest.gathered = SimpleNamespace(poll_output=lambda **_last: False)
    signals = SignalInterrupter(guest, watch, pipe[0])
    os.write(pipe[1], b"a message of the node")
    signals.on_computing_started()
    assert signals.poll_output()
