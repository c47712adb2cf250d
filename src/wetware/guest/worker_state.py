"""Gives each worker of a process pool its own working directory and global random number generators.

A generator's state is a range of memory inside its object, which the interpreter exchanges whenever threads
switch (`wasm/python/patches/contexts.py`). So names such as `from random import random` follow the worker,
too.

Source: CPython 3.14, `Modules/_randommodule.c`; numpy 2, `random/mtrand.pyx` and `random/_mt19937.pyx`.
"""

from __future__ import annotations

import _random
import contextlib
import os
import random
import sys
import threading
import weakref
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import host

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["WorkerState", "give_workers_own_numpy_rngs"]

_NORMAL_VARIATE_CACHE_OFFSET: Final = 40
_LOCK_BYTES: Final = 8
"""A `RandomState` caches a normal variate and binomial parameters between that offset and its lock."""

_GLOBAL_RANDOM_GENERATOR: Final[Any] = random._inst  # noqa: SLF001 - the module's functions are its methods
_workers: Final[weakref.WeakSet[WorkerState]] = weakref.WeakSet()
_this_thread: Final = threading.local()
_exchanged_objects: Final[set[object]] = set()
"""The objects that contain private ranges. If one were freed, the exchange would corrupt the heap."""


class WorkerState:
    """The private state of one worker. It must be created in the worker's thread.

    Args:
        directory: The worker's initial working directory.

    Attributes:
        gauss_next: The variate that `random.gauss` has cached.
    """

    def __init__(self, directory: str) -> None:
        self.gauss_next: float | None = None
        self._has_numpy = False
        self._context = 0
        # libc frees the previous directory's name only from the second change on, whichever context makes it.
        with contextlib.suppress(OSError):  # the directory was deleted, so it has been changed before
            os.chdir(".")
        self._context = host.new_context()
        _GLOBAL_RANDOM_GENERATOR.__class__ = _GlobalRandom
        _workers.add(self)
        with self.activate():
            with contextlib.suppress(OSError):
                os.chdir(directory)
            self._make_memory_worker_local(
                _GLOBAL_RANDOM_GENERATOR, object.__basicsize__, _random.Random.__basicsize__
            )
            random.seed()
            if hasattr(module := sys.modules.get("numpy.random"), "seed"):  # else its import is unfinished
                self.create_own_numpy_rng(module)

    def __del__(self) -> None:
        host.release_context(self._context)

    @contextlib.contextmanager
    def activate(self) -> Iterator[None]:
        """Make this worker's state the calling thread's state for the duration of a `with` block."""
        previous = host.enter_context(self._context)
        _this_thread.state = self
        try:
            yield
        finally:
            _this_thread.state = None
            host.enter_context(previous)

    def _make_memory_worker_local(self, owner: object, start: int, end: int) -> None:
        _exchanged_objects.add(owner)
        host.make_memory_private_to_context(self._context, id(owner) + start, end - start)

    def create_own_numpy_rng(self, module: Any) -> None:
        """Give this worker its own, newly seeded global generator of `numpy.random`."""
        legacy, bits = module.mtrand._rand, module.get_bit_generator()  # noqa: SLF001 - it has no API for this
        if self._has_numpy or type(bits) is not module.MT19937:
            return
        self._has_numpy = True
        self._make_memory_worker_local(bits, module.BitGenerator.__basicsize__, module.MT19937.__basicsize__)
        self._make_memory_worker_local(
            legacy, _NORMAL_VARIATE_CACHE_OFFSET, module.RandomState.__basicsize__ - _LOCK_BYTES
        )
        previous = host.enter_context(self._context)
        try:
            module.seed()
        finally:
            host.enter_context(previous)


def give_workers_own_numpy_rngs(module: Any) -> None:
    """Give the existing workers their own generators, because `numpy.random` has just been imported."""
    for worker in list(_workers):
        worker.create_own_numpy_rng(module)


class _GlobalRandom(random.Random):
    """Replaces the class of the `random` module's global generator once there are pool workers.

    It keeps `gauss_next` per worker, because that attribute lies outside the memory that each worker has a
    private copy of.
    """

    def _attributes(self) -> dict[str, Any]:
        return vars(getattr(_this_thread, "state", None) or self)

    @property
    def gauss_next(self) -> Any:
        return self._attributes()["gauss_next"]

    @gauss_next.setter
    def gauss_next(self, value: float | None) -> None:
        self._attributes()["gauss_next"] = value

    def __reduce__(self) -> tuple[Any, ...]:
        return random.Random, (), self.getstate()
