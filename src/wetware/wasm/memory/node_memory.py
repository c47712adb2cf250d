"""Limits the total memory of all processes on a node.

Per-process limits do not bound the node, because a guest can spawn many processes, which can spawn more. So
the memories and tables of all processes are also counted per node.

Invariants:

1. At spawn, a process is charged the initial size of its memories and the maximum size of its tables; a spawn
   that does not fit is refused. Declared memory counts whether or not it is touched.
2. Growth is charged when the program requests it (`runtime/memories.py`). Growth that does not fit is
   refused, and the process ends after that turn with `Limit("node-memory")`.
3. The same bytes are also charged to the budgets of the subtrees that the process belongs to
   (`process/budget.py`).
4. Python programs share one initial memory, mapped from a file. Each process is charged only for the part
   that it modifies (`runtime/image_memory.py`).
5. Idle workers are charged too, but give way to any process that needs their memory.
6. If `on_overdraft` agrees, growth can exceed the limit, by a quarter of it plus one process's last growth,
   and beyond that by small steps, after which a process is held.
"""

from __future__ import annotations

import os
import threading
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.system.control_groups import memory_limits
from wetware.base.units import format_size
from wetware.errors import LimitError
from wetware.process.budget import charge_cpu, charge_memory
from wetware.process.reasons import Limit

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.process.budget import Budgets

__all__ = [
    "NODE_MEMORY_LIMIT_NAME",
    "NodeMemory",
    "SharedCharge",
    "default_node_memory_limit",
]

NODE_MEMORY_LIMIT_NAME: Final = "node-memory"
"""The limit's name in errors and exit reasons."""
FALLBACK_MACHINE_MEMORY_BYTES: Final = 4 * 1024 * 1024 * 1024
"""The memory that a machine is assumed to have if its size cannot be read."""
FREE_SHARED_BYTES: Final = 4 << 20
"""The uncharged part of a `SharedCharge`, so that light traffic continues on a full node."""
_MAX_STEP_WITHOUT_CREDIT_BYTES: Final = 4 << 20
_CEILING: Final = 1.3
"""Without credit, larger steps stay below this multiple of the limit, and so within the machine."""
_RESERVED_MEMORY_DIVISOR: Final = 4
"""A quarter of the memory is left for the host program, its caches and the operating system."""


class AccountedProcess(Protocol):
    """A process whose memory is accounted for.

    Attributes:
        owner: Its process, for `on_overdraft`.
        counted: The result of `private_memory_bytes` when the process was last charged.
        committed: The bytes charged to the node.
        reserved: The bytes charged to `budgets`.
        budgets: The budgets of the subtrees that the process belongs to.
    """

    owner: object
    counted: int
    committed: int
    reserved: int
    budgets: Budgets

    def private_memory_bytes(self) -> int:
        """Return the process's current private memory, in bytes."""


class NodeMemory:
    """The memory charged to a node's live processes, and its limit.

    Attributes:
        allowed: The maximum number of bytes for all live processes together.
        committed: The number of bytes currently charged.
        idle: The part of `committed` that `on_shortage` frees.
        on_shortage: Called, on any thread, when a charge fits only without `idle`.
        on_overdraft: Called, on any thread, with a process and its growth that does not fit. It returns True
            if it will bring the node back within the limit (`host/memory_pressure.py`).
    """

    __slots__ = ("_lock", "allowed", "committed", "idle", "on_overdraft", "on_shortage")

    def __init__(self, allowed: int) -> None:
        self._lock = threading.Lock()
        self.allowed = allowed
        self.committed = self.idle = 0
        self.on_shortage: Callable[[], None] = lambda: None
        self.on_overdraft: Callable[[object, int], bool] = lambda _owner, _count: False

    def charge_idle(self, count: int, *, stays_committed: bool = False) -> None:
        """Add to `idle`, or subtract. With `stays_committed`, a process takes over the bytes."""
        with self._lock:
            self.idle += count
            self.committed += 0 if stays_committed else count

    @property
    def free(self) -> int:
        """The bytes that no running process uses; negative during an overdraft."""
        with self._lock:  # `on_overdraft` is called before its charge is made
            return self.allowed - self.committed + self.idle

    @property
    def has_credit(self) -> bool:
        """Whether an overdraft may grow."""
        return self.committed - self.idle <= self.allowed + self.allowed // _RESERVED_MEMORY_DIVISOR

    def _makes_room(self, count: int, growing: AccountedProcess | None) -> bool:
        """Return whether a charge beyond the limit is accepted, because memory will be freed for it."""
        used = self.committed - self.idle
        if used + count <= self.allowed:
            self.on_shortage()
            return True
        return (
            growing is not None
            and growing.committed + count <= self.allowed
            and (
                self.has_credit
                or count <= max(_MAX_STEP_WITHOUT_CREDIT_BYTES, _CEILING * self.allowed - used)
            )
            and self.on_overdraft(growing.owner, count)
        )

    def acquire(self, count: int, growing: AccountedProcess | None = None) -> None:
        """Reserve memory for a new process, or for one that is `growing`. Raises `LimitError`."""
        with self._lock:
            wanted = self.committed + count
            if wanted > self.allowed and not self._makes_room(count, growing):
                raise LimitError(
                    f"live processes hold {format_size(self.committed)} of this node's memory limit of "
                    f"{format_size(self.allowed)}, and this process needs {format_size(count)}; end some "
                    "processes, or raise the limit of the node",
                    limit=NODE_MEMORY_LIMIT_NAME,
                    used=wanted,
                    allowed=self.allowed,
                )
            self.committed = wanted

    def release(self, count: int) -> None:
        with self._lock:
            self.committed -= count

    def reserve(self, budgets: Budgets, count: int) -> None:
        """Reserve `count` bytes in each of the budgets that a process shares with its ancestors.

        A negative `count` releases memory. Raises `LimitError` if a budget would be exceeded.
        """
        with self._lock:
            over = charge_memory(budgets, count)
        if over is not None:
            raise LimitError(
                f"this process needs {format_size(count)} to start. With that amount, an ancestor process "
                f"has {over}; end some descendants of that ancestor, raise total_memory, "
                "release the handles of ended ones, or lower the new process's memory limit",
                limit=over.which,
                used=over.used,
                allowed=over.allowed,
            )

    def force(self, budgets: Budgets, count: int) -> None:
        """Charge the node and `budgets` for memory that is already in use, even beyond their limits."""
        with self._lock:
            self.committed += count
            for budget in budgets:
                budget.held += count

    def charge(self, budgets: Budgets, nanoseconds: int) -> Limit | None:
        """Charge CPU time to each of `budgets`. Return the limit that is exceeded, if any."""
        with self._lock:
            return charge_cpu(budgets, nanoseconds)

    def charge_memory_growth(self, fiber: AccountedProcess) -> Limit | None:
        """Charge a process for its memory growth. If that would exceed a limit, return the limit instead.

        The caller must then end the process. Called by the thread that owns the fiber.
        """
        more = fiber.private_memory_bytes() - fiber.counted
        if more <= 0:
            return None
        with self._lock:
            wanted = self.committed + more
            if wanted > self.allowed and not self._makes_room(more, fiber):
                return Limit(NODE_MEMORY_LIMIT_NAME, wanted, self.allowed)
            if fiber.budgets and (over := charge_memory(fiber.budgets, more)) is not None:
                return over
            self.committed = wanted
        fiber.counted += more
        fiber.committed += more
        fiber.reserved += more
        return None


class SharedCharge:
    """The node's charge for buffers that belong to no single process. Use it only on the event loop.

    It grows to at most half of the memory that is otherwise free. If it took all, the next process to grow
    would be ended.
    """

    __slots__ = ("_memory", "charged")

    def __init__(self, memory: NodeMemory) -> None:
        self._memory = memory
        self.charged = 0

    @property
    def limit(self) -> int:
        """The size to which the buffers may currently grow, in bytes."""
        return FREE_SHARED_BYTES + max(0, self._memory.allowed - self._memory.committed + self.charged) // 2

    def resize(self, size: int) -> bool:
        """Set the size of the buffers. If that growth does not fit, change nothing and return False."""
        more = max(0, size - FREE_SHARED_BYTES) - self.charged
        if more < 0:
            self._memory.release(-more)
        elif more:
            if size > self.limit:
                return False
            try:
                self._memory.acquire(more)
            except LimitError:  # a process has just grown on another thread
                return False
        self.charged += more
        return True


def default_node_memory_limit() -> int:
    """Return three quarters of the memory of this machine, or of the container if that has less."""
    found = [limit for limit in (_physical_memory(), *memory_limits()) if limit]
    total = min(found, default=FALLBACK_MACHINE_MEMORY_BYTES)
    return total - total // _RESERVED_MEMORY_DIVISOR


def _physical_memory() -> int | None:
    try:
        return os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    except OSError, ValueError, AttributeError:
        return None
