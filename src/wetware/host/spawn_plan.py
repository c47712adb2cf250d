"""The arguments of a local spawn, and the plan from which a process is started.

`Node.spawn` builds the plan, or the executor capability does for clients and guests. `Executor.start` starts
one process from it, and is called several times for a web application. A plan includes every `SpawnSpec`
argument under the same name.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Literal, Required, cast

from wetware.base.system.private_paths import check_grantable
from wetware.errors import LocalError
from wetware.host.process import Process
from wetware.services.host_spec import HostSpec
from wetware.services.outbound.grants import NETWORK_GRANT_NAMES, with_network_capabilities
from wetware.spawn.lineage import Lineage, current_lineage
from wetware.spawn.spec import SpawnSpec
from wetware.wasm.runtime.wasi_setup import normalize_granted_directories, warn_if_importable

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.web_applications import ServeSettings
    from wetware.process.entry import Entry
    from wetware.process.owner import Owner
    from wetware.schema.cluster_capnp import View
    from wetware.spawn.usage import Usage
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.posix.process import Launch
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.streams.channel import Channel

__all__ = ["NodeSpawnSpec", "ProcessSpec", "SpawnPlan", "build_spawn_plan"]


class ProcessSpec(SpawnSpec, total=False):
    """The spawn arguments that set a process's parent, linked process, and byte channel to the spawner.

    Attributes:
        parent: the parent process or its pid. The new process is killed when its parent ends. A `Process`
            that has ended is rejected; an unknown pid means process 1, whose children end with the node.
        link: a process to link to before the first instruction runs, so that if either process exits, the
            other is killed.
        channel: the kind of descriptor 3, the process's channel to its spawner (see `Process.channel`). It is
            "stream"; "listener", from which the program accepts that one stream as if from a socket; "none";
            or "auto", which is a listener if the program imports `sock_accept`, and else a stream.
            Directories start at descriptor 4, or at 3 with "none" or if the process's session would be empty.
    """

    parent: Process | int
    link: Process | None
    channel: Literal["auto", "listener", "stream", "none"]


class NodeSpawnSpec(ProcessSpec, HostSpec, total=False):
    """The arguments of `Node.spawn`. This extends `ProcessSpec` and `HostSpec` with the attributes below.

    Attributes:
        raw: give the spawner the raw bytes of the process's channel (`Process.channel`). Otherwise the
            channel carries Cap'n Proto RPC to the guest's session.
        trace: called with one line per RPC message of the process. It shows the caller and the method, but
            never values.
        serve: the `HOST:PORT` at which the program serves HTTP (`docs/guides/serving.md`), or a `Serve`,
            which has more settings. The returned process then represents all of the application's workers.
    """

    raw: bool
    trace: Callable[[str], None] | None
    serve: str | ServeSettings | None


class SpawnPlan(ProcessSpec, total=False):
    """The input of `Executor.start`: the arguments of a spawn, plus the settings that the node adds.

    Attributes:
        program: the program that the process runs.
        by: the process that requests the spawn; None for the node itself.
        owner: the account that the process runs for; by default the owner of the process in `by`.
        numbered: whether the arguments start with the pid, the parent's pid and the CID instead of the name,
            as Go middleware programs expect.
        isolated: the program's code for workers; None if the process is not isolated.
        reuse_label: if not empty, an isolated process may share a worker with the account's earlier and later
            runs that have the same label (`services/reuse_labels.py`).
        connect: called when the process first uses its channel; None leaves the channel to the spawner.
        account: the account that the session's executor acts for on other nodes; None for the node itself.
        tenant: if set, a node-wide executor gives access only to the processes of this account.
        view: the cluster view in the process's session.
        local: the description of the node in the process's session; by default only the host name.
        requests: the channel that delivers HTTP requests to a web application's worker.
        application: the ASGI application that handles these requests.
        launch: set if the process is a subprocess in the sandbox of `parent` (`subprocesses.py`).
        spans_nodes: whether the session's executor can spawn on other nodes.
        lineage: the process's place in a supervision tree.
        usage, trace: as in `NodeSpawnSpec`.
    """

    program: Required[Program]
    by: Entry | None
    owner: Owner | None
    numbered: bool
    isolated: WorkerCode | None
    reuse_label: str
    connect: Callable[[Process], None] | None
    account: PeerId | None
    tenant: Owner | None
    view: View | None
    local: Mapping[str, Any]
    requests: Channel
    application: str
    launch: Launch
    spans_nodes: bool
    lineage: Lineage | None
    usage: Usage | None
    trace: Callable[[str], None] | None


def build_spawn_plan(
    program: Program,
    spec: NodeSpawnSpec,
    connect: Callable[[Process, SpawnPlan, Callable[[str], None] | None], None],
) -> SpawnPlan:
    """Build the `SpawnPlan` for a call of `Node.spawn`. Raises `LocalError` if a grant is unsafe or unusable.

    Args:
        program: the program.
        spec: the arguments.
        connect: gives a process its session. It is called with the process, the plan and `trace`.
    """
    plan: SpawnPlan = {**cast("SpawnPlan", spec), "program": program, "lineage": current_lineage()}
    if dirs := normalize_granted_directories(spec.get("dirs")):
        plan["dirs"] = dirs
        check_grantable(directory.host for directory in dirs)
        for directory in dirs:
            if directory.writable:
                warn_if_importable(directory.host)
    capabilities = plan["capabilities"] = with_network_capabilities(
        spec.get("capabilities"), spec.get("http"), spec.get("tcp")
    )
    channel = spec.get("channel", "auto")
    if not spec.get("raw") and channel != "none" and (program.can_talk or channel != "auto"):
        trace, given = spec.get("trace"), plan.copy()
        # Capturing `plan` itself would form a cycle that keeps the program's files until the next garbage
        # collection.
        plan["connect"] = lambda process: connect(process, given, trace)
    elif capabilities or spec.get("executor") or spec.get("cap_store"):
        through_sockets = not (spec.get("executor") or spec.get("cap_store"))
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
