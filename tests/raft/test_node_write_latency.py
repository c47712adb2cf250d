"""When the event loop writes to the log directly instead of using the writer thread."""

from wetware.raft.node.core.write_latency import WriteLatency

FAST, SLOW = 0.0002, 0.006


def settled() -> WriteLatency:
    pace = WriteLatency()
    while not pace.here(100):
        pace.took(FAST)
    return pace


def until_here(pace: WriteLatency, seconds: float) -> int:
    count = 0
    while not pace.here(100) and count < 10_000:
        pace.took(seconds)
        count += 1
    return count


def test_writes_use_the_io_thread_until_disk_latency_is_measured() -> None:
    assert not WriteLatency().here(100)
    assert 0 < until_here(WriteLatency(), FAST) < 20


def test_only_small_writes_run_on_the_loop() -> None:
    pace = settled()
    assert pace.here(0)
    assert pace.here(10_000)
    assert not pace.here(10_000_000)
    assert not pace.here(float("inf"))


def test_one_slow_write_moves_later_writes_to_the_thread() -> None:
    pace = settled()
    pace.took(SLOW)
    assert not pace.here(100)
    assert until_here(pace, FAST) < 1000


def test_slower_write_keeps_later_writes_off_the_loop_for_longer() -> None:
    slow, slower = settled(), settled()
    slow.took(SLOW)
    slower.took(10 * SLOW)
    assert until_here(slower, FAST) > 5 * until_here(slow, FAST)


def test_slow_disk_always_uses_the_thread() -> None:
    assert until_here(WriteLatency(), SLOW) == 10_000
    pace = settled()
    pace.took(SLOW)
    assert until_here(pace, SLOW) == 10_000


def test_writes_return_to_the_event_loop_after_a_single_disk_stall() -> None:
    pace = settled()
    pace.took(30.0)
    assert 1000 < until_here(pace, FAST) < 10_000


def test_loop_time_lost_to_slow_writes_is_bounded() -> None:
    pace, lost, writes = settled(), 0.0, 10_000
    for number in range(writes):
        took = 0.010 if number % 50 == 0 else FAST
        if pace.here(100) and took == 0.010:
            lost += took
        pace.took(took)
    assert lost <= 0.010 * writes / 50 / 3
