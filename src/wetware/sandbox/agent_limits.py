"""The default limits of agents' sessions and of kept sandboxes, which must hold a real repository."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.limit_table import DEFAULTS
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.base.limit_table import Values
    from wetware.spawn.options import Options

__all__ = ["AGENT_LIMITS", "AGENT_STEP_SECONDS", "step_limits_of", "with_agent_defaults"]

AGENT_LIMITS: Final = {"memory": 2 << 30, "files": 1 << 30, "descriptors": 256}
AGENT_STEP_SECONDS: Final = 300.0


def with_agent_defaults(
    limits: Limits, given: Values, ceiling: Values | None, saved: Limits | None = None
) -> Limits:
    """Raise the limits that have their ordinary defaults to `AGENT_LIMITS`, as far as a policy allows.

    Args:
        limits: The limits of a new or a resumed session.
        given: Those that the user has given. They stay as they are, so the node can refuse them.
        ceiling: The policy's limits; None if the session does not report them.
        saved: Those of the session that is resumed. If they name `files`, as these defaults do, none is
            raised, because an ordinary default among them was chosen.
    """
    if ceiling is None:
        return limits
    found, may_raise = dict(limits.given), saved is None or saved.files is None
    for name, raised in AGENT_LIMITS.items():
        if given.get(name) is None:
            current, maximum = getattr(limits, name), ceiling.get(name)
            value = raised if may_raise and current == DEFAULTS[name] else current
            found[name] = value if maximum is None or value is None else min(value, maximum)
    return Limits.of(found)


def step_limits_of(options: Options) -> Limits:
    """Return the limits of each step, with the default deadline unless they have one."""
    step = Limits.of(options.step_limits)
    if step.deadline is not None:
        return step
    return Limits.of({**step.given, "deadline": AGENT_STEP_SECONDS + (step.cpu or 0)})
