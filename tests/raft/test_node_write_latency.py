"""When the event loop writes to the log directly instead of using the writer thread."""

from wetware.raft.node.core.write_latency import WriteLatency

FAST, SLOW = 0.0002, 0.006


def settled() -> WriteLatency:
    pace = WriteLatency()
    while not pace.can_write_inline(100):
        pace.record_duration(FAST)
    return pace


def until_here(pace: WriteLatency, seconds: float) -> int:
    count = 0
    while not pace.can_write_inline(100) and count < 10_000:
        pace.record_duration(seconds)
        count += 1
    return count


def test_writes_use_the_io_thread_until_disk_latency_is_measured() -> None:
    assert not WriteLatency().can_write_inline(100)
    assert 0 < until_here(WriteLatency(), FAST) < 20


def test_only_small_log_writes_run_on_the_event_loop_thread() -> None:
    pace = settled()
    assert pace.can_write_inline(0)
    assert pace.can_write_inline(10_000)
    assert not pace.can_write_inline(10_000_000)
    assert not pace.can_write_inline(float("inf"))


def test_after_one_slow_write_the_following_writes_run_on_the_io_thread() -> None:
    pace = settled()
    pace.record_duration(SLOW)
    assert not pace.can_write_inline(100)
    assert until_here(pace, FAST) < 1000


def test_the_slower_a_write_is_the_longer_later_writes_stay_off_the_event_loop() -> None:
    slow, slower = settled(), settled()
    slow.record_duration(SLOW)
    slower.record_duration(10 * SLOW)
    assert until_here(slower, FAST) > 5 * until_here(slow, FAST)


def test_writes_to_a_slow_disk_always_run_on_the_io_thread() -> None:
    assert until_here(WriteLatency(), SLOW) == 10_000
    pace = settled()
    pace.record_duration(SLOW)
    assert until_here(pace, SLOW) == 10_000


def test_writes_return_to_the_event_loop_after_a_single_disk_stall() -> None:
    pace = settled()
    pace.record_duration(30.0)
    assert 1000 < until_here(pace, FAST) < 10_000


def test_slow_disk_writes_block_the_event_loop_only_for_a_bounded_total_time() -> None:
    pace, lost, writes = settled(), 0.0, 10_000
    for number in range(writes):
        took = 0.010 if number % 50 == 0 else FAST
        if pace.can_write_inline(100) and took == 0.010:
            lost += took
        pace.record_duration(took)
    assert lost <= 0.010 * writes / 50 / 3
