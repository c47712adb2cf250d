"""Scheduling of chunk requests across holders, in adverse orders."""

import random

import pytest

from wetware.services.blobs.core.download import (
    HEDGE_DELAY_SECONDS,
    MAX_BATCH_BYTES,
    MAX_CONSECUTIVE_FAILURES,
    Download,
    RequestWindow,
)
from wetware.services.blobs.core.manifest import PIECE_BYTES

SIZE = MAX_BATCH_BYTES


def test_small_chunks_are_requested_from_a_holder_in_one_batch():
    download = Download([SIZE] * 3 + [1] * 5, bytes(8))
    download.add_peer("a", None)
    asks = [download.next_request("a", 0.0) for _ in range(4)]
    # small chunks are batched
    assert [(ask.first, ask.count) for ask in asks] == [(0, 1), (1, 1), (2, 1), (3, 5)]
    assert download.next_request("a", 0.0) is None
    for ask in asks:
        download.on_received(ask)
    assert (download.left, download.received) == (0, 3 * SIZE + 5)


def test_each_chunk_is_requested_once():
    download = Download([SIZE] * 10, bytes(10))
    for name in "ab":
        download.add_peer(name, None)
    asked = [download.next_request(name, 0.0).first for name in "abababab"]
    assert sorted(asked) == list(range(8))


def test_concurrent_downloads_start_at_different_chunks():
    assert {self.next_request("a", 0.0).first for self in map(a_download, (0, 3, 7))} == {0, 3, 7}


def a_download(start):
    download = Download([SIZE] * 10, bytes(10), start)
    download.add_peer("a", None)
    return download


def test_holder_of_part_of_a_blob_is_asked_only_for_the_chunks_that_it_has():
    download = Download([SIZE] * 10, bytes([1] + [0] * 9))
    download.add_peer("a", bytes([0b0000_0101, 0b10]))
    assert [download.next_request("a", 0.0).first for _ in range(2)] == [2, 9]
    assert download.next_request("a", 0.0) is None
    download.add_peer("a", bytes([0b1000_0101, 0b10]))
    assert download.next_request("a", 0.0).first == 7
    assert download.partial_holders() == ["a"]


@pytest.mark.search
def test_holder_that_sends_corrupt_chunks_is_dropped_and_its_chunks_reassigned():
    download = Download([SIZE] * 4, bytes(4))
    download.add_peer("liar", None)
    download.add_peer("honest", None)
    good, bad = download.next_request("liar", 0.0), download.next_request("liar", 0.0)
    download.on_received(good)
    download.on_corrupt_data(bad, "sent other bytes")
    assert download.next_request("liar", 0.0) is None
    assert download.dropped_peers() == {"liar": "sent other bytes"}
    left = [download.next_request("honest", 0.0).first for _ in range(3)]
    assert sorted(left) == [1, 2, 3]  # chunks that it sent earlier are kept


def test_repeatedly_failing_holder_is_dropped():
    download = Download([SIZE] * 2, bytes(2))
    download.add_peer("a", None)
    for _ in range(MAX_CONSECUTIVE_FAILURES):
        assert not download.is_stalled
        download.on_request_failed(download.next_request("a", 0.0), "broke")
    assert download.is_stalled
    assert download.dropped_peers() == {"a": "broke"}


def test_slow_request_is_hedged_once():
    download = Download([SIZE] * 2, bytes(2))
    download.add_peer("slow", None)
    download.add_peer("quick", None)
    first, other = download.next_request("slow", 0.0), download.next_request("quick", 0.0)
    download.on_received(other)
    assert download.next_request("quick", HEDGE_DELAY_SECONDS / 2) is None
    again = download.next_request("quick", HEDGE_DELAY_SECONDS)
    assert again.first == first.first
    assert download.next_request("quick", 2 * HEDGE_DELAY_SECONDS) is None  # hedged only once
    download.on_received(again)
    assert download.left == 0
    assert not download.is_request_needed(first)
    download.on_received(first)
    assert (download.left, download.received) == (0, 2 * SIZE)


def test_failed_hedged_request_is_not_retried_while_its_duplicate_is_pending():
    download = Download([SIZE], bytes(1))
    download.add_peer("slow", None)
    download.add_peer("quick", None)
    slow, quick = download.next_request("slow", 0.0), download.next_request("quick", HEDGE_DELAY_SECONDS)
    download.on_request_failed(slow, "broke")
    assert download.next_request("slow", HEDGE_DELAY_SECONDS) is None
    download.on_request_failed(quick, "broke")
    assert download.next_request("slow", HEDGE_DELAY_SECONDS) is not None


@pytest.mark.slow
def test_download_completes_with_one_honest_holder():
    """Other holders lie, fail or stall, and each byte is counted once."""
    for seed in range(300):
        draw = random.Random(seed)
        sizes = [draw.choice([1, 1000, SIZE]) for _ in range(draw.randrange(1, 40))]
        here = bytes(draw.random() < 0.2 for _ in sizes)
        download = Download(sizes, here, draw.randrange(99))
        download.add_peer("honest", None)
        for name in "abc":
            download.add_peer(name, draw.choice([None, draw.randbytes(5)]))
        under_way, now = [], 0.0
        for _ in range(5000):
            if not download.left:
                break
            now += draw.random()
            asks = [download.next_request(name, now) for name in ("honest", *"abc")]
            under_way += filter(None, asks)
            ask = under_way.pop(draw.randrange(len(under_way)))
            honest = ask.holder == "honest"
            outcome = (
                "arrived"
                if honest
                else draw.choice(["arrived", "on_request_failed", "on_corrupt_data", "later"])
            )
            if outcome == "later":
                under_way.append(ask)
            elif outcome == "arrived":
                download.on_received(ask)
            else:
                getattr(download, outcome)(ask, "why")
        assert download.left == 0, seed
        assert download.received == sum(size for size, there in zip(sizes, here, strict=True) if not there)


def test_window_follows_the_speed_of_the_holder():
    window = RequestWindow()
    for queued, seconds, pieces in [(1, 2, 1), (1, 1 / 32, 32), (1, 0.5, 32), (32, 8, 4), (0, 60, 1)]:
        window.record_response(queued * PIECE_BYTES, seconds)
        assert window.max_bytes == pieces * PIECE_BYTES
