"""Retries and restarts durable functions for `ww function` and `ww job retry`."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Literal

from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Fields, Text
from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.cluster_client import ClusterClient

__all__ = ["RerunFunctions", "rerun_functions", "retry_functions"]


@dataclass(frozen=True, slots=True)
class RerunFunctions:
    """The result of `retry` or `restart`: a note for each function that runs again, and for each other."""

    notes: Mapping[str, str]
    refused: Mapping[str, str]
    missing: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """1 if a function's state or a limit did not allow it, 127 if a name was not found, else 0."""
        return 1 if self.refused else ExitCode.NOT_FOUND if self.missing else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a line for each function."""
        rows = [*self.notes.items(), *self.refused.items(), *((name, "not found") for name in self.missing)]
        return [Fields(rows) if rows else Text("no function can be retried")]

    def to_json(self) -> dict[str, object]:
        """Return the names by outcome."""
        return {
            "again": len(self.notes),
            "notes": dict(self.notes),
            "refused": dict(self.refused),
            "missing": list(self.missing),
        }


async def rerun_functions(
    client: ClusterClient, names: Sequence[str], action: Callable[[str], Awaitable[None]], note: str
) -> RerunFunctions:
    """Apply `action` to each function, even if some refuse. `note` reports a success."""
    notes, refused, missing = {}, {}, []
    for name in dict.fromkeys(names):
        try:
            if await client.functions.state(name) is None:
                missing.append(name)
                continue
            await action(name)
        except (LimitError, LocalError) as error:
            refused[name] = str(error)
        else:
            details = await client.functions.details(name)
            notes[name] = note.format(code=details.describe_code() if details else "unknown")
    return RerunFunctions(notes, refused, missing)


async def retry_functions(
    client: ClusterClient, names: Sequence[str], *, force: bool = False
) -> RerunFunctions:
    """Retry the named functions, or else all that have failed and can be retried."""
    functions = client.functions
    if not names:
        failed = [each.name async for each in functions.states() if each.state == "failed"]
        names = [name for name in failed if (details := await functions.details(name)) and details.can_retry]
    return await rerun_functions(
        client,
        names,
        partial(functions.retry, force=force),
        "continues from its saved state, with code {code}",
    )
