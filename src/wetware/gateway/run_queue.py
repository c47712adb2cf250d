"""Keeps load and stalls out of the verdicts of `/run_code`. A trainer retries no status but 504."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from typing import TYPE_CHECKING, Final, cast

from wetware.errors import LimitError, OutcomeUnknownError, WetwareError
from wetware.gateway.errors import HttpError, status_of
from wetware.tokens.errors import NotPermittedError
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME

if TYPE_CHECKING:
    from starlette.types import Scope

    from wetware.gateway.caller import Caller
    from wetware.tokens.client import RunOutcome

__all__ = ["as_retryable", "is_run_request", "run_when_possible"]

FIRST_RETRY_SECONDS: Final = 0.05
MAX_RETRY_SECONDS: Final = 1.0
MAX_ATTEMPTS: Final = 4
_RUN_PATH: Final = re.compile(r"(/templates/[^/]+)?/run_code")
"""Any other path must keep the lower limit on bodies."""


def is_run_request(scope: Scope) -> bool:
    """Return whether a request is for `/run_code`, with or without a template."""
    return bool(scope["method"] == "POST" and _RUN_PATH.fullmatch(scope["path"]))


def as_retryable(error: WetwareError) -> WetwareError:
    """Return an error with status 504 in place of one that means "try again later"."""
    return HttpError(504, str(error)) if status_of(error) in (429, 503) else error


async def run_when_possible(caller: Caller, **arguments: object) -> RunOutcome:
    """Call the session's `run`, and repeat it if the node, and not the code, has failed.

    A queued request is repeated until its time is up, and another one up to `MAX_ATTEMPTS` times in all.
    """
    until, delay, attempts = caller.queued_until, FIRST_RETRY_SECONDS, 0
    while True:
        try:
            run = await _run(caller, arguments)
        except LimitError as error:
            if not until:
                raise
            problem, is_repeatable = str(error), True
        except OutcomeUnknownError as error:
            try:
                is_repeatable = bool(
                    await caller.session.call("is_repeatable", template=arguments["template"])
                )
            except WetwareError:  # no other node answers, or it is of 0.2.0
                raise error from None
            problem = str(error)
        else:
            if not run.get("stalled") and run["limit"] != NODE_MEMORY_LIMIT_NAME:
                return run
            problem = f"the node, and not the code, has failed: the run {run['reason']}"
            is_repeatable = run.get("repeatable", False)
        if not is_repeatable:  # after a 504, the client would repeat the run's effects
            raise HttpError(507, f"{problem}; it may have had effects, so it was not repeated")
        attempts += 1
        if time.monotonic() + delay > until if until else attempts == MAX_ATTEMPTS:
            raise HttpError(504, problem)
        await asyncio.sleep(delay)
        delay = min(2 * delay, MAX_RETRY_SECONDS)


async def _run(caller: Caller, arguments: dict[str, object]) -> RunOutcome:
    if caller.queued_until:
        with contextlib.suppress(NotPermittedError):  # a node of 0.2.0, which has no queue
            left = max(0.0, caller.queued_until - time.monotonic())
            return cast("RunOutcome", await caller.session.call("queued_run", **arguments, max_wait=left))
    return cast("RunOutcome", await caller.session.call("run", **arguments))
