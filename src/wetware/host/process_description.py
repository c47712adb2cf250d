"""Collects the description of a local process, on request.

Invariant: that is one step of the event loop, in the turn of the account that asks. Each list is cut off
before its items are described, so a process cannot make the step long.
"""

from __future__ import annotations

import json
import time
from dataclasses import asdict
from itertools import chain, islice
from typing import TYPE_CHECKING, Final, TypeVar, cast

from wetware.base.limit_table import LIMITS
from wetware.base.steps import in_turns
from wetware.base.units import format_size
from wetware.base.values.raw_parts import PROBE_INTERFACE_ID
from wetware.capnp.rpc.core.capability import PROBE_INTERFACE
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.host.process_grants import grants_of
from wetware.host.process_stack import ended_error
from wetware.host.process_viewer import find_for_viewer
from wetware.process.description import (
    MAX_ITEMS,
    CallCounts,
    HandleCounts,
    LimitUse,
    ProcessDescription,
    RelatedProcess,
    read_description,
)
from wetware.process.entry import INIT_PID
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from wetware.base.steps import Steps
    from wetware.host.executor_capability import ExecutorFacade
    from wetware.host.links import RemoteProcessId
    from wetware.host.process import Process
    from wetware.host.process_viewer import Viewer
    from wetware.process.description import WorkUnit

__all__ = ["describe", "describe_as_json"]

T = TypeVar("T")

_NOT_CALLS: Final = (0, PROBE_INTERFACE, PROBE_INTERFACE_ID)
"""The interface ids of the protocol's own requests."""


async def describe(process: Process, viewer: Viewer) -> ProcessDescription:
    """Return what `viewer` may know about a process. Raises `LocalError` if it has ended."""

    def one_step() -> Steps[ProcessDescription]:
        yield 0
        if not process.entry.live:
            raise ended_error(process.pid, process.entry.reason or process.entry.cause)
        return read_description(asdict(_collect(process, viewer)))  # it escapes and shortens the texts

    return await in_turns(one_step(), None, viewer.account)


async def describe_as_json(view: ExecutorFacade, dial_key: bytes, pid: int, created_ms: int) -> str:
    """Serve `Executor.describe` for the holder of `view`. Raises `LocalError` for a refusal."""
    view.check()
    description = await describe(*find_for_viewer(view, dial_key, pid, created_ms))
    view.check()  # the account may have been revoked while it waited for its turn
    return json.dumps(asdict(description))


def _collect(process: Process, viewer: Viewer) -> ProcessDescription:
    entry = process.entry
    notes = list(_notes_on(process))

    def first(title: str, items: Iterable[T]) -> tuple[T, ...]:
        found = tuple(islice(items, MAX_ITEMS + 1))
        if len(found) > MAX_ITEMS:
            notes.append(f"Only the first {MAX_ITEMS} {title} are listed.")
        return found[:MAX_ITEMS]

    remote_children = () if viewer.remote_nodes is None else viewer.remote_nodes.children.of(process)
    children = chain(
        (viewer.related(each.what) for each in (entry.children or {}).values()),
        map(RelatedProcess, remote_children),
    )
    links = chain(
        (viewer.related(each.what) for each in entry.links or ()),
        (viewer.linked(cast("RemoteProcessId", each)) for each in entry.foreign or ()),
    )
    handles, calls = _count_handles_and_calls(process)
    return ProcessDescription(
        process=viewer.address_of(process),
        name=process.name,
        state=process.info().state,
        account=process.account_name or "",
        isolation=_isolation_of(process.root or process),
        belongs_to=_work_of(process),
        parent=_parent_of(process, viewer),
        children=first("children", children),
        links=first("links", links),
        monitors=first("monitors", map(viewer.peer_of, dict.fromkeys((process.watchers or {}).values()))),
        limits=_limits_of(process),
        grants=first("grants", grants_of(process, viewer)),
        handles=handles,
        calls=calls,
        notes=tuple(notes),  # last, because `first` adds to them
    )


def _notes_on(process: Process) -> Iterator[str]:
    fiber = (process.root or process).fiber
    # The limit includes a share for tables, and leaves out a part of Python, so 100 % is not the threshold.
    if (usable := fiber.program.budget(fiber.limits.memory).memory_bytes) != fiber.limits.memory:
        yield f"Under its limit, allocations fail when its memory reaches {format_size(usable)}."
    if process.root is not None:
        yield "It is a subprocess in its parent's sandbox, whose limits, directories and network it shares."
    if process.site is not None:
        yield "It leads a web application. Its children run the program, each with these grants and limits."
    if process.lineage is not None and process.lineage.parent:
        yield "Its parent is on another node, according to its spawner. This node cannot verify that."
    if process.connection is not None:
        yield "Handles that it has received in calls are counted, but are not listed among its grants."


def _isolation_of(process: Process) -> str:
    # Not `Process.isolated`: a web application's leader runs in the node, wherever the program runs.
    if process.granted.isolated is None:
        return "shared"
    return "account" if process.reuse_label else "process"


def _work_of(process: Process) -> WorkUnit | None:
    entry, owner = process.entry, process.entry.owner
    # A spawn can name another account's process as its parent, whose work must stay hidden.
    while process.work is None and (parent := entry.parent) and parent.what and parent.owner is owner:
        entry, process = parent, cast("Process", parent.what)
    return process.work


def _parent_of(process: Process, viewer: Viewer) -> RelatedProcess | None:
    if process.lineage is not None and process.lineage.parent:
        return RelatedProcess(process.lineage.parent)
    parent = process.entry.parent
    return None if parent is None or parent.pid == INIT_PID else viewer.related(parent.what)


def _count_handles_and_calls(process: Process) -> tuple[HandleCounts, CallCounts]:
    allowed = GUEST_CONNECTION_OPTIONS.limits.exports
    imported = 0 if process.import_calls is None else len(process.import_calls.open_calls)
    connection = None if process.connection is None else process.connection.rpc_state
    if connection is None:
        return HandleCounts(0, 0, allowed), CallCounts(0, 0, imported)
    # This is the node's end of the connection: its exports are what the guest holds.
    handles = HandleCounts(len(connection.exports.entries), len(connection.imports.entries), allowed)
    questions = connection.questions.entries.values()
    running = sum(not each.done and each.interface_id not in _NOT_CALLS for each in questions)
    waiting = sum(each.interface_id not in _NOT_CALLS for each in connection.flow.waiting_calls())
    return handles, CallCounts(running, waiting, imported + connection.answers.running)


def _file_bytes_of(fiber: Fiber) -> int:
    tree = None if fiber.handles is None else fiber.handles.tree
    return 0 if tree is None else tree.limited_bytes


def _limits_of(process: Process) -> tuple[LimitUse, ...]:
    root = process.root or process  # a sandbox's limits cover all its subprocesses
    entry, fiber = root.entry, root.fiber
    cpu, memory = root.cpu_and_memory()
    allowed: dict[str, float | None] = {name: getattr(fiber.limits, name) for name in LIMITS}
    allowed["files"] = fiber.limits.file_bytes
    children = [cast("Process", each.what) for each in (entry.children or {}).values() if each.what]
    used: dict[str, float | None] = {
        "memory": memory,
        "deadline": max(time.time() - entry.created, 0.0),
        "cpu": cpu,
        "output": fiber.output_used,
        "children": entry.child_count,
        "descriptors": fiber.program.count_descriptors(fiber) if isinstance(fiber, Fiber) else None,
        "files": _file_bytes_of(fiber) if isinstance(fiber, Fiber) else None,
        "subprocesses": sum(each.root is root for each in children),
    }
    least_free: dict[str, float] = {}
    for budget in entry.budgets:  # its own and its ancestors'; the one with the least room applies first
        if budget.root is None or budget.root.owner is not entry.owner:
            continue
        for name, spent, maximum in (
            ("total_processes", budget.live, budget.processes),
            ("total_memory", budget.held, budget.memory),
            ("total_cpu", budget.spent / 1e9, budget.cpu),
        ):
            if maximum is not None and maximum - spent <= least_free.setdefault(name, maximum - spent):
                least_free[name], used[name], allowed[name] = maximum - spent, spent, maximum
    return tuple(LimitUse(name, limit.unit, used.get(name), allowed[name]) for name, limit in LIMITS.items())
