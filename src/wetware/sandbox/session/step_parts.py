"""Finishes a snippet that has paused for its new native modules. `guest/step_parts.py` is the other side.

Invariants:

1. The parts of a snippet have one result, and share its limits on time, CPU time and output. Linking counts
   towards none of them, like a wake-up.
2. A snippet continues even if its modules cannot be linked. Importing them then says why.
3. The guest asks for each link, so their number is bounded.
"""

from __future__ import annotations

import time
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import BrokenError, SandboxBusyError, WetwareError
from wetware.process.reasons import Limit
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import UnreadFiles, unread_files
from wetware.sandbox.run import apply_output_limit

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.snippet_request import Request
    from wetware.sandbox.result import Result
    from wetware.sandbox.session.owner import SessionOwner
    from wetware.sandbox.session.running_interpreter import RunningInterpreter

__all__ = ["Follow", "finish_step", "unfollowed"]

MAX_LINKS_PER_STEP: Final = 4
_MAX_PROBLEM_LENGTH: Final = 1000
_MIN_SECONDS: Final = 0.001
_UNFOLLOWED: Final = nullcontext()


class Follow(Protocol):
    """Surrounds each part of a snippet."""

    def __call__(
        self, running: RunningInterpreter, earlier: Result | None, /
    ) -> AbstractContextManager[None]:
        """Return the context for a part, given its process and the result of the parts before it."""


def unfollowed(_running: RunningInterpreter, _earlier: Result | None) -> AbstractContextManager[None]:
    """The `Follow` that does nothing."""
    return _UNFOLLOWED


async def finish_step(
    owner: SessionOwner,
    running: RunningInterpreter,
    result: Result,
    request: Request,
    seconds: float | None,
    on_output: Callable[[str], object] | None,
    follow: Follow,
) -> tuple[RunningInterpreter, Result]:
    """Run the remaining parts of a snippet, if any. Return the last part's process, and the whole result."""
    begun = time.monotonic() - result.seconds
    used = result.seconds
    allowed = running.steps.meter.seconds if seconds is None else seconds
    for count in range(1, MAX_LINKS_PER_STEP + 1):
        if not (result.ok and "paused" in running.steps.streams.reply):
            break
        rest: Request = {**request, "source": "", "values": {}, "files": {}, "action": "continue"}
        if count == MAX_LINKS_PER_STEP:
            del rest["may_link"]
        try:
            await owner.link_modules()
        except WetwareError as error:
            if not owner.is_running:
                raise BrokenError(
                    f"the session has stopped while its native modules were linked ({error}), and the "
                    "snippet has not run beyond a line with pip: send it again"
                ) from None
            rest |= _report_of(error)
        running = owner.running
        with follow(running, result):
            part = await running.run(rest, max(allowed - used, _MIN_SECONDS), on_output, result.cpu)
        used += part.seconds
        result = replaced(
            _joined(result, part, running.steps.meter.max_output), seconds=time.monotonic() - begun
        )
        if isinstance(part.reason, Limit) and part.reason.which == "deadline" and running.steps.ended is None:
            result = replaced(result, reason=Limit("deadline", allowed, allowed))
    return running, result


def _report_of(error: WetwareError) -> Request:
    """Return the fields that tell the guest why its modules are not linked."""
    problem = str(error).removeprefix("the session cannot be saved: ")[:_MAX_PROBLEM_LENGTH]
    if error.error_code == SandboxBusyError.error_code:
        return {"link_problem": problem, "is_busy": True}
    return {"link_problem": problem}


def _joined(earlier: Result, last: Result, max_output: int) -> Result:
    """Return the result of two parts. The CPU time of the last one already includes the other's."""
    output = bytearray(earlier.stdout_bytes + last.stdout_bytes)
    errors = bytearray(earlier.stderr_bytes + last.stderr_bytes)
    reason = apply_output_limit(last.reason, output, errors, max_output)
    return replaced(
        last,
        stdout_bytes=bytes(output),
        stderr_bytes=bytes(errors),
        reason=last.reason if last.exit_code is None else reason,
        display=(*earlier.display, *last.display),
        files=UnreadFiles({**unread_files(earlier), **unread_files(last)}),
    )
