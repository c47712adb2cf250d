"""Reads are confirmed by a ReadIndex request sent after them, and answered once that index is applied."""

import pytest

from wetware.raft.core.errors import OverloadedError
from wetware.raft.node.core.reads import ReadQueue
from wetware.raft.node.errors import ReadTimeoutError


def queue(**more):
    return ReadQueue(7, **({"max_waiting": 10, "retry_seconds": 1.0} | more))


def test_new_read_waits_for_the_next_request_instead_of_joining_one_in_flight():
    reads = queue()
    reads.enqueue("a", 9)
    reads.enqueue("b", 9)
    first = reads.take(0)
    assert reads.take(0) is None
    reads.enqueue("c", 9)
    second = reads.take(0)
    assert first != second
    reads.on_read_index_response(first, 5)
    assert reads.ready(4) == []
    assert reads.ready(5) == ["a", "b"]
    assert reads.ready(9) == []
    reads.on_read_index_response(second, 3)
    assert reads.ready(5) == ["c"]
    assert len(reads) == 0


def test_unknown_and_duplicate_confirmations_are_ignored():
    reads = queue()
    reads.enqueue("a", 9)
    context = reads.take(0)
    reads.on_read_index_response(b"x" * 16, 1)
    reads.on_read_index_response(context, 1)
    reads.on_read_index_response(context, 1)
    assert reads.ready(1) == ["a"]
    assert context != ReadQueue(8, max_waiting=1, retry_seconds=1).take(0)


def test_each_retry_of_a_read_index_request_uses_a_new_context():
    reads = queue()
    reads.enqueue("a", 9)
    first = reads.take(0)
    reads.tick(0.9)
    assert reads.take(0.9) is None
    reads.tick(1.0)
    second = reads.take(1.0)
    reads.leader_changed()
    third = reads.take(1.0)
    reads.requeue_dropped_request(third)
    fourth = reads.take(1.0)
    assert len({first, second, third, fourth}) == 4
    for old in (first, second, third):
        reads.on_read_index_response(old, 1)
    assert reads.ready(9) == []
    reads.on_read_index_response(fourth, 1)
    assert reads.ready(9) == ["a"]


def test_pending_read_can_time_out_in_each_of_its_three_stages():
    reads = queue()
    reads.enqueue("confirmed", 1)
    reads.on_read_index_response(reads.take(0), 100)
    reads.enqueue("asked", 1)
    reads.take(0)
    reads.enqueue("new", 1)
    reads.enqueue("later", 2)
    late = reads.tick(1)
    assert {token for token, _ in late} == {"confirmed", "asked", "new"}
    assert all(isinstance(error, ReadTimeoutError) for _, error in late)
    assert len(reads) == 1
    assert reads.fail() == ["later"]
    assert len(reads) == 0


def test_number_of_pending_reads_is_limited():
    reads = queue(max_waiting=2)
    reads.enqueue("a", 9)
    reads.enqueue("b", 9)
    with pytest.raises(OverloadedError):
        reads.enqueue("c", 9)
    reads.on_read_index_response(reads.take(0), 0)
    assert reads.ready(0) == ["a", "b"]
    reads.enqueue("c", 9)
