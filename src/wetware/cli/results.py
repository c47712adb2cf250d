"""Command results: data that can be printed as text or as JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Protocol, Self

from wetware.base.records import record

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["AbbreviatedCell", "Block", "Fields", "Result", "SilentResult", "Table", "Text"]


@record(frozen=True, slots=True)
class Text:
    """A block of plain text in a command's output.

    Attributes:
        text: the lines.
        clean: whether the text's control characters are trusted. If not, they are escaped.
    """

    text: str
    clean: bool = False


@record(frozen=True, slots=True)
class Fields:
    """Name and value pairs, one per line. A value may span several lines."""

    rows: Sequence[tuple[str, str]]


@record(frozen=True, slots=True)
class Table:
    """A table with a title, column names, and rows that have one cell per column."""

    title: str
    columns: Sequence[str]
    rows: Sequence[Sequence[str]]


class AbbreviatedCell(str):
    """A table cell that is abbreviated on terminals, and shown in full elsewhere.

    Attributes:
        short: the abbreviated form.
    """

    __slots__ = ("short",)
    short: str

    def __new__(cls, text: str, short: str) -> Self:
        """Create a cell from the full text and its abbreviation."""
        cell = super().__new__(cls, text)
        cell.short = short
        return cell


Block = Text | Fields | Table


class Result(Protocol):
    """The result of one command."""

    @property
    def exit_code(self) -> int:
        """The exit code of `ww`."""

    @property
    def output_stream(self) -> Literal["stdout", "stderr"]:
        """The stream to print the result on. This is stderr if a guest program is writing to stdout."""

    def output_blocks(self) -> Sequence[Block]:
        """Return the human-readable parts of the result, from top to bottom."""

    def to_json(self) -> dict[str, object]:
        """Return the result as a JSON object. Its keys are part of the public interface."""


class SilentResult:
    """A result that prints nothing unless JSON is requested."""

    __slots__ = ()

    @property
    def exit_code(self) -> int:
        """Always 0."""
        return 0

    @property
    def output_stream(self) -> Literal["stdout", "stderr"]:
        """The stream for JSON output."""
        return "stderr"

    def output_blocks(self) -> Sequence[Block]:
        """Return no blocks: the command has already printed its output, or prints nothing on success."""
        return []

    def to_json(self) -> dict[str, object]:
        """Return an empty JSON object. Subclasses override this method to report details."""
        return {}
