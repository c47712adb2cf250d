"""Recognises the writes with which an account answers or cancels its unfinished work. No I/O.

Without them, a function that waits for an answer could not finish in a full store. An account can put
anything into these records, so they get `Space.SIGNAL`, which ends below the space that nodes need.

Tests: `tests/work/test_full_store.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import Space
from wetware.work.core import functions, records
from wetware.work.core.records import RecordKey

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Transaction

__all__ = ["with_signal_space"]

_SIGNAL_KINDS: Final = {
    records.JOB_PREFIX: (records.DONE_PREFIX, records.ATTEMPT_HISTORY_PREFIX, records.EXPIRY_PREFIX),
    functions.FUNCTION_PREFIX: (
        functions.ANSWER_PREFIX,
        functions.ANSWERER_PREFIX,
        functions.CANCEL_PREFIX,
        functions.RESULT_PREFIX,
    ),
}
"""The kinds of records that answer or cancel a task, by the kind of the task."""


def with_signal_space(root: str, wanted: Transaction) -> Transaction:
    """Give `Space.SIGNAL` to a transaction that requires a task to exist, and only answers or cancels it.

    `root` precedes every key.
    """
    for key, version in wanted.expected.items():
        if version and (task := RecordKey.parse(key.removeprefix(root))) is not None:
            allowed = tuple(f"{root}{task.sibling(kind)}/" for kind in _SIGNAL_KINDS.get(task.kind, ()))
            if all(f"{written}/".startswith(allowed) for written in wanted.puts):
                return wanted._replace(space=Space.SIGNAL)
    return wanted
