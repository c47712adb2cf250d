"""Bit flips, truncations, and missing or foreign files are either detected or harmless.

A damaged log returns what was acknowledged, or raises `CorruptLogError`. It never returns damaged data.
"""

import random
import re

import pytest
from log_model import SMALL, held, opened

from wetware.raft.core.messages import ConfState, Entry, HardState, Snapshot
from wetware.raft.log import CorruptLogError, LogConfig
from wetware.raft.log.records import (
    MARK_SIZE,
    SEGMENT_HEADER_SIZE,
    Record,
    SegmentHeader,
    encode_batch,
    read_batch,
)
from wetware.raft.testing.disk import SimulatedDisk


def a_log(*, close):
    """Return a log of three segments and a snapshot, small enough to flip every bit."""
    fs = SimulatedDisk(random.Random(7))
    log = opened(fs)
    log.save(snapshot=Snapshot.for_new_cluster([1, 2, 3]))
    for index in range(2, 12):
        log.save(
            HardState(index // 3 + 1, 1, index - 1), [Entry(index // 3 + 1, index, data=bytes([index]) * 900)]
        )
    log.create_snapshot(6, ConfState((1, 2, 3)), b"state at six")
    log.save(HardState(9, 2, 11), [Entry(9, 12, data=b"last")])
    state = held(log)
    if close:
        log.close()
    else:
        fs.kill()
    assert len([name for name in fs.names() if name.endswith(".segment")]) == 4
    return fs, state


def outcome(fs, state):
    """Open a damaged copy, and return the error, or None if its contents are intact."""
    before = {name: fs.contents(name) for name in fs.names()}
    try:
        log = opened(fs)
        found = held(log)
        log.close()
    except CorruptLogError as error:
        refusal = error
    else:
        assert found == state, "damage was used silently"
        return None
    assert {name: fs.contents(name) for name in fs.names()} == before, "a refused log is left as it was"
    assert refusal.file in str(refusal)
    assert "remove this member" in str(refusal)
    return refusal


# every seventh bit meets each position in a byte, and each byte but one in seven or eight
@pytest.mark.slow
@pytest.mark.parametrize("step", [7, pytest.param(1, marks=pytest.mark.nightly)])
@pytest.mark.parametrize("close", [True, False], ids=["closed", "killed"])
def test_every_bit_flip_is_detected_or_harmless(close, step):
    fs, state = a_log(close=close)
    refused = harmless = 0
    for name in fs.names():
        size = len(fs.contents(name))
        for bit in range(0, size * 8, step if size < 500 else 13 * step):
            damaged = fs.copy(random.Random(0))
            damaged.flip_bit(name, bit)
            error = outcome(damaged, state)
            if error is None:
                # Only flips outside the data are harmless: one slot of the mark (the other suffices), and
                # preallocated space.
                assert name == "acknowledged" or not any(fs.contents(name)[bit // 8 :]), (name, bit)
                harmless += 1
            else:
                assert error.file == name
                assert 0 <= error.offset <= bit // 8, "the damage is at or behind the byte named"
                refused += 1
    assert refused > 2000 // step
    assert harmless > 100 // step


@pytest.mark.slow
@pytest.mark.parametrize("close", [True, False], ids=["closed", "killed"])
def test_every_truncation_is_detected_or_harmless(close):
    fs, state = a_log(close=close)
    refused = 0
    for name in fs.names():
        contents = fs.contents(name)
        for size in range(0, len(contents), 1 if len(contents) < 500 else 13):
            damaged = fs.copy(random.Random(0))
            damaged.put(name, contents[:size])
            error = outcome(damaged, state)
            if error is None:
                assert name == "acknowledged" or not any(contents[size:]), (name, size)
            refused += error is not None
    assert refused > 500


@pytest.mark.parametrize("close", [True, False], ids=["closed", "killed"])
def test_every_missing_file_is_detected_or_harmless(close):
    fs, state = a_log(close=close)
    for name in fs.names():
        damaged = fs.copy(random.Random(0))
        damaged.put(name, None)
        error = outcome(damaged, state)
        # the oldest segment only holds what the snapshot covers
        assert (error is None) == (name in {"acknowledged", f"{1:016x}.segment"}), name


def test_loss_of_all_segments_is_detected():
    fs, state = a_log(close=True)
    for keep in (".snapshot", "acknowledged"):
        damaged = fs.copy(random.Random(0))
        for name in fs.names():
            if not name.endswith(keep):
                damaged.put(name, None)
        assert re.search("every log file is missing", str(outcome(damaged, state)))


def test_files_of_another_log_are_detected():
    """The files have the same names and layout, but another log id."""
    fs, state = a_log(close=True)
    other = SimulatedDisk(random.Random(8))
    log = opened(other)
    log.save(snapshot=Snapshot.for_new_cluster([1, 2, 3]))
    for index in range(2, 12):
        log.save(HardState(1, 1, index - 1), [Entry(1, index, data=b"other" * 180)])
    log.create_snapshot(6, ConfState((1, 2, 3)), b"other at six")
    log.close()
    names = [name for name in fs.names() if name in other.names() and name != "acknowledged"]
    assert len(names) >= 4
    for name in names:
        mixed = fs.copy(random.Random(0))
        mixed.put(name, other.contents(name))
        assert outcome(mixed, state) is not None


def test_segment_replaced_by_an_older_copy_is_detected():
    """A file restored from a backup has lost what was acknowledged since."""
    fs = SimulatedDisk(random.Random(7))
    log = opened(fs)
    log.save(HardState(1, 1, 0), [Entry(1, 1, data=b"one")])
    name = next(name for name in fs.names() if name.endswith(".segment"))
    old = fs.contents(name)
    log.save(HardState(1, 1, 1), [Entry(1, 2, data=b"two")])
    log.close()
    fs.put(name, old)
    with pytest.raises(CorruptLogError, match="ends before the last acknowledged record"):
        opened(fs)


def unacknowledged_log(batches, *, commit=0):
    """Return a log with one entry per batch, and no commit index that reveals their number."""
    fs = SimulatedDisk(random.Random(7))
    log = opened(fs)
    for index in range(1, batches + 1):
        log.save(HardState(1, 1, commit), [Entry(1, index, data=bytes([index]) * 900)])
    fs.kill()
    return fs, [name for name in fs.names() if name.endswith(".segment")]


def test_damaged_batch_is_detected_if_intact_batches_follow_it():
    """The end-of-log marker was lost in a power failure, and no commit index was written."""
    fs, names = unacknowledged_log(3)
    assert len(names) == 1
    contents = fs.contents(names[0])
    damaged = fs.copy(random.Random(0))
    damaged.put("acknowledged", None)
    damaged.flip_bit(names[0], (contents.rindex(bytes([2])) - 10) * 8)
    with pytest.raises(CorruptLogError, match="acknowledged records follow it"):
        opened(damaged)


def test_missing_newest_segment_is_detected_by_the_end_of_log_marker():
    fs, names = unacknowledged_log(9)
    fs.put(names[-1], None)
    with pytest.raises(CorruptLogError, match="the file is missing") as caught:
        opened(fs)
    assert caught.value.file == names[-1]


def test_truncation_between_batches_is_detected():
    """The remaining batches are complete, but the next file does not continue from them."""
    fs = SimulatedDisk(random.Random(7))
    log = opened(fs)
    log.save(HardState(1, 1, 0), [Entry(1, index, data=b"old" * 300) for index in (1, 2)])
    first = next(name for name in fs.names() if name.endswith(".segment"))
    end = len(fs.contents(first).rstrip(b"\0"))
    log.save(HardState(2, 1, 0), [Entry(2, 2, data=b"new" * 300)])
    log.save(HardState(2, 1, 0), [Entry(2, 3, data=b"more" * 300)])
    log.close()
    assert sum(name.endswith(".segment") for name in fs.names()) == 2
    fs.put(first, fs.contents(first)[:end])
    with pytest.raises(CorruptLogError, match="end of the previous segment is missing"):
        opened(fs)


def test_segment_with_the_id_of_another_log_is_detected():
    """Only the log id differs."""
    fs, names = unacknowledged_log(9)
    contents = fs.contents(names[-1])
    header = SegmentHeader.decode(contents)._replace(log_id=b"x" * 16)
    fs.put(names[-1], header.encode() + contents[SEGMENT_HEADER_SIZE:])
    with pytest.raises(CorruptLogError, match="belongs to another log"):
        opened(fs)


def test_misplaced_segment_is_detected():
    fs, names = unacknowledged_log(9)
    contents = fs.contents(names[-1])
    header = SegmentHeader.decode(contents)
    header = header._replace(sequence=header.sequence + 1)
    fs.put(names[-1], header.encode() + contents[SEGMENT_HEADER_SIZE:])
    with pytest.raises(CorruptLogError, match="wrong sequence number"):
        opened(fs)


def test_log_ending_before_its_commit_index_is_detected():
    """The marker is lost and the file ends between batches, so only the commit index reveals the loss."""
    fs = SimulatedDisk(random.Random(7))
    log = opened(fs)
    log.save(HardState(1, 1, 0), [Entry(1, 1, data=b"one")])
    log.save(HardState(1, 1, 1), [Entry(1, 2, data=b"two")])
    log.save(HardState(1, 1, 2), [Entry(1, 3, data=b"three")])
    log.save(HardState(2, 1, 3))
    log.create_snapshot(1, ConfState((1,)), b"")
    log.close()
    name = next(name for name in fs.names() if name.endswith(".segment"))
    file = fs.open(name)
    contents = file.read_at(0, file.size())
    header = SegmentHeader.decode(contents)
    # The same log without its third entry, with valid checksums.
    offset, prev, batch, kept = SEGMENT_HEADER_SIZE, header.prev, 0, []
    while True:
        records, offset = read_batch(memoryview(contents), offset, salt=header.salt, prev=prev, batch=batch)
        if not records:
            break
        prev, batch = records[-1].crc, batch + 1
        kept.append([Record(*record[:5]) for record in records if (record.kind, record.index) != (1, 3)])
    made = bytearray(header.encode())
    prev = header.prev
    for batch, records in enumerate(kept):
        data, _, prev = encode_batch(records, salt=header.salt, offset=len(made), prev=prev, batch=batch)
        made += data
    fs.put(name, bytes(made))
    fs.put("acknowledged", None)
    with pytest.raises(CorruptLogError, match="entry 3 was committed"):
        opened(fs)


def test_truncation_is_detected_if_one_copy_of_the_end_of_log_marker_is_intact():
    """Markers alternate between two slots. If one is damaged, the other covers all but the last batch."""
    fs, names = unacknowledged_log(3)
    contents = fs.contents(names[0])
    first = contents.index(bytes([2]) * 900) - 200
    for place in range(2):
        damaged = fs.copy(random.Random(0))
        damaged.flip_bit("acknowledged", (place * MARK_SIZE + 3) * 8)
        damaged.put(names[0], contents[:first])
        with pytest.raises(CorruptLogError, match="ends before the last acknowledged record"):
            opened(damaged)


def test_snapshot_with_the_wrong_length_is_detected():
    fs, _ = a_log(close=True)
    name = next(name for name in fs.names() if name.endswith(".snapshot"))
    for contents in (fs.contents(name)[:-1], fs.contents(name) + b"x"):
        fs.put(name, contents)
        with pytest.raises(CorruptLogError, match="length differs"):
            opened(fs)


def test_zeroed_sectors_are_detected_or_harmless():
    fs, state = a_log(close=True)
    for name in fs.names():
        contents = fs.contents(name)
        for start in range(0, len(contents), 256):
            damaged = fs.copy(random.Random(0))
            blank = contents[:start] + bytes(len(contents[start : start + 512])) + contents[start + 512 :]
            damaged.put(name, blank)
            error = outcome(damaged, state)
            assert error is not None or blank == contents or name == "acknowledged"


def test_multiple_bit_flips_are_detected_or_harmless():
    fs, state = a_log(close=True)
    rng = random.Random(3)
    names = [name for name in fs.names() if name != "acknowledged"]
    for _ in range(300):
        damaged = fs.copy(random.Random(0))
        for _ in range(rng.randint(2, 9)):
            name = rng.choice(names)
            damaged.flip_bit(name, rng.randrange(len(fs.contents(name)) * 8))
        outcome(damaged, state)


def test_bit_flip_before_the_last_batch_is_detected_without_the_end_of_log_marker():
    """Without the marker, later batches prove that the damaged batch was acknowledged."""
    fs, _ = a_log(close=False)
    fs.put("acknowledged", None)
    name = [name for name in fs.names() if name.endswith(".segment")][-1]
    contents = fs.contents(name)
    last = contents.rindex(b"last")
    for byte in range(0, last - 90, 5):
        damaged = fs.copy(random.Random(0))
        damaged.flip_bit(name, byte * 8)
        with pytest.raises(CorruptLogError):
            opened(damaged)


def test_entry_damaged_while_open_is_detected_on_read():
    fs = SimulatedDisk(random.Random(1))
    log = opened(fs, LogConfig(segment_size=4096, cache_size=0))
    for index in range(1, 20):
        log.save(HardState(1, 1, 0), [Entry(1, index, data=b"%03d" % index * 100)])
    for name in [name for name in fs.names() if name.endswith(".segment")]:
        at = fs.contents(name).index(b"0", 300)
        fs.flip_bit(name, at * 8)
    refusals = []
    for index in range(1, 20):
        try:
            data = log.entries(index, index + 1, 0)[0].data
        except CorruptLogError as error:
            refusals.append(str(error))
        else:
            assert data == b"%03d" % index * 100, "a flipped bit was read as if it had been written"
    assert refusals
    assert all("differs from the record that was written" in refusal for refusal in refusals)


def test_snapshot_damaged_while_open_is_detected_on_read():
    fs = SimulatedDisk(random.Random(1))
    log = opened(fs, SMALL)
    log.save(HardState(1, 1, 1), [Entry(1, 1)])
    log.create_snapshot(1, ConfState((1,)), b"state")
    name = next(name for name in fs.names() if name.endswith(".snapshot"))
    for bit in range(len(fs.contents(name)) * 8):
        fs.flip_bit(name, bit)
        with pytest.raises(CorruptLogError) as caught:
            log.snapshot()
        assert caught.value.file == name
        fs.flip_bit(name, bit)
    assert log.snapshot().data == b"state"
