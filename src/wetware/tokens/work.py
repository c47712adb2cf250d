"""What a token may do with its account's jobs, durable functions and approval requests.

A token supplies data, and never code: a queue's program has grants that no template has given.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import LocalError
from wetware.leashes.approvals.server import QUESTIONS_GRANT, RemoteQuestions
from wetware.leashes.approvals.sources import AddresseeFilter
from wetware.sandbox.result_values import plain_field
from wetware.schema.questions_capnp import Questions
from wetware.tokens.errors import NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.accounts.work_session import WorkSession
    from wetware.tokens.methods import Methods
    from wetware.work.job_types import JobResult

__all__ = ["TokenWork"]


class TokenWork:
    """The methods behind the gateway's own API.

    Args:
        node: returns the account's session under the current policy.
        is_own_name: returns whether a name or a peer id is the account's.
    """

    def __init__(self, node: Callable[[], WorkSession], is_own_name: Callable[[str], bool]) -> None:
        self._node, self._is_own_name = node, is_own_name

    async def _questions(self) -> Questions:
        return self._node().capability(QUESTIONS_GRANT, Questions)

    def methods(self) -> Methods:
        """Return the methods that a gateway can call."""
        return {
            "add_jobs": self.add_jobs,
            "job": self.job,
            "start_function": self.start_function,
            "function": self.function,
            "answer_function": self.answer_function,
            "approvals": self.approvals,
            "answer_approval": self.answer_approval,
        }

    async def add_jobs(self, queue: str, items: dict[str, object], priority: int, delay: float) -> int:
        """Add jobs, and return how many are new."""
        jobs = await self._node().jobs(queue)
        if not await jobs.has_program():  # after a typing error, the jobs would wait for ever
            raise NotFoundError(f"the queue {queue!r:.100} has no program: set one as the token's account")
        return await jobs.add(items, priority=priority, delay=delay)

    async def job(self, queue: str, key: str) -> dict[str, object]:
        """Describe a job, with its result."""
        jobs = await self._node().jobs(queue)
        if (found := await jobs.state(key)) is None:
            raise NotFoundError(f"the queue {queue!r:.100} has no job {key!r:.100}: check the names")
        result = None if found.reason is None else await jobs.result(key)
        return {
            "state": found.state,
            "attempts": found.begun,
            "waits_for": [str(each) for each in found.waiting],
            "result": _describe(result),
        }

    async def start_function(self, name: str, function: str, arguments: list[object]) -> None:
        """Start a registered function, unless it was started under this name."""
        await self._node().functions.start_registered(function, *arguments, name=name)

    async def function(self, name: str) -> dict[str, object]:
        """Describe a function, with its result."""
        functions = self._node().functions
        if (found := await functions.state(name)) is None:
            raise NotFoundError(
                f"there is no function {name!r:.100}: use the name under which it was started"
            )
        return {
            "state": found.state,
            "until": found.until,
            "questions": [
                {"address": at, "to": to, "text": text} for at, (to, text) in (found.asks or {}).items()
            ],
            "notes": [*found.stays, *found.warnings],
            "result": _describe(None if found.reason is None else await functions.result(name)),
        }

    async def answer_function(self, address: str, answer: object) -> None:
        """Answer a function that waits in `expect`."""
        await self._node().functions.answer(address, answer)

    async def approvals(self) -> dict[str, object]:
        """List the requests that are addressed to the account."""
        source = RemoteQuestions(self._questions)
        requests = [
            {
                "id": each.id,
                "by": each.by,
                "text": str(each),
                "since": each.since,
                "is_decision": each.approval,
            }
            for each in await AddresseeFilter(source, self._is_own_name).list()
        ]
        return {"requests": requests, "is_complete": not source.unreachable_sources}

    async def answer_approval(self, request: str, answer: object) -> None:
        """Answer a request that is addressed to the account."""
        source = AddresseeFilter(RemoteQuestions(self._questions), self._is_own_name)
        # Any other answer, even "yes", would deny the request for good.
        if not isinstance(answer, bool) and any(
            each.approval and each.id == request for each in await source.list()
        ):
            raise LocalError(f"the request {request!r:.200} needs a decision: answer with true or false")
        if not await source.answer(request, answer):
            raise NotFoundError(f"the request {request!r:.200} is not open: list the open ones")


def _describe(result: JobResult | None) -> dict[str, object] | None:
    if result is None:
        return None
    fields = {name: plain_field(result, name) for name in ("ok", "value", "value_repr", "stdout", "stderr")}
    return {**fields, "reason": str(result.reason), "files": dict(result.files)}
