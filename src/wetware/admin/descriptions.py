"""Fetches a process's description for `ww describe` and `ww ui`, and completes it from the other nodes."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.admin.nodes import parse_target
from wetware.errors import WetwareError
from wetware.spawn.lineage import printable

if TYPE_CHECKING:
    from wetware.admin.fleet import Fleet
    from wetware.admin.nodes import Target
    from wetware.process.description import ProcessDescription, RelatedProcess, WorkUnit

__all__ = ["describe_process"]

MAX_ANCESTORS: Final = 8
"""How far up the work of a process is looked for. A program can also report a cycle of parents."""


async def describe_process(fleet: Fleet, target: Target) -> ProcessDescription:
    """Describe a process, with the names of its relatives on other nodes, as far as `ww ps` shows them."""
    description = await _fetch(fleet, target)
    parents = () if description.parent is None else (description.parent,)
    relatives = (*parents, *description.children, *description.links)
    peers = {each.process.partition("@")[2] for each in relatives if not each.name}
    # A node that does not respond only leaves its processes without names.
    listed, _ = await fleet.processes(row for row in fleet.rows if row.peer in peers)
    names = {f"{info.pid}@{peer}": info.name for peer, infos in listed.items() for info in infos}

    def named(relative: RelatedProcess) -> RelatedProcess:
        return replace(relative, name=relative.name or printable(names.get(relative.process, "")))

    return replace(
        description,
        belongs_to=await _find_work(fleet, description),
        parent=None if description.parent is None else named(description.parent),
        children=tuple(map(named, description.children)),
        links=tuple(map(named, description.links)),
    )


async def _fetch(fleet: Fleet, target: Target) -> ProcessDescription:
    found = await fleet.process(target, ended=True)
    direct = await fleet.client.at(found.node.peer)  # only a direct login has an operator's rights
    return await (await direct.find(found.pid, ended=True)).describe()


async def _find_work(fleet: Fleet, process: ProcessDescription) -> WorkUnit | None:
    """Return the work of a process or of its ancestors. A node knows only that of its own processes."""
    account = process.account
    for _ in range(MAX_ANCESTORS):
        if process.belongs_to or process.parent is None or not process.parent.process:
            break
        try:
            process = await _fetch(fleet, parse_target(process.parent.process))
        except WetwareError:  # the ancestor has ended, or its node is lost
            return None
        if process.account != account:  # or an operator would see a process pose as another account's work
            return None
    return process.belongs_to
