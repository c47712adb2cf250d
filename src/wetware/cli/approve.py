"""`ww approve`: list and answer the approval requests that programs send to this user."""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.base.units import format_duration
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.render import note
from wetware.cli.results import Block, Table, Text

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from wetware.cluster_client import ClusterClient
    from wetware.leashes.approvals.question import ApprovalSource, Question

__all__ = ["AnswerResult", "PendingApprovals", "approve", "cluster_approval_source", "open_approval_sources"]

_YES_OR_NO = {"yes": True, "y": True, "no": False, "n": False}


@contextlib.asynccontextmanager
async def open_approval_sources(**options: Any) -> AsyncIterator[ApprovalSource]:
    """Yield this user's approval requests, from local programs and from the cluster if there is one.

    An unreachable cluster is an error only if `--peer` or an environment variable specifies its nodes.
    """
    from wetware.cluster.environment import default_peers
    from wetware.cluster.net.dialer import UnreachableError
    from wetware.leashes.approvals.control_sockets import ControlConnections
    from wetware.leashes.approvals.sources import MergedSource

    async with contextlib.AsyncExitStack() as stack:
        found = await (await stack.enter_async_context(ControlConnections())).rescan()
        sources: dict[str, ApprovalSource] = {name: door.questions for name, door in found.items()}
        try:
            client = await stack.enter_async_context(cluster_connection(reconnect=True, **options))
        except UnreachableError:
            if options["peers"] or default_peers():
                raise
        else:
            sources["the cluster"] = cluster_approval_source(client)
        yield MergedSource(lambda: sources)


def cluster_approval_source(client: ClusterClient) -> ApprovalSource:
    """Return the source of the cluster's approval requests for this account."""
    from wetware.capnp.rpc.exceptions import UnimplementedError
    from wetware.leashes.approvals.server import QUESTIONS_GRANT, RemoteQuestions
    from wetware.schema.questions_capnp import Questions

    async def find() -> Questions:
        for extra in (await client.reached()).session.extra:
            if extra.name == QUESTIONS_GRANT:
                return extra.client._as(Questions)  # noqa: SLF001 - clients are cast with `_as`
        raise UnimplementedError(
            "this account lacks the grant `questions`, which gives access to approval requests"
        )

    return RemoteQuestions(find)


@dataclass(frozen=True, slots=True)
class PendingApprovals:
    """The pending approval requests, oldest first."""

    questions: Sequence[Question]
    now: float
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if there are no requests."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the pending approval requests."""
        if not self.questions:
            return [Text("no pending approval requests")]
        rows = [
            (each.id, each.by, str(each), format_duration(max(0, round(self.now - each.since))))
            for each in self.questions
        ]
        return [Table("questions", ("question", "from", "asks", "for"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the pending approval requests as JSON."""
        return {
            "questions": [
                {"id": each.id, "to": each.to, "by": each.by, "what": str(each), "since": each.since}
                for each in self.questions
            ]
        }


@dataclass(frozen=True, slots=True)
class AnswerResult:
    """An approval request and the answer that was sent."""

    question: Question
    answer: object
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0: the answer was delivered."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the answer and the request as one line."""
        said = self.answer
        if isinstance(said, bool):
            said = "yes" if said else "no"
        elif self.question.approval and isinstance(said, dict):
            said = f"{'yes' if said['approved'] else 'no'} ({said['reason']})"
        return [Text(f"{said}: {self.question}")]

    def to_json(self) -> dict[str, object]:
        """Return the request id and the answer."""
        return {"id": self.question.id, "answer": self.answer}


@click.command(
    short_help="List and answer approval requests from programs.", epilog="Example: ww approve 3f9a21c4 yes"
)
@click.argument("question", required=False)
@click.argument("answer", required=False)
@click.argument("reason", required=False)
@client_options
@json_option
def approve(
    *, question: str | None, answer: str | None, reason: str | None, **options: Any
) -> PendingApprovals | AnswerResult:
    """List pending approval requests from programs, or answer the request with the id QUESTION.

    ANSWER is yes, no, a JSON value, or any other text. A call that a leash is holding proceeds only on yes;
    any other text is passed to the program as the reason for denial. A durable function's `approve` also
    succeeds only on yes, and accepts a REASON after yes or no.
    """
    if question is not None and answer is None:
        raise click.UsageError(f"missing ANSWER: ww approve {question} yes, no, or a value")
    return asyncio.run(_list_or_answer_requests(question, answer, reason, options))


async def _list_or_answer_requests(
    name: str | None, answer: str | None, reason: str | None, options: dict[str, Any]
) -> PendingApprovals | AnswerResult:
    async with open_approval_sources(**options) as source:
        questions = await source.list()
        for text in source.unreachable_sources:
            note(f"could not list approval requests: {text}")
        if name is None or answer is None:
            return PendingApprovals(questions, time.time())
        found = [each for each in questions if each.id.startswith(name)]
        value = _build_answer(found[0], answer, reason) if len(found) == 1 else None
        if len(found) != 1 or not await source.answer(found[0].id, value):
            several = "several requests match the id" if len(found) > 1 else "no pending request has the id"
            raise CommandError(
                f"{several} {name!r}", exit_code=ExitCode.NOT_FOUND, hint="`ww approve` lists them"
            )
        return AnswerResult(found[0], value)


def _build_answer(question: Question, answer: str, reason: str | None) -> object:
    """Convert the ANSWER and REASON arguments to the value that is sent to the program."""
    value = _parse_answer(answer)
    if reason is None and (isinstance(value, bool) or not question.approval):
        return value
    if reason is None:
        return {"approved": False, "reason": answer}
    # To a function that called `ask`, a mapping would be true even if it said no.
    if not question.approval or not isinstance(value, bool):
        raise click.UsageError(
            "a reason can only follow yes or no to a request for approval: pass a single answer, "
            "in quotes if it has spaces"
        )
    return {"approved": value, "reason": reason}


def _parse_answer(answer: str) -> object:
    """Parse an answer as yes or no, then as JSON, and otherwise return it as text."""
    word = answer.strip()
    if word.lower() in _YES_OR_NO:
        return _YES_OR_NO[word.lower()]
    try:
        return json.loads(word)
    except ValueError:
        return answer
