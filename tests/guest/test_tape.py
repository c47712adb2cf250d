"""The tape of a durable function's turn, without a guest."""

import pytest

from wetware.base.guest_protocol.function_protocol import marked_number, split_number
from wetware.guest.tape.core import REPLY, SEND, START, Entry, Reading, Tape
from wetware.guest.tape.responses import Responses

SEED = b"s" * 32


def at(milliseconds):
    return Reading(10**18 + milliseconds * 10**6, milliseconds * 10**6)


def run(tape, clock, reply=b"paid"):
    seen = [tape.draw(100), tape.read_clock(at(clock)), tape.draw(3)]
    tape.note_call("a")
    tape.add(Entry(REPLY, "a"), reply, is_implied=True)
    return [*seen, tape.draw(16), tape.read_clock(at(clock + 1))]


def test_replay_and_retry_get_the_same_values_and_then_the_real_clock():
    first = Tape(SEED, [], {})
    seen = run(first, 5)
    entries = first.take_pending()
    for again in Tape(SEED, entries, {}), Tape(SEED, [], {}, failed=entries):
        assert run(again, 900) == seen
        assert again.read_clock(at(1000)) == at(1000)


def test_random_bytes_differ_after_any_other_input_or_seed():
    runs = [run(Tape(SEED, [], {}), 5), run(Tape(SEED, [], {}), 6), run(Tape(SEED, [], {}), 5, b"refused")]
    runs.append(run(Tape(b"t" * 32, [], {}), 5))
    assert len({each[3] for each in runs}) == len(runs)
    assert len(runs[0][0]) == 100


def draws_after(received, size, *, answers_head=False):
    """Return what is drawn after each read of `size` bytes."""
    tape, responses, drawn = Tape(SEED, [], {}), Responses(), []
    for start in range(0, len(received), size):
        tape.add(Entry("readable", "1"))
        tape.add(Entry("receive", "1", size), content := received[start : start + size])
        for part in responses.read(content, answers_head=answers_head):
            tape.mix_stream("1", part)
        drawn.append(tape.draw(16))
    assert len(set(drawn)) == len(drawn)
    return drawn


def test_random_bytes_depend_on_each_response_but_not_on_the_order_of_their_requests():
    def drawn_after(*bodies):
        tape = Tape(SEED, [], {})
        for number, body in enumerate(bodies):
            tape.mix_stream(str(number), body)
        return tape.draw(16)

    assert drawn_after(b"a", b"b") == drawn_after(b"b", b"a")
    assert len({drawn_after(*[b"a"] * count) for count in range(4)}) == 4


def test_random_bytes_depend_only_on_the_status_and_the_body_of_responses():
    ok, last = (
        b"HTTP/1.1 200 OK\r\n",
        b"HTTP/1.1 304 \r\nContent-Length: 90\r\n\r\nHTTP/1.1 200 OK\r\n\r\nend",
    )
    whole = ok + b"Date: 1\r\nContent-Length: 4\r\n\r\npaid" + last
    chunked = ok + b"Transfer-Encoding: chunked\r\n\r\n1\r\np\r\n3\r\naid\r\n0\r\n\r\n" + last
    same = {draws_after(each, size)[-1] for each in (whole, chunked) for size in (1, 2, 7, 999)}
    assert len(same) == 1
    for old, new in (b"paid", b"pain"), (b"200", b"500"), (b"end", b"en"), (b"end", b"and"):
        assert draws_after(whole.replace(old, new), 999)[-1] not in same
    heads = [(ok + b"Content-Length: %d\r\n\r\n" % size) * 2 for size in (5, 6)]
    assert draws_after(heads[0], 999, answers_head=True) == draws_after(heads[1], 999, answers_head=True)


def test_replay_and_retry_get_the_same_file_time_and_then_the_real_one():
    first = Tape(SEED, [], {})
    seen = first.read_number("st_mtime", "1.5"), first.draw(8)
    entries = first.take_pending()
    for again in Tape(SEED, entries, {}), Tape(SEED, [], {}, failed=entries):
        assert (again.read_number("st_mtime", "2.5"), again.draw(8)) == seen
        assert again.read_number("st_mtime", "2.5") == "2.5"
    assert Tape(SEED, [], {}, failed=entries).read_number("st_mtime_ns", "2") == "2"


def test_later_retry_keeps_the_readings_of_the_attempt_that_got_furthest():
    first, second = Tape(SEED, [], {}), Tape(SEED, [], {})
    seen = run(first, 5)
    second.read_clock(at(5))
    failed = [Entry(START), *first.take_pending(), Entry(START), *second.take_pending()]
    assert run(Tape(SEED, [], {}, failed), 900) == seen


def test_hour_of_polling_takes_few_entries_and_is_replayed_exactly():
    tape, times = Tape(SEED, [], {}), range(1, 3600 * 1000, 200)
    seen = [tape.read_clock(at(each)) for each in times]
    assert seen == sorted(set(seen))
    assert seen[-1].monotonic > 0.99 * at(times[-1]).monotonic
    assert tape.pending_count < 1500
    entries, drawn = tape.take_pending(), tape.draw(8)
    for again in Tape(SEED, entries, {}), Tape(SEED, [], {}, failed=entries):
        assert [again.read_clock(at(0)) for _ in times] == seen
        assert again.draw(8) == drawn


def test_only_a_lone_reply_needs_no_write_and_a_send_none_before_the_next_send():
    tape = Tape(SEED, [], {})
    tape.add(Entry(REPLY, "a"), is_implied=True)
    assert not tape.is_needed_for("")
    tape.add(Entry(SEND, "1", 10))
    assert (tape.is_needed_for(""), tape.is_needed_for(SEND)) == (True, False)
    tape.add(Entry("timer", "1"))
    assert tape.is_needed_for(SEND)
    assert len(tape.take_pending()) == 3


@pytest.mark.parametrize("number", ["", "retry-1-0", "a" * 24 + ".1234567890 x", "../x.1 "])
def test_number_without_a_valid_mark_is_only_a_token(number):
    assert split_number(number) == ("", None, number)
    assert split_number(marked_number("a" * 24 + ".7", number)) == ("a" * 24 + ".7", 7, number)
