"""The exception that ends a command without a result."""

from __future__ import annotations

from wetware.cli.exit_codes import ExitCode
from wetware.errors import WetwareError

__all__ = ["CommandError"]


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
