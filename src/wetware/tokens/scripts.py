"""The limits of a token's script, and the outcome that a gateway gets."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from wetware.base.limit_table import DEFAULTS
from wetware.errors import LocalError
from wetware.host.run_clock import RunClock, elapsed_cap
from wetware.process.reasons import Limit, is_deadline
from wetware.process.stimuli import Kill
from wetware.sandbox.agent_limits import AGENT_LIMITS
from wetware.sandbox.result import replaced
from wetware.sandbox.run import run_observed
from wetware.sandbox.running import ActiveRun, EndedRun
from wetware.spawn.options import Options, changed
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.client.remote import RemoteNode
    from wetware.host.executor import Executor
    from wetware.host.run_gate import Turn
    from wetware.sandbox.result import Result
    from wetware.tokens.client import RunOutcome
    from wetware.tokens.templates import Template

__all__ = ["INTERPRETER_BYTES", "outcome_of", "run_on_clock", "script_options"]

OUTPUT_BYTES: Final = 32 << 20
"""The default output limit, which holds a million 64-bit numbers."""
_FILE_BYTES: Final = 64 << 20
"""The default limit on files, which holds the largest request and as much output."""
INTERPRETER_BYTES: Final = 32 << 20
"""What a guest's interpreter takes beyond a native one, mostly for the compiled standard library."""
MAX_OUTCOME_BYTES: Final = 46 << 20
"""In base64, this much fits into one message."""
_MAX_TEXT_BYTES: Final = 1 << 20


def script_options(
    template: Template, node: RemoteNode, seconds: float | None, memory: int | None
) -> tuple[Options, float]:
    """Return the options of a script's run, and its timeout for `run_on_clock`. Raises `LocalError`.

    Args:
        template: Its limits are the ceiling.
        node: The account's session.
        seconds: The requested timeout.
        memory: The bytes that a native process would be allowed.
    """
    if seconds is not None and not seconds > 0:
        raise LocalError(f"invalid timeout {seconds}: use a positive number of seconds")
    asked = Limits.of(template.run.limits).as_dict()
    if asked.get("output") is None:
        asked["output"] = min(OUTPUT_BYTES, node.max_output or OUTPUT_BYTES)
    if asked.get("files") is None:
        asked["files"] = min(_FILE_BYTES, (node.max_limits or {}).get("files") or _FILE_BYTES)
    if memory is not None:
        if memory <= 0:
            raise LocalError(f"invalid memory limit {memory}: use a positive number of bytes")
        ceiling = template.given_limits.given.get("memory")
        if ceiling is None:  # the token would get this much in a sandbox of the template
            ceiling = min(AGENT_LIMITS["memory"], (node.max_limits or DEFAULTS).get("memory") or math.inf)
        asked["memory"] = min(memory + INTERPRETER_BYTES, ceiling)
    allowed = min(each for each in (seconds, asked.get("deadline"), node.max_deadline) if each is not None)
    asked["deadline"] = min(elapsed_cap(allowed), node.max_deadline or math.inf)
    return changed(template.run, limits=Limits.of(asked)), allowed


async def run_on_clock(
    node: RemoteNode, script: str, options: Options, seconds: float, turn: Turn, executor: Executor
) -> Result:
    """Run a script for `seconds` of its own time. `node` must be a session on the node of `executor`."""
    clocks: list[RunClock] = []

    def on_start(running: ActiveRun) -> None:
        if not isinstance(running.process, EndedRun) and (process := executor.find(running.process.pid)):
            turn.process, granted = process, options.capabilities or {}
            clocks.append(
                RunClock(
                    process, seconds, lambda why: executor.apply(Kill(process.entry, why)), granted.values()
                )
            )

    try:
        result = await run_observed(node, script, options, on_start)
    finally:
        for clock in clocks:
            clock.close()
    for clock in clocks:
        if is_deadline(result.reason):
            verdict = clock.verdict()
            reason = Limit(verdict.which, verdict.used, verdict.allowed, backtrace=result.reason.backtrace)
            result = replaced(result, reason=reason)
        if clock.waited:
            result = replaced(result, seconds=result.seconds - clock.waited)
    return result


def outcome_of(result: Result, fetch: Sequence[str]) -> RunOutcome:
    """Return the outcome of a script. Raises `LocalError` if it is too large."""
    files = {name: result.files[str(at)] for at, name in enumerate(fetch) if str(at) in result.files}
    printed = len(result.stdout_bytes) + len(result.stderr_bytes)
    if (size := printed + sum(map(len, files.values()))) > MAX_OUTCOME_BYTES:
        raise LocalError(
            f"the output and the requested files are too large: {size} bytes (maximum {MAX_OUTCOME_BYTES}); "
            "print or fetch less"
        )
    is_binary = printed > _MAX_TEXT_BYTES  # as text, a byte can take six in the message
    return {
        "stdout": result.stdout_bytes if is_binary else result.stdout,
        "stderr": result.stderr_bytes if is_binary else result.stderr,
        "exit_code": result.exit_code,
        "reason": str(result.reason),
        "limit": result.reason.which if isinstance(result.reason, Limit) else "",
        "seconds": result.seconds,
        "cpu": result.cpu,
        "files": files,
    }
