"""Approval requests (`Question`), and the interface for listing and answering them (`ApprovalSource`).

`open_questions.py` holds this program's requests in memory. `ww approve` and `ww ui` list and answer the
requests of every `ApprovalSource` in the same way.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.records import record

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["ELLIPSIS", "ApprovalSource", "Question", "format_call"]

ELLIPSIS: Final = "…"
"""The placeholder for an omitted value."""


@record(frozen=True, slots=True)
class Question:
    """A request for a person's approval or input.

    Attributes:
        id: A unique identifier.
        to: The addressee: an account name or peer id, or empty for the user who runs the program.
        by: A human-readable name of the requester.
        what: The text of the request, or the name of the method to be called with the arguments.
        arguments: The positional arguments.
        named: The keyword arguments.
        since: The Unix time of the request.
        approval: True if the answer is a decision: a boolean, or a mapping of `approved` and `reason`.
    """

    id: str
    to: str
    by: str
    what: str
    arguments: tuple[object, ...] = ()
    named: Mapping[str, object] = {}
    since: float = 0.0
    approval: bool = False

    @property
    def text(self) -> str:
        """The request, with line breaks as its only control characters."""
        asked = (
            format_call(self.what, self.arguments, self.named) if self.arguments or self.named else self.what
        )
        return "".join(c if c.isprintable() or c == "\n" else " " for c in asked)

    def __str__(self) -> str:
        """Format the request as one line that is safe to print in a terminal."""
        return self.text.replace("\n", " ")


def _format_argument(value: object) -> str:
    return ELLIPSIS if isinstance(value, str) and value == ELLIPSIS else repr(value)  # it may be an array


def format_call(name: str, arguments: Sequence[object], named: Mapping[str, object]) -> str:
    """Format a call in Python syntax. An HTTP request shows its method, URL and body."""
    if name == "request" and isinstance(request := named.get("request"), Mapping):
        arguments, named = (request.get("method"), request.get("url")), {}
        if request.get("body"):
            named = {"body": request["body"]}
    given = [*map(_format_argument, arguments)]
    given += [f"{name}={_format_argument(value)}" for name, value in named.items()]
    return f"{name}({', '.join(given)})"


class ApprovalSource(Protocol):
    """A collection of open approval requests.

    Attributes:
        unreachable_sources: The sources that the last `list` could not query, each with the reason.
    """

    @property
    def unreachable_sources(self) -> Sequence[str]: ...

    async def list(self) -> Sequence[Question]:
        """Return the open requests, oldest first."""

    async def answer(self, question: str, answer: object) -> bool:
        """Answer the request with this id. Return False if it is no longer open.

        The answer is plain data; True approves and False denies.
        """

    async def wait_for_change(self) -> None:
        """Wait until a request is opened or answered. May return spuriously."""
