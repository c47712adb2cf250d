"""The answers that functions wait for, in a cluster's store.

An answer is written on condition that the function waits for it at that moment, and has none: so one that was
accepted reaches the function, and a second one is refused. An answer to a wait that has not started
yet is stored as an early answer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.kv.core.transaction import MAX_KEYS
from wetware.work.core.functions import ANSWER, EARLY, FUNCTION, Function, wait_number

if TYPE_CHECKING:
    from wetware.kv.client import Store

__all__ = ["give_answer", "remove_all"]

MAX_WAITS_AHEAD: Final = 10_000
"""How far beyond a function's last known wait an early answer may be."""


async def give_answer(store: Store, address: str, answer: Any, *, as_person: bool = False) -> bool:
    """Store an answer. Return False if its wait is over, has an answer, or belongs to no function.

    Args:
        store: the part of the store that has the functions of the account.
        address: `NAME/ID/N`, or `NAME/N` for the current start of that name.
        answer: plain data.
        as_person: True if the caller has checked that the answer comes from the person who is asked.
    """
    content = plain_data.encode(answer, large_numbers=True)
    name, _, rest = address.partition("/")
    start, _, number = rest.rpartition("/")
    if not wait_number(number):
        return False
    key = f"{ANSWER}{name}/{number}"
    while (found := await store.get(f"{FUNCTION}{name}")) is not None:
        function = Function.read(found.value)
        if start not in ("", function.start_id):
            return False
        early = f"{EARLY}{name}/{function.start_id}/{number}"
        wait = function.asks.get(number)
        if wait is None and (as_person or not _is_ahead(function, int(number))):
            return False
        if wait is not None and wait[0] and not as_person:
            raise LocalError(f"{wait[0]} is asked for this answer: `ww approve` lists the questions")
        absent = {key: 0} if as_person else {key: 0, early: 0}
        put = {early if wait is None else key: content}
        outcome = await store.commit(expect={found.key: found.version, **absent}, put=put)
        if outcome:
            return True
        if any(item.key in absent for item in outcome.found):
            return False
    return False


def _is_ahead(function: Function, number: int) -> bool:
    """Return True if the function may still reach this wait."""
    if function.turn and not (function.runtime or function.holder or function.asks):
        return False  # an older node saved it, and did not record which waits are over
    # While a turn runs, the record may lack waits below those that it lists.
    passed = function.waits if function.runtime else function.last_wait
    return passed < number <= function.last_wait + MAX_WAITS_AHEAD


async def remove_all(store: Store, prefix: str) -> None:
    """Remove all keys that begin so."""
    keys = [item.key async for item in store.items(prefix)]
    for first in range(0, len(keys), MAX_KEYS):
        await store.delete(*keys[first : first + MAX_KEYS])
