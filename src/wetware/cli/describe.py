"""`ww describe`: show what a process is, what it holds and what it uses."""

from __future__ import annotations

import asyncio
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from wetware.admin.nodes import replace_peer_ids
from wetware.base.units import format_duration, format_size
from wetware.cli.app import json_option
from wetware.cli.completing import complete_process
from wetware.cli.connection_options import client_options
from wetware.cli.control import TARGET_TYPE
from wetware.cli.results import Fields, SilentResult, Table, Text

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.admin.nodes import Target
    from wetware.cli.results import Block
    from wetware.process.description import LimitUse, ProcessDescription, ProcessGrant, RelatedProcess

__all__ = ["describe"]

MAX_SHOWN_RELATIVES: Final = 20


@dataclass(frozen=True, slots=True)
class DescriptionResult(SilentResult):
    """A process's description. `short` has the nodes' short names, by peer id."""

    description: ProcessDescription
    short: Mapping[str, str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the process and its relatives, its grants, its limits, and the notes."""
        process = self.description
        grants = [(each.kind, each.name, each.access, self._details(each)) for each in process.grants]
        limits = [each for each in process.limits if each.used is not None or each.allowed is not None]
        return [
            Fields(self._facts()),
            Table("Grants", ("kind", "name", "access", "details"), grants)
            if grants
            else Text("Grants: none. It was given no directory, host, executor or other capability."),
            Table("Limits", ("limit", "used", "allowed", "share"), [*map(_limit_row, limits)]),
            *([Text("\n".join(process.notes))] if process.notes else []),
        ]

    def to_json(self) -> dict[str, object]:
        """Return the attributes of `ProcessDescription`."""
        return asdict(self.description)

    def _facts(self) -> list[tuple[str, str]]:
        process = self.description
        work, handles, calls = process.belongs_to, process.handles, process.calls
        return [
            ("process", f"{self._shorten(process.process)} {process.name!r}"),
            ("state", process.state),
            ("account", process.account or "(the node)"),
            ("isolation", process.isolation),
            ("belongs to", "-" if work is None else f"{work.kind} {work.name} {work.key}".rstrip()),
            ("parent", self._relatives([process.parent] if process.parent else [])),
            ("children", self._relatives(process.children)),
            ("links", self._relatives(process.links, "if either ends, even normally, the other is killed")),
            ("monitors", self._relatives(process.monitors)),
            ("handles", f"holds {handles.held}, offers {handles.offered} (at most {handles.allowed} each)"),
            ("calls to it", f"{calls.running} running, {calls.waiting} waiting for delivery"),
            ("calls by it", f"{calls.outgoing} without a reply yet"),
        ]

    def _relatives(self, relatives: Iterable[RelatedProcess], remark: str = "") -> str:
        # The address comes first and the name is quoted, so that a name cannot pass for another process.
        lines = [
            self._shorten(each.process or each.note) + (f" {each.name!r}" if each.name else "")
            for each in relatives
        ]
        if len(lines) > MAX_SHOWN_RELATIVES:  # or they would bury the grants and the limits
            lines[MAX_SHOWN_RELATIVES:] = ["… (--json has more)"]
        return "\n".join([*lines, f"({remark})"] if lines and remark else lines) or "-"

    def _details(self, grant: ProcessGrant) -> str:
        leash = f"leash: {'; '.join(grant.leash)}" if grant.leash else ""
        return "; ".join(filter(None, (", ".join(grant.scope), leash, self._shorten(grant.note))))

    def _shorten(self, text: str) -> str:
        return replace_peer_ids(text, self.short)


def _limit_row(limit: LimitUse) -> tuple[str, str, str, str]:
    show = {"size": format_size, "duration": format_duration}.get(limit.unit, "{:.0f}".format)
    used = "not measured" if limit.used is None else show(limit.used)
    allowed = "no limit" if limit.allowed is None else show(limit.allowed)
    share = f"{100 * limit.used / limit.allowed:.0f} %" if limit.used is not None and limit.allowed else ""
    return limit.name, used, allowed, share


@click.command(
    short_help="Show a process's grants, limits and links.", epilog="Example: ww describe 7@k3fWq9"
)
@click.argument("target", metavar="PID[@NODE]", type=TARGET_TYPE, shell_complete=complete_process)
@client_options
@json_option
def describe(*, target: Target, **options: Any) -> DescriptionResult:
    """Show a process's parent, children, links and monitors, its grants, and each limit beside its use.

    It also counts the process's handles and unanswered calls, and never shows a secret or an argument. Only
    the process's account and operators may see this.
    """
    from wetware.admin.descriptions import describe_process
    from wetware.cli.fleet_connection import fleet

    async def read() -> DescriptionResult:
        async with fleet(**options) as cluster:
            return DescriptionResult(await describe_process(cluster, target), cluster.short)

    return asyncio.run(read())
