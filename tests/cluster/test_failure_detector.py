"""The failure detector: silent nodes become suspected, then dead."""

import pytest
from heartbeats import peer

from wetware.cluster.core.failure_detector import Detector, TimeoutResults
from wetware.errors import LocalError

A, B = peer(1), peer(2)


def test_silent_node_is_suspected_then_declared_dead():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    assert detector.advance(2.4) == TimeoutResults()
    assert detector.advance(2.5) == TimeoutResults(suspected=(A,))
    assert detector.advance(3.9) == TimeoutResults()
    assert detector.suspects == {A}
    assert detector.advance(4.0) == TimeoutResults(dead=(A,))
    assert detector.advance(9.0) == TimeoutResults()
    assert detector.watched == frozenset()


def test_node_is_suspected_before_it_is_declared_dead_even_if_the_timer_fires_late():
    """This always leaves time for indirect probes."""
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    assert detector.advance(100) == TimeoutResults(suspected=(A,))
    assert detector.advance(100.1) == TimeoutResults(dead=(A,))


def test_new_heartbeat_clears_suspicion():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    detector.advance(3)
    assert detector.record_heartbeat(A, 3.5, 3.5)
    assert not detector.record_heartbeat(A, 3.6, 3.6)  # it was no longer suspected
    assert detector.suspects == frozenset()
    assert detector.advance(6) == TimeoutResults()
    assert detector.advance(6.2) == TimeoutResults(suspected=(A,))


def test_delayed_heartbeat_postpones_removal_but_the_node_stays_suspected():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    detector.advance(2.6)
    assert not detector.record_heartbeat(
        A, 0.5, 3.0
    )  # an old heartbeat shortens the silence without ending it
    assert detector.suspects == {A}
    assert detector.advance(4.4) == TimeoutResults()
    assert not detector.record_heartbeat(A, 0.2, 4.4)
    assert detector.advance(4.5) == TimeoutResults(dead=(A,))
    assert not detector.record_heartbeat(B, 5, 5)  # not watched


def test_node_can_be_suspected_before_its_timeout_and_is_then_declared_dead_sooner():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 10)
    assert detector.suspect(A, 10)
    assert not detector.suspect(A, 10.1)
    assert not detector.suspect(B, 10)
    assert detector.advance(11.4) == TimeoutResults()
    assert detector.advance(11.5) == TimeoutResults(dead=(A,))


def test_watching_a_node_twice_or_unwatching_an_unknown_node_changes_nothing():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    detector.watch(A, 2)
    assert detector.advance(2.5).suspected == (A,)
    detector.unwatch(A)
    detector.unwatch(B)
    assert detector.advance(5) == TimeoutResults()


def test_invalid_thresholds_are_rejected():
    for wrong in ((0, 1), (2, 2), (3, 2), (-1, 1)):
        with pytest.raises(LocalError):
            Detector(*wrong)


def test_lagging_node_gets_longer_timeouts():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    detector.watch(B, 0, lag=1)  # as reported in its heartbeat
    assert detector.max_timeout_multiplier == 2
    assert detector.advance(4.9) == TimeoutResults(suspected=(A,))
    assert detector.record_heartbeat(A, 4.9, 4.9, lag=3)
    assert detector.advance(5.0) == TimeoutResults(suspected=(B,))
    assert detector.advance(8.0) == TimeoutResults(dead=(B,))
    assert detector.max_timeout_multiplier == 4
    assert detector.advance(14.8) == TimeoutResults()
    assert detector.suspect(A, 14.8)
    assert detector.advance(20.7) == TimeoutResults()
    assert detector.record_heartbeat(A, 20.7, 20.7)  # it is no longer lagging
    assert detector.max_timeout_multiplier == 1
    assert detector.advance(23.2) == TimeoutResults(suspected=(A,))
    assert detector.advance(24.7) == TimeoutResults(dead=(A,))


def test_lag_reported_in_a_delayed_heartbeat_still_extends_timeouts():
    detector = Detector(2.5, 4.0)
    detector.watch(A, 0)
    assert not detector.record_heartbeat(A, 0, 1, lag=2)
    assert detector.advance(7.4) == TimeoutResults()
    assert detector.advance(7.5) == TimeoutResults(suspected=(A,))
