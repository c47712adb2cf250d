"""The resource limits of a process. `base/limit_table.py` defines them.

Memory, children, descriptors and buffers have finite defaults. Deadline, CPU time and total output are
unlimited by default. A limit becomes the exit reason (`Limit(which)`) in one of two ways:

- *Ended*: the deadline, CPU and output limits end the process at its next yield.
- *Refused*: a request beyond the memory, descriptor or child limit fails in the usual way (`memory.grow`
  returns -1, opening gives EMFILE, spawning fails). If the process then ends abnormally (a trap, or a
  non-zero exit code), its reason is `Limit(which)`, with the actual ending in the text.

The `total_` limits apply to a process together with its descendants (`process/budget.py`). A spawn beyond
them is refused, memory growth beyond them ends the growing process, and running out of CPU time ends them
all.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final, Unpack

from wetware.base.limit_table import DEFAULTS, LIMITS, STORED_ZERO, LimitFields, LimitSpec, parse_limits
from wetware.process.budget import Budget

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.limit_table import Values

__all__ = [
    "CAPTURE_BUFFER_BYTES",
    "CHANNEL_BUFFER_BYTES",
    "INPUT_BUFFER_BYTES",
    "LINE_BUFFER_BYTES",
    "OUTPUT_QUEUE_BYTES",
    "Limits",
]

KIB: Final = 1024
MIB: Final = 1024 * KIB

CAPTURE_BUFFER_BYTES: Final = 1 * MIB
"""The number of most recent bytes that a captured stream retains. Older ones are dropped and counted."""
CHANNEL_BUFFER_BYTES: Final = 256 * KIB
"""The number of bytes buffered in each direction of a channel before the writer blocks."""
INPUT_BUFFER_BYTES: Final = 256 * KIB
"""The number of bytes buffered in a piped stdin before the writer blocks."""
LINE_BUFFER_BYTES: Final = 64 * KIB
"""The length in bytes above which a line is written in chunks."""
OUTPUT_QUEUE_BYTES: Final = 256 * KIB
"""The number of bytes queued for a slow terminal or pipe before the guests that write to it block."""


class Limits(LimitFields):
    """The resource limits of one process. Raises `LocalError` for an invalid value.

    Each limit in `docs/reference/limits.md` is an argument and an attribute. Attributes are bytes, seconds or
    counts, or None for no limit. Arguments may also be text: `Limits(memory="64MiB", cpu="250ms")`.

    A limit that is not given has its default as an attribute, but a resumed session keeps its saved value.
    """

    __slots__ = ("_given",)

    def __init__(self, **given: Unpack[LimitSpec]) -> None:
        if unknown := given.keys() - LIMITS:
            raise TypeError(f"Limits() got an unexpected keyword argument {min(unknown)!r}")
        self._assign(parse_limits(given))

    def _assign(self, given: Values) -> Limits:
        for name, value in {**DEFAULTS, **given, "_given": given}.items():
            object.__setattr__(self, name, value)
        return self

    def __reduce__(self) -> tuple[object, ...]:
        return _unpickled_limits, (tuple(self.given.items()),)

    @classmethod
    def of(cls, limits: Limits | Mapping[str, object] | None) -> Limits:
        """Convert a spawn's `limits` argument: `Limits`, a mapping, or None for the defaults."""
        if limits is None:
            return DEFAULT_LIMITS
        if isinstance(limits, Limits):
            return limits
        return cls._assign(object.__new__(cls), parse_limits(limits))

    @property
    def given(self) -> Values:
        """The limits that were given as arguments, by name."""
        # Objects that earlier versions have pickled lack the attribute.
        return {name: getattr(self, name) for name in getattr(self, "_given", LIMITS)}

    def as_dict(self) -> dict[str, float]:
        """Return all limits that are not None, by name."""
        return {name: value for name in LIMITS if (value := getattr(self, name)) is not None}

    def stored(self) -> dict[str, float | str]:
        """Return the limits for a record of durable work. `of` converts them back."""
        return {
            name: value if value or name == "subprocesses" else STORED_ZERO
            for name, value in self.as_dict().items()
        }

    @property
    def budget(self) -> Budget | None:
        """A new budget for a process and its subtree, or None if no `total_` limit is set."""
        if self.total_processes is None and self.total_memory is None and self.total_cpu is None:
            return None
        return Budget(self.total_processes, self.total_memory, self.total_cpu)

    @property
    def file_bytes(self) -> int:
        """The maximum size of a snippet's in-memory files outside `/tmp`."""
        from wetware.base.guest_protocol.snippet_request import (
            MAX_FILE_BYTES,  # not needed to run a core module
        )

        return MAX_FILE_BYTES if self.files is None else min(self.files, self.memory)

    @property
    def own(self) -> Limits:
        """The limits without the `total_` ones, for a child that already shares its parent's budget."""
        if self.total_processes is self.total_memory is self.total_cpu is None:
            return self
        return Limits.of({name: value for name, value in self.given.items() if not name.startswith("total_")})


DEFAULT_LIMITS: Final = Limits()


@lru_cache(64)  # a reused worker gets the same limits with every task
def _unpickled_limits(given: tuple[tuple[str, object], ...]) -> Limits:
    return Limits.of(dict(given))
