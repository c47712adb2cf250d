"""The plan from which a process is started: its options, and the settings that the node adds.

`Node.spawn` builds the plan, or the executor capability does for clients, guests and jobs. `Executor.start`
starts one process from it, and is called several times for a web application.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from wetware.base.system.private_paths import check_grantable
from wetware.errors import LocalError
from wetware.services.outbound.grants import NETWORK_GRANT_NAMES, granted_capabilities
from wetware.spawn.lineage import Lineage, current_lineage
from wetware.spawn.option_rows import dataclass
from wetware.spawn.options import Kind, Options, accepted_by, changed
from wetware.wasm.runtime.wasi_setup import normalize_granted_directories

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.process import Process
    from wetware.process.entry import Entry
    from wetware.process.owner import Owner
    from wetware.schema.cluster_capnp import View
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.posix.process import Launch
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.streams.channel import Channel

__all__ = ["SpawnPlan", "build_spawn_plan"]


@dataclass(frozen=True, kw_only=True)
class SpawnPlan(Options):
    """The input of `Executor.start`.

    Attributes:
        program: the program that the process runs.
        by: the process that requests the spawn; None for the node itself.
        owner: the account that the process runs for; by default the owner of the process in `by`.
        isolated: the program's code for workers; None if the process is not isolated.
        worker_label: if not empty, an isolated process may share a worker with the account's earlier and
            later runs that have the same label (`services/reuse_labels.py`).
        connect: called when the process first uses its channel; None leaves the channel to the spawner.
        account: the account that the session's executor acts for on other nodes; None for the node itself.
        tenant: if set, a node-wide executor gives access only to the processes of this account.
        local: the description of the node in the process's session; by default only the host name.
        requests: the channel that delivers HTTP requests to a web application's worker.
        application: the ASGI application that handles these requests.
        launch: set if the process is a subprocess in the sandbox of `parent` (`subprocesses.py`).
        spans_nodes: whether the session's executor can spawn on other nodes.
        lineage: the process's place in a supervision tree.
    """

    program: Program
    by: Entry | None = None
    owner: Owner | None = None
    isolated: WorkerCode | None = None
    worker_label: str = ""
    connect: Callable[[Process], None] | None = None
    account: PeerId | None = None
    tenant: Owner | None = None
    local: Mapping[str, str | int] | None = None
    requests: Channel | None = None
    application: str = ""
    launch: Launch | None = None
    spans_nodes: bool = False
    lineage: Lineage | None = None

    # The options whose values the node has resolved.
    capabilities: Mapping[str, Client | Server] | None = None
    parent: Process | int | None = None
    link: Process | None = None
    view: View | None = None

    @classmethod
    def of(cls, program: Program, options: Options) -> SpawnPlan:
        """Return a plan without the options that only a run has. A process would keep their large values."""
        return cls(program=program, **options.only(accepted_by(Kind.SPAWNS)).given)  # type: ignore[arg-type]  # they were checked


def build_spawn_plan(
    program: Program, options: Options, connect: Callable[[SpawnPlan, Process], None]
) -> SpawnPlan:
    """Build the plan for a call of `Node.spawn`. Raises `LocalError` if a grant is unsafe or unusable.

    `connect` gives a process its session.
    """
    if dirs := normalize_granted_directories(options.dirs):
        check_grantable(directory.host for directory in dirs)
    capabilities, channel = granted_capabilities(options), options.channel
    plan = changed(
        SpawnPlan.of(program, options), dirs=dirs, capabilities=capabilities, lineage=current_lineage()
    )
    if not options.raw and channel != "none" and (program.can_talk or channel != "auto"):
        return changed(plan, connect=partial(connect, plan))
    if capabilities or options.executor or options.cap_store:
        through_sockets = not (options.executor or options.cap_store)
        has_imports = program.functions is not None and program.functions.imports
        only_network = program.has_sockets and capabilities.keys() <= NETWORK_GRANT_NAMES
        if not (through_sockets and (has_imports or only_network)):
            raise LocalError(
                "this program has no way to use capabilities: "
                + (
                    "it imports no functions for reading and writing"
                    if channel == "auto"
                    else "it was spawned without a session"
                )
            )
    return plan
