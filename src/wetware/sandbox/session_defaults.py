"""The isolation and the step limits that a `Sandbox` and an agent's session get unless they choose others."""

from __future__ import annotations

from typing import Final, TypeVar, cast

from wetware.sandbox.agent_limits import AGENT_STEP_SECONDS
from wetware.sandbox.interpreter import InterpreterSpec
from wetware.wasm.limits import Limits

__all__ = ["DEFAULT_ISOLATION", "step_limits_of", "with_default_isolation"]

DEFAULT_ISOLATION: Final = "auto"
"""A model that has read a web page may write hostile code."""

_Spec = TypeVar("_Spec", bound=InterpreterSpec)


def step_limits_of(spec: InterpreterSpec) -> Limits:
    """Return the limits of each step, with the default deadline unless they have one."""
    step = Limits.of(spec.get("step_limits"))
    if step.deadline is not None:
        return step
    return Limits.of({**step.given, "deadline": AGENT_STEP_SECONDS + (step.cpu or 0)})


def with_default_isolation(spec: _Spec) -> _Spec:
    """Return the options with `DEFAULT_ISOLATION`, unless they have a mode, or a label that implies one."""
    if spec.get("isolation") is not None or spec.get("isolation_label"):
        return spec
    return cast("_Spec", {**spec, "isolation": DEFAULT_ISOLATION})
