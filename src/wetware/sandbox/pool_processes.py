"""The option `pool_processes`. It travels as a variable, so subprocesses and saved sessions keep it."""

from __future__ import annotations

from collections.abc import Mapping

from wetware.base.process_calls import POOL_PROCESSES_VARIABLE
from wetware.errors import LocalError

__all__ = ["apply_pool_processes"]


def apply_pool_processes(options: dict[str, object]) -> None:
    """Move the option into the option `env`. Raises `LocalError`."""
    if (count := options.pop("pool_processes", None)) is None:
        return
    if type(count) is not int or count < 0:
        raise LocalError(f"invalid pool_processes {count!r}: use a number of processes, or 0 for threads")
    if isinstance(env := options.get("env") or {}, Mapping):  # otherwise `spawn` reports it
        options["env"] = {**env, POOL_PROCESSES_VARIABLE: str(count)}
