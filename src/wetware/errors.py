"""The exception hierarchy. An error's type identifies which side is at fault.

Invariants:

1. Every error that wetware raises is a `WetwareError`. Anything else is a bug and is reported as
   `InternalError`.
2. Callers can decide how to react from the first level of the hierarchy:

   - `LocalError`: invalid input, or a call in the wrong state. Fix the call.
   - `RemoteError`: a peer or guest violated the protocol or reported a failure. Fix or replace it.
   - `LimitError`: a configured limit was reached. Raise the limit or request less.
   - `ClosedError`: this side already closed the object. Stop using it.
   - `BrokenError`: a connection was lost or a node died. Reconnect, or retry on another node.
   - `InternalError`: a bug in wetware. Report it.
3. A message states the problem and the remedy, in lower case and without a final full stop.
4. A peer gets the message, the code and the fields of a limit: never a traceback, a file path or a secret.

This module imports nothing of wetware, so that every package and every guest can use it.
"""

from __future__ import annotations

import copyreg

__all__ = [
    "BrokenError",
    "ClosedError",
    "InternalError",
    "LimitError",
    "LocalError",
    "NodeLostError",
    "NodeStoppingError",
    "NotRunnableError",
    "OutcomeUnknownError",
    "RemoteError",
    "SandboxBusyError",
    "TypedValueError",
    "WetwareError",
]

NO_WORKERS = "no-workers"
"""The `error_code` of a start on a node whose system cannot confine programs."""


class WetwareError(Exception):
    """Base class of all wetware errors.

    Attributes:
        error_code: a stable name for the cause, which RPC preserves; empty if it has none.
    """

    error_code = ""

    def with_code(self, code: str) -> WetwareError:
        """Set `error_code`, and return this error."""
        self.error_code = code
        return self

    def __reduce__(self) -> tuple[object, ...]:
        # By default, `pickle` and `copy` pass the message to the constructor, which may expect other values.
        create = copyreg.__newobj__  # type: ignore[attr-defined]  # the stubs lack it
        return create, (type(self), *self.args), vars(self)


class LocalError(WetwareError):
    """The caller's request was malformed, referred to something unknown, or was made in the wrong state."""

    error_code = "invalid-request"


class NotRunnableError(LocalError):
    """The bytes are not a program that can run here.

    Attributes:
        problems: all reasons why it cannot run. The message, and a remote node, report only the first.
    """

    error_code = "not-runnable"

    def __init__(self, problems: list[Exception]) -> None:
        more = f" (and {len(problems) - 1} more)" if len(problems) > 1 else ""
        super().__init__(f"{problems[0]}{more}")
        self.problems = problems


class TypedValueError(LocalError, ValueError):
    """A value cannot be sent or received with its type."""


class RemoteError(WetwareError):
    """A peer or a guest violated the protocol, or reported a failure of its own."""


class SandboxBusyError(RemoteError):
    """The sandbox runs code, a command, a subprocess or a thread, which a saved state cannot hold."""

    error_code = "sandbox-busy"
    PREFIX = "cannot save, pause or fork a busy sandbox: "


class LimitError(WetwareError):
    """A configured limit was reached. The operation had no effect.

    Attributes:
        limit: the name of the limit, as it is spelled in the configuration.
        used: the amount in use or requested, in the limit's unit; None if unknown.
        allowed: the maximum amount, in the same unit; None if unknown.
    """

    # For subclasses that skip `__init__`: encoding the error for a peer must not fail.
    limit = ""
    used: float | None = None
    allowed: float | None = None

    def __init__(
        self, message: str, *, limit: str = "", used: float | None = None, allowed: float | None = None
    ) -> None:
        super().__init__(message)
        self.limit = limit
        self.used = used
        self.allowed = allowed


class ClosedError(WetwareError):
    """The object was already closed locally. If the cause is external, `BrokenError` is raised instead."""


class BrokenError(WetwareError):
    """The operation failed for an external reason, such as a lost connection or a dead node."""


STORE_STOPPED = "store-stopped"
"""The `error_code` of a stopping node's store. Unlike `NodeStoppingError`, it can follow effects."""


class NodeStoppingError(BrokenError):
    """A node has refused a request because it is stopping. The request can safely go elsewhere."""

    error_code = "node-stopping"

    def __init__(
        self, message: str = "this node is starting or stopping: retry, or use another node"
    ) -> None:
        super().__init__(message)


class OutcomeUnknownError(BrokenError):
    """The response to a request was lost, so the request may have taken effect, or may still do so.

    Unless the request is idempotent, check the state that it would have changed before you retry.
    """

    error_code = "outcome-unknown"


class NodeLostError(OutcomeUnknownError):
    """A node stopped, died or became unresponsive before it finished a request.

    Attributes:
        node: the node's peer id, or its host name if it is not in a cluster.
        begun: whether the work may have started on that node. If not, it is safe to retry on another node.
        result: for a sandbox run, the partial `Result`, including the output so far; otherwise None.
    """

    def __init__(self, message: str, *, node: str = "", begun: bool = True, result: object = None) -> None:
        super().__init__(message)
        self.node = node
        self.begun = begun
        self.result = result


class InternalError(WetwareError):
    """An internal invariant was violated. This is a bug in wetware; please report it."""

    error_code = "internal"
