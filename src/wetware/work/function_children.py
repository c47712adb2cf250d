"""Passes the cancellation of a durable function on to its *children*, the functions that it has started.

Invariants:

1. A child's start writes the link `child/PARENT/CHILD` in the same transaction. A link counts only while the
   child's record has its version as `created`: so across `continue_as_new`, but not for a later namesake.
2. Links belong to the parent's name. They outlast its failure, a retry and a successor, but not its end.
   0.5.0 leaves them behind, so a link is void if it is older than `digest/PARENT`, which a start writes.
3. One transaction cancels a child and deletes its link, so anyone can repeat an interrupted pass.
4. A parent must not see its child's end before its own `CancelledError`, or it would go on without it.
   So only its node cancels the children of a running function (`node/turn_children.py`).

Tests: `tests/work/test_function_children.py`.
"""

from __future__ import annotations

import asyncio
import time
from itertools import batched
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.work.core.functions import (
    ATTEMPTS_PREFIX,
    CANCEL_PREFIX,
    CHILD_PREFIX,
    DIGEST_PREFIX,
    FUNCTION_PREFIX,
    Function,
)
from wetware.work.function_definitions import MAX_NAME_LENGTH

if TYPE_CHECKING:
    from wetware.kv.client import Store
    from wetware.kv.core.transaction import Item

__all__ = ["Parent", "cancel_children", "has_children", "pass_on_cancellation"]

_CONCURRENT_CANCELLATIONS: Final = 32


class Parent(NamedTuple):
    """An attempt at a function's turn that starts children.

    Attributes:
        name: the function's name.
        fence: the attempt's fencing token.
    """

    name: str
    fence: int

    @property
    def claim_key(self) -> str:
        """The key that has the version `fence` for as long as the attempt lasts."""
        return f"{ATTEMPTS_PREFIX}{self.name}"

    def link_key(self, child: str) -> str:
        """Return the key of the link to a child."""
        return f"{CHILD_PREFIX}{self.name}/{child}"


async def has_children(store: Store, name: str) -> bool:
    """Return whether a function has any link. `store` is narrowed to the account's functions."""
    return bool((await store.capability.list(prefix=f"{CHILD_PREFIX}{name}/", limit=1)).items)


async def pass_on_cancellation(store: Store, name: str, *, ends_it: bool = False) -> None:
    """Cancel the children of a function that is cancelled or past its `execution_timeout`, for a client.

    The function's node does that too, but the function may wait for a node, or be about to be replaced.
    With `ends_it`, the caller will remove or restart it. Its attempt then first loses its claim, so that it
    starts no further child, and gets no further reply.
    """
    found = await store.get(f"{FUNCTION_PREFIX}{name}")
    if found is None or (task := _readable(found)) is None or (task.holder and not ends_it):
        return
    if not (task.has_expired(time.time()) or await store.get(f"{CANCEL_PREFIX}{name}/{task.instance_id}")):
        return
    while ends_it and (claim := await store.get(f"{ATTEMPTS_PREFIX}{name}")):
        if await store.commit(expect={claim.key: claim.version}, put={claim.key: claim.value}):
            break
    await cancel_children(store, name)


async def cancel_children(store: Store, name: str, *, queue: str = "") -> None:
    """Cancel a function's unfinished children, and in turn those of each child that is not running.

    `queue` is the key prefix of the account's functions, unless `store` is already narrowed to it.
    """
    parents = [name]
    while parents:
        parent = parents.pop()
        links = [item._replace(value=b"") async for item in store.items(f"{queue}{CHILD_PREFIX}{parent}/")]
        if links and (start := await store.get(f"{queue}{DIGEST_PREFIX}{parent}")):
            links = [link for link in links if link.version > start.version]
        for batch in batched(links, _CONCURRENT_CANCELLATIONS, strict=False):
            idle = await asyncio.gather(*(_cancel_child(store, queue, link) for link in batch))
            parents += filter(None, idle)


async def _cancel_child(store: Store, queue: str, link: Item) -> str:
    """Cancel the function that a link names. Return its name if it was cancelled, and is not running."""
    name = link.key.rpartition("/")[2][:MAX_NAME_LENGTH]
    while (found := await store.get(f"{queue}{FUNCTION_PREFIX}{name}")) and found.created == link.version:
        if (task := _readable(found)) is None:
            break
        put = {f"{queue}{CANCEL_PREFIX}{name}/{task.instance_id}": b""}
        if await store.commit(expect={found.key: found.version}, put=put, delete=[link.key]):
            return "" if task.holder else name
    return ""


def _readable(record: Item) -> Function | None:
    try:
        return Function.read(record.value)
    except LocalError:  # it cannot run either
        return None
