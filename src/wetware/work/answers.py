"""The answers that functions wait for, in a cluster's store.

An answer is written on condition that the function waits for it at that moment, and has none: so one that was
accepted reaches the function, and a second one is refused.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.kv.core.transaction import MAX_KEYS
from wetware.work.core.functions import ANSWER, FUNCTION, Function

if TYPE_CHECKING:
    from wetware.kv.client import Store

__all__ = ["give_answer", "remove_all"]


async def give_answer(store: Store, name: str, number: str, answer: Any, *, to_anybody: bool = False) -> bool:
    """Answer a function; whether it waits for that, and had no answer.

    Args:
        store: the part of the store that has the functions of its account.
        name: the name of the function.
        number: the number of its wait.
        answer: the answer: plain data.
        to_anybody: whether to answer only what is asked of nobody in particular.
    """
    content = plain_data.encode(answer, large_numbers=True)
    key = f"{ANSWER}{name}/{number}"
    while (found := await store.get(f"{FUNCTION}{name}")) is not None:
        wait = Function.read(found.value).asks.get(number)
        if wait is None:
            return False
        if to_anybody and wait[0]:
            raise LocalError(f"{wait[0]} is asked for this answer: `ww approve` lists the questions")
        outcome = await store.commit(expect={found.key: found.version, key: 0}, put={key: content})
        if outcome:
            return True
        if any(item.key == key for item in outcome.found):
            return False
    return False


async def remove_all(store: Store, prefix: str) -> None:
    """Remove all keys that begin so."""
    keys = [item.key async for item in store.items(prefix)]
    for first in range(0, len(keys), MAX_KEYS):
        await store.delete(*keys[first : first + MAX_KEYS])
