"""Adapts the questions of durable functions to the approval requests of the package `leashes/approvals/`.

That package decides who may answer.
"""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Final

from wetware.base.typed_values.envelope import Packed
from wetware.base.values import plain_data
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError
from wetware.kv.core.transaction import CompactedError
from wetware.leashes.approvals.question import Question
from wetware.work.answers import decode_deadlines, read_all_deadlines, store_answer
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    FUNCTION_PREFIX,
    Function,
    awaited_answers,
    functions_prefix,
)
from wetware.work.core.records import WORK_PREFIX, RecordKey
from wetware.work.pacing import Pacer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence

    from wetware.cluster.core.policy import Policy
    from wetware.kv.client import Store
    from wetware.work.core.functions import AwaitedAnswer

__all__ = ["FunctionQuestions", "may_see_questions"]

POLL_INTERVAL_SECONDS: Final = 1.0
"""The minimum time between two listings, each of which reads the records of all functions."""


def may_see_questions(policy: Policy, asker: str, recipient: PeerId) -> bool:
    """Return whether `recipient` may see the questions of `asker`. Tenants never see each other's."""
    if asker == str(recipient) or not policy.decide(recipient).tenant:
        return True
    grant = policy.grant_of(PeerId.parse(asker))
    return grant is not None and not grant.tenant


class FunctionQuestions:
    """An `ApprovalSource` that lists the questions that durable functions have addressed to people.

    Args:
        store: returns the store handle for work records, or None while the cluster has no store.
        includes: returns whether the questions of an account's functions are included.
        person: the account that answers.
    """

    def __init__(
        self,
        store: Callable[[], Store | None],
        includes: Callable[[str], bool] = lambda _: True,
        person: str = "",
    ) -> None:
        self._person = person
        self.name_of: Callable[[str], str] = str
        self._includes = includes
        self._store = store
        self.unreachable_sources: Sequence[str] = ()

    @classmethod
    def for_account(
        cls, store: Callable[[], Store | None], policy: Policy, account: PeerId
    ) -> FunctionQuestions:
        """Return the questions that an account may see. A tenant never sees other tenants' questions."""

        def name_of(asker: str) -> str:
            return next((name for name, peer in policy.names.items() if str(peer) == asker), asker)

        questions = cls(store, lambda asker: may_see_questions(policy, asker, account), str(account))
        questions.name_of = name_of
        return questions

    async def list(self) -> Sequence[Question]:
        """Return the unanswered questions, oldest first."""
        found = [wait async for _, wait in self._unanswered_questions()]
        names = {account: self.name_of(account) for account in {wait.place.account for wait in found}}
        return [
            Question(
                wait.id,
                wait.to,
                f"{wait.place.key}, a function of {names[wait.place.account]}",
                wait.what,
                since=wait.since,
                approval=wait.approval,
            )
            for wait in sorted(found, key=lambda wait: wait.since)
        ]

    async def answer(self, question: str, answer: object) -> bool:
        """Answer a question. Return False if it is no longer open."""
        async for store, wait in self._unanswered_questions():
            if wait.id == question:
                content = plain_data.encode(Packed(answer).sealed(), large_numbers=True)
                return await store_answer(store, wait.address, content, shown=wait, person=self._person)
        return False

    async def wait_for_change(self) -> None:
        """Wait until a function may have asked a question or received an answer."""
        await asyncio.sleep(POLL_INTERVAL_SECONDS)
        store = self._store()
        if store is None:
            return
        since = await store.revision()
        try:
            while True:
                events, since = await store.changes(WORK_PREFIX, since)
                places = [RecordKey.parse(event.key) for event in events]
                if any(
                    place is not None and place.kind in (FUNCTION_PREFIX, ANSWER_PREFIX) for place in places
                ):
                    return
        except CompactedError:
            return

    async def _unanswered_questions(self) -> AsyncIterator[tuple[Store, AwaitedAnswer]]:
        """Yield each unanswered question that is addressed to a person.

        Each question comes with the key prefix under which the asking account's functions are stored.
        """
        store = self._store()
        account, pacer = "", Pacer()
        while store is not None:
            # Skip the remaining records of the previous account.
            page = await store.capability.list(
                prefix=WORK_PREFIX, after=f"{WORK_PREFIX}{account}/\U0010ffff" if account else "", limit=1
            )
            if not page.items:
                return
            account = page.items[0].key.split("/")[1]
            if not self._includes(account):
                continue
            own = store.narrowed(functions_prefix(account))
            answered = {item.key.removeprefix(ANSWER_PREFIX) async for item in own.items(ANSWER_PREFIX)}
            all_deadlines = None
            async for item in own.items(FUNCTION_PREFIX):
                await pacer.before(item.value, item.version)
                place = RecordKey(
                    functions_prefix(account), FUNCTION_PREFIX, item.key.removeprefix(FUNCTION_PREFIX)
                )
                try:
                    function = Function.read(item.value)
                    waits = awaited_answers(place, function)
                except LocalError:  # it is damaged, or from a later version
                    continue
                waits = [wait for wait in waits if wait.to and f"{place.key}/{wait.number}" not in answered]
                if not waits:
                    continue
                if all_deadlines is None:
                    # This also fetches the account's early answers, so it waits for the first question. The
                    # deadlines of a question that is asked meanwhile are missing; `store_answer` checks them.
                    all_deadlines = await read_all_deadlines(own)
                record = all_deadlines.get(f"{place.key}/{function.instance_id}")
                await pacer.before(record, item.version)
                deadlines = decode_deadlines(record)
                for wait in waits:
                    if not deadlines.is_too_late(function, wait.number, time.time()):
                        yield own, wait
