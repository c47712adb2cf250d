"""Sources of approval requests that filter or merge other sources.

Invariants:

1. An account can see and answer only the requests that are addressed to it.
2. A failing source does not hide the others, and is reported in `unreachable_sources`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.leashes.approvals.question import ApprovalSource, Question

__all__ = ["AddresseeFilter", "MergedSource"]

LIST_TIMEOUT_SECONDS: Final = 5.0
"""How long a source may take to list its requests."""


class AddresseeFilter:
    """An `ApprovalSource` with only the requests that are addressed to one account.

    Args:
        source: All requests.
        is_addressee: Returns whether a `Question.to` refers to the account.
    """

    def __init__(self, source: ApprovalSource, is_addressee: Callable[[str], bool]) -> None:
        self._source = source
        self._is_addressee = is_addressee
        self.unreachable_sources: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """See `ApprovalSource.list`."""
        return [question for question in await self._source.list() if self._is_addressee(question.to)]

    async def answer(self, question: str, answer: object) -> bool:
        """See `ApprovalSource.answer`."""
        mine = any(each.id == question for each in await self.list())
        return mine and await self._source.answer(question, answer)

    async def wait_for_change(self) -> None:
        """See `ApprovalSource.wait_for_change`."""
        await self._source.wait_for_change()


class MergedSource:
    """An `ApprovalSource` that merges several other sources.

    Args:
        sources: Returns the current sources by name.
    """

    def __init__(self, sources: Callable[[], Mapping[str, ApprovalSource]]) -> None:
        self._sources = sources
        self.unreachable_sources: Sequence[str] = ()

    async def list(self) -> Sequence[Question]:
        """See `ApprovalSource.list`."""
        sources = self._sources()
        answers = await asyncio.gather(
            *(asyncio.wait_for(source.list(), LIST_TIMEOUT_SECONDS) for source in sources.values()),
            return_exceptions=True,
        )
        found: dict[str, Question] = {}
        silent: list[str] = []
        for (name, source), answer in zip(sources.items(), answers, strict=True):
            if isinstance(answer, UnimplementedError):  # a node without approval requests
                continue
            if isinstance(answer, WetwareError | TimeoutError):
                silent.append(f"{name}: {str(answer) or 'no answer in time'}")
            elif isinstance(answer, BaseException):
                raise answer
            else:
                silent += source.unreachable_sources
                found |= {question.id: question for question in answer}
        self.unreachable_sources = silent
        return sorted(found.values(), key=lambda question: question.since)

    async def answer(self, question: str, answer: object) -> bool:
        """See `ApprovalSource.answer`. A source's error is raised only if no other source has the request."""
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

    async def wait_for_change(self) -> None:
        """See `ApprovalSource.wait_for_change`."""
        changes = [asyncio.ensure_future(source.wait_for_change()) for source in self._sources().values()]
        try:
            await asyncio.wait(changes, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for each in changes:
                each.cancel()
