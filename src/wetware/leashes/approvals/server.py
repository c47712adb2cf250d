"""Open questions as a capability: the end of those who are asked, and that of the node.

Rules that hold here:

1. An account sees and answers what asks it, and nothing else (test_only_who_was_asked_can_answer).
2. The capability is given to those who log in, never to a program: a program that was asked about could
   answer in its own cause (`leashes/approvals/cluster_questions.py`).

The named test is in `tests/leashes/test_questions.py`.
"""

from __future__ import annotations

import asyncio
import hashlib
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.leashes.approvals.question import Question
from wetware.schema.questions_capnp import Questions_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.leashes.approvals.question import Source
    from wetware.schema.questions_capnp import Questions

__all__ = ["QUESTIONS", "QuestionsServer", "RemoteQuestions"]

QUESTIONS: Final = "questions"
"""The name of the capability in a session, and in a policy's grants."""
WAIT: Final = 30.0
"""Seconds after which an account that waits for news is answered without any."""


class QuestionsServer(Questions_Server):
    """The questions that ask one account.

    Args:
        source: those, and no others.
    """

    __slots__ = ("_source",)

    def __init__(self, source: Source) -> None:
        self._source = source

    async def list(self, *, after: int, context: Any) -> Any:
        """The open questions, once they are not those of the version `after` any more."""
        source, end = self._source, asyncio.get_running_loop().time() + WAIT
        while True:
            news = asyncio.ensure_future(source.changed()) if after else None
            try:
                await asyncio.sleep(0)  # from here on it listens, so that nothing is missed
                found = await source.list()
                version = _version(found)
                left = end - asyncio.get_running_loop().time()
                if news is None or version != after or left <= 0:
                    questions = [_fields(question) for question in found]
                    return {"questions": questions, "version": version, "silent": list(source.silent)}
                await asyncio.wait([news], timeout=left)
            finally:
                if news is not None:
                    news.cancel()

    async def answer(self, *, id: str, content: Any, context: Any) -> Any:  # noqa: A002 - the schema's
        """Answer a question that asks this account."""
        try:
            answer = plain_data.decode(bytes(content))
        except ValueError as error:
            raise LocalError(f"the answer cannot be read: {error}") from None
        return {"known": await self._source.answer(id, answer)}


def _version(questions: Sequence[Question]) -> int:
    names = "\n".join(question.id for question in questions)
    return int.from_bytes(hashlib.blake2b(names.encode(), digest_size=8).digest())


def _fields(question: Question) -> dict[str, object]:
    return {
        "id": question.id,
        "to": question.to,
        "by": question.by,
        "what": question.what,
        "arguments": plain_data.encode([question.arguments, question.named]),
        "since": question.since,
        "approval": question.approval,
    }


class RemoteQuestions:
    """The questions behind a capability; a `Source`.

    Args:
        find: gives the capability, anew after its connection was lost.

    Attributes:
        silent: what could not be asked for its questions, and why, when `list` was called last.
    """

    def __init__(self, find: Callable[[], Awaitable[Questions]]) -> None:
        self._find = find
        self._version = 0
        self.silent: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """The open questions that ask this account, oldest first."""
        return await self._read(0)

    async def changed(self) -> None:
        """Wait until there are others than `list` has given last, or for half a minute."""
        await self._read(self._version)

    async def _read(self, after: int) -> Sequence[Question]:
        answer = await (await self._find()).list(after=after)
        self._version, self.silent = answer.version, list(answer.silent)
        return [_question(each) for each in answer.questions]

    async def answer(self, question: str, answer: object) -> bool:
        """Answer a question; False where it is not open any more."""
        content = plain_data.encode(answer)
        return bool((await (await self._find()).answer(id=question, content=content)).known)


def _question(found: Any) -> Question:
    arguments, named = plain_data.decode(bytes(found.arguments))
    return Question(
        found.id, found.to, found.by, found.what, tuple(arguments), dict(named), found.since, found.approval
    )
