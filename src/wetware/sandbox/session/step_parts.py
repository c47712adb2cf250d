"""Finishes a snippet that has paused for its new native modules. `guest/step_parts.py` is the other side.

Invariants:

1. The parts of a snippet have one result, and share its limits on time, CPU time and output. Linking counts
   towards none of them, like a wake-up. It waits for the compiler at most for the time that it has left.
2. A snippet continues even if its modules cannot be linked. Importing them then says why.
3. The guest asks for each link, so their number is bounded.
"""

from __future__ import annotations

import time
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import BrokenError, SandboxBusyError, WetwareError
from wetware.process.reasons import deadline_reached, is_deadline
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import UnreadFiles, unread_files
from wetware.sandbox.run import apply_output_limit
from wetware.sandbox.session.module_links import LinkedSession, LinkWait, StillCompilingError, link_modules

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.sandbox.result import Result
    from wetware.sandbox.session.running_interpreter import RunningInterpreter

__all__ = ["Follow", "finish_step", "joined", "joined_files", "try_link", "unfollowed"]

MAX_LINKS_PER_STEP: Final = 4
_MAX_PROBLEM_LENGTH: Final = 1000
_MIN_SECONDS: Final = 0.001
_NOTICE: Final = "note: waiting for the newly installed native modules to be compiled and linked\n"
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
    owner: LinkedSession,
    running: RunningInterpreter,
    result: Result,
    request: Request,
    seconds: float | None,
    on_output: Callable[[str], object] | None,
    follow: Follow,
) -> tuple[RunningInterpreter, Result]:
    """Run the remaining parts of a snippet, if any. Return the last part's process, and the whole result."""
    if not _is_paused(running, result):
        return running, result
    meter = running.steps.meter
    begun = time.monotonic() - result.seconds
    allowed = meter.seconds if seconds is None else seconds
    left = allowed - meter.counted_seconds(result.seconds, result.cpu)
    waited = 0.0
    has_notice = False

    def give_notice() -> None:
        nonlocal result, has_notice
        if not has_notice:
            has_notice = True
            stream = _bounded(on_output, result, meter.max_output)
            result = replaced(result, stderr_bytes=result.stderr_bytes + _NOTICE.encode())
            with follow(running, result):
                if stream is not None:
                    stream(_NOTICE)

    for count in range(1, MAX_LINKS_PER_STEP + 1):
        rest: Request = {**request, "source": "", "values": {}, "files": {}, "action": "continue"}
        if count == MAX_LINKS_PER_STEP:
            del rest["may_link"]
        paused_at = time.monotonic()
        has_import = bool(running.steps.streams.reply.get("has_import"))
        rest |= await try_link(owner, LinkWait(paused_at + left - waited, has_import, give_notice))
        waited += time.monotonic() - paused_at
        running = owner.running
        stream = _bounded(on_output, result, meter.max_output)
        with follow(running, result):
            part = await running.run(rest, max(left, _MIN_SECONDS), stream, result.cpu)
        left -= running.steps.meter.counted_seconds(part.seconds, part.cpu - result.cpu)
        result = replaced(joined(result, part, meter.max_output), seconds=time.monotonic() - begun)
        if is_deadline(part.reason) and running.steps.ended is None:
            result = replaced(result, reason=deadline_reached(allowed))
        if not _is_paused(running, result):
            break
    return running, result


def _is_paused(running: RunningInterpreter, result: Result) -> bool:
    return result.ok and "paused" in running.steps.streams.reply


async def try_link(owner: LinkedSession, wait: LinkWait) -> Request:
    """Link the new modules. If that fails, return the fields that tell the guest why."""
    try:
        await link_modules(owner, wait)
    except StillCompilingError:
        return {"is_compiling": True}
    except (WetwareError, OSError) as error:
        if not owner.is_running:
            raise BrokenError(
                f"the session has stopped while its native modules were linked ({error}), and the "
                "snippet has not run beyond a line with pip: send it again"
            ) from None
        if not isinstance(error, WetwareError):
            return {"link_problem": f"its host has a problem ({error.strerror}): fix that", "is_busy": True}
        problem = str(error).removeprefix("the session cannot be saved: ")[:_MAX_PROBLEM_LENGTH]
        if error.error_code == SandboxBusyError.error_code:
            return {"link_problem": problem, "is_busy": True}
        return {"link_problem": problem}
    return {}


def _bounded(
    on_output: Callable[[str], object] | None, earlier: Result, max_output: int
) -> Callable[[str], None] | None:
    """Return an `on_output` for as much text as the earlier parts have left room for."""
    if on_output is None:
        return None
    room = max_output - len(earlier.stdout_bytes) - len(earlier.stderr_bytes)

    def forward(text: str) -> None:
        nonlocal room
        encoded = text.encode(errors="replace")
        if room > 0:
            on_output(encoded[:room].decode(errors="ignore"))
        room -= len(encoded)

    return forward


def joined(earlier: Result, last: Result, max_output: int) -> Result:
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
        files=joined_files(earlier, last),
    )


def joined_files(earlier: Result, last: Result) -> UnreadFiles:
    """Return the files of two results, without reading them."""
    return UnreadFiles({**unread_files(earlier), **unread_files(last)})
