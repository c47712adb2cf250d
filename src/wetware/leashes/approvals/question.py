"""Questions, and the interface of the places where they lie.

`open_questions.py` has those of this program, which end with it. A `Source` of another kind is listed and
answered in the same way: by `ww approve`, and by the page of `ww ui`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.records import record

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["CUT", "Question", "Source", "call_text"]

CUT: Final = "…"
"""The placeholder of a value that was left out."""


@record(frozen=True, slots=True)
class Question:
    """A question to a person.

    Attributes:
        id: its name, which no other question has.
        to: who is asked: the name of an account, or its peer id; empty for the user whose program asks.
        by: who asks, in words.
        what: a text; or the name of a method that is to be called with the arguments.
        arguments: the arguments by their place.
        named: the arguments by their names.
        since: the time of the question, in seconds since 1970.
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

    def __str__(self) -> str:
        """The question in one line, which a terminal can show."""
        asked = (
            call_text(self.what, self.arguments, self.named) if self.arguments or self.named else self.what
        )
        return "".join(c if c.isprintable() else " " for c in asked)


def call_text(name: str, arguments: Sequence[object], named: Mapping[str, object]) -> str:
    """A call as Python writes it; of a request of HTTP, its method, address and body."""
    if name == "request" and isinstance(request := named.get("request"), Mapping):
        arguments, named = (request.get("method"), request.get("url")), {}
        if request.get("body"):
            named = {"body": request["body"]}
    given = [CUT if value == CUT else repr(value) for value in arguments]
    given += [f"{name}={CUT if value == CUT else repr(value)}" for name, value in named.items()]
    return f"{name}({', '.join(given)})"


class Source(Protocol):
    """A place where open questions lie.

    Attributes:
        silent: what could not be asked for its questions, and why, when `list` was called last.
    """

    @property
    def silent(self) -> Sequence[str]: ...

    async def list(self) -> Sequence[Question]:
        """The open questions, oldest first."""

    async def answer(self, question: str, answer: object) -> bool:
        """Answer the question of this id with plain data; False where it is not open any more.

        True and False are yes and no.
        """

    async def changed(self) -> None:
        """Wait until a question was asked or answered, or may have been."""
