"""The exception that ends a command without a result, and the exit codes that it can carry."""

from __future__ import annotations

from enum import IntEnum

from wetware.errors import WetwareError

__all__ = ["CommandError", "ExitCode", "check_all_saved"]


class ExitCode(IntEnum):
    """The exit codes that `ww` itself produces."""

    OK = 0
    FAILED = 1
    USAGE = 2
    DEADLINE = 124
    LIMIT = 125
    NOT_RUNNABLE = 126
    NOT_FOUND = 127
    HANGUP = 129
    INTERRUPTED = 130
    TRAPPED = 134
    KILLED = 137
    TERMINATED = 143


class CommandError(WetwareError):
    """A command failed.

    Attributes:
        exit_code: the exit code of `ww`.
        hint: the remedy; empty if the message already includes it.
    """

    def __init__(self, message: str, *, exit_code: ExitCode = ExitCode.FAILED, hint: str = "") -> None:
        super().__init__(message)
        self.exit_code = exit_code
        self.hint = hint

    def to_json(self) -> dict[str, object]:
        """Return the error as a JSON object."""
        return {"error": str(self), "hint": self.hint, "exit_code": int(self.exit_code)}


def check_all_saved(unsaved: list[str]) -> None:
    """Raise `CommandError` if a node has stopped without saving something."""
    if unsaved:
        raise CommandError(
            f"stopped, but could not save {'; '.join(unsaved)}",
            hint="each continues from its last save. Saving needs disk space, the store's quorum and its "
            "bucket, if it has one: run `ww doctor` first, and stop the last nodes of a cluster together",
        )
