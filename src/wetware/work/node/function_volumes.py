"""Lets a node claim a durable function only if it has the function's directories (`volume_bindings.py`).

Tests: `tests/work/test_function_volumes.py`.
"""

from __future__ import annotations

import logging
import time
from typing import TYPE_CHECKING, Final

from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.pool.core.placement import Condition, is_eligible
from wetware.work.core.function_history import FunctionEvent, History
from wetware.work.core.functions import DEFINITION_PREFIX, HISTORY_PREFIX, VOLUMES_PREFIX, FunctionDefinition
from wetware.work.core.records import ignoring_damage
from wetware.work.node.volume_bindings import is_binding, unbound_warning, writable_volumes

if TYPE_CHECKING:
    from wetware.work.core.functions import Function
    from wetware.work.core.records import RecordKey
    from wetware.work.node.claimer import Claimer
    from wetware.work.node.volume_bindings import VolumeBindings

__all__ = ["bind_function"]

_log: Final = logging.getLogger("wetware.jobs")


async def bind_function(
    bindings: VolumeBindings | None, claimer: Claimer, place: RecordKey, task: Function
) -> dict[str, bytes]:
    """Return the records to write with a function's claim. Raises like `VolumeBindings.bind`."""

    async def read(kind: str) -> bytes:
        found = await claimer.read_record(place.sibling(kind))
        return found.value if found else b""

    names: list[str] = []
    with ignoring_damage():  # its turn reports that
        names = writable_volumes(FunctionDefinition.read(await read(DEFINITION_PREFIX)).spec.get("dirs"))
    if bindings is None or not names:
        return {}
    history = History.of(await read(HISTORY_PREFIX), started=task.started)
    # A new function must not inherit a record that the removal of a namesake has left behind.
    stored = await read(VOLUMES_PREFIX) if task.turn or history.has_predecessor else b""
    bound = plain_data.decode(stored) if stored else {}
    if not is_binding(bound):
        raise LocalError("the record of the function's volumes is damaged: remove the function")
    is_older = task.turn and not stored
    where = list(map(Condition.parse, task.where))
    volumes = await bindings.bind(None if is_older else bound, names, lambda node: is_eligible(node, where))
    if volumes is not None:
        return {place.sibling(VOLUMES_PREFIX): plain_data.encode(volumes)}
    warning = FunctionEvent(time.time(), "warning", unbound_warning(names))
    _log.warning("%s: %s", place, warning.text)
    return {place.sibling(HISTORY_PREFIX): history.with_events(warning).content()}
