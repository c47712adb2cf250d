"""The server and client of the capability that lists and answers approval requests.

Invariants:

1. An account can see and answer only the requests that are addressed to it.
2. The capability is granted at login, never to a program, which could otherwise approve its own calls
   (`leashes/approvals/cluster_questions.py`).
"""

from __future__ import annotations

import asyncio
import hashlib
from typing import TYPE_CHECKING, Any, Final

from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.errors import LocalError
from wetware.leashes.approvals.question import Question
from wetware.schema.questions_capnp import Questions_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.leashes.approvals.question import ApprovalSource
    from wetware.schema.questions_capnp import Questions

__all__ = ["QUESTIONS_GRANT", "QuestionsServer", "RemoteQuestions"]

QUESTIONS_GRANT: Final = "questions"
"""The name of the capability in a session, and in a policy's grants."""
LONG_POLL_SECONDS: Final = 30.0
"""The time after which a long poll returns even if nothing has changed."""


class QuestionsServer(Questions_Server):
    """Serves the approval requests of one account.

    Args:
        source: The requests, already filtered for that account.
    """

    __slots__ = ("_source",)

    def __init__(self, source: ApprovalSource) -> None:
        self._source = source

    async def list(self, *, after: int, context: Any) -> Any:
        """Return the open requests, waiting until their version differs from `after` (a long poll)."""
        source, end = self._source, asyncio.get_running_loop().time() + LONG_POLL_SECONDS
        while True:
            change = asyncio.ensure_future(source.wait_for_change()) if after else None
            try:
                await asyncio.sleep(0)  # let the watcher register before listing, or a change could be missed
                found = await source.list()
                version = _hash_question_ids(found)
                left = end - asyncio.get_running_loop().time()
                if change is None or version != after or left <= 0:
                    questions = [_encode_question(question) for question in found]
                    return {
                        "questions": questions,
                        "version": version,
                        "silent": list(source.unreachable_sources),
                    }
                await asyncio.wait([change], timeout=left)
            finally:
                if change is not None:
                    change.cancel()

    async def answer(self, *, id: str, content: Any, context: Any) -> Any:  # noqa: A002 - the schema's
        """Answer a request that is addressed to this account."""
        try:
            answer = await in_steps_for(context, decoding(content), len(content))
        except ValueError as error:
            raise LocalError(f"the answer cannot be read: {error}") from None
        return {"known": await self._source.answer(id, answer)}


def _hash_question_ids(questions: Sequence[Question]) -> int:
    names = "\n".join(question.id for question in questions)
    return int.from_bytes(hashlib.blake2b(names.encode(), digest_size=8).digest())


def _encode_question(question: Question) -> dict[str, object]:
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
    """An `ApprovalSource` backed by a remote `Questions` capability.

    Args:
        find: Returns the capability, reconnecting if necessary.

    Attributes:
        unreachable_sources: The sources that the last `list` could not query, each with the reason.
    """

    def __init__(self, find: Callable[[], Awaitable[Questions]]) -> None:
        self._find = find
        self._version = 0
        self.unreachable_sources: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """Return the open requests for this account, oldest first."""
        return await self._read(0)

    async def wait_for_change(self) -> None:
        """Wait until the requests differ from the last `list`, or the long poll times out."""
        await self._read(self._version)

    async def _read(self, after: int) -> Sequence[Question]:
        answer = await (await self._find()).list(after=after)
        self._version, self.unreachable_sources = answer.version, list(answer.silent)
        return [_decode_question(each) for each in answer.questions]

    async def answer(self, question: str, answer: object) -> bool:
        """Answer a request. Return False if it is no longer open."""
        content = plain_data.encode(answer)
        return bool((await (await self._find()).answer(id=question, content=content)).known)


def _decode_question(found: Any) -> Question:
    arguments, named = plain_data.decode(bytes(found.arguments))
    return Question(
        found.id, found.to, found.by, found.what, tuple(arguments), dict(named), found.since, found.approval
    )
