"""`ww doctor`: checks this machine and its cluster, and suggests remedies."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from itertools import groupby
from typing import TYPE_CHECKING, Any, Literal

import click
from click.core import ParameterSource

from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cli.checks import Finding

__all__ = ["Health", "doctor"]


@dataclass(frozen=True, slots=True)
class Health:
    """The results of all diagnostic checks of `ww doctor`."""

    findings: Sequence[Finding]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """1 if any check has the state "wrong", otherwise 0. The state "missing" is not a failure."""
        return ExitCode.FAILED if any(each.state == "wrong" for each in self.findings) else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return one line for each finding, and at most two for all absent extras."""
        findings = _condensed(self.findings)
        width = max(len(each.what) for each in findings)
        lines = [
            f"{each.state:7}  {each.what:{width}}  {each.found}{': ' if each.todo else ''}{each.todo}"
            for each in findings
        ]
        return [Text("\n".join(line.replace("\n", " ") for line in lines))]

    def to_json(self) -> dict[str, object]:
        """Return all findings."""
        return {"healthy": self.exit_code == 0, "checks": [asdict(each) for each in self.findings]}


def _condensed(findings: Sequence[Finding]) -> list[Finding]:
    """Replace the findings of absent extras by one for the sandbox's and one for the host's.

    The checks that could not be made for the same reason share a line too.
    """
    from wetware.base.distribution.extras import ALL_EXTRAS, extra_command, is_prebuilt
    from wetware.cli.checks import Finding

    missing = {each.what for each in findings if each.state == "missing"}
    absent = {f"extra {name}": name for name in ALL_EXTRAS if f"extra {name}" in missing}
    shown: list[Finding] = []
    for (state, found, todo), group in groupby(
        (each for each in findings if each.what not in absent),
        lambda each: (each.state, each.found, each.todo),
    ):
        same = list(group)
        is_merged = state == "missing" and len(same) > 2
        shown += (
            [Finding(f"{same[0].what} and {len(same) - 1} more", state, found, todo)] if is_merged else same
        )
    if names := [name for name in absent.values() if not ALL_EXTRAS[name].requirements]:
        offered = [*filter(is_prebuilt, names)]
        found = ", ".join(names) + ("" if offered else "; in a checkout of wetware")
        shown.append(Finding("sandbox extras", "missing", found, extra_command(*offered or names)))
    if names := [name for name in absent.values() if ALL_EXTRAS[name].requirements]:
        shown.append(
            Finding("host extras", "missing", ", ".join(names), "`ww install NAME` shows the command")
        )
    return shown


@click.command(short_help="Check this machine and its cluster.", epilog="Example: ww doctor --json")
@client_options
@json_option
def doctor(**options: Any) -> Health:
    """Check that this machine can run nodes and programs, and check its cluster's store, clocks and work.

    By default, the cluster of your local nodes in --ns is checked; --peer selects another one. A finding is
    "wrong" if it stops nodes, programs or work, or puts a key at risk; the exit code is then 1. A "missing"
    finding is optional, or could not be checked.
    """
    from wetware.cli.checks import CHECKS, run_check
    from wetware.cli.cluster.checks import ClusterCheckRunner

    is_named = click.get_current_context().get_parameter_source("ns") is ParameterSource.COMMANDLINE
    survey = ClusterCheckRunner(options, must_exist=is_named)
    return Health([run_check(what, survey) for what in CHECKS])
