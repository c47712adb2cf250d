"""Exit reasons, and the exit codes that they map to.

Invariants:

1. A reason is a value: immutable, comparable, hashable, and equal only to a reason of the same kind.
2. Every reason has one code for `wait` (a UInt32, the same as in the Go middleware if it defines one) and one
   exit status for `ww run`; the table below is complete.
3. A reason names processes by pid. An `int` in `Linked` is always a pid of the same table; a remote process
   has the name under which it was linked, which is never an `int`.

==============================  ============  ==================
reason                          `wait`        `ww run` exits with
==============================  ============  ==================
`Exited(code)`                  code          code if 0-255, else 255
`Killed`, `Shutdown`, `Linked`  0xffffffff    137
`Limit("deadline")`             0xefffffff    124
`Limit` (any other)             0xcfffffff    125
`Trapped(message)`              0xdfffffff    134
`NodeLost(node)`                0xbfffffff    1
==============================  ============  ==================

`ww run` exits with 130 if it killed the process on Ctrl-C, which only the command itself can know.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final, Literal, TypeAlias, TypeGuard

from wetware.base.limit_table import LIMITS
from wetware.base.records import record
from wetware.base.units import format_duration, format_size
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

__all__ = [
    "DEADLINE",
    "FILE_HELPER_LOST",
    "FORK_SERVER_LOST",
    "NODE_CPU",
    "RESTART",
    "ExitReason",
    "Exited",
    "Killed",
    "Limit",
    "Linked",
    "NodeLost",
    "Shutdown",
    "Trapped",
    "amount",
    "deadline_reached",
    "is_deadline",
    "is_worker_lost",
    "with_backtrace",
]

DEADLINE: Final = "deadline"
"""The only limit with its own exit code, as in the Go middleware (a context deadline)."""
NODE_CPU: Final = "node-cpu"
"""The limit of a run that has waited for a core for so long that it did not get its time."""

_FORMATTER_BY_LIMIT: Final[dict[str, Callable[[float], str]]] = {
    **dict.fromkeys(("idle", "execution-timeout"), format_duration),
    **dict.fromkeys(("node-memory", "send-bytes", "message-bytes", "results", "value"), format_size),
    **{
        name.replace("_", "-"): format_size if limit.unit == "size" else format_duration
        for name, limit in LIMITS.items()
        if limit.unit != "count"
    },
}
"""Formatters for the limits that are durations or sizes rather than counts."""

MAX_FRAMES: Final = 20
MAX_FRAME_LENGTH: Final = 160
_UINT32_MAX: Final = 0xFFFF_FFFF
_MAX_EXIT_STATUS: Final = 255


def amount(limit: str, value: float) -> str:
    """Format a value of the named limit with the appropriate unit."""
    return _FORMATTER_BY_LIMIT.get(limit.replace("_", "-"), "{:.15g}".format)(value)


class _Reason:
    """The reason why a process exited. The subclasses in this module are the only possible reasons.

    Attributes:
        kind: the reason's name, as it appears in JSON and on the command line.
    """

    __slots__ = ()
    kind: ClassVar[str]
    _wait_code: ClassVar[int]
    _exit_status: ClassVar[int]

    @property
    def wait_code(self) -> int:
        """The value that `wait` returns: a UInt32."""
        return self._wait_code

    @property
    def exit_status(self) -> int:
        """The exit status of `ww run`: 0-255."""
        return self._exit_status

    def to_dict(self) -> dict[str, object]:
        """Return the reason as JSON-ready data: `kind` and the reason's own fields."""
        return {"kind": self.kind, **self._fields()}

    def _fields(self) -> dict[str, object]:
        return {}


@record(frozen=True, slots=True)
class Exited(_Reason):
    """The program returned from its start function (code 0), or called `proc_exit(code)`.

    Attributes:
        code: the program's own exit code, a UInt32.

    Raises:
        LocalError: the code is not a UInt32.
    """

    code: int
    kind: ClassVar[Literal["exited"]] = "exited"

    def __post_init__(self) -> None:
        if not 0 <= self.code <= _UINT32_MAX:
            raise LocalError(f"invalid exit code {self.code}: must be between 0 and {_UINT32_MAX}")

    @property
    def wait_code(self) -> int:
        """The exit code that the program chose."""
        return self.code

    @property
    def exit_status(self) -> int:
        """The program's exit code, capped at 255 to fit an operating-system exit status."""
        return min(self.code, _MAX_EXIT_STATUS)

    def __str__(self) -> str:
        return "asked for a restart" if self == RESTART else f"exited with code {self.code}"

    def _fields(self) -> dict[str, object]:
        return {"code": self.code}


RESTART: Final = Exited(0x5245_5354)
"""The exit of an interpreter whose successor gets its files, and none of its saved variables."""


@record(frozen=True, slots=True)
class Killed(_Reason):
    """The process was killed on request, or its parent has ended.

    Attributes:
        by: the pid of the parent whose exit killed this process; None if it was killed on request.
    """

    by: int | None = None
    kind: ClassVar[Literal["killed"]] = "killed"
    _wait_code: ClassVar[int] = 0xFFFF_FFFF
    _exit_status: ClassVar[int] = 137

    def __str__(self) -> str:
        return "killed" if self.by is None else f"killed because its parent, process {self.by}, ended"

    def _fields(self) -> dict[str, object]:
        return {"by": self.by}


@record(frozen=True, slots=True)
class Shutdown(_Reason):
    """The node was shut down gracefully."""

    kind: ClassVar[Literal["shutdown"]] = "shutdown"
    _wait_code: ClassVar[int] = 0xFFFF_FFFF
    _exit_status: ClassVar[int] = 137

    def __str__(self) -> str:
        return "shut down with its node"


@record(frozen=True, slots=True)
class Linked(_Reason):
    """The process was ended because a process linked to it ended.

    Attributes:
        origin: the process whose exit started the chain: a pid, or the name of a remote process.
        via: the directly linked process that exited; the same as `origin` if the chain has one link.
        lost: whether the node of the `origin` process was lost, in which case that process may still be
            running.
        cause: how the `origin` process ended, as text; empty if unknown. Comparisons ignore it.
    """

    origin: Hashable
    via: Hashable
    lost: bool = False
    cause: str = ""
    kind: ClassVar[Literal["linked"]] = "linked"
    _wait_code: ClassVar[int] = 0xFFFF_FFFF
    _exit_status: ClassVar[int] = 137

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Linked):
            return NotImplemented
        return (self.origin, self.via, self.lost) == (other.origin, other.via, other.lost)

    def __hash__(self) -> int:
        return hash((self.origin, self.via, self.lost))

    def __str__(self) -> str:
        ended, cause = f"ended with linked process {self.via}", self.cause and f" ({self.cause})"
        if self.origin == self.via:
            return f"{ended}, whose node was lost" if self.lost else ended + cause
        how = "was lost" if self.lost else f"did{cause}"
        return f"{ended}, which ended because process {self.origin} {how}"

    def _fields(self) -> dict[str, object]:
        return {
            "origin": self.origin if isinstance(self.origin, int) else str(self.origin),
            "via": self.via if isinstance(self.via, int) else str(self.via),
            "lost": self.lost,
            **({"cause": self.cause} if self.cause else {}),
        }


@record(frozen=True, slots=True)
class Limit(_Reason):
    """The process reached one of its limits.

    Attributes:
        which: the name of the limit, as in the configuration: "deadline", "memory", "cpu", "output" and so
            on.
        used: the amount used or requested, in the unit of the limit; None if unknown.
        allowed: the amount that is allowed, in the same unit; None if unknown.
        then: how the process exited after its request for more of the resource was refused; empty if the
            limit itself ended the process.
        backtrace: where a Python program was when it reached a limit on time, starting with the innermost
            call; otherwise empty. Comparisons and `str` ignore the backtrace.
    """

    which: str
    used: float | None = None
    allowed: float | None = None
    then: str = ""
    backtrace: tuple[str, ...] = ()
    kind: ClassVar[Literal["limit"]] = "limit"

    def __post_init__(self) -> None:
        if self.backtrace:
            object.__setattr__(self, "backtrace", _bounded_backtrace(self.backtrace))

    def _compared(self) -> tuple[object, ...]:
        return self.which, self.used, self.allowed, self.then

    def __eq__(self, other: object) -> bool:
        return self._compared() == other._compared() if isinstance(other, Limit) else NotImplemented

    def __hash__(self) -> int:
        return hash(self._compared())

    def __repr__(self) -> str:
        return f"Limit({', '.join(f'{name}={value!r}' for name, value in self._fields().items())})"

    @property
    def wait_code(self) -> int:
        """The value that `wait` returns: 0xefffffff for the deadline, and 0xcfffffff for any other limit."""
        return 0xEFFF_FFFF if is_deadline(self) else 0xCFFF_FFFF

    @property
    def exit_status(self) -> int:
        """The exit status: 124 for the deadline (like the `timeout` command), or 125 for any other limit."""
        return 124 if is_deadline(self) else 125

    def __str__(self) -> str:
        if self.which == NODE_CPU:
            return "was stopped, because its overloaded node could not give it its time"
        text = f"reached its {self.which} limit"
        if self.which == "node-memory":
            text = "was stopped, because its node ran out of memory at the node-memory limit"
        allowed, used = (None if n is None else amount(self.which, n) for n in (self.allowed, self.used))
        if allowed is not None:
            text += f" of {allowed}"
        if used not in (None, allowed) and (self.used or 0) > (self.allowed or 0):
            text += f" (used {used})"
        return f"{text}, then {self.then}" if self.then else text

    def _fields(self) -> dict[str, object]:
        return {
            "which": self.which,
            "used": self.used,
            "allowed": self.allowed,
            "then": self.then,
            **({"backtrace": [*self.backtrace]} if self.backtrace else {}),
        }


def deadline_reached(seconds: float | None = None) -> Limit:
    """Return the reason for a process, a step or a command that has used all of its `seconds`, if known."""
    return Limit(DEADLINE, seconds, seconds)


def is_deadline(reason: ExitReason | None) -> TypeGuard[Limit]:
    """Return whether a reason is a deadline of any length, also one from another node or a stored record."""
    return isinstance(reason, Limit) and reason.which == DEADLINE


@record(frozen=True, slots=True)
class Trapped(_Reason):
    """The program hit a WebAssembly trap, such as `unreachable`, an out-of-bounds access or a stack overflow.

    Attributes:
        message: the engine's description. It may quote names that the program chose.
        backtrace: the innermost functions, starting with the one that trapped; empty if the program has no
            function names. Only a printable start of each name is kept. Comparisons ignore the backtrace.
    """

    message: str
    backtrace: tuple[str, ...] = ()
    kind: ClassVar[Literal["trapped"]] = "trapped"
    _wait_code: ClassVar[int] = 0xDFFF_FFFF
    _exit_status: ClassVar[int] = 134

    def __post_init__(self) -> None:
        if self.backtrace:
            object.__setattr__(self, "backtrace", _bounded_backtrace(self.backtrace))

    def __eq__(self, other: object) -> bool:
        return self.message == other.message if isinstance(other, Trapped) else NotImplemented

    def __hash__(self) -> int:
        return hash(self.message)

    def __repr__(self) -> str:
        return f"Trapped(message={self.message!r})"

    def __str__(self) -> str:
        return f"trapped: {_printable(self.message)}"

    def _fields(self) -> dict[str, object]:
        return {"message": self.message} | ({"backtrace": [*self.backtrace]} if self.backtrace else {})


FORK_SERVER_LOST: Final = Trapped("its worker was lost because the fork server exited")
FILE_HELPER_LOST: Final = Trapped(
    "the helper process that opens its files has ended; start the program again"
)


def is_worker_lost(reason: object) -> bool:
    """Return whether a process has ended because its worker or a helper was killed, as by the OOM killer.

    A hostile guest can cause that, so whoever repeats its work must bound the attempts.
    """
    return reason in (FORK_SERVER_LOST, FILE_HELPER_LOST, Trapped("its worker was ended by SIGKILL"))


def _printable(text: str) -> str:
    # Function names come from the program and may contain terminal escapes or line breaks.
    return "".join(c if c.isprintable() else " " for c in text)


def _bounded_backtrace(names: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(_printable(name[:MAX_FRAME_LENGTH]) for name in names[:MAX_FRAMES])


def with_backtrace(reason: ExitReason) -> str:
    """Return a reason as text, followed by one line for each function of its backtrace."""
    return "\n  in ".join([str(reason), *(reason.backtrace if isinstance(reason, Trapped | Limit) else ())])


@record(frozen=True, slots=True)
class NodeLost(_Reason):
    """The process's node is down or unreachable. The process may still be running.

    Attributes:
        node: the node's name.
    """

    node: str
    kind: ClassVar[Literal["node-lost"]] = "node-lost"
    _wait_code: ClassVar[int] = 0xBFFF_FFFF
    _exit_status: ClassVar[int] = 1

    def __str__(self) -> str:
        return f"lost with node {self.node}"

    def _fields(self) -> dict[str, object]:
        return {"node": self.node}


if TYPE_CHECKING:  # only a union lets a test of `kind` narrow the type
    ExitReason: TypeAlias = Exited | Killed | Shutdown | Linked | Limit | Trapped | NodeLost
else:
    ExitReason = _Reason
