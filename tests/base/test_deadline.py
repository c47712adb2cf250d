"""Deadlines that exclude some of the elapsed time."""

from wetware.base.deadline import POLL_INTERVAL_SECONDS, Deadline
from wetware.base.stopwatch import Stopwatch


def test_time_during_which_the_stopwatch_runs_does_not_count_toward_the_deadline():
    now = [100.0]
    watch = Stopwatch(lambda: now[0])
    watch.start()
    now[0] += 50
    deadline = Deadline(10, lambda: watch.seconds, lambda: now[0])
    now[0] += 50  # the stopwatch is running
    assert deadline.seconds_left() == 10
    assert deadline.seconds_left(cpu_seconds=4) == 6
    assert deadline.seconds_left(cpu_seconds=10) == 0
    watch.start()
    watch.stop()
    now[0] += 5
    assert deadline.seconds_left() == 10
    watch.stop()
    now[0] += 9.9
    assert deadline.seconds_left() == POLL_INTERVAL_SECONDS
    now[0] += 0.2
    assert deadline.seconds_left() == 0
