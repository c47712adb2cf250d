"""Sources of questions that are made of others: those for one account, and several in one.

Rules that hold here:

1. An account sees and answers what asks it, and nothing else (test_only_who_was_asked_can_answer).
2. A source that fails hides no other one, and is told of in `silent`.

The named test is in `tests/leashes/test_questions.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.leashes.approvals.question import Question, Source

__all__ = ["AskedOf", "Several"]

PATIENCE: Final = 5.0
"""Seconds that a source has for its questions."""


class AskedOf:
    """The questions of a source that ask one account; a `Source` of its own.

    Args:
        source: all questions.
        asked: whether a name, as of `Question.to`, is the account's.
    """

    def __init__(self, source: Source, asked: Callable[[str], bool]) -> None:
        self._source = source
        self._asked = asked
        self.silent: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """As of `Source`."""
        return [question for question in await self._source.list() if self._asked(question.to)]

    async def answer(self, question: str, answer: object) -> bool:
        """As of `Source`."""
        mine = any(each.id == question for each in await self.list())
        return mine and await self._source.answer(question, answer)

    async def changed(self) -> None:
        """As of `Source`."""
        await self._source.changed()


class Several:
    """The questions of several sources; a `Source`.

    Args:
        sources: gives them by their names.
    """

    def __init__(self, sources: Callable[[], Mapping[str, Source]]) -> None:
        self._sources = sources
        self.silent: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """As of `Source`."""
        sources = self._sources()
        answers = await asyncio.gather(
            *(asyncio.wait_for(source.list(), PATIENCE) for source in sources.values()),
            return_exceptions=True,
        )
        found: dict[str, Question] = {}
        silent: list[str] = []
        for (name, source), answer in zip(sources.items(), answers, strict=True):
            if isinstance(answer, UnimplementedError):  # a node of an earlier version, which has none
                continue
            if isinstance(answer, WetwareError | TimeoutError):
                silent.append(f"{name}: {str(answer) or 'no answer in time'}")
            elif isinstance(answer, BaseException):
                raise answer
            else:
                silent += source.silent
                found |= {question.id: question for question in answer}
        self.silent = silent
        return sorted(found.values(), key=lambda question: question.since)

    async def answer(self, question: str, answer: object) -> bool:
        """As of `Source`. Raises what a source has raised, where no other one knows the question."""
        problem: WetwareError | None = None
        for source in self._sources().values():
            try:
                if await source.answer(question, answer):
                    return True
            except UnimplementedError:
                continue
            except WetwareError as error:
                problem = error
        if problem is not None:
            raise problem
        return False

    async def changed(self) -> None:
        """As of `Source`."""
        news = [asyncio.ensure_future(source.changed()) for source in self._sources().values()]
        try:
            await asyncio.wait(news, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for each in news:
                each.cancel()
