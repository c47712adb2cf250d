"""The options of a persistent interpreter, and their checks."""

from __future__ import annotations

import math
import time
from typing import TYPE_CHECKING, Final

from wetware.base.keyword_arguments import to_seconds
from wetware.errors import LocalError
from wetware.sandbox.run import SandboxSpec
from wetware.spawn.arguments import check_arguments

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.base.limit_table import LimitSpec
    from wetware.wasm.limits import Limits

__all__ = [
    "CREATION_ONLY_ARGUMENTS",
    "NEW_SESSION_ARGUMENTS",
    "InterpreterSpec",
    "check_session_arguments",
    "expiry_time",
]

SINGLE_RUN_ARGUMENTS: Final = {
    "stdin": "each snippet has its own stdin, so pass it to `run`",
    **dict.fromkeys(("on_output", "timeout"), "pass it to `run`"),
    **dict.fromkeys(("shell", "cwd"), "use its `commands.run`"),
}
CREATION_ONLY_ARGUMENTS: Final = ("packages", "imports")
NEW_SESSION_ARGUMENTS: Final = ("values", "files", "packages", "imports", "env", "pool_processes")
"""The arguments that apply only to a new session. A forked or resumed session keeps the originals, except
for variables to which its caller gives new values."""


class InterpreterSpec(SandboxSpec, total=False):
    """The inputs, grants and limits of an interpreter: those of `SandboxSpec`, and the following.

    Attributes:
        step_limits: The `deadline`, `cpu` and `output` of each snippet. A snippet that exceeds one is
            interrupted. By default, a resumed session has those that it was saved with.
        installable: The packages that snippets and commands may add with `pip install`, with their
            dependencies: requirements such as "jinja2>=3", or "*" for any. By default, none.
    """

    step_limits: Limits | LimitSpec | None
    installable: Sequence[str]


def expiry_time(after: float | str | None) -> float:
    """Return the Unix time at which a session expires, or 0 for never. Raises `LocalError`."""
    return 0.0 if after is None else time.time() + to_seconds("expires", after, maximum=math.inf)


def check_session_arguments(spec: Mapping[str, object], declared: type, function: str) -> None:
    """Like `check_arguments`, but raise `LocalError` with a remedy for an option of a single run."""
    for name in SINGLE_RUN_ARGUMENTS.keys() & spec.keys():
        raise LocalError(f"an interpreter does not support {name}: {SINGLE_RUN_ARGUMENTS[name]}")
    check_arguments(spec, declared, function)
