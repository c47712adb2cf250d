"""The arguments of a spawn on this machine, and the plan that a process is started from.

`Node.spawn` makes the plan; for clients and guests, the executor's capability does. `Executor.start` starts a
process from it: several where a program serves. A plan has every argument of `SpawnSpec` under its own name.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Literal, Required, cast

from wetware.errors import LocalError
from wetware.host.process import Process
from wetware.services.outbound.grants import NETWORK, with_network
from wetware.spawn.spec import SpawnSpec
from wetware.wasm.wasi.setup import granted

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import PeerId
    from wetware.process.entry import Entry
    from wetware.process.owner import Owner
    from wetware.schema.cluster_capnp import View
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.serving.settings import Serve
    from wetware.spawn.usage import Usage
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.loading.compiled_cache import CompiledCache
    from wetware.wasm.program import Program
    from wetware.wasm.streams.channel import Channel

__all__ = ["NodeSpawnSpec", "ProcessSpec", "SpawnPlan", "plan_of"]


class ProcessSpec(SpawnSpec, total=False):
    """The relations of a process to others on this machine, and to its spawner.

    Attributes:
        parent: the process whose end ends the new one, too; an ended one is refused. Or its pid; a pid that
            no process has stands for process 1, whose children end with the node.
        link: a process whose end ends the new one, and the other way round, from before its first
            instruction.
        channel: the kind of descriptor 3, the process's channel to its spawner (see `Process.channel`): a
            "stream"; a "listener", from which the program accepts that one stream as if from a socket;
            "none"; or "auto": a listener for a program that imports `sock_accept`, else a stream. Directories
            begin at descriptor 4; with "none", and for a process whose session would be empty, at 3.
    """

    parent: Process | int
    link: Process | None
    channel: Literal["auto", "listener", "stream", "none"]


class NodeSpawnSpec(ProcessSpec, total=False):
    """The arguments of `Node.spawn`: those of `ProcessSpec`, and the following.

    Attributes:
        raw: leave the bytes of the process's channel to the spawner (`Process.channel`); otherwise the
            channel carries Cap'n Proto, and the guest's session answers.
        trace: called with a line for each message of the process's connection: the caller and the method,
            never the values.
        http: the hosts to which the process may send HTTP requests (`docs/http.md`); or an `Http`, which has
            limits and secrets, too.
        tcp: the hosts and ports to which the process may connect (`docs/http.md`); or a `Tcp`.
        serve: the address, `HOST:PORT`, at which the program answers HTTP requests (`docs/serving.md`); or a
            `Serve`, which has more settings. The returned process then stands for all that run the program.
        usage: adds up what the process and all below it use.
        isolation: "shared", the default, runs the process beside all others in this program's own
            operating-system process; "process" gives it one to itself (`docs/isolation.md`).
    """

    raw: bool
    trace: Callable[[str], None] | None
    http: HttpGrant
    tcp: TcpGrant
    serve: str | Serve | None
    usage: Usage | None
    isolation: Literal["shared", "process"]


class SpawnPlan(ProcessSpec, total=False):
    """The plan from which `Executor.start` starts a process: a spawn's arguments and the node's additions.

    Attributes:
        program: the program that the process runs.
        by: the process that asks for the spawn; None for the node itself.
        owner: the account for which the process runs; by default that of `by`.
        numbered: whether the process's arguments begin with its pid, its parent's pid and its CID in place of
            its name, as programs of the original expect.
        isolated: the program's code for workers; None for a process that does not run in a worker.
        connect: called when the process begins to talk on its channel; None leaves that to the spawner.
        account: the account for which the executor in the process's session acts towards other nodes; None
            for the node itself.
        tenant: the account to whose processes an executor of the whole node is restricted; None for all.
        view: the view of the cluster in the process's session.
        local: the description of the node in the process's session, in place of this host's name.
        requests: the channel that brings HTTP requests to a process that serves.
        application: the ASGI application that answers these requests.
        usage: as of `NodeSpawnSpec`.
    """

    program: Required[Program]
    by: Entry | None
    owner: Owner | None
    numbered: bool
    isolated: WorkerCode | None
    connect: Callable[[Process], None] | None
    account: PeerId | None
    tenant: Owner | None
    view: View | None
    local: Mapping[str, Any]
    requests: Channel
    application: str
    usage: Usage | None


def plan_of(
    program: Program,
    spec: NodeSpawnSpec,
    cache: CompiledCache | None,
    connect: Callable[[Process, SpawnPlan, Callable[[str], None] | None], None],
) -> SpawnPlan:
    """The plan of a call of `Node.spawn`. Raises `LocalError` for what the program cannot be given.

    Args:
        program: the program.
        spec: the arguments.
        cache: the node's compiled programs, which no process may reach.
        connect: gives a process its session; it is called with the plan and `trace`.
    """
    plan: SpawnPlan = {**cast("SpawnPlan", spec), "program": program}
    if dirs := granted(spec.get("dirs")):
        plan["dirs"] = dirs
        for directory in dirs:
            if cache is not None and cache.overlaps(directory.host):
                raise LocalError(
                    f"{directory.host} holds native code that this program trusts ({cache.directory}); "
                    "grant another directory, or move the cache with WW_CACHE"
                )
    capabilities = plan["capabilities"] = with_network(
        spec.get("capabilities"), spec.get("http"), spec.get("tcp")
    )
    channel = spec.get("channel", "auto")
    if not spec.get("raw") and channel != "none" and (program.can_talk or channel != "auto"):
        trace, given = spec.get("trace"), plan.copy()
        # with `plan` itself, both would stay until the next collection, with the files of the program
        plan["connect"] = lambda process: connect(process, given, trace)
    elif capabilities or spec.get("executor") or spec.get("cap_store"):
        through_sockets = not (spec.get("executor") or spec.get("cap_store"))
        if not (through_sockets and program.has_sockets and capabilities.keys() <= NETWORK):
            raise LocalError(
                "this program has no way to use capabilities: "
                + ("it imports no reading and writing" if channel == "auto" else "it is given no session")
            )
    return plan
