"""Says for how long a job or a function can repeat a call, so that a durable actor keeps its receipt so long.

Once `can_repeat_calls` is false for a claim's `run`, it stays false, and no attempt holds such a claim.

Tests: `tests/durable_actors/test_durable_grants.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

from wetware.work.core.call_keys import CARRIED_KEYS_PREFIX, WorkClaim
from wetware.work.core.functions import (
    ATTEMPTS_PREFIX,
    EARLY_ANSWER_PREFIX,
    FAILED_PREFIX,
    FUNCTION_PREFIX,
    Function,
)
from wetware.work.core.records import (
    ATTEMPT_HISTORY_PREFIX,
    DONE_PREFIX,
    JOB_PREFIX,
    AttemptHistory,
    RecordKey,
    ignoring_damage,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping

    from wetware.kv.core.transaction import Item

__all__ = ["can_repeat_calls", "function_claim", "job_claim"]

_Read: TypeAlias = "Callable[[Iterable[str]], Awaitable[tuple[Mapping[str, Item], int]]]"
"""Returns those of some records that exist at one revision, and that revision."""


def job_claim(place: RecordKey, version: int, instance: str) -> WorkClaim:
    """Return the claim of a job's attempt. For `instance`, see `AttemptHistory`."""
    return WorkClaim(str(place), version, _job_run(instance))


def _job_run(instance: str) -> str:
    return f"{instance!a:.100}"  # as in `CallKeys.of_job`


def function_claim(place: RecordKey, version: int, task: Function) -> WorkClaim:
    """Return the claim of an attempt at a function's turn. It is that of its `CallJournal`."""
    return WorkClaim(place.sibling(ATTEMPTS_PREFIX), version, f"{task.instance_id}/{task.turn}")


async def can_repeat_calls(record: str, run: str, read: _Read) -> bool:
    """Return whether the work behind a claim is running, may run again, or can be retried."""
    place = RecordKey.parse(record)
    with ignoring_damage():  # the account can write its records, and such work cannot run
        if place is not None:
            return await (_job_can_repeat if place.kind == JOB_PREFIX else _function_can_repeat)(
                place, run, read
            )
    return False


async def _job_can_repeat(place: RecordKey, run: str, read: _Read) -> bool:
    from wetware.work.job_records import read_result  # a node's other work does not need it

    history = place.sibling(ATTEMPT_HISTORY_PREFIX)
    done = place.sibling(DONE_PREFIX)
    found, _ = await read([str(place), history, done])
    if history not in found or _job_run(AttemptHistory.read(found[history].value).instance) != run:
        return False
    return str(place) in found or (done in found and not read_result(done, 0, found[done].value).ok)


async def _function_can_repeat(place: RecordKey, run: str, read: _Read) -> bool:
    running = place.sibling(FUNCTION_PREFIX)
    failed = place.sibling(FAILED_PREFIX)
    found, _ = await read([running, failed])
    if (item := found.get(running) or found.get(failed)) is None:
        return False
    task = Function.read(item.value)
    instance, _, turn = run.partition("/")
    if task.instance_id != instance:
        return False
    if str(task.turn) == turn or running not in found:
        return True
    # A later turn may continue the keys of an interrupted one, or repeat a call of `retrying`.
    carried = f"{place.sibling(EARLY_ANSWER_PREFIX)}/{instance}/{CARRIED_KEYS_PREFIX}{task.turn}"
    found, _ = await read([running, carried])
    return carried in found or found.get(running) != item
