"""An in-memory file system that fails like real disks: it loses, tears and corrupts writes, and fills up.

The fault model:

1. After a power failure, each sector of a file, and its length, independently has its state from some moment
   since the last sync. Each unsynced directory change independently survives or not, but a rename is atomic.
2. A killed process loses only its handles and its lock.
3. A failed sync marks the dirty data as clean. It stays readable until the power fails, but no later sync
   writes it (as on Linux: Rebello et al., 2020).
4. All randomness comes from the generator that is passed in, so runs are reproducible.

Where POSIX promises nothing, the model is harsher than typical file systems, which preserve the order of
renames and removals: see Pillai et al., "All File Systems Are Not Created Equal" (2014).

Tests: `tests/raft/test_simulated_disk.py`.
"""

from __future__ import annotations

import errno
import os
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from wetware.errors import LocalError
from wetware.raft.log.errors import LogLockedError

if TYPE_CHECKING:
    import random
    from collections.abc import Callable

__all__ = ["CrashedError", "SimulatedDisk"]

SECTOR_BYTES = 512


class CrashedError(Exception):
    """The simulated machine crashed during a disk operation. The log must be reopened."""


@dataclass(slots=True, eq=False)
class _Inode:
    """A file: its visible content, its durable content, and the pending changes, oldest first.

    A pending change is (offset, bytes) for a write, or (length, None) for a resize.
    """

    current: bytearray = field(default_factory=bytearray)
    durable: bytearray = field(default_factory=bytearray)
    pending: list[tuple[int, bytes | None]] = field(default_factory=list)

    def sync(self) -> None:
        for change in self.pending:
            _apply_change(self.durable, change)
        self.pending.clear()

    def lose_power(self, rng: random.Random) -> None:
        """Simulate a power failure, in which this file may lose any writes that were not synced.

        See rule 1 in the module docstring.
        """
        moments = len(self.pending)
        if moments:
            lengths = [len(self.durable)]
            touched: set[int] = set()
            # Compute every state since the last sync, and the sectors that changed.
            states = [bytearray(self.durable)]
            for change in self.pending:
                touched |= _touched_sectors(states[-1], change)
                states.append(bytearray(states[-1]))
                _apply_change(states[-1], change)
                lengths.append(len(states[-1]))
            kept = bytearray(max(lengths))
            kept[: len(self.durable)] = self.durable
            earliest, latest = rng.choice([(0, 0), (0, moments), (0, moments), (moments, moments)])
            for sector in sorted(touched):
                moment = rng.randint(earliest, latest)
                start = sector * SECTOR_BYTES
                piece = states[moment][start : start + SECTOR_BYTES].ljust(SECTOR_BYTES, b"\0")
                kept[start : start + SECTOR_BYTES] = piece[: max(0, len(kept) - start)]
            del kept[lengths[rng.randint(earliest, latest)] :]
            self.durable = kept
        self.pending.clear()
        self.current = bytearray(self.durable)


def _apply_change(data: bytearray, change: tuple[int, bytes | None]) -> None:
    position, written = change
    if written is None:
        if position < len(data):
            del data[position:]
        else:
            data.extend(bytes(position - len(data)))
        return
    if position > len(data):
        data.extend(bytes(position - len(data)))
    data[position : position + len(written)] = written


def _touched_sectors(before: bytearray, change: tuple[int, bytes | None]) -> set[int]:
    """Return the sectors that a change touches."""
    position, written = change
    end = len(before) if written is None else position + len(written)
    return set(range(position // SECTOR_BYTES, -(-end // SECTOR_BYTES)))


class SimulatedDisk:
    """A `FileSystem` for one directory of one simulated machine.

    Args:
        rng: the source of faults and tokens.
        capacity: the total bytes that fit; None for no limit.

    Attributes:
        capacity: the `capacity` argument. It may be changed at any time.
        watch: called with the operation and the file name before each modification. It may raise
            `CrashedError`.
        operations: the number of modifications so far.
        rng: the `rng` argument.
        life: the number of times that the process using the disk has ended. Each time, the process's open
            handles become invalid.
        locked: whether there is a writer.
    """

    def __init__(self, rng: random.Random, *, capacity: int | None = None) -> None:
        self.capacity = capacity
        self.watch: Callable[[str, str], None] | None = None
        self.operations = 0
        self.rng = rng
        self.life = 0
        self.locked = False
        self._names: dict[str, _Inode] = {}
        self._durable_names: dict[str, _Inode] = {}
        # (new name, inode, old name): a creation has no old name, a removal no inode
        self._pending_names: list[tuple[str, _Inode | None, str | None]] = []
        self._faults: list[list[object]] = []  # operation, errno, number to skip

    # fault injection

    def fail(self, operation: str, error: int, *, skip: int = 0) -> None:
        """Make one future operation fail.

        Args:
            operation: read, write, reserve, truncate, sync, create, open, rename, remove or sync_names.
            error: the error number, as in `errno`.
            skip: how many such operations succeed first.
        """
        self._faults.append([operation, error, skip])

    def lose_power(self) -> None:
        """Simulate a power failure, which may lose data that was not synced.

        See rule 1 in the module docstring.
        """
        rng = self.rng
        names = dict(self._durable_names)
        lasting = rng.choice([0.0, 0.5, 1.0])
        for new, inode, old in self._pending_names:
            if rng.random() >= lasting:
                continue
            if inode is None:
                names.pop(new, None)
            else:
                names[new] = inode
                if old is not None:
                    names.pop(old, None)
        self._pending_names.clear()
        for name in sorted(names):
            names[name].lose_power(rng)
        self._names = names
        self._durable_names = dict(names)
        self.kill()

    def kill(self) -> None:
        """Simulate killing the process that uses the disk, and cancel any injected faults.

        See rule 2 in the module docstring.
        """
        self.life += 1
        self.locked = False
        self.clear_faults()

    def clear_faults(self) -> None:
        """Cancel the faults set by `fail` and `watch`."""
        self.watch = None
        self._faults.clear()

    def flip_bit(self, name: str, bit: int) -> None:
        """Flip one bit of a file, both on disk and in the cache."""
        inode = self._names[name]
        for data in (inode.current, inode.durable):
            if bit // 8 < len(data):
                data[bit // 8] ^= 1 << bit % 8

    def contents(self, name: str) -> bytes:
        """Return the content that a reader of a file sees."""
        return bytes(self._names[name].current)

    def put(self, name: str, data: bytes | None) -> None:
        """Overwrite a file durably, as an outside program would. If `data` is None, remove the file."""
        if data is None:
            del self._names[name]
            self._durable_names.pop(name, None)
        else:
            self._names[name] = self._durable_names[name] = _Inode(bytearray(data), bytearray(data))

    def copy(self, rng: random.Random) -> SimulatedDisk:
        """Return a new disk on which all of this disk's currently readable content is durable."""
        other = SimulatedDisk(rng, capacity=self.capacity)
        for name, inode in self._names.items():
            other.put(name, bytes(inode.current))
        return other

    @property
    def used(self) -> int:
        """The total size of all files in bytes."""
        return sum(len(inode.current) for inode in self._names.values())

    # FileSystem

    def names(self) -> list[str]:
        """As `FileSystem.names`."""
        return sorted(self._names)

    def create(self, name: str) -> _SimulatedFile:
        """As `FileSystem.create`."""
        self.begin("create", name)
        inode = self._names.get(name)
        if inode is None:
            inode = self._names[name] = _Inode()
            self._pending_names.append((name, inode, None))
        else:
            inode.pending.append((0, None))
            inode.current.clear()
        return _SimulatedFile(self, inode, name)

    def open(self, name: str) -> _SimulatedFile:
        """As `FileSystem.open`."""
        self.fault("open")
        inode = self._names.get(name)
        if inode is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)
        return _SimulatedFile(self, inode, name)

    def rename(self, old: str, new: str) -> None:
        """As `FileSystem.rename`."""
        self.begin("rename", new)
        inode = self._names.pop(old)
        self._names[new] = inode
        self._pending_names.append((new, inode, old))

    def remove(self, name: str) -> None:
        """As `FileSystem.remove`."""
        self.begin("remove", name)
        if name not in self._names:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)
        del self._names[name]
        self._pending_names.append((name, None, None))

    def sync(self) -> None:
        """As `FileSystem.sync`."""
        self.begin("sync_names", "")
        self._durable_names = dict(self._names)
        self._pending_names.clear()

    def lock(self) -> _SimulatedLock:
        """As `FileSystem.lock`."""
        if self.locked:
            raise LogLockedError("another writer holds the log on this simulated disk: stop it first")
        self.locked = True
        return _SimulatedLock(self, self.life)

    def token(self, size: int) -> bytes:
        """As `FileSystem.token`."""
        return self.rng.randbytes(size)

    # used by files

    def begin(self, operation: str, name: str) -> None:
        """Prepare to modify a file: count the operation, call `watch`, and raise any injected error."""
        self.operations += 1
        if self.watch is not None:
            self.watch(operation, name)
        self.fault(operation)

    def fault(self, operation: str) -> None:
        """Raise the error that `fail` injected for this operation, if it is due."""
        for fault in self._faults:
            if fault[0] == operation:
                if fault[2]:
                    fault[2] -= 1  # type: ignore[operator]  # the third is a number
                    continue
                self._faults.remove(fault)
                raise OSError(fault[1], os.strerror(fault[1]))  # type: ignore[arg-type]  # so is the second


class _SimulatedFile:
    """An open file of a `SimulatedDisk`."""

    def __init__(self, disk: SimulatedDisk, inode: _Inode, name: str) -> None:
        self._disk = disk
        self._inode = inode
        self._name = name
        self.life = disk.life
        self._closed = False

    def _check_open(self) -> None:
        if self.life != self._disk.life:
            raise CrashedError("the process that opened this file is gone")
        if self._closed:
            raise LocalError(f"{self._name!r} has been closed")

    def read_at(self, offset: int, size: int) -> bytes:
        self._check_open()
        self._disk.fault("read")
        return bytes(self._inode.current[offset : offset + size])

    def write_at(self, offset: int, data: bytes | bytearray | memoryview) -> None:
        self._check_open()
        disk, inode = self._disk, self._inode
        data = bytes(data)
        try:
            disk.begin("write", self._name)
        except OSError:
            self._write(offset, data[: disk.rng.randint(0, len(data))])
            raise
        if disk.capacity is not None:
            room = disk.capacity - disk.used + len(inode.current) - offset
            if room < len(data):
                self._write(offset, data[: max(room, 0)])
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        self._write(offset, data)

    def _write(self, offset: int, data: bytes) -> None:
        if data:
            change = (offset, data)
            _apply_change(self._inode.current, change)
            self._inode.pending.append(change)

    def reserve(self, size: int) -> None:
        self._check_open()
        disk, inode = self._disk, self._inode
        disk.begin("reserve", self._name)
        if size > len(inode.current):
            if disk.capacity is not None and disk.used + size - len(inode.current) > disk.capacity:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            self._resize(size)

    def truncate(self, size: int) -> None:
        self._check_open()
        self._disk.begin("truncate", self._name)
        self._resize(size)

    def _resize(self, size: int) -> None:
        _apply_change(self._inode.current, (size, None))
        self._inode.pending.append((size, None))

    def sync(self) -> None:
        self._check_open()
        try:
            self._disk.begin("sync", self._name)
        except OSError:
            self._inode.pending.clear()  # rule 3
            raise
        self._inode.sync()

    def size(self) -> int:
        self._check_open()
        return len(self._inode.current)

    def close(self) -> None:
        self._closed = True


class _SimulatedLock:
    """An exclusive lock for writing to a `SimulatedDisk`."""

    def __init__(self, disk: SimulatedDisk, life: int) -> None:
        self._disk = disk
        self.life = life

    def check(self) -> None:
        if self.life != self._disk.life:
            raise CrashedError("the process that held the lock is gone")

    def release(self) -> None:
        if self.life == self._disk.life:
            self._disk.locked = False
