"""The arguments of one step of a `Sandbox` or an agent's session, and the notices in its result."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

from wetware.sandbox.result import replaced

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.sandbox.result import Result

__all__ = ["StepInput", "with_last_line", "with_notice"]


class StepInput(TypedDict, total=False):
    """The arguments of a step besides its source; see `Interpreter.run`."""

    stdin: str | bytes
    values: Mapping[str, object] | None
    files: Mapping[str, bytes | str] | None
    timeout: float | str | None
    on_output: Callable[[str], object] | None


def with_notice(result: Result, notice: str) -> Result:
    """Return a result with a notice at the end of its standard error."""
    return with_last_line(result, notice and f"{notice}\n")


def with_last_line(result: Result, line: str) -> Result:
    """Return a result whose standard error ends with a text, in which lone surrogates are escaped."""
    if not line:
        return result
    lines = filter(None, (result.stderr_bytes.rstrip(), line.encode(errors="backslashreplace")))
    return replaced(result, stderr_bytes=b"\n".join(lines))
