"""The simulated disk loses only what a real disk may lose."""

import errno
import random

import pytest

from wetware.raft.log import LogLockedError
from wetware.raft.testing.disk import SECTOR_BYTES, CrashedError, SimulatedDisk

pytestmark = pytest.mark.search


def disk(seed=0, **options):
    return SimulatedDisk(random.Random(seed), **options)


def written(fs, name="f", data=b"", *, sync=True, names=True):
    file = fs.create(name)
    file.write_at(0, data)
    if sync:
        file.sync()
    if names:
        fs.sync()
    return file


def outcomes(prepare, seeds=200):
    """Return the possible disk states after a power failure, over many seeds."""
    seen = set()
    for seed in range(seeds):
        fs = disk(seed)
        prepare(fs)
        fs.lose_power()
        seen.add(tuple((name, fs.contents(name)) for name in fs.names()))
    return seen


def test_synced_data_survives_power_loss():
    assert outcomes(lambda fs: written(fs, data=b"abc")) == {(("f", b"abc"),)}


def test_file_name_is_durable_only_after_a_directory_sync():
    assert outcomes(lambda fs: written(fs, data=b"abc", names=False)) == {(), (("f", b"abc"),)}


def test_file_contents_are_durable_only_after_a_file_sync():
    seen = outcomes(lambda fs: written(fs, data=b"abc", sync=False))
    assert seen == {(("f", b""),), (("f", b"abc"),), (("f", b"\0\0\0"),)}


def test_power_loss_keeps_or_loses_each_unsynced_sector_independently():
    def prepare(fs):
        file = written(fs, data=b"a" * 3 * SECTOR_BYTES)
        file.write_at(0, b"b" * 3 * SECTOR_BYTES)

    seen = {state[0][1] for state in outcomes(prepare)}
    assert all(
        data[n * SECTOR_BYTES : (n + 1) * SECTOR_BYTES] in {b"a" * SECTOR_BYTES, b"b" * SECTOR_BYTES}
        for data in seen
        for n in range(3)
    )
    assert len(seen) == 8


def test_power_loss_never_keeps_a_later_write_to_a_sector_without_the_earlier_ones():
    def prepare(fs):
        file = written(fs, data=b"....")
        file.write_at(0, b"1")
        file.write_at(1, b"2")

    assert {state[0][1] for state in outcomes(prepare)} == {b"....", b"1...", b"12.."}


def test_power_loss_leaves_a_renamed_file_under_either_its_old_or_its_new_name():
    def prepare(fs):
        written(fs, "old", b"x")
        fs.rename("old", "new")

    assert outcomes(prepare) == {(("old", b"x"),), (("new", b"x"),)}


def test_power_loss_can_undo_a_rename_but_keep_a_later_removal():
    def prepare(fs):
        written(fs, "one", b"1")
        written(fs, "two.new", b"2")
        fs.rename("two.new", "two")
        fs.remove("one")

    assert (("two.new", b"2"),) in outcomes(prepare)


def test_power_loss_may_undo_an_unsynced_truncation():
    def prepare(fs):
        file = written(fs, data=b"abcd")
        file.truncate(2)

    assert {state[0][1] for state in outcomes(prepare)} >= {b"abcd", b"ab"}


def test_killing_the_process_invalidates_handles_but_keeps_unsynced_data():
    fs = disk()
    file = written(fs, data=b"abc", sync=False, names=False)
    lock = fs.lock()
    fs.kill()
    assert fs.contents("f") == b"abc"
    with pytest.raises(CrashedError):
        file.read_at(0, 1)
    with pytest.raises(CrashedError):
        lock.check()
    fs.lock()


def test_failed_sync_loses_data_on_power_loss():
    """The data stays readable until the power fails, and a later successful sync does not save it."""
    fs = disk()
    file = written(fs, data=b"abc")
    file.write_at(0, b"XYZ")
    fs.fail("sync", errno.EIO)
    with pytest.raises(OSError, match="error"):
        file.sync()
    file.sync()
    assert fs.contents("f") == b"XYZ"
    fs.lose_power()
    assert fs.contents("f") == b"abc"


def test_write_to_a_nearly_full_disk_stores_the_bytes_that_fit_and_then_fails():
    fs = disk(capacity=4)
    file = fs.create("f")
    with pytest.raises(OSError, match="space") as caught:
        file.write_at(0, b"abcdef")
    assert caught.value.errno == errno.ENOSPC
    assert fs.contents("f") == b"abcd"


def test_injected_fault_can_be_delayed_by_a_number_of_operations():
    fs = disk()
    file = written(fs, data=b"abc")
    fs.fail("sync", errno.EIO, skip=1)
    file.sync()
    with pytest.raises(OSError, match="error"):
        file.sync()
    file.sync()


def test_disk_cannot_be_locked_again_until_the_first_lock_is_released():
    fs = disk()
    lock = fs.lock()
    with pytest.raises(LogLockedError):
        fs.lock()
    lock.release()
    fs.lock()


def test_the_same_seed_gives_the_same_damage():
    def run(seed):
        fs = disk(seed)
        file = written(fs, data=b"a" * 9000)
        for n in range(20):
            file.write_at(n * 300, b"b" * 700)
        fs.lose_power()
        return fs.contents("f")

    assert run(5) == run(5)
    assert len({run(seed) for seed in range(5)}) > 1


def test_flipped_bit_stays_flipped_after_a_power_loss():
    fs = disk()
    written(fs, data=b"\x00\x00")
    fs.flip_bit("f", 9)
    assert fs.contents("f") == b"\x00\x02"
    fs.lose_power()
    assert fs.contents("f") == b"\x00\x02"
