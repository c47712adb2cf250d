"""Starts a local process for an account directly, bypassing the RPC messages of `Executor.spawn`.

Encoding the request and the response takes about as long as starting the process, so a node starts the runs
of its own jobs here. Invariants:

1. The process is started through the account's `ExecutorFacade`, so the same owner, limits and revocation
   apply as for a request.
2. A leashed executor is never bypassed: `can_start_directly` is false for it, and the caller sends a request.
3. Only the arguments of a plain run are supported. All others, such as `executor` or a file for the output,
   need the checks that a request gets.

Tests: `tests/work/test_direct_start.py`.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeGuard

from wetware.host.executor_capability import ExecutorFacade
from wetware.host.spawn_limits import limits_for_spawn
from wetware.host.spawn_plan import NodeSpawnSpec, SpawnPlan
from wetware.services.outbound.grants import with_network_capabilities
from wetware.services.reuse_labels import label_with_grants
from wetware.services.volumes import local_volumes
from wetware.spawn.arguments import check_arguments
from wetware.spawn.lineage import current_lineage
from wetware.spawn.spec import is_isolated, reuse_label_of
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.host.process import Process

__all__ = ["can_start_directly", "start_directly"]

_SUPPORTED_ARGUMENTS: Final = frozenset(
    {"args", "name", "env", "dirs", "limits", "stdin", "stdout", "stderr", "capabilities"}
    | {"isolation", "isolation_label"}
)


def can_start_directly(executor: object, spec: Mapping[str, Any]) -> TypeGuard[ExecutorFacade]:
    """Return whether `start_directly` can be used with this executor object and these spawn arguments."""
    return (
        isinstance(executor, ExecutorFacade)
        and executor.client_session is not None
        and spec.keys() <= _SUPPORTED_ARGUMENTS
        and spec.get("stdout") == spec.get("stderr") == "pipe"
        and isinstance(spec.get("stdin"), bytes)
        # An account writes its own records. Anything but text here would break the listings of all accounts.
        and all(isinstance(word, str) for word in (spec.get("name") or "", *(spec.get("args") or ())))
    )


async def start_directly(executor: ExecutorFacade, source: bytes | Path, spec: Mapping[str, Any]) -> Process:
    """Start a process for which `can_start_directly` is true.

    Raises:
        LimitError: a limit is above the account's, or the node or the account has no capacity.
        LocalError: the program or an argument is invalid.
        RemoteError: the account was revoked.
    """
    assert executor.client_session is not None, "`can_start_directly` has checked it"
    check_arguments(spec, NodeSpawnSpec)
    label_with_grants(spec := dict(spec))
    asked = is_isolated(spec.get("isolation", "shared"))
    program = await executor.load_local(source)
    program.check_has_main()
    volumes = await local_volumes(list((spec.get("dirs") or {}).items()))
    plan: SpawnPlan = {
        "program": program,
        "name": spec.get("name") or (source.name if isinstance(source, Path) else None),
        "args": spec.get("args") or (),
        "env": spec.get("env"),
        "lineage": current_lineage(),
        "stdin": spec["stdin"],
        "stdout": "pipe",
        "stderr": "pipe",
        "capabilities": with_network_capabilities(spec.get("capabilities"), None, None),
        "local": {"host": ""},  # as for a request; the default would reveal the node's host name
        "isolated": await executor.prepare_spawn(
            program, asked=asked, may_share=spec.get("isolation") == "auto", env=spec.get("env")
        ),
        "reuse_label": executor.reuse_label(
            reuse_label_of(spec), asked=asked, has_grants=bool(spec.get("capabilities"))
        ),
        "limits": limits_for_spawn(Limits.of(spec.get("limits")).given, executor.client_session.limits),
    }
    return executor.guests.spawn(executor, plan, volumes=volumes)
