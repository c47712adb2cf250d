"""The result of the commands that remove items by name, such as `ww blob rm`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, ClassVar, Literal

from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Fields

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["Removal"]


@dataclass(frozen=True, slots=True)
class Removal:
    """The names that were removed, and those that were not found.

    Attributes:
        KEY: the JSON key for the removed names.
        states: for each missing name that exists, the state that kept the command from acting on it.
    """

    JSON_KEY: ClassVar[str]

    names: Sequence[str]
    missing: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stderr"
    states: Mapping[str, str] = field(default_factory=dict)

    @property
    def exit_code(self) -> int:
        """127 if any name was not found, else 0."""
        return ExitCode.NOT_FOUND if self.missing else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a message for the names that were not found. If all were removed, there is no output."""
        rows = [(name, self.states.get(name, "not found")) for name in self.missing]
        return [Fields(rows)] if rows else []

    def to_json(self) -> dict[str, object]:
        """Return the removed and the missing names."""
        states = {"states": dict(self.states)} if self.states else {}
        return {self.JSON_KEY: list(self.names), "missing": list(self.missing), **states}
