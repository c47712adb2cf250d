"""The option `pool_processes`. It travels as a variable, so subprocesses and saved sessions keep it."""

from __future__ import annotations

from collections.abc import Mapping

from wetware.base.guest_protocol.process_calls import POOL_PROCESSES_VARIABLE

__all__ = ["apply_pool_processes"]


def apply_pool_processes(options: dict[str, object]) -> None:
    """Move the option into the option `env`."""
    count, env = options.pop("pool_processes", None), options.get("env") or {}
    if count is not None and isinstance(env, Mapping):
        options["env"] = {**env, POOL_PROCESSES_VARIABLE: str(count)}
