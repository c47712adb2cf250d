"""Stores the answers that durable functions wait for.

An answer is written only if the function is waiting for it at that moment and has none yet. So an accepted
answer reaches the function, and a second one is rejected. An answer to a wait that has not started yet is
stored as an early answer.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError, RemoteError
from wetware.kv.core.transaction import MAX_TRANSACTION_KEYS
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    ANSWER_TIME_PREFIX,
    ANSWERER_PREFIX,
    CANCEL_PREFIX,
    CHILD_PREFIX,
    DEADLINES_KEY,
    EARLY_ANSWER_PREFIX,
    FUNCTION_PREFIX,
    PREDECESSOR_KEY,
    REPLY_PREFIX,
    Answerer,
    AwaitedAnswer,
    Function,
    Predecessor,
    WaitDeadlines,
    parse_wait_number,
)
from wetware.work.core.records import RecordKey, ignoring_damage

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.kv.client import Store
    from wetware.kv.core.transaction import Transaction

__all__ = [
    "decode_deadlines",
    "delete_keys_with_prefix",
    "delete_messages",
    "read_all_deadlines",
    "store_answer",
    "with_answerers",
]

MAX_WAITS_ANSWERABLE_IN_ADVANCE: Final = 10_000
"""The maximum distance between a function's last known wait number and that of an early answer."""


async def store_answer(
    store: Store, address: str, content: bytes, *, shown: AwaitedAnswer | None = None, person: str = ""
) -> bool:
    """Store an answer for a waiting durable function.

    Return False if the wait has ended or timed out, it is already answered, or the function does not exist.

    Args:
        store: the store prefix of the account's functions.
        address: `NAME/ID/N`, or `NAME/N` for the current instance of the function with that name.
        content: the answer, as encoded plain data.
        shown: the question that was shown to the person who answers. The caller must have verified that
            person's identity, and `store` must be the node's own handle.
        person: the account of that person.
    """
    as_person = shown is not None
    name, _, rest = address.partition("/")
    start, _, number = rest.rpartition("/")
    if not parse_wait_number(number):
        return False
    key = f"{ANSWER_PREFIX}{name}/{number}"
    while (found := await store.get(f"{FUNCTION_PREFIX}{name}")) is not None:
        function = Function.read(found.value)
        if start not in ("", function.instance_id):
            return False
        early = f"{EARLY_ANSWER_PREFIX}{name}/{function.instance_id}/{number}"
        wait = function.asks.get(number)
        if wait is None and (as_person or not _is_possible_future_wait(function, int(number))):
            return False
        if shown is not None and wait is not None and wait[:2] != [shown.to, shown.what]:
            return False  # a repeated turn has replaced the question since it was listed
        if wait is not None and wait[0] and not as_person:
            raise LocalError(f"only {wait[0]} can answer this question, using `ww approve`")
        deadlines = None if wait is None else await _read_deadlines(store, name, function)
        now = time.time_ns()  # the function compares the same time with its timers
        if deadlines is not None and deadlines.is_too_late(function, number, now / 1e9):
            return False
        absent = {key: 0} if as_person else {key: 0, early: 0}
        if wait is None and (inherited := await _inherited_answer_key(store, name, function, int(number))):
            absent[inherited] = 0
        put = {early if wait is None else key: content}
        put[f"{early.removesuffix(number)}{ANSWER_TIME_PREFIX}{number}"] = now.to_bytes(8)
        if as_person:
            answerer = Answerer(person, function.answer_digest(number, content))
            put[f"{ANSWERER_PREFIX}{name}/{number}"] = answerer.content()
        outcome = await store.commit(expect={found.key: found.version, **absent}, put=put)
        if outcome:
            return True
        if any(item.key in absent for item in outcome.found):
            return False
    return False


async def _inherited_answer_key(store: Store, name: str, function: Function, number: int) -> str:
    """Return where an answer is until the first turn of a successor moves it; "" for other functions."""
    early = f"{EARLY_ANSWER_PREFIX}{name}"
    if (
        function.turn
        or (found := await store.get(f"{early}/{function.instance_id}/{PREDECESSOR_KEY}")) is None
    ):
        return ""
    predecessor = Predecessor.of(found.value)
    return (
        "" if predecessor is None else f"{early}/{predecessor.instance_id}/{predecessor.last_wait + number}"
    )


async def _read_deadlines(store: Store, name: str, function: Function) -> WaitDeadlines:
    """Return the deadlines of a function's waits. `store` is the prefix of the account's functions."""
    found = await store.get(f"{EARLY_ANSWER_PREFIX}{name}/{function.instance_id}/{DEADLINES_KEY}")
    return decode_deadlines(None if found is None else found.value)


async def read_all_deadlines(store: Store) -> dict[str, bytes]:
    """Return the records of deadlines of an account's functions, by `NAME/ID`, for `decode_deadlines`.

    They stay encoded, because an account can write records that take many times their size when decoded.
    """
    suffix = f"/{DEADLINES_KEY}"
    return {
        item.key.removeprefix(EARLY_ANSWER_PREFIX).removesuffix(suffix): item.value
        async for item in store.items(EARLY_ANSWER_PREFIX)
        if item.key.endswith(suffix)
    }


def decode_deadlines(content: bytes | None) -> WaitDeadlines:
    """Return the deadlines in a record. A missing or damaged one has none."""
    if content is None:
        return WaitDeadlines()
    with ignoring_damage():
        return WaitDeadlines.read(content)
    return WaitDeadlines()


def with_answerers(root: str, wanted: Transaction) -> Transaction:
    """Add an `Answerer` for each answer that an account writes into its own records.

    `root` precedes every key. Raises `RemoteError` if the account tries to write an `Answerer` itself.
    """

    def parse(keys: Collection[str]) -> list[RecordKey]:
        # Most transactions are about jobs, and need not be parsed.
        found = (RecordKey.parse(key.removeprefix(root)) for key in keys if "/answer" in key)
        return [place for place in found if place is not None]

    puts = {}
    for place in parse(wanted.puts):
        if place.kind == ANSWERER_PREFIX:
            raise RemoteError(f"only a node can write {str(place)!r}: answer questions with `ww approve`")
        if place.kind == ANSWER_PREFIX:
            puts[root + place.sibling(ANSWERER_PREFIX)] = Answerer(place.account).content()
    # An answer that outlived its `Answerer` would pass for one that an earlier version has stored.
    answers = {
        root + place.sibling(ANSWER_PREFIX)
        for place in parse(wanted.deletes)
        if place.kind == ANSWERER_PREFIX
    }
    if not puts and not answers:
        return wanted
    deletes = (*wanted.deletes, *sorted(answers.difference(wanted.deletes)))
    return wanted._replace(puts={**wanted.puts, **puts}, deletes=deletes)


def _is_possible_future_wait(function: Function, number: int) -> bool:
    """Return True if the durable function may later wait for the answer with this sequence number."""
    if function.turn and not (function.runtime or function.holder or function.waits):
        return False  # format 4 has saved it, and has not recorded which waits are over
    # While a turn runs, the record may lack waits below those that it lists.
    return (
        str(number) not in function.closed
        and function.waits < number <= function.last_wait + MAX_WAITS_ANSWERABLE_IN_ADVANCE
    )


async def delete_messages(
    store: Store,
    name: str,
    *,
    queue: str = "",
    kinds: Collection[str] = (
        ANSWER_PREFIX,
        ANSWERER_PREFIX,
        EARLY_ANSWER_PREFIX,
        CANCEL_PREFIX,
        REPLY_PREFIX,
        CHILD_PREFIX,
    ),
) -> None:
    """Delete the answers, replies, cancellations and links that an ended or removed function has left.

    Nothing is deleted if the name has been reused, because the messages then belong to the new function.
    `queue` is the key prefix of the account's functions, unless `store` is already narrowed to it.
    """
    for kind in kinds:
        await delete_keys_with_prefix(
            store, f"{queue}{kind}{name}/", unless_exists=f"{queue}{FUNCTION_PREFIX}{name}"
        )


async def delete_keys_with_prefix(store: Store, prefix: str, *, unless_exists: str = "") -> None:
    """Delete all keys with this prefix, but only while the key `unless_exists` is absent."""
    keys = [item.key async for item in store.items(prefix)]
    expect = {unless_exists: 0} if unless_exists else {}
    batch = (MAX_TRANSACTION_KEYS - len(expect)) // 2  # `with_answerers` may add a key for each
    for first in range(0, len(keys), batch):
        if not await store.commit(expect=expect, delete=keys[first : first + batch]):
            return
