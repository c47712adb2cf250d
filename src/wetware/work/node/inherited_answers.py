"""Moves the early answers of an execution that has continued as new to its successor.

An answer can be accepted until the moment of the replacement, so the successor's first turn moves them,
before any code runs. Each moves in one transaction, and keeps its distance from the last wait that had begun.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, MAX_TRANSACTION_KEYS
from wetware.work.core.functions import (
    ANSWER_TIME_PREFIX,
    EARLY_ANSWER_PREFIX,
    PREDECESSOR_KEY,
    Predecessor,
    parse_wait_number,
)

if TYPE_CHECKING:
    from wetware.work.core.functions import Function
    from wetware.work.core.records import RecordKey
    from wetware.work.node.function_runner import FunctionRunner

__all__ = ["move_inherited_answers"]

_MAX_BATCH_KEYS: Final = MAX_TRANSACTION_KEYS // 2 - 2
_MAX_BATCH_BYTES: Final = MAX_TRANSACTION_BYTES // 2


async def move_inherited_answers(
    runner: FunctionRunner, place: RecordKey, task: Function, version: int
) -> set[str] | None:
    """Return the former keys of the moved records, or None if the claim with this `version` is lost."""
    claimer, early = runner.claimer, place.sibling(EARLY_ANSWER_PREFIX)
    own = f"{early}/{task.instance_id}/"
    record = await claimer.read_record(own + PREDECESSOR_KEY)
    if (predecessor := Predecessor.of(record.value if record else None)) is None:
        return set()
    old, (_, taken) = f"{early}/{predecessor.instance_id}/", runner.answers(place, task)
    times = {item.key: item.value[:8] async for item in claimer.list_records(old + ANSWER_TIME_PREFIX)}
    moved: set[str] = set()
    put: dict[str, bytes] = {}
    delete: list[str] = []

    async def commit() -> bool:
        is_written = not put or await claimer.write_when_possible({str(place): version}, put, delete)
        moved.update(delete)
        put.clear()
        delete.clear()
        return bool(is_written)

    async for answer in claimer.list_records(old):
        former = answer.key.removeprefix(old)
        number = parse_wait_number(former) - predecessor.last_wait
        if number < 1 or str(number) in taken:  # only a client of 0.5.0 can have taken it
            continue
        size = len(answer.value) + sum(map(len, put.values()))
        if (len(delete) >= _MAX_BATCH_KEYS or size > _MAX_BATCH_BYTES) and not await commit():
            return None
        time_key = f"{old}{ANSWER_TIME_PREFIX}{former}"
        put[f"{own}{number}"] = answer.value
        if time_key in times:
            put[f"{own}{ANSWER_TIME_PREFIX}{number}"] = times[time_key]
        delete += [answer.key, time_key]
    return moved if await commit() else None
