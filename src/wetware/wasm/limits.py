"""The resource limits of a process, with their defaults.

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

from typing import TYPE_CHECKING, Any, Final

from wetware.base.records import record
from wetware.base.units import parse_duration, parse_size
from wetware.errors import LocalError
from wetware.process.budget import Budget

if TYPE_CHECKING:
    from collections.abc import Mapping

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


@record(frozen=True, slots=True, kw_only=True)
class Limits:
    """The resource limits of one process. Raises `LocalError` for an invalid value.

    Sizes and durations may also be text: `Limits(memory="64MiB", cpu="250ms")` (`base/units.py`).

    Attributes:
        memory: The maximum bytes in all memories, tables and native stacks of the process.
        deadline: The maximum wall-clock seconds from the spawn, including paused time; None for no limit.
        cpu: The maximum seconds of CPU time, including host calls; None for no limit.
        output: The maximum bytes written to stdout and stderr together; None for no limit.
        children: The maximum number of live children.
        descriptors: The maximum number of open descriptors, including stdio, the channel and granted
            directories.
        total_processes: The maximum number of live processes in its subtree, including itself; None for no
            limit.
        total_memory: The maximum bytes of memory in its subtree; None for no limit.
        total_cpu: The maximum seconds of CPU time for its subtree; None for no limit. When that CPU time is
            used up, the process and all its descendants end.
        subprocesses: The maximum number of live subprocesses; 0 turns them off. They also count as
            `children`, and share the process's `memory`, `cpu` and `output`.
        files: The maximum bytes in a snippet's in-memory files outside `/tmp`; None for 16 MiB.
    """

    memory: int = 256 * MIB
    deadline: float | None = None
    cpu: float | None = None
    output: int | None = None
    children: int = 1000
    descriptors: int = 64
    total_processes: int | None = None
    total_memory: int | None = None
    total_cpu: float | None = None
    subprocesses: int | None = None
    files: int | None = None

    if TYPE_CHECKING:  # arguments may be text, attributes are numbers

        def __init__(
            self,
            *,
            memory: int | str = ...,
            deadline: float | str | None = ...,
            cpu: float | str | None = ...,
            output: int | str | None = ...,
            children: int = ...,
            descriptors: int = ...,
            total_processes: int | None = ...,
            total_memory: int | str | None = ...,
            total_cpu: float | str | None = ...,
            subprocesses: int | None = ...,
            files: int | str | None = ...,
        ) -> None: ...

    @classmethod
    def of(cls, limits: Limits | Mapping[str, Any] | None) -> Limits:
        """Convert a spawn's `limits` argument: `Limits`, a mapping, or None for the defaults."""
        if limits is None:
            return DEFAULT_LIMITS
        if isinstance(limits, Limits):
            return limits
        if not hasattr(limits, "keys"):
            raise LocalError(f"invalid limits {limits!r}: use Limits or a mapping, such as {{'cpu': '5s'}}")
        names = cls.__dataclass_fields__.keys()
        if unknown := limits.keys() - names:
            raise LocalError(f"there is no limit {min(unknown)!r}; the valid limits are {', '.join(names)}")
        return cls(**limits)

    def __post_init__(self) -> None:
        for names, parse in ((_SIZE_FIELDS, parse_size), (_DURATION_FIELDS, parse_duration)):
            for name in names:
                value = getattr(self, name)
                if isinstance(value, str):
                    try:
                        object.__setattr__(self, name, parse(value))
                    except ValueError as error:
                        raise LocalError(f"the limit {name}: {error}") from None
        for name in (*_INTEGER_FIELDS, *_OPTIONAL_INTEGER_FIELDS):
            value = getattr(self, name)
            optional = name in _OPTIONAL_INTEGER_FIELDS
            if (value is not None or not optional) and (not isinstance(value, int) or value < 0):
                raise LocalError(f"the limit {name} is {value!r}; it must be a whole number, 0 or more")
        for name in _DURATION_FIELDS:
            value = getattr(self, name)
            if value is not None and not (isinstance(value, int | float) and value >= 0):
                raise LocalError(f"the limit {name} is {value!r}; it must be 0 or more, or None for no limit")

    @property
    def budget(self) -> Budget | None:
        """A new budget for a process and its subtree, or None if no `total_` limit is set."""
        if self.total_processes is None and self.total_memory is None and self.total_cpu is None:
            return None
        return Budget(self.total_processes, self.total_memory, self.total_cpu)

    @property
    def file_bytes(self) -> int:
        """The maximum size of a snippet's in-memory files outside `/tmp`."""
        from wetware.base.snippet_request import MAX_FILE_BYTES  # not needed to run a core module

        return MAX_FILE_BYTES if self.files is None else min(self.files, self.memory)

    @property
    def own(self) -> Limits:
        """The limits without the `total_` ones, for a child that already shares its parent's budget."""
        if self.total_processes is self.total_memory is self.total_cpu is None:
            return self
        from dataclasses import replace  # slow to import, and not needed by `ww run`

        return replace(self, total_processes=None, total_memory=None, total_cpu=None)


_SIZE_FIELDS: Final = ("memory", "output", "total_memory", "files")
_DURATION_FIELDS: Final = ("deadline", "cpu", "total_cpu")
_INTEGER_FIELDS: Final = ("memory", "children", "descriptors")
_OPTIONAL_INTEGER_FIELDS: Final = ("output", "total_processes", "total_memory", "subprocesses", "files")

DEFAULT_LIMITS: Final = Limits()
