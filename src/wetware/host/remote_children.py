"""Spawns the children of local processes on other nodes (`SpawnRequest.node`).

Invariants:

1. The parent never holds a session of the other node. It gets only the child's `Process`, through which no
   unrelated process is visible.
2. The child has the capabilities that its parent passes, at most its parent's limits, and at least its
   isolation. The other node applies its policy for the parent's account as well.
3. A restriction that cannot be enforced across nodes refuses the spawn.
4. Only this node holds the executor that has spawned the child. The child ends when that is released
   (`client_session.py`): when the parent ends, or when the connection between the nodes is lost.
5. A child's program, arguments and capabilities go only to a member that the policy accepts as a node.
6. The child counts towards the `Usage` of its parent and of that one's ancestors.
7. A parent that has waited for a child can replace it at once. This node asks for the exit before the parent
   gets the child, and the other node answers in that order (`ProcessFacade`).

Tests: `tests/host/test_remote_children.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.base.limit_table import non_default
from wetware.capnp.client import release
from wetware.capnp.members import non_null_fields
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.large_calls import build_for, read_for
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.schema.core_capnp import SpawnRequest
from wetware.spawn.lineage import Lineage
from wetware.spawn.options import Options
from wetware.spawn.process_info import process_info_from_wire
from wetware.spawn.tree_status import TreeStatus, combine
from wetware.spawn.usage import RemoteUsage
from wetware.spawn.wire import decode_isolation
from wetware.spawn.wire_limits import encode_limits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable

    from wetware.base.limit_table import Values
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.executor_capability import ExecutorFacade
    from wetware.host.guest_sessions import TaskStarter
    from wetware.host.process import Process
    from wetware.schema.core_capnp import (
        Executor,
        Executor_SpawnResults_Fields,
        Limits_Fields,
        SpawnRequest_Builder,
    )
    from wetware.schema.process_capnp import Process as ProcessClient

__all__ = ["RemoteChildren"]

TREE_POLL_INTERVAL_SECONDS: Final = 1.0
USAGE_POLL_INTERVAL_SECONDS: Final = 5.0
_FORWARDED_FIELDS: Final = (
    *("name", "stdin", "stdin_content", "stdout", "stderr"),
    *("retain_stdout", "retain_stderr", "log_pipes", "monitor", "channel", "numbered", "source"),
)
_LOCAL_FIELDS: Final = ("detached", "parent", "state", "dirs")


class RemoteChildren:
    """The children that this node's processes have on other nodes."""

    def __init__(self, run: TaskStarter) -> None:
        self._run = run
        self._holds: dict[Process, dict[asyncio.Task[None], str]] = {}  # with each child's address

    def of(self, parent: Process) -> Iterable[str]:
        """Return `PID@PEER` for each child that a process has on another node."""
        return self._holds.get(parent, {}).values()

    async def spawn(
        self, view: ExecutorFacade, peer: PeerId, request: SpawnRequest, call: object
    ) -> Executor_SpawnResults_Fields:
        """Spawn a child of the process that holds `view` on the node `peer`."""
        parent = _checked_parent(view, request)
        _reserve_child(parent)
        holder: Executor | None = None
        try:
            # Defaults are omitted, so that a node with a lower maximum applies that.
            asked = non_default(view.effective_limits(request.limits).given)
            executor, holder, limits = await _executors_at(view, peer, asked)
            forwarded = await _forwarded_request(view, parent, request, executor, call)
            forwarded.limits = limits
            spawned = await holder.spawn(request=forwarded)
            if request.link:
                await view.remote_nodes.links.link(view.guests.capability(parent), spawned.process)
        except BaseException:
            parent.entry.remote_children -= 1
            if holder is not None:
                release(holder)
            raise
        hold = self._hold(parent, holder, spawned.process, f"{spawned.started.pid}@{peer}")
        usage = _ChildUsage(parent, spawned.process)
        self._run(lambda: usage.follow(hold))
        if guest := parent.connection:  # or a replica without a supervisor would seem to have no child yet
            guest.trees.setdefault(None, TreeStatus())
        if guest and request.session.exec:  # without an executor, it has no children
            following = self._run(lambda: _follow_tree(spawned.process, guest.trees))
            hold.add_done_callback(lambda _: following.cancel())
        return {"process": spawned.process, "isolated": spawned.isolated, "started": spawned.started}

    def _hold(
        self, parent: Process, holder: Executor, child: ProcessClient, address: str
    ) -> asyncio.Task[None]:
        """Keep `holder` until the parent or the child has ended. Return a task that ends then."""
        if parent not in self._holds:
            self._holds[parent] = {}
            self._run(lambda: self._release_at_exit(parent))
        exited = child.wait()  # sent from the task, it could follow a pipelined call of the parent
        holds, task = self._holds[parent], self._run(lambda: _free_place_at_exit(parent, exited))
        holds[task] = address
        task.add_done_callback(holds.pop)
        task.add_done_callback(lambda _: release(holder))
        return task

    async def _release_at_exit(self, parent: Process) -> None:
        try:
            await parent.monitor()
        finally:
            for task in self._holds.pop(parent):
                task.cancel()


class _ChildUsage:
    """Adds what a remote child and its descendants use to the `Usage` counters of its parent."""

    def __init__(self, parent: Process, child: ProcessClient) -> None:
        self._child = child
        self._shares = [RemoteUsage(usage, self._query) for usage in parent.usages]

    async def _query(self) -> None:
        # Its node is lost, busy or frozen, or a leash hides the figures.
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(USAGE_POLL_INTERVAL_SECONDS):
                totals = process_info_from_wire((await self._child.info()).info).usage
            for share in self._shares:
                share.apply_totals(totals)

    async def follow(self, hold: asyncio.Task[None]) -> None:
        """Query the child's node until `hold` has ended, and once after that."""
        try:
            has_ended = False
            while not has_ended:
                has_ended = bool((await asyncio.wait([hold], timeout=USAGE_POLL_INTERVAL_SECONDS))[0])
                await self._query()
        finally:
            for share in self._shares:
                share.close()
            self._shares = []


async def _free_place_at_exit(parent: Process, exited: Awaitable[object]) -> None:
    try:
        await exited
    except BrokenError:
        pass
    except WetwareError:  # a leash in the other node's policy hides the exit, so the child may still run
        await asyncio.Event().wait()
    parent.entry.remote_children -= 1  # a done callback could run after the parent's next spawn


async def _follow_tree(child: ProcessClient, trees: dict[object, TreeStatus]) -> None:
    """Keep the status of a remote child's own tree among its parent's `trees`."""
    key = object()
    try:
        while True:
            await asyncio.sleep(TREE_POLL_INTERVAL_SECONDS)
            with contextlib.suppress(LimitError):  # its node is busy
                trees[key] = combine([TreeStatus.read((await child.tree_status()).status)], waiting=False)
    except WetwareError:  # its node is lost, or a leash hides the status
        return
    finally:
        trees.pop(key, None)


def _checked_parent(view: ExecutorFacade, request: SpawnRequest) -> Process:
    view.check()
    parent = view.root
    if parent is None:
        raise LocalError("only a process can name a node in a spawn: a client dials that node instead")
    if not view.spans_nodes:
        raise LocalError('cannot spawn on another node: start this program with executor="cluster"')
    if not parent.entry.live:
        raise LocalError(f"process {parent.pid} is ending and cannot spawn")
    if parent.entry.budgets:
        raise LocalError(
            "cannot spawn on another node: this process is under a `total_*` limit, which only its own node "
            "can enforce; use `children` and the limits for each process instead"
        )
    for name in _LOCAL_FIELDS:
        if getattr(request, name):
            raise LocalError(f"a child on another node cannot have `{name}`: spawn it without that")
    return parent


def _reserve_child(parent: Process) -> None:
    """Take one place out of the parent's `children` limit, so that the process table counts it too."""
    entry, allowed = parent.entry, parent.fiber.limits.children
    if entry.max_children is not None and entry.child_count >= entry.max_children:
        raise LimitError(
            f"process {parent.pid} has reached its limit of {allowed} children: end one, or raise the limit",
            limit="children",
            used=allowed,
            allowed=allowed,
        )
    entry.remote_children += 1


async def _executors_at(
    view: ExecutorFacade, peer: PeerId, asked: Values
) -> tuple[Executor, Executor, Limits_Fields]:
    """Return the account's executor on a node, a narrowed one for the child, and the limits to send.

    Every refusal is `disconnected`, so that callers fail over.
    """
    try:
        session = await view.remote_nodes.session_at(peer, view.account)
        if not session.exec:
            problem = "its policy grants no executor to this account"
        else:
            limits = encode_limits(asked)
            return session.exec, (await session.exec.narrowed()).executor, limits
    except (BrokenError, LocalError, RemoteError) as error:
        problem = str(error)
    raise DisconnectedError(f"cannot spawn on {peer}: {problem}")


async def _forwarded_request(
    view: ExecutorFacade, parent: Process, request: SpawnRequest, executor: Executor, call: object
) -> SpawnRequest_Builder:
    """Build the request for the other node, without its limits. It has no field that is not set here."""
    asked, has_grants = decode_isolation(request, Options()), "session" in non_null_fields(request)
    isolated = view.must_isolate(asked)
    forwarded = SpawnRequest.new(isolated=isolated, shared=not isolated)
    if isolated and (reuse_label := view.reuse_label(asked, has_grants=has_grants)):
        forwarded.reuse_label = reuse_label
    for name in _FORWARDED_FIELDS:
        if value := getattr(request, name):
            setattr(forwarded, name, value)
    args, env = request.args, request.env
    lists = {
        "args": await read_for(call, args, len(args)),
        "env": await read_for(call, ({"name": each.name, "value": each.value} for each in env), len(env)),
    }
    await build_for(call, forwarded, lists, len(args) + len(env))
    label, address = Lineage.read(request.lineage), f"{parent.pid}@{view.remote_nodes.name}"
    forwarded.lineage = Lineage(
        label.child, label.restarts, address, int(parent.entry.created * 1000)
    ).fields()
    if request.program.which == "cid":
        forwarded.program.cid = request.program.cid
    else:
        from wetware.services.blobs.program_source import ProgramSource

        source = await asyncio.to_thread(ProgramSource, bytes(request.program.bytecode))
        forwarded.program.cid, forwarded.source = source.cid.binary, source
    if has_grants:
        given, session = request.session, forwarded.session
        session.view, session.cap_store = given.view, given.cap_store
        extra = given.extra
        named = await read_for(call, ({"name": one.name, "client": one.client} for one in extra), len(extra))
        await build_for(call, session, {"extra": named}, len(named))
        if given.exec:
            spans_nodes = _checked_executor(view, given.exec).spans_nodes
            session.exec = (await executor.narrowed(cluster=spans_nodes)).executor
    return forwarded


def _checked_executor(view: ExecutorFacade, passed: Executor) -> ExecutorFacade:
    """Return the executor that a parent passes on, if the other node can give the child an equal one."""
    found = local(passed)
    if not isinstance(found, type(view)) or found.root is not view.root or found.whole:
        raise LocalError(
            'a child on another node can have executor=True or "cluster", and only if its parent\'s own '
            "executor is not on a leash: spawn the child on this node, or without an executor"
        )
    return found
