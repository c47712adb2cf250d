"""Decides whether a durable function may receive a stored answer.

An account can write any answer into its own records. For a question to a person, the node's record of who
answered therefore decides (`work/core/functions.py`). Tests: `tests/work/test_answerers.py`.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from wetware.work.core.functions import ANSWER_PREFIX, ANSWERER_PREFIX, Answerer
from wetware.work.core.records import ignoring_damage

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Item
    from wetware.work.core.functions import Function
    from wetware.work.core.records import RecordKey
    from wetware.work.node.claimer import Claimer

__all__ = ["read_verified_answer"]

_log: Final = logging.getLogger("wetware.jobs")


async def read_verified_answer(
    claimer: Claimer, place: RecordKey, task: Function, version: int, number: str
) -> Item | None:
    """Return the answer to a wait, or None if there is none that the function may receive now.

    An answer from anyone but the person who was asked is deleted, which opens the question again. `version`
    is that of the function's record, which this node has claimed.
    """
    key, answerer_key = (f"{place.sibling(kind)}/{number}" for kind in (ANSWER_PREFIX, ANSWERER_PREFIX))
    answer, asks_person = await claimer.read_record(key), task.asks_person(number)
    if answer is None or asks_person is False:
        return answer
    answerer = await claimer.read_record(answerer_key)
    if answerer is None:  # an earlier version stored the answer, unless both were deleted between the reads
        return answer if await claimer.read_record(key) == answer else None
    with ignoring_damage():  # a damaged record vouches for nothing
        if Answerer.read(answerer.value).digest == task.answer_digest(number, answer.value):
            return answer
    if asks_person:  # an answer to an unknown wait stays until the function has reported that wait
        _log.warning("%s: discarding answer %s, which is not from the person who was asked", place, number)
        await claimer.write_when_possible({str(place): version, key: answer.version}, {}, [key, answerer_key])
    return None
