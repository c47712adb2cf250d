"""Runs a durable function in a sandbox, with prepared answers and without waiting for its timers."""

from __future__ import annotations

import asyncio
import inspect
import math
import time
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Unpack

from wetware.base.guest_protocol.function_protocol import CHECKPOINT_OUTCOME
from wetware.base.typed_values.envelope import opened
from wetware.base.typed_values.packing import pack
from wetware.errors import LocalError
from wetware.sandbox.function_source import last_function_name, source_of
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import plain_field
from wetware.spawn.calls.received_values import received
from wetware.spawn.options import Kind, parse
from wetware.work.core.functions import BUILT_IN_NAMES, PendingWaitsReport
from wetware.work.node.function_session import PRACTICALLY_INFINITE_SECONDS, SLEEP_MARKER, Session
from wetware.work.node.function_turn import BEGIN_SNIPPET, RESULT_SNIPPET, RESUME_SNIPPET

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.node import Node
    from wetware.sandbox.interpreter import InterpreterSpec
    from wetware.sandbox.result import Result

__all__ = ["NO_ANSWER", "FunctionRun", "run_function"]


class _NoAnswer:
    def __repr__(self) -> str:
        return "NO_ANSWER"


NO_ANSWER: Final = _NoAnswer()
"""As one of the `answers`, leaves its question open, so that its timeout expires."""
_SKIP_SNIPPET: Final = "__import__('wetware.guest.functions').guest.functions.set_clock_ahead(__seconds)\n"


@dataclass(frozen=True, slots=True)
class FunctionRun:
    """What a durable function has done.

    Attributes:
        result: its value or failure, and all of its output.
        questions: the addressee and the text of each question, in order. `expect` has an empty addressee.
        skipped_seconds: the time for which it would have waited for its timers.
        successor: the arguments that it gave to `continue_as_new`, or None. The successor is not run.
    """

    result: Result
    questions: Sequence[tuple[str, str]]
    skipped_seconds: float
    successor: Sequence[object] | None


async def run_function(
    node: Node,
    function: object,
    *arguments: object,
    answers: Iterable[object] = (),
    timeout: float = 120.0,  # noqa: ASYNC109 - the error says where the function waits
    **spec: Unpack[InterpreterSpec],
) -> FunctionRun:
    """Run a durable function to its end. Whenever it could be suspended, skip to its next timer.

    Args:
        node: the node that runs it.
        function: a function or source code, as for `Functions.start`.
        *arguments: its arguments.
        answers: one answer for each call of `approve`, `ask` and `expect`, in their order.
        timeout: the maximum real time in seconds, from the start of the function.
        **spec: as for `Node.interpreter`. So `capabilities` takes objects, such as a `Fake`, and not names.

    Raises:
        LocalError: there are too few or too many answers, an approval's answer is not a decision, or the
            function does not end.
    """
    options = parse(Kind.INTERPRETER, spec, "interpreter")
    variables = [*(options.capabilities or ()), *(options.values or ())]
    if isinstance(function, str):
        source, name = function, last_function_name(function)
    elif inspect.isfunction(function):
        source, name = (
            source_of(function, [*variables, *BUILT_IN_NAMES]),
            function.__name__,
        )
    else:
        raise LocalError(f"cannot run {function!r:.80}: pass a function or its source code")
    if isinstance(answers, str | dict):
        raise LocalError(f"`answers` must be a list with one answer for each question, not {answers!r:.80}")
    arguments = tuple(pack(each).sealed() for each in arguments)
    async with Session(node, options) as session:
        await session.run(_SKIP_SNIPPET, values={"__seconds": 0.0}, timeout=PRACTICALLY_INFINITE_SECONDS)
        await session.import_built_ins([each for each in BUILT_IN_NAMES if each not in variables])
        driver = _Driver(session, answers)
        try:
            async with asyncio.timeout(timeout):
                return await driver.run(
                    BEGIN_SNIPPET.format(source=source, name=name, function=name), arguments
                )
        except TimeoutError:
            raise LocalError(
                f"{name} has not ended within {timeout:g} s: {driver.describe_wait()}; "
                "raise `timeout` if it needs longer"
            ) from None


def _check_decision(question: tuple[str, str], answer: object) -> None:
    """Reject an answer such as "yes", which `approve` would count as a refusal."""
    match answer:
        case bool():
            return
        case {"approved": bool(), "reason": _, **others} if not others:
            return
    raise LocalError(
        f"{answer!r:.80} is not an answer to the approval {question}: "
        'use True, False, or {"approved": False, "reason": "why"}'
    )


class _Driver:
    """Takes the place of the node's runner of functions, and of the people who answer."""

    def __init__(self, session: Session, answers: Iterable[object]) -> None:
        self._session, self._answers = session, deque(answers)
        self._questions: dict[str, tuple[str, str]] = {}
        self._report = PendingWaitsReport()
        self._skipped = 0.0
        self._stdout, self._stderr = bytearray(), bytearray()

    async def run(self, begin: str, arguments: Sequence[object]) -> FunctionRun:
        result = await self._step(begin, {"__arguments": list(arguments)})
        successor = None
        while result.ok and isinstance(sent := plain_field(result), dict):
            if sent.get("done"):
                successor = sent.get("successor")
                successor = successor and [received(opened(each)) for each in successor]
                result = await self._step(RESULT_SNIPPET, {})
                break
            self._report = PendingWaitsReport.parse(sent)
            answers = self._answer_new_questions()
            # Skipping while it cannot be suspended would time out calls that are about to return.
            if self._report.rests and not answers:
                if self._report.until == math.inf:
                    raise LocalError(f"the function would wait forever: {self.describe_wait()}")
                self._skipped = max(self._skipped, self._report.until - time.time())
            if self._report.is_checkpoint:
                answers[CHECKPOINT_OUTCOME] = ""
            values = {"__answers": answers, "__seconds": self._skipped}
            result = await self._step(_SKIP_SNIPPET + RESUME_SNIPPET, values)
        if result.ok and self._answers:
            raise LocalError(
                f"the function has ended without using {len(self._answers)} of the `answers`: "
                f"it asked {list(self._questions.values())}"
            )
        whole = replaced(result, stdout_bytes=bytes(self._stdout), stderr_bytes=bytes(self._stderr))
        return FunctionRun(whole, list(self._questions.values()), self._skipped, successor)

    async def _step(self, source: str, values: dict[str, object]) -> Result:
        result = await self._session.run(source, values=values, timeout=PRACTICALLY_INFINITE_SECONDS)
        self._stdout += result.stdout_bytes
        self._stderr += SLEEP_MARKER.sub(b"", result.stderr_bytes)
        return result

    def _answer_new_questions(self) -> dict[str, object]:
        answers = {}
        for number in sorted(self._report.asks.keys() - self._questions.keys(), key=int):
            self._questions[number] = question = self._report.asks[number]
            if not self._answers:
                raise LocalError(f"no answer is left for {question}: add one to `answers`, or `NO_ANSWER`")
            if (answer := self._answers.popleft()) is not NO_ANSWER:
                if number in self._report.approvals:
                    _check_decision(question, answer)
                answers[number] = answer
        return answers

    def describe_wait(self) -> str:
        waits = [*self._report.lines, *self._report.stays]
        return f"it last waited at {', '.join(waits)}" if waits else "it has not reached an `await`"
